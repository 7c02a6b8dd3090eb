//! `paxos demo`: shows how clusters of real processes lose nodes but no data.
//!
//! `log.rs` has the replicated store whose leader is killed under load. `basic.rs` has a single decision, message by
//! message. This file has the code that both demonstrations share: how they end, and what happens if a port is taken.

use std::process::{ExitCode, ExitStatus};

use anyhow::anyhow;
use paxos_process::NodeId;
use paxos_server::cluster::{Cause, Interrupted};

use crate::output::{OutputDirectory, on_stderr};

mod log;

mod basic;

mod screen;

/// Show that a replicated store loses no writes when its leader is killed
///
/// The demo starts three node processes that store their data on disk, while clients read and write continuously. It
/// then kills the leader with SIGKILL. The other nodes elect a new leader, and the killed node is restarted and catches
/// up. Finally, all nodes are stopped and restarted.
///
/// At the end, the demo checks that every acknowledged write has survived, that all nodes have the same state, and that
/// the client history is linearizable. This means that the clients saw the results they would get from a single store
/// executing one operation at a time.
#[derive(clap::Args)]
#[command(after_help = include_str!("demo/multi.txt"), args_conflicts_with_subcommands = true)]
pub(crate) struct Demo {
    #[command(subcommand)]
    protocol: Option<Protocol>,
    #[command(flatten)]
    log: log::Log,
}

#[derive(clap::Subcommand)]
enum Protocol {
    #[command(about = "Run the same demo with Raft", after_help = include_str!("demo/raft.txt"))]
    Raft(log::Log),
    Basic(basic::Basic),
}

impl Demo {
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let told = match self.protocol {
            Some(Protocol::Basic(basic)) => basic.run(),
            Some(Protocol::Raft(log)) => log.run(paxos_server::Protocol::Raft),
            None => self.log.run(paxos_server::Protocol::Multi),
        };
        match told {
            Err(error) if error.is::<Interrupted>() => {
                on_stderr(format_args!("{Interrupted}: all nodes have been stopped"));
                Ok(ExitCode::from(130))
            }
            told => told,
        }
    }
}

/// The error when another program uses the port of a node.
const PORT_TAKEN: &str = "another program is using one of this cluster's ports";

/// The advice when a node cannot be restarted because its port is taken.
const RUN_AGAIN: &str = "help: run the demo again (if you used --data, specify a new directory)";

/// Returns `true` if the nodes are ready, and `false` if another program uses the port of one of them. Any other error
/// is returned.
fn is_started(ready: anyhow::Result<()>) -> anyhow::Result<bool> {
    match ready {
        Err(error) if error.downcast_ref() == Some(&PORT_TAKEN) => Ok(false),
        ready => ready.map(|()| true),
    }
}

/// The error for a node that has ended by itself. `last_words` is the end of its log.
fn ended(node: NodeId, status: ExitStatus, cause: Cause, last_words: &str) -> anyhow::Error {
    if cause == Cause::PortTaken {
        return anyhow::Error::msg(PORT_TAKEN);
    }
    anyhow!("{node} exited unexpectedly ({status}): {}", last_words.trim())
}
