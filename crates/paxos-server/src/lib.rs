//! A complete node: a protocol, the store, the driver and the disk. This crate implements the command `paxos node`.
//! Its code is generic over the protocol, and is compiled once for each.
//!
//! You can use the same node, with the same options, in your own program:
//!
//! ```toml
//! [dependencies]
//! paxos-server = { git = "URL", rev = "COMMIT" }
//! anyhow = "1"
//! clap = { version = "4", features = ["derive"] }
//! ```
//!
//! ```no_run
//! use std::process::ExitCode;
//!
//! use clap::Parser;
//!
//! #[derive(Parser)]
//! struct Program {
//!     #[command(flatten)]
//!     node: paxos_server::Node,
//! }
//!
//! fn main() -> anyhow::Result<ExitCode> {
//!     Program::parse().node.run()
//! }
//! ```
//!
//! To read the source, take the files in this order:
//!
//! 1. `settings.rs` reads the options of the node.
//! 2. `paxos-catalogue`, a crate of its own, has the protocols of the store.
//! 3. `host.rs` runs a process as a node, and `listening.rs` decides at which address it listens. `advice.rs` says what to
//!    do if the node cannot start with its data. `paxos-node` finds out whether the node has lost them.
//! 4. `answering.rs` answers the requests of clients. `following.rs` connects the node to new members, and
//!    `members_file.rs` stores them. `joining.rs` finds out whether a node without data is a new member.
//! 5. `event_log.rs` logs what the node does, `record.rs` records the run, and `metrics.rs` serves the counters.
//!    `handover.rs` makes another node the leader before this one stops.
//! 6. `basic.rs` is the node of a single decision, and `decree.rs` has the values that it decides. It runs in the same way,
//!    with the same options.
//! 7. `args.rs` parses command-line arguments, also for other programs of a cluster.
//! 8. `cluster.rs` runs the nodes of a cluster as processes, and `inspect.rs` asks running nodes for their state.
//! 9. `etcd.rs` has the options of a node of `paxos-etcd`, and starts it. `serving.rs` has what its server gets.

use std::{
    hash::{BuildHasher, RandomState},
    io::Write as _,
    net::SocketAddr,
    process::ExitCode,
};

use anyhow::Context;
pub use paxos_catalogue::Protocol;
use paxos_catalogue::{Make, Options, StoreNode, Visitor, enter, enter_with};
use paxos_kv::Custom;
pub use paxos_kv::{Map, NodePart, PartEffects, StateMachine, client};
pub use paxos_messages::Ballot;
use paxos_messages::{Timed as _, Timeouts};
use paxos_node::{Beginning, Identity, NodeData, Origin, expect_data};
use tracing::warn;

mod advice;
mod answering;
pub mod args;
pub mod backup;
mod basic;
pub mod cluster;
mod comparing;
mod decree;
mod downloads;
pub mod ending;
pub mod etcd;
mod event_log;
mod following;
mod handover;
mod host;
mod identity;
pub mod inspect;
mod joining;
pub mod lines;
mod listening;
pub mod logging;
mod members_file;
mod metrics;
mod record;
mod samples;
mod serving;
mod settings;
pub mod states;
mod wire;

use advice::{advised, forgotten, if_old_copy, remembered, without_data};
use answering::Answering;
pub use decree::Decree;
use ending::Stopping;
use event_log::{EventLog, Recovery};
use following::Following;
use host::Hosted;
pub use identity::identity;
use identity::words_with;
use logging::LogFormat;
pub use members_file::update_members;
/// The earlier names of the requests and answers.
#[doc(hidden)]
pub use paxos_kv::{Ask as Asked, Reply as Replied};
pub use paxos_kv::{Inspection, PeerConnection as Connection};
pub use paxos_node::found;
use record::Recording;
use settings::{Flags, Settings};

/// Whether the code of the nodes was compiled with optimisation: for size, or with at least level 2. If not,
/// measurements come with a warning.
pub const IS_OPTIMISED: bool = !matches!(env!("OPT_LEVEL").as_bytes(), b"0" | b"1");

