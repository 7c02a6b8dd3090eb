//! Flags for `paxos torture`, which injects faults into a cluster of real processes and checks the results.
//!
//! The seed picks whatever the user leaves open, including the protocol, so this file also works out which protocols
//! support the requested faults and features. The doc comments on the flags are their `--help` text.

use std::path::PathBuf;

use clap::builder::EnumValueParser;
use paxos_process::NodeSet;
use paxos_quorums::Rule;
use paxos_server::{
    Protocol,
    args::{listed, seconds},
    tools::command_line::{any_case, needs_leader, protocols},
};

use super::SECONDS_PER_DAY;

/// Inject faults into a cluster of real processes and check what its clients observed
///
/// The command starts node processes that store their data on disk, a proxy on every link between two nodes, and
/// clients that read and write continuously. The seed selects some of the following faults: delayed and lost messages,
/// network partitions, killed and paused processes, disk failures, corrupted data, and membership changes that add,
/// replace and remove nodes. It also selects any cluster features that you haven't set yourself.
///
/// The command then stops all faults and checks the run. The client history must be linearizable, no acknowledged write
/// may be lost, and all nodes must have the same state. No node may have exited unexpectedly or used too much memory,
/// and the cluster must accept writes again. Ctrl-C stops the faults early, and the run is still checked.
#[derive(clap::Args)]
#[command(after_help = TORTURE_HELP)]
pub struct Torture {
    /// Number of nodes
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u8).range(3..=9))]
    pub nodes: u8,
    /// Protocol that replicates the store. Stored data is corrupted only with multi, because only Multi-Paxos can
    /// recover a node that has lost its data [default: multi with --faults or --record, otherwise selected by the seed]
    #[arg(long, value_enum, value_name = "PROTOCOL")]
    pub protocol: Option<Protocol>,
    /// The features that the seed must not select.
    #[command(flatten)]
    pub features: Features,
    /// How long to inject faults, in seconds
    #[arg(long, default_value_t = 60, value_parser = seconds(1..=SECONDS_PER_DAY))]
    pub seconds: u64,
    /// Seed that selects the features and faults [default: random]. The same seed injects the same faults at the same
    /// times, but the result can differ because the timing of real processes varies
    #[arg(long)]
    pub seed: Option<u64>,
    /// Inject all of these fault types. Without this option, the seed selects a random subset of all types except `lie`
    #[arg(long, value_delimiter = ',', value_parser = listed(EnumValueParser::<Fault>::new()))]
    pub faults: Vec<Option<Fault>>, // `None` is an empty element, as after a trailing comma
    /// Number of clients that read and write concurrently
    #[arg(long, default_value_t = 8, value_parser = clap::value_parser!(u64).range(1..=10))]
    pub clients: u64,
    /// Write the client history to this file, in the paxos-history/1 format
    #[arg(long, value_name = "FILE")]
    pub history: Option<PathBuf>,
    /// Record every node's run in this new or empty directory, and replay them all at the end. The files are n1.run,
    /// n2.run, … in the paxos-run/1 format, plus trace.ndjson in the paxos-trace/1 format for Multi-Paxos. One minute
    /// with five nodes takes about 300 MB. This option disables data corruption and log compaction, because a recording
    /// doesn't show which data was lost or what a compacted log contains
    #[arg(long = "record", value_name = "DIR")]
    pub trace: Option<PathBuf>, // the directory for the recordings
    /// With --record, stop the faults early and check the run once the recordings exceed this many MiB. Replaying them
    /// takes up to twice as much memory
    #[arg(long = "max-record", default_value_t = 512, value_name = "MIB", requires = "trace", value_parser = clap::value_parser!(u64).range(1..=1 << 20))]
    pub trace_most: u64, // the recordings' size limit
    /// Keep the nodes' data and logs, the client history and the list of faults in this new or empty directory. Without
    /// this option, they are deleted if all checks pass
    #[arg(long = "data", value_name = "DIR")]
    pub keep: Option<PathBuf>,
    /// Maximum memory that a node may use, in MiB
    #[arg(long = "max-memory", default_value_t = 512, value_name = "MIB")]
    pub memory: u64,
    /// Print each fault as it happens
    #[arg(long, short, conflicts_with = "json")]
    pub verbose: bool,
    /// Print only the verdict, as one JSON object
    #[arg(long)]
    pub json: bool,
}

