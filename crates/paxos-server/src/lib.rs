//! A complete node, which combines a protocol, the store, the disk and the *driver* (the event loop that performs the
//! protocol's I/O). This crate implements the `paxos node` command. Its code is generic over the protocol and is
//! compiled once for each protocol.
//!
//! - **To replicate state inside your own program**, implement [`StateMachine`] and start with [`Replicated`]. The
//!   `simulation` feature adds `Simulation`, which tests your state machine under injected faults.
//! - **To build a standalone node**, use [`Node`], which adds the flags, logging, signal handling and exit codes of
//!   `paxos node`:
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
//! fn main() -> ExitCode {
//!     let program: Program = paxos_server::args::parse();
//!     program.node.run().unwrap_or_else(|error| {
//!         eprintln!("error: {error:#}");
//!         ExitCode::from(4)
//!     })
//! }
//! ```
//!
//! A node's decision logic is pure and lives in `paxos-host`. This crate gathers the inputs for those decisions and
//! acts on the results. Each folder in the table depends only on the folders below it. To read the source, start with
//! `start/lifecycle.rs`.
//!
//! | folder | contents |
//! |---|---|
//! | `program` | a node as a standalone program, with flags and exit codes, and the commands that the programs share |
//! | `embedded` | a node embedded in your own program |
//! | `start` | the startup sequence, from the options to a running process |
//! | `node` | the components around the running process: responses, membership, metrics and event logging |
//! | `backup` | taking and restoring backups |
//! | `cluster` | running a cluster's nodes as processes on the local machine |
//! | `operator` | the queries that tools send to running nodes |
//! | `data` | the small files stored alongside the log |
//! | `options` | a node's options, its errors, and advice on fixing them |
//! | `os` | signals, threads and output |

use std::process::ExitCode;

pub use paxos_catalogue::Protocol;
pub use paxos_kv::{
    Failure, Found, Map, NodePart, Outdated, PartEffects, Query, StateMachine, Status, Upgrade, client, map,
    members::{self, Goal},
};
pub use paxos_messages::{Ballot, Slot};
pub use paxos_node::{Key, Tls, TlsOptions};
pub use paxos_process::{NodeId, NodeSet};
pub use paxos_quorums::Rule;
#[cfg(feature = "simulation")]
pub use paxos_workload::Simulation;

pub mod backup;
pub mod cluster;
mod data;
mod embedded;
mod node;
mod operator;
mod options;
mod os;
mod program;
mod start;

pub use data::members_file::{update_addresses, update_members};
pub use embedded::{
    float::Float,
    replicated::{Commands, Error, Executed, FollowError, Replicated},
};
pub use operator::readiness;
use options::identity::protocol_id;
pub use options::{
    args,
    config::{Config, Start},
    identity::identity,
    node_error::NodeError,
};
pub use os::lines;
use os::logging::LogFormat;
pub use paxos_kv::{Inspection, PeerConnection};
pub use program::decree::Decree;
use program::{basic, flags::Flags};
use start::host::Host;

// These modules are public only because this project's command-line programs are in other crates.
#[doc(hidden)]
pub use self::{
    operator::{inspect, overview, states, survey, versions},
    options::tls,
    os::{ending, logging},
    program::{etcd, tools},
};

/// Whether the node code was compiled with optimisation, either for size or at level 2 or higher. Measurements come
/// with a warning if it wasn't.
pub const IS_OPTIMISED: bool = !matches!(env!("OPT_LEVEL").as_bytes(), b"0" | b"1");

/// Run one node of a replicated key-value store, another state machine or Basic Paxos
///
/// The nodes of a cluster elect a leader and agree on a single log of commands. Each node applies this log to its own
/// copy of the store, which keeps all copies identical. A node persists its promises and votes in its data directory
/// and runs until you stop it with Ctrl-C or SIGTERM. It logs to stderr, and RUST_LOG=debug shows every message with
/// its phase, slot and ballot.
///
/// You can set options on the command line, in environment variables, or in the file given by --config. The command
/// line overrides the environment, which overrides the file.
#[derive(clap::Args)]
#[command(after_help = tools::command_line::as_called(AFTER_HELP), subcommand_negates_reqs = true)]
pub struct Node {
    #[command(subcommand)]
    subcommand: Option<NodeSubcommand>,
    #[command(flatten)]
    flags: Flags,
}

/// Nodes that keep no log.
#[derive(clap::Subcommand)]
enum NodeSubcommand {
    Basic(basic::BasicCommand),
}