/// Run one node of a replicated key-value store or other state machine, or of a single decision
///
/// The nodes of a cluster elect a leader and agree on one log of commands. Each node applies this log to its store, so
/// all stores are the same. A node stores its promises and votes in its data directory, and runs until it is stopped by
/// Ctrl-C or SIGTERM. It writes its log to stderr. RUST_LOG=debug shows every message with its phase, slot and ballot.
///
/// Options can come from the command line, from environment variables, and from the file that --config names. The
/// command line overrides the environment, and the environment overrides the file.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES, subcommand_negates_reqs = true)]
pub struct Node {
    #[command(subcommand)]
    other: Option<Other>,
    #[command(flatten)]
    flags: Flags,
}

/// Nodes that keep no log.
#[derive(clap::Subcommand)]
enum Other {
    Basic(basic::Basic),
}

const EXAMPLES: &str = "Examples:
  To start a new cluster of three nodes on one machine, set this in each of three terminals:
    PEERS=1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003
  Then start one of these nodes in each terminal:
    cargo paxos node --new-cluster --id 1 --peers $PEERS --data n1
    cargo paxos node --new-cluster --id 2 --peers $PEERS --data n2
    cargo paxos node --new-cluster --id 3 --peers $PEERS --data n3
  In a fourth terminal, write a value:
    cargo paxos kv put --to 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 colour blue
  To start a stopped node of `cargo paxos cluster --data here`, use its file:
    cargo paxos node --config here/cluster.toml --id 2
  To start a fourth node, which `cargo paxos members add 4=127.0.0.1:7004` adds:
    cargo paxos node --join --id 4 --peers $PEERS,4=127.0.0.1:7004 --data n4
  Options can come from the environment:
    PAXOS_ID=1 PAXOS_CONFIG=here/cluster.toml cargo paxos node --metrics 127.0.0.1:9001
  To use the same store with Raft, add this to each node:
    --protocol raft                        (or PAXOS_PROTOCOL=raft, or `protocol` in the file)
  With basic or fast, there is no leader: each slot is decided separately. With cas or epaxos, there is no log.
  For a single decision, see:
    cargo paxos node basic --help
  With a state machine of your own, use the name of your program instead of `cargo paxos`.

A file for --config is written in TOML. Its paths are relative to the file. Without `data`, a node stores its data \
beside the file, in n1, n2, …:
  cluster = \"shop\"
  protocol = \"multi\"
  key = \"key\"
  heartbeat = \"50ms\"
  [peers]
  1 = \"10.0.0.1:7001\"
  2 = \"10.0.0.2:7001\"
  3 = \"10.0.0.3:7001\"

Exit code: 0 stopped on request, or removed from the cluster; 2 invalid arguments; 4 the node failed.";

impl Node {
    /// Runs the node until it is stopped. Returns the exit code, which `--help` explains. Invalid options are not an
    /// error: they are reported on stderr, and the exit code is 2.
    ///
    /// # Errors
    ///
    /// If the data of the node cannot be read or written, if its address is in use, if a peer shows that its data are an
    /// old copy, or if the node has lost its data and its protocol has no recovery rule.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        self.run_logged(None, Settings::run)
    }

    /// Runs the node like [`run`](Self::run), with a state machine of your own instead of the key-value store.
    ///
    /// # Errors
    ///
    /// As for [`run`](Self::run).
    pub fn run_with<M: StateMachine>(self) -> anyhow::Result<ExitCode> {
        self.run_with_part::<M, ()>()
    }

    /// Runs the node like [`run_with`](Self::run_with), with a part that is not replicated: see [`NodePart`].
    ///
    /// # Errors
    ///
    /// As for [`run`](Self::run).
    pub fn run_with_part<M: StateMachine, P: NodePart<M>>(self) -> anyhow::Result<ExitCode> {
        self.run_logged(Some(M::NAME), Settings::run_custom::<M, P>)
    }

    /// `machine` is the name of the state machine, if it is not the key-value store.
    fn run_logged(
        self,
        machine: Option<&str>,
        run: impl FnOnce(Settings) -> anyhow::Result<ExitCode>,
    ) -> anyhow::Result<ExitCode> {
        ending::not_with_the_terminal();
        let ended = match self.other {
            Some(Other::Basic(basic)) => basic.run(),
            None => self.flags.run(machine, run),
        };
        let _ = lines::Log.flush(); // this never fails
        ended
    }
}

