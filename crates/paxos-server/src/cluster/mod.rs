//! Runs a cluster's nodes as processes on this machine. Every program in this project that starts node processes uses
//! this module: `paxos cluster`, the demos, `paxos torture` and the protocol comparison.
//!
//! The following program opens or creates a three-node cluster and keeps it running until Ctrl-C. The nodes run the
//! same executable, so it also needs a `node` subcommand, which [`Node`](crate::Node) provides.
//!
//! ```no_run
//! use paxos_server::{
//!     Protocol,
//!     cluster::{Events, LocalCluster, NodeEvent, Restarter, Supervisor},
//! };
//!
//! fn main() -> anyhow::Result<()> {
//!     let directory = "here".as_ref();
//!     let protocol = Protocol::Multi;
//!     let events = Events::with_signals(false)?;
//!
//!     let _lock = LocalCluster::lock(directory)?;
//!     let cluster = if LocalCluster::exists(directory) {
//!         LocalCluster::open(directory)?
//!     } else {
//!         LocalCluster::create(None, directory, protocol, protocol.quorums(), 3, None)?
//!     };
//!
//!     let mut nodes = Restarter::start(Supervisor::new(cluster, events)?)?;
//!     while !matches!(nodes.next_event()?, NodeEvent::Interrupted) {}
//!     nodes.supervisor.stop();
//!     Ok(())
//! }
//! ```
//!
//! Read the source files in this order:
//!
//! 1. `local_cluster.rs` defines a cluster's directory and its `cluster.toml`, and `creation.rs` creates them.
//! 2. `process.rs` starts and stops a single process.
//! 3. `supervisor.rs` starts and stops all the processes of a cluster.
//! 4. `restarter.rs` decides which nodes to restart and when. It uses `cause.rs` to find out why a node exited.

mod cause;
mod creation;
mod local_cluster;
mod process;
mod restarter;
mod supervisor;

use std::path::Path;

use crate::{Protocol, StateMachine, os::lines::on_stderr};

pub use crate::os::cause::Cause;
pub use creation::{MAX_NODES, is_empty};
pub use local_cluster::LocalCluster;
pub(crate) use local_cluster::{DESCRIPTION_FILE, OPTIONS_FILE, client_files, description_path};
pub use process::{ChildProcess, Nodes};
pub use restarter::{KilledNodes, NodeEvent, Restarter};
pub use supervisor::{Event, Events, Interrupted, Remote, Shutdown, Supervisor};

/// Runs a three-node cluster with the state machine `M` until Ctrl-C or SIGTERM, restarting any node that fails. The
/// cluster is created in `directory` unless one already exists there.
///
/// Each node is a child process that runs this program with the `node` subcommand, which must call
/// [`run_with`](crate::Node::run_with) or [`run_with_part`](crate::Node::run_with_part).
///
/// # Errors
///
/// Fails if the cluster can't be created, if it is for a different state machine, if another program is running it, or
/// if a node can't be started.
pub fn run<M: StateMachine>(directory: &Path) -> anyhow::Result<()> {
    const NODE_COUNT: u8 = 3;

    let with_stdin = false; // only signals stop the cluster
    let events = Events::with_signals(with_stdin)?;
    let protocol = Protocol::Multi;

    let _lock = LocalCluster::lock(directory)?;
    let cluster = if LocalCluster::exists(directory) {
        LocalCluster::open(directory)?
    } else {
        LocalCluster::create(Some(M::NAME), directory, protocol, protocol.quorums(), NODE_COUNT, None)?
    };
    let machine = cluster.machine.as_deref().unwrap_or("the key-value store");
    anyhow::ensure!(
        machine == M::NAME,
        "{} contains a cluster for {machine}, not for {}",
        directory.display(),
        M::NAME
    );

    let mut restarter = Restarter::start(Supervisor::new(cluster, events)?)?;
    loop {
        match restarter.next_event()? {
            NodeEvent::Interrupted => break,
            NodeEvent::Ready { node, .. } => {
                let pid = restarter.supervisor.pid(node).unwrap_or_default();
                on_stderr(format_args!("{node} is ready, process {pid}"));
            }
            NodeEvent::Failed { node, why: message, status, .. } => {
                let reason = if message.is_empty() { status.to_string() } else { message };
                on_stderr(format_args!("{node} has failed and will be restarted: {reason}"));
            }
            NodeEvent::MustStayDown { node, why: reason } => on_stderr(format_args!("{node} must stay down: {reason}")),
            NodeEvent::Stopped(node) if restarter.supervisor.cluster.removed().contains(node) => {
                on_stderr(format_args!("{node} was removed and has stopped"));
            }
            NodeEvent::Stopped(_) => {}
        }
    }

    for (node, reason) in restarter.stop().failed {
        on_stderr(format_args!("{node} has failed: {reason}"));
    }
    Ok(())
}
