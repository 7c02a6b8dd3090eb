//! A cluster of node processes on this machine. All programs of this project that start processes use this module:
//! `paxos cluster`, the demonstrations, `paxos torture` and the comparison of protocols.
//!
//! This program creates a cluster of three nodes, and keeps it running until Ctrl-C. It needs the command `node`, which
//! is [`Node`](crate::Node).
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
//!     let cluster = LocalCluster::create(directory, protocol, protocol.quorums(), 3, None)?;
//!     let mut nodes = Restarter::start(Supervisor::new(cluster, events)?)?;
//!     while !matches!(nodes.next_event()?, NodeEvent::Interrupted) {}
//!     nodes.supervisor.stop();
//!     Ok(())
//! }
//! ```
//!
//! To read the source, take the files in this order:
//!
//! 1. `description.rs` has the directory of a cluster with its file `cluster.toml`, and `creation.rs` creates it.
//! 2. `process.rs` starts and ends one process.
//! 3. `supervisor.rs` starts and ends the processes of a cluster.
//! 4. `restarter.rs` decides which nodes are started again, and when. `cause.rs` tells it why a node has ended.

mod cause;
mod creation;
mod description;
mod process;
mod restarter;
mod supervisor;

use std::path::Path;

use crate::{Protocol, StateMachine, os::lines::on_stderr};

pub use crate::{data::disagreement::has_disagreed, os::cause::Cause};
pub use creation::{MAX_NODES, is_empty};
pub use description::LocalCluster;
pub(crate) use description::{DESCRIPTION, OPTIONS, description_at};
pub use process::{ChildProcess, Nodes};
pub use restarter::{NodeEvent, Restarter, Unstopped};
pub use supervisor::{Event, Events, Interrupted, Remote, Supervisor, has_old_copy, is_port_taken, must_stay_down};

/// Runs a cluster of three nodes with the state machine `M` until Ctrl-C or SIGTERM. The cluster is in `directory`, and
/// is created there if there is none. Each node is a process of this program with the command `node`, which must call
/// [`run_with`](crate::Node::run_with) or [`run_with_part`](crate::Node::run_with_part). A node that fails is started
/// again.
///
/// # Errors
///
/// If the cluster cannot be created, if another program runs it, or if a node cannot be started.
pub fn run<M: StateMachine>(directory: &Path) -> anyhow::Result<()> {
    let events = Events::with_signals(false)?;
    let protocol = Protocol::Multi;
    let _lock = LocalCluster::lock(directory)?;
    let cluster = match LocalCluster::exists(directory) {
        true => LocalCluster::open(directory)?,
        false => LocalCluster::create_for(Some(M::NAME), directory, protocol, protocol.quorums(), 3, None)?,
    };
    let found = cluster.machine.as_deref().unwrap_or("the key-value store");
    anyhow::ensure!(found == M::NAME, "{} contains a cluster for {found}, not for {}", directory.display(), M::NAME);
    let mut nodes = Restarter::start(Supervisor::new(cluster, events)?)?;
    loop {
        match nodes.next_event()? {
            NodeEvent::Interrupted => break,
            NodeEvent::Ready { node, .. } => {
                let process = nodes.supervisor.pid(node).unwrap_or_default();
                on_stderr(format_args!("{node} is ready, process {process}"));
            }
            NodeEvent::Failed { node, why, status, .. } => {
                let why = if why.is_empty() { status.to_string() } else { why };
                on_stderr(format_args!("{node} has failed and will be restarted: {why}"));
            }
            NodeEvent::MustStayDown { node, why } => on_stderr(format_args!("{node} must stay down: {why}")),
            NodeEvent::Stopped(node) if nodes.supervisor.cluster.removed().contains(node) => {
                on_stderr(format_args!("{node} was removed and has stopped"));
            }
            NodeEvent::Stopped(_) => {}
        }
    }
    nodes.stop().failed.iter().for_each(|(node, why)| on_stderr(format_args!("{node} has failed: {why}")));
    Ok(())
}