/// Creates the store on the protocol of the settings, and runs a node with it.
impl Visitor<String> for Settings {
    type Output = anyhow::Result<ExitCode>;

    fn wants_receipts(&self) -> bool {
        true
    }

    fn store<R: StoreNode>(mut self, make: impl Make<R>) -> anyhow::Result<ExitCode> {
        let stopping = Stopping::listen(self.flags.common.stop_with_stdin)?;
        if !self.join(&stopping)? {
            return Ok(ExitCode::SUCCESS);
        }
        let service = make(self.id, self.quorums);
        self.run_with(service, &stopping)
    }
}

impl Settings {
    fn run(self) -> anyhow::Result<ExitCode> {
        enter(self.protocol.world(), &self.options(), self).expect("the catalogue has a store on each protocol")
    }

    fn run_custom<M: StateMachine, P: NodePart<M>>(self) -> anyhow::Result<ExitCode> {
        let ended = enter_with::<Custom<M, P>, _, _>(self.protocol.world(), &self.options(), self);
        ended.expect("the settings are valid only if the protocol has a log")
    }

    fn options(&self) -> Options {
        let mut options = Options { thrifty: self.flags.thrifty, leases: self.flags.leases, ..Options::default() };
        options.store.pipeline = self.flags.pipeline.map_or(options.store.pipeline, usize::from);
        options
    }

    /// Runs a node with `service`, the initial state of a founding member. If a peer shows that the node has lost its
    /// data, starts the node again with the recovery rule of its protocol. If the protocol has no such rule, this is an
    /// error.
    fn run_with<R: StoreNode>(self, service: R, stopping: &Stopping) -> anyhow::Result<ExitCode> {
        // All this is checked before anything is written, so that a refused command leaves nothing behind.
        let needs_data = !self.flags.new_cluster && !self.protocol.recalls();
        anyhow::ensure!(!needs_data || !cluster::is_empty(&self.data), forgotten(self.protocol, self.id, &self.data));
        self.flags.common.record.iter().try_for_each(|file| record::check(file, &self.data, &self.quorums))?;
        let mut is_lost = false;
        let Some(listen) = self.address(stopping)? else { return Ok(ExitCode::SUCCESS) };
        let explained = |error| if_old_copy(error, &without_data(self.protocol, Some(self.id), &self.data));
        while let Some(why) = self.run_once(service.clone(), listen, is_lost, stopping).map_err(explained)? {
            if !self.protocol.recalls() {
                return Err(anyhow::anyhow!(why).context(remembered(self.protocol, self.id)));
            }
            warn!(
                target: "paxos::node",
                node = %self.id, %why,
                "starting again as a node that has lost its data. If the cluster is new, start all nodes without data"
            );
            is_lost = true;
        }
        Ok(ExitCode::SUCCESS)
    }

