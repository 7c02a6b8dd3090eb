//! `paxos demo`: shows that a cluster of real processes can lose nodes without losing data.
//!
//! `log.rs` kills the leader of a replicated store under load, and `basic.rs` follows single-decree Paxos message by
//! message. This file selects the demo and contains the error handling that both share.

use std::process::{ExitCode, ExitStatus};

use anyhow::anyhow;
use paxos_process::NodeId;
use paxos_server::cluster::{Cause, Interrupted};

use crate::output::{OutputDirectory, on_stderr};

mod basic;
mod log;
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
    protocol: Option<DemoCommand>,
    #[command(flatten)]
    log: log::StoreDemo, // the options of the default demo, which has no subcommand
}

#[derive(clap::Subcommand)]
enum DemoCommand {
    #[command(about = "Run the same demo with Raft", after_help = include_str!("demo/raft.txt"))]
    Raft(log::StoreDemo),
    Basic(basic::Basic),
}

impl Demo {
    /// Runs the selected demo, which by default uses Multi-Paxos.
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let result = match self.protocol {
            Some(DemoCommand::Basic(demo)) => demo.run(),
            Some(DemoCommand::Raft(demo)) => demo.run(paxos_server::Protocol::Raft),
            None => self.log.run(paxos_server::Protocol::Multi),
        };

        match result {
            Err(error) if error.is::<Interrupted>() => {
                on_stderr(format_args!("{Interrupted}: all nodes have been stopped"));
                Ok(ExitCode::from(SIGINT_EXIT_CODE))
            }
            result => result,
        }
    }
}

/// The exit code that shells report for a program terminated by Ctrl-C.
const SIGINT_EXIT_CODE: u8 = 130;

/// The error for a node that can't start because another program is using its port.
const PORT_TAKEN_ERROR: &str = "another program is using one of this cluster's ports";

/// The advice for a node that can't be restarted because its port is taken.
const RUN_AGAIN_HELP: &str = "help: run the demo again (if you used --data, specify a new directory)";

/// Interprets the result of waiting for nodes to start. Returns `true` if they are ready, and `false` if one of their
/// ports is taken. Any other error is passed on.
fn has_started(result: anyhow::Result<()>) -> anyhow::Result<bool> {
    match result {
        Err(error) if error.downcast_ref() == Some(&PORT_TAKEN_ERROR) => Ok(false),
        result => result.map(|()| true),
    }
}

/// Returns the error for a node that has exited unexpectedly. `log_tail` is the end of its log. A port conflict becomes
/// [`PORT_TAKEN_ERROR`], so that [`has_started`] can recognise it.
fn unexpected_exit(node: NodeId, status: ExitStatus, cause: Cause, log_tail: &str) -> anyhow::Error {
    if cause == Cause::PortTaken {
        return anyhow::Error::msg(PORT_TAKEN_ERROR);
    }
    anyhow!("{node} exited unexpectedly ({status}): {}", log_tail.trim())
}
