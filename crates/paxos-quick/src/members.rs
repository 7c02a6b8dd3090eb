//! `paxos members`: shows the members of a store, and changes them. `show.rs` describes them, and `change.rs` reports the
//! steps of a change. The client of `paxos-kv` carries it out.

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

/// Show the members of a replicated store, and add, replace or remove nodes while clients work
///
/// A new node first gets the log as a learner, and votes when it has caught up. Each
/// node needs a new ID: that of a removed node is never used again. The leader refuses a change after which too few
/// nodes would run for a quorum.
/// It is harmless to interrupt a command, and to repeat it.
///
/// Without --to, the command writes the new members to cluster.toml. If `paxos cluster` runs there, it starts the new
/// nodes of this machine. After the first change, version 0.2.0 and earlier cannot open the data.
#[derive(clap::Args)]
#[command(after_help = format!("{}.\n\n{EXAMPLES}", needs_leader("A change needs a leader")), args_conflicts_with_subcommands = true)]
pub(crate) struct Members {
    #[command(subcommand)]
    what: Option<What>,
    #[command(flatten)]
    how: How,
}

#[derive(clap::Subcommand)]
enum What {
    /// Add a node. It is a learner until it has caught up, and then a voter
    #[command(after_help = EXAMPLES)]
    Add {
        /// The new node. Without --to, a node on this machine needs no address
        #[arg(value_name = "ID[=HOST:PORT]", value_parser = new_node)]
        new: New,
        /// The node stays a learner: it gets the log, but its votes do not count
        #[arg(long)]
        learner: bool,
        #[command(flatten)]
        how: How,
    },
    /// Make a learner a voter, when it has caught up
    #[command(after_help = EXAMPLES)]
    Promote {
        /// The learner
        #[arg(value_name = "ID", value_parser = args::node_id)]
        node: NodeId,
        #[command(flatten)]
        how: How,
    },
    /// Replace a node, such as a dead one. It leaves in the same change in which the new node becomes a voter
    #[command(after_help = EXAMPLES)]
    Replace {
        /// The node that leaves
        #[arg(value_name = "ID", value_parser = args::node_id)]
        old: NodeId,
        /// The new node. Without --to, a node on this machine needs no address
        #[arg(value_name = "ID[=HOST:PORT]", value_parser = new_node)]
        new: New,
        #[command(flatten)]
        how: How,
    },
    /// Change the address of a member. Start the node at its new address first, or stop it
    #[command(after_help = EXAMPLES)]
    Move {
        /// The member and its new address. Several members move in one change
        #[arg(value_name = "ID=HOST:PORT", required = true, value_parser = reachable)]
        members: Vec<Member>,
        #[command(flatten)]
        how: How,
    },
    /// Remove a node. It stops by itself when the log no longer needs it
    #[command(after_help = EXAMPLES)]
    Remove {
        /// The node that leaves
        #[arg(value_name = "ID", value_parser = args::node_id)]
        node: NodeId,
        #[command(flatten)]
        how: How,
    },
}

/// The options of all these commands.
#[derive(clap::Args)]
struct How {
    /// Change the quorums to this rule: majority, flexible:P1,P2, grid:COLUMNS or weighted:P1,P2:W,W,... [default: the same
    /// rule as before]
    #[arg(long, value_name = "RULE", value_parser = any_case::<Rule>)]
    quorums: Option<Rule>,
    /// How long a change may take, including the time in which a new node starts and catches up. --deadline is the time
    /// for each answer of the leader
    #[arg(long, default_value = "2m", value_name = "TIME", value_parser = args::duration)]
    wait: Duration,
    #[command(flatten)]
    target: Target,
}

/// A node that should be a member, and its address if the user has given it.
type New = (NodeId, Option<Address>);

const EXAMPLES: &str = "Examples:
  cargo paxos members                                 show the members
  cargo paxos members add 4                           `cargo paxos cluster` starts the new node
  cargo paxos members add 5 --learner
  cargo paxos members promote 5
  cargo paxos members remove 1
  cargo paxos members move 2=10.0.0.9:7001
  cargo paxos members --quorums flexible:3,2
  cargo paxos members replace --to 10.0.0.1:7001,10.0.0.2:7001 3 4=10.0.0.4:7001
                                                      prints the command that starts n4

With --json, the result is one object on stdout, and the steps are on stderr.

Exit code: 0 done; 1 the change is refused, or there is no leader to show; 2 invalid arguments; 3 the outcome is unknown: \
repeating the command is harmless; 4 the command failed: nothing has changed.";

impl Members {
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        if self.what.is_none() && self.how.quorums.is_none() {
            return show::run(&self.how.target);
        }
        output::may_change_cluster();
        let (how, new, leaves, only_learns) = match self.what {
            None => (self.how, None, None, false),
            Some(What::Add { new, learner, how }) => (how, Some(new), None, learner),
            Some(What::Promote { node, how }) => return change::run(&how, Goal::default(), Some((node, None)), true),
            Some(What::Replace { old, new, how }) => (how, Some(new), Some(old), false),
            Some(What::Move { members, how }) => return moving::run(&how, &members),
            Some(What::Remove { node, how }) => (how, None, Some(node), false),
        };
        change::run(&how, Goal { only_learns, leaves, ..Goal::default() }, new, false)
    }
}

fn new_node(text: &str) -> Result<New, String> {
    if !text.contains('=') {
        return Ok((args::node_id(text)?, None));
    }
    reachable(text).map(|member| (member.id, Some(member.address)))
}

fn reachable(text: &str) -> Result<Member, String> {
    let member: Member = text.parse()?;
    if member.address.port() == 0 { Err("the other nodes cannot reach port 0".into()) } else { Ok(member) }
}