/// The features that the user has set. The seed selects all others.
#[derive(Clone, Copy, Debug, Default, clap::Args)]
pub struct Features {
    #[arg(help = needs_leader("Let the leader serve most reads without contacting other nodes")
        + ". For this and the following options, =false turns the feature off, and by default the seed decides")]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[arg(value_parser = any_case::<bool>)]
    pub leases: Option<bool>,
    /// Have the leader request votes from only as many nodes as it needs. Only with multi
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[arg(value_parser = any_case::<bool>)]
    pub thrifty: Option<bool>,
    /// Make all clients share one connection, so that their requests arrive together and a node combines them into one
    /// message
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[arg(value_parser = any_case::<bool>)]
    pub joined: Option<bool>,
    /// Add a client that writes large values, so that the nodes create and send snapshots. Requires a protocol with a
    /// log, and can't be used with --record
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[arg(value_parser = any_case::<bool>)]
    pub snapshots: Option<bool>,
    /// Quorum system: majority, flexible:P1,P2, grid:COLUMNS, weighted:P1,P2:W,W,... or fast [default: selected by the
    /// seed]
    #[arg(long, value_name = "RULE", value_parser = any_case::<Rule>)]
    pub quorums: Option<Rule>,
}

impl Torture {
    /// Returns the protocols from which the seed picks one. The list is never empty if the flags are valid.
    #[must_use]
    pub fn candidate_protocols(&self) -> Vec<Protocol> {
        // With `--record` or `--faults`, the seed doesn't pick the protocol: it is the given one, or else the default.
        let seed_picks_protocol =
            self.protocol.is_none() && self.trace.is_none() && self.faults.iter().all(Option::is_none);
        let candidates =
            if seed_picks_protocol { Protocol::ALL.to_vec() } else { vec![self.protocol.unwrap_or_default()] };
        candidates.into_iter().filter(|protocol| self.check_protocol(*protocol).is_ok()).collect()
    }

    /// Checks that `fault` can be injected with `protocol`. `--record` rules out some faults, because a recorded run is
    /// limited to the initial nodes and can't represent lost data.
    ///
    /// # Errors
    ///
    /// Returns a message for the user if the fault can't be injected.
    pub const fn check_fault(&self, protocol: Protocol, fault: Fault) -> Result<(), &'static str> {
        let is_recording = self.trace.is_some(); // the field for `--record`
        let has_leader = protocol.has_leader();
        let can_recover_data = protocol.recovers_lost_disk();