/// The text that `--help` prints after the options.
const AFTER_HELP: &str = "Examples:
  To start a new three-node cluster on one machine, set this in each of three terminals:
    PEERS=1=127.0.0.1:7001,2=127.0.0.1:7002,3=127.0.0.1:7003
  Then start one of these nodes in each terminal:
    cargo paxos node --new-cluster --id 1 --peers $PEERS --data n1
    cargo paxos node --new-cluster --id 2 --peers $PEERS --data n2
    cargo paxos node --new-cluster --id 3 --peers $PEERS --data n3
  In a fourth terminal, write a value:
    cargo paxos kv put --to 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003 colour blue
  To restart a stopped node of `cargo paxos cluster`, use the cluster's configuration file:
    cargo paxos node --config paxos-cluster/cluster.toml --id 2
  To start a fourth node, add it to the cluster and then run it in another terminal:
    cargo paxos members add --to 127.0.0.1:7001 4=127.0.0.1:7004
    cargo paxos node --join --id 4 --peers $PEERS,4=127.0.0.1:7004 --data n4
  Options can come from the environment:
    PAXOS_ID=1 PAXOS_CONFIG=paxos-cluster/cluster.toml cargo paxos node --metrics 127.0.0.1:9001
  To use the same store with Raft, add this to each node:
    --protocol raft                        (or PAXOS_PROTOCOL=raft, or `protocol` in the file)
  For single-decree Paxos, see:
    cargo paxos node basic --help
  With your own state machine, use your program's name instead of `cargo paxos`.

The --config file is written in TOML, and paths in it are relative to the file. If it doesn't set `data`, nodes store \
their data next to the file, in n1, n2, …:
  cluster = \"shop\"
  protocol = \"multi\"
  key = \"key\"
  heartbeat = \"50ms\"
  [peers]
  1 = \"10.0.0.1:7001\"
  2 = \"10.0.0.2:7001\"
  3 = \"10.0.0.3:7001\"

Exit code: 0 stopped on request, or removed from the cluster; 2 invalid arguments; 4 the node failed,
or a key, certificate or host in its options is not available yet.";

impl Node {
    /// Runs the node until it is stopped, and returns one of the exit codes listed in `--help`. Invalid options don't
    /// produce an `Err`: they are reported on stderr, and the exit code is 2.
    ///
    /// # Errors
    ///
    /// Fails if the node's data can't be read or written, if its address is in use, if a peer proves that the node is
    /// running on an old copy of its data, or if the node has lost its data and its protocol has no recovery rule.
    /// Print the error and exit with code 4, as `--help` promises. Returning it from `main` would give code 1.
    pub fn run(self) -> anyhow::Result<ExitCode> {
        self.dispatch(None, Host::run_store)
    }

    /// Like [`run`](Self::run), but replicates your own state machine instead of the key-value store.
    ///
    /// Both methods install process-wide signal handlers and a panic hook. If your program does more than run a node,
    /// use [`Replicated`].
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`run`](Self::run).
    pub fn run_with<M: StateMachine>(self) -> anyhow::Result<ExitCode> {
        self.run_with_part::<M, ()>()
    }

    /// Like [`run_with`](Self::run_with), but also runs a node-local component that isn't replicated. See [`NodePart`].
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`run`](Self::run).
    pub fn run_with_part<M: StateMachine, P: NodePart<M>>(self) -> anyhow::Result<ExitCode> {
        self.dispatch(Some(M::NAME), Host::run_custom::<M, P>)
    }

    /// Runs the `basic` subcommand if it was given, and otherwise starts a store node with `run_node`. `machine` is the
    /// state machine's name, or `None` for the key-value store.
    fn dispatch(self, machine: Option<&str>, run_node: fn(Host) -> Result<(), NodeError>) -> anyhow::Result<ExitCode> {
        match self.subcommand {
            // Options before `basic` configure the store. A single-decree node would ignore them and accept connections
            // from anyone.
            Some(NodeSubcommand::Basic(_)) if self.flags.has_credentials() => Ok(args::usage(
                "the key and certificate options must come after `basic`\nhelp: put all options after `basic`",
            )),
            Some(NodeSubcommand::Basic(basic)) => basic.run(),
            None => {
                let no_client_server = |_: &_, _: &_| Ok(None); // only the coordination service has one
                self.flags.run(machine, no_client_server, |host, _| run_node(host))
            }
        }
    }
}
