//! The flags of `paxos torture`.

use std::path::PathBuf;

use clap::builder::EnumValueParser;
use paxos_server::{
    Protocol,
    args::{listed, seconds},
};

/// Inject faults into a replicated store of real processes, and check what its clients saw
///
/// The command starts node processes with data on disk, a proxy on every link between two nodes, and clients that write
/// and read all the time. The seed selects some of these faults: messages are delayed and lost, the network is
/// partitioned, processes are killed and paused, disks fail, stored data is damaged, and nodes are added,
/// replaced and removed.
///
/// Then all faults end, and the command checks the run. The client history must be linearizable, and no acknowledged
/// write may be lost. All nodes must have the same state. No node may have ended unexpectedly or used too much memory.
/// The cluster must accept writes again. Ctrl-C ends the faults early, and the run is still checked.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub struct Torture {
    /// Number of nodes
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(3..=9))]
    pub nodes: u8,
    /// Protocol of the store. Stored data is damaged only with multi, because only Multi-Paxos can recover a node that
    /// has lost its data
    #[arg(long, value_enum, value_name = "PROTOCOL", default_value_t)]
    pub protocol: Protocol,
    /// How long faults are injected, in seconds
    #[arg(long, default_value_t = 60, value_parser = seconds(1..=86_400))]
    pub seconds: u64,
    /// Seed that selects the faults [default: random]. The same seed gives the same faults at the same times, but the
    /// result can differ, because the timing of real processes varies
    #[arg(long)]
    pub seed: Option<u64>,
    /// Inject all of these fault types. Without this option, the seed selects a random subset of all types except `lie`
    #[arg(long, value_delimiter = ',', value_parser = listed(EnumValueParser::<Fault>::new()))]
    pub faults: Vec<Option<Fault>>,
    /// Number of clients that write and read at the same time
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=10))]
    pub clients: u64,
    /// Write the client history to this file, in the format paxos-history/1
    #[arg(long, value_name = "FILE")]
    pub history: Option<PathBuf>,
    /// Record the run of every node in this new or empty directory, and replay all of them at the end. The files are
    /// n1.run, n2.run, … in the format paxos-run/1, and for Multi-Paxos also trace.ndjson in the format paxos-trace/1.
    /// A minute with five nodes takes about 300 MB. With this option, stored data is not damaged and logs are not
    /// compacted, because a recorded run does not show which data was lost, or what a compacted log contains
    #[arg(long, value_name = "DIR")]
    pub trace: Option<PathBuf>,
    /// With --trace: end the faults early, and check the run, when the recorded runs are larger than this many MiB. The
    /// replay needs nine times as much memory
    #[arg(long, default_value_t = 512, value_name = "MIB", requires = "trace", value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    pub trace_most: u64,
    /// Keep the data and the logs of the nodes, the client history and the list of faults in this new or empty
    /// directory. Without this option, they are removed if all checks pass
    #[arg(long, value_name = "DIR")]
    pub keep: Option<PathBuf>,
    /// Maximum memory that a node may use, in MiB
    #[arg(long, default_value_t = 512, value_name = "MIB")]
    pub memory: u64,
    /// Print each fault when it happens
    #[arg(long, short, conflicts_with = "json")]
    pub verbose: bool,
    /// Print only the verdict, as one JSON object
    #[arg(long)]
    pub json: bool,
}

impl Torture {
    /// Whether the members can change in this run. A recorded run has only the first nodes.
    #[must_use]
    pub const fn may_change_members(&self) -> bool {
        self.protocol.has_leader() && self.trace.is_none()
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let is_valid = self.may_change_members() || !self.faults.contains(&Some(Fault::Members));
        if is_valid {
            Ok(())
        } else {
            Err("--faults members works only with multi and raft, and not with --trace".into())
        }
    }
}

const EXAMPLES: &str = "Examples:
  paxos torture                                   five nodes for one minute, with a random seed
  paxos torture --nodes 3 --seconds 10 --seed 7 --verbose
  paxos torture --faults kill,pause               only kill and pause nodes
  paxos torture --faults members,kill,cut         also add, replace and remove nodes
  paxos torture --protocol raft --seconds 20      use Raft; or without a leader: basic or fast
  paxos torture --protocol cas --seconds 20       use registers, without a log
  paxos torture --faults lie,kill --seconds 3     no disk syncs: the verdict must be VIOLATED
  paxos torture --history h.ndjson; paxos judge h.ndjson
  paxos torture --trace runs                      to see it: paxos trace runs/n*.run --first 40
  paxos torture --json | jq .counts

Exit code: 0 all checks passed; 1 a check failed; 2 invalid arguments; 3 undecided: the client history was too hard to \
check; 4 the command could not finish; 130 interrupted twice.";

/// A kind of fault, with the name that the command line uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Fault {
    /// Messages are delayed, or a link has little bandwidth
    Delay,
    /// Bytes are lost, and connections are reset in the middle of a frame
    Drop,
    /// The network is partitioned: into two parts, around one node, or into a chain
    Cut,
    /// A node can send but not receive, or receive but not send
    #[value(name = "oneway")]
    OneWay,
    /// Nodes are killed and restarted: one node, the leader, or all nodes at once
    Kill,
    /// Nodes are paused, and then continue as if nothing had happened
    Pause,
    /// Disks are slow or full, syncs fail, writes are incomplete, and stored bytes change
    Disk,
    /// Every disk reports a sync that it has not done. No protocol can tolerate this, so the verdict must be VIOLATED
    Lie,
    /// Nodes are added, replaced and removed. Only with multi and raft, and not with --trace. A new node has the faults of
    /// a first one: with five nodes, n6 and n11 have those of n1
    Members,
}