        match fault {
            Fault::Members if !has_leader || is_recording => {
                Err("--faults members requires a leader-based protocol and can't be used with --record")
            }
            Fault::Away if !has_leader || is_recording => {
                Err("--faults away requires a leader-based protocol and can't be used with --record")
            }
            Fault::Copy if !has_leader || is_recording => {
                Err("--faults copy requires a leader-based protocol and can't be used with --record")
            }
            Fault::Wipe if !can_recover_data || is_recording => {
                Err("--faults wipe requires --protocol multi and can't be used with --record")
            }
            _ => Ok(()),
        }
    }

    /// Checks that at least one protocol is compatible with the flags. If none is, the error explains what rules out
    /// the requested or default protocol.
    pub(super) fn check(&self) -> Result<(), String> {
        if self.candidate_protocols().is_empty() {
            self.check_protocol(self.protocol.unwrap_or_default())
        } else {
            Ok(())
        }
    }

    /// Checks that `protocol` supports the requested faults and features.
    fn check_protocol(&self, protocol: Protocol) -> Result<(), String> {
        self.faults.iter().flatten().try_for_each(|fault| self.check_fault(protocol, *fault))?;

        let Features { leases, thrifty, snapshots, quorums, .. } = self.features;
        if let Some(rule) = quorums {
            protocol.entry().allows(rule)?;
            rule.of(NodeSet::first(self.nodes))
                .map_err(|problem| format!("cannot use --quorums '{rule}': {problem}"))?;
        }

        // A feature is `Some(true)` only if the user has turned it on. The seed decides if it is `None`.
        let problem = if leases == Some(true) && !protocol.has_leader() {
            &format!(
                "--leases requires --protocol {}, because the other protocols have no leader",
                protocols(Protocol::has_leader)
            )
        } else if thrifty == Some(true) && protocol != Protocol::Multi {
            "--thrifty requires --protocol multi, because the other protocols always contact all nodes"
        } else if snapshots == Some(true) && (!protocol.has_log() || self.trace.is_some()) {
            "--snapshots requires a protocol with a log and can't be used with --record"
        } else if self.faults.contains(&Some(Fault::Copy)) && self.faults.contains(&Some(Fault::Lie)) {
            "cannot combine the faults copy and lie: after running on an old copy, a node needs its real data back"
        } else {
            return Ok(());
        };
        Err(problem.into())
    }
}

const TORTURE_HELP: &str = "Examples:
  paxos torture                                   five nodes for one minute, with a random seed
  paxos torture --nodes 3 --seconds 10 --seed 7 --verbose
  paxos torture --faults kill,pause               only kill and pause nodes
  paxos torture --faults members,kill,cut         also add, replace and remove nodes
  paxos torture --faults stall,away --leases      rare cases for a leader that holds a lease
  paxos torture --protocol raft --seconds 20      use Raft
  paxos torture --protocol cas --seconds 20       use registers, without a log
  paxos torture --faults lie,kill --seconds 3     disks skip syncs: the verdict must be VIOLATED
  paxos torture --history h.ndjson; paxos judge h.ndjson
  paxos torture --record runs                     to see it: paxos trace runs/n*.run --steps 40
  paxos torture --json | jq .counts

Exit code: 0 all checks passed; 1 a check failed; 2 invalid arguments; 3 undecided: the client history was too hard to \
check, or none of the --faults was injected; 4 the command could not finish; 130 interrupted twice.";

/// A kind of fault, with the name that the command line uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Fault {
    /// Messages are delayed, or a link's bandwidth is limited
    Delay,
    /// Bytes are lost, and connections are reset in the middle of a frame
    Drop,
    /// The network is split in two, partitioned around one node, or reduced to a chain
    Cut,
    /// A node can send but not receive, or receive but not send
    #[value(name = "oneway", alias = "one-way")]
    OneWay,
    /// Nodes are killed and restarted: one node, the leader, or all nodes at once
    Kill,
    /// Nodes are paused and then resume as if nothing had happened
    Pause,
    /// Disks are slow or full, syncs fail, writes are incomplete, and stored bytes are corrupted
    Disk,
    /// Every disk acknowledges syncs without performing them. No protocol can tolerate this, so the verdict must be
    /// VIOLATED
    Lie,
    /// Nodes are added, replaced and removed. Requires a leader-based protocol, and can't be used with --record. A new
    /// node inherits the faults of an original one: with five nodes, n6 and n11 get the faults of n1
    Members,
    /// A follower is down during several membership changes and can't reach the leader when it returns. Implies
    /// `members`
    Away,
    /// The leader is paused for longer than its lease and cut off, all nodes are paused together, and syncs hang
    Stall,
    /// A node loses its data directory. Requires multi, and can't be used with --record
    Wipe,
    /// The leader restarts from an old copy of its data. It must stop, after which its real data is restored. Requires
    /// a leader-based protocol, and can't be used with --record
    Copy,
}