    /// Runs the node until it is stopped, or until a peer shows that the node has lost its data. In the second case,
    /// returns the explanation. With `is_lost`, an earlier call has already returned this. Then the node first removes
    /// the data that it has stored since the loss.
    fn run_once<R: StoreNode>(
        &self,
        service: R,
        listen: SocketAddr,
        is_lost: bool,
        stopping: &Stopping,
    ) -> anyhow::Result<Option<String>> {
        let words = words_with(self.protocol, self.machine.as_deref());
        let identity = identity(&words, self.id, &self.cluster, &self.quorums);
        let NodeData { store, records, origin, .. } = self.open::<R>(identity.clone(), is_lost)?;
        let members = service.configuration().map(|first| Following::new(self, first));
        let roster = members.as_ref().map(|members| members.roster.clone());
        let mut process = if origin == Origin::Lost { self.without_memory(service)? } else { service };
        let recovery = Recovery::default();
        records.iter().for_each(|record| recovery.see::<R>(record));
        if recovery.goes_on() {
            warn!(target: "paxos::node", node = %self.id, "still without votes, until all other nodes have answered");
        }
        let mut answers = Answering::of(self.protocol, recovery.clone());
        answers.members.clone_from(&members);
        process.after_slot(answers.sampler.after_slot());
        let leases = self.leases()?;
        // Peers may know a learner with an earlier disk. And a new learner cannot know which of its peers are new.
        let known =
            paxos_node::known_nodes(&self.data, self.id, if self.is_new_learner { Origin::Lost } else { origin })?;
        // `retry` is for CASPaxos. If another node interrupts the change of a register, the node waits for a random
        // time from one heartbeat to three before it tries again.
        let (heartbeat, election) = (self.heartbeat, self.election.clone());
        let timeouts = Timeouts { heartbeat, election, retry: heartbeat..=3 * heartbeat };
        let shortest = leases.clone();
        let durations = Box::new(move |timer: R::Timer| {
            if !timer.is_lease() {
                return timer.length(&timeouts);
            }
            let wait = shortest.wait(); // a follower can have a shorter election timeout, or no leases
            timer.length(&Timeouts { election: wait..=wait, ..timeouts.clone() })
        });
        let event_log = EventLog::new(self.id, recovery.clone(), members);
        let observer = match &self.flags.common.record {
            Some(file) => {
                let options = [
                    ("thrifty", self.flags.thrifty),
                    ("leases", self.flags.leases),
                    ("receipts", self.protocol.has_leader()),
                ];
                let options = options.into_iter().filter(|(_, set)| *set).map(|(name, _)| (name.to_owned(), 1));
                let pipeline = ("pipeline".to_owned(), self.options().store.pipeline as u64);
                let is_named =
                    self.protocol == Protocol::Epaxos || self.protocol.has_log() && self.flags.pipeline.is_some();
                let options = options.chain(is_named.then_some(pipeline));
                let header = (self.protocol.world(), self.quorums, options.collect());
                Recording::to(file, header, self.id, records.len(), event_log)?
            }
            None => Recording::off(self.id, event_log),
        };
        let (answering, mut served, mut compares) = (answers.clone(), None, None);
        let hosted = Hosted { identity, process, records, store, known, leases, roster, durations, answers, observer };
        self.host(listen, hosted, |handle| {
            answering.counts_of(handle.stats());
            let (id, election, stopped) = (self.id, *self.election.end(), handle.clone());
            stopping.stops(move |haste| handover::stop(id, &stopped, election, haste));
            served = self.serve_clients(&handle)?; // until the node has stopped
            let findings = compares.insert(comparing::start(self, &answering, handle.clone())?).0.clone();
            self.metrics.map(|address| metrics::serve_at(address, self, handle, recovery, findings)).transpose()
        })
    }

    /// Returns a service that does not vote before all other nodes have answered. The data directory of this node has no
    /// records, and no mark of a founding member. So the node may have lost promises and votes that it has sent.
    fn without_memory<R: StoreNode>(&self, service: R) -> anyhow::Result<R> {
        let start = RandomState::new().hash_one(self.id);
        let service = service.without_memory(start).with_context(|| forgotten(self.protocol, self.id, &self.data))?;
        warn!(
            target: "paxos::node",
            node = %self.id,
            "the data is lost: this node does not vote until all other nodes have answered. If this is the first start of a \
             new cluster, stop all nodes, and start them with --new-cluster"
        );
        Ok(service)
    }

    /// Opens the data of the node, and decides whether it is complete. [`run_once`](Self::run_once) explains `is_lost`.
    fn open<R: StoreNode>(&self, identity: Identity, is_lost: bool) -> anyhow::Result<NodeData<R::Record>> {
        if self.expect_data {
            expect_data(&self.data, self.id).map_err(anyhow::Error::msg)?;
        }
        let may_be_new = if self.members_file.is_some() { self.is_new_learner } else { self.flags.new_cluster };
        let beginning = match (is_lost, may_be_new) {
            (true, _) => Beginning::Lost,
            (false, true) => Beginning::NewCluster,
            (false, false) => Beginning::Member,
        };
        let opened = NodeData::open_with(&self.data, identity, beginning, |record| R::recovers(record) == Some(true));
        let mut data = opened.map_err(|error| advised(error, self.protocol, &self.data))?;
        data.store = data.store.long_past(self.checkpoint_past);
        Ok(data)
    }
}
