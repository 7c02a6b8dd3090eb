//! `paxos members`: shows and changes the membership of a store.
//!
//! This file defines the options. `show.rs` prints the members, `change.rs` adds, promotes, replaces and removes nodes,
//! and `moving.rs` changes their addresses. The `paxos-kv` client performs the changes themselves, given a [`Goal`]
//! that says which nodes should join and leave.

use std::{process::ExitCode, time::Duration};

use paxos_kv::members::Goal;
use paxos_node::Address;
use paxos_process::NodeId;
use paxos_quorums::Rule;
use paxos_server::{
    args::{self, Member},
    tools::command_line::{any_case, needs_leader},
};

use crate::{kv::Target, output};

mod advice;
mod change;
mod moving;
mod show;

/// Show a store's members, or add, replace and remove nodes while it serves clients
///
/// A new node first receives the log as a learner and starts voting once it has caught up. Every node needs a new ID,
/// because the ID of a removed node is never reused. The leader rejects any change that would leave too few running
/// nodes for a quorum. It is safe to interrupt a command and run it again.
///
/// Without --to, the command writes the new membership to cluster.toml. If `paxos cluster` is running there, it starts
/// any new nodes that belong on this machine.
#[derive(clap::Args)]
#[command(after_help = format!("{}.\n\n{EXAMPLES_HELP}", needs_leader("Membership changes require a leader")), args_conflicts_with_subcommands = true)]
pub(crate) struct Members {
    #[command(subcommand)]
    command: Option<MembersCommand>,
    #[command(flatten)]
    options: ChangeOptions,
}

#[derive(clap::Subcommand)]
enum MembersCommand {
    /// Add a node. It joins as a learner and becomes a voter once it has caught up
    #[command(after_help = EXAMPLES_HELP)]
    Add {
        /// The new node. Without --to, a node on this machine needs no address
        #[arg(value_name = "ID[=HOST:PORT]", value_parser = parse_new_node)]
        new: NewNode,
        /// Keep the node as a learner, which receives the log but whose votes don't count
        #[arg(long)]
        learner: bool,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Promote a learner to a voter once it has caught up
    #[command(after_help = EXAMPLES_HELP)]
    Promote {
        /// The learner
        #[arg(value_name = "ID", value_parser = args::node_id)]
        node: NodeId,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Replace a node, such as one that has failed. A single change removes it and makes the new node a voter
    #[command(after_help = EXAMPLES_HELP)]
    Replace {
        /// The node to replace
        #[arg(value_name = "ID", value_parser = args::node_id)]
        old: NodeId,
        /// The new node. Without --to, a node on this machine needs no address
        #[arg(value_name = "ID[=HOST:PORT]", value_parser = parse_new_node)]
        new: NewNode,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Change a member's address. First start the node at its new address, or stop it
    #[command(after_help = EXAMPLES_HELP)]
    Move {
        /// The member and its new address. If you list several, they move in a single change
        #[arg(value_name = "ID=HOST:PORT", required = true, value_parser = parse_member)]
        members: Vec<Member>,
        #[command(flatten)]
        options: ChangeOptions,
    },
    /// Remove a node. It shuts itself down once the log no longer needs it
    #[command(after_help = EXAMPLES_HELP)]
    Remove {
        /// The node to remove
        #[arg(value_name = "ID", value_parser = args::node_id)]
        node: NodeId,
        #[command(flatten)]
        options: ChangeOptions,
    },
}

/// The options of all these commands.
#[derive(clap::Args)]
struct ChangeOptions {
    /// Switch to this quorum system: majority, flexible:P1,P2, grid:COLUMNS or weighted:P1,P2:W,W,... [default:
    /// unchanged]
    #[arg(long, value_name = "RULE", value_parser = any_case::<Rule>)]
    quorums: Option<Rule>,
    /// Time limit for the whole change, including the time a new node takes to start and catch up. --deadline limits
    /// the wait for each reply from the leader
    #[arg(long, default_value = "2m", value_name = "TIME", value_parser = args::duration)]
    wait: Duration,
    #[command(flatten)]
    target: Target,
}

/// A node that should become a member, and its address if the user specified one.
type NewNode = (NodeId, Option<Address>);

const EXAMPLES_HELP: &str = "Examples:
  cargo paxos members                                 show the members
  cargo paxos members add 4                           `cargo paxos cluster` starts the new node
  cargo paxos members add 5 --learner
  cargo paxos members promote 5
  cargo paxos members remove 1
  cargo paxos members move 2=10.0.0.9:7001            after you stop n2 or start it there
  cargo paxos members --quorums flexible:3,2
  cargo paxos members replace --to 10.0.0.1:7001,10.0.0.2:7001 3 4=10.0.0.4:7001
                                                      prints the command that starts n4

With --json, the result is printed to stdout as one object, and progress is printed to stderr.

Exit code: 0 done; 1 the change was rejected, or there is no leader to show; 2 invalid arguments; 3 the outcome is \
unknown, and it is safe to run the command again; 4 the command failed: nothing has changed.";

impl Members {
    /// Runs the subcommand. Without one, this changes the quorums if `--quorums` is set, and shows the members
    /// otherwise.
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        if self.command.is_none() && self.options.quorums.is_none() {
            return show::run(&self.options.target);
        }

        // From here on, a failure to print must not exit with the code for "nothing has changed".
        output::may_change_cluster();
        let (options, new_node, leaving_node, stays_learner) = match self.command {
            None => (self.options, None, None, false),
            Some(MembersCommand::Add { new, learner, options }) => (options, Some(new), None, learner),
            Some(MembersCommand::Promote { node, options }) => {
                let must_be_member = true;
                return change::run(&options, Goal::default(), Some((node, None)), must_be_member);
            }
            Some(MembersCommand::Replace { old, new, options }) => (options, Some(new), Some(old), false),
            Some(MembersCommand::Move { members, options }) => return moving::run(&options, &members),
            Some(MembersCommand::Remove { node, options }) => (options, None, Some(node), false),
        };

        let goal = Goal { only_learns: stays_learner, leaves: leaving_node, ..Goal::default() };
        let must_be_member = false;
        change::run(&options, goal, new_node, must_be_member)
    }
}

/// Parses `ID` or `ID=HOST:PORT`.
fn parse_new_node(text: &str) -> Result<NewNode, String> {
    if !text.contains('=') {
        return Ok((args::node_id(text)?, None));
    }
    parse_member(text).map(|member| (member.id, Some(member.address)))
}

/// Parses `ID=HOST:PORT`, and rejects port 0.
fn parse_member(text: &str) -> Result<Member, String> {
    let member: Member = text.parse()?;
    if member.address.port() == 0 { Err("the other nodes cannot connect to port 0".into()) } else { Ok(member) }
}
