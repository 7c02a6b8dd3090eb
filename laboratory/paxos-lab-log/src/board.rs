//! Connects this log to the interactive page, for `paxos play` and `paxos lab play`.

use paxos_board::{Decides, Decree, ExecutionHooks, Game, Kind, Reply};
use paxos_sim::{Header, World};

use crate::{Cluster, Node, Output, PROTOCOL, Rules};

/// Creates the page's state for the cluster that `header` describes, with nodes that follow `rules`. If the rules have
/// a known bug, `broken_rule` describes it.
///
/// # Errors
///
/// Fails if the header has a setting that this log doesn't support.
pub fn game(
    header: Header,
    rules: &Rules,
    broken_rule: Option<&'static str>,
) -> Result<Game<impl Decree + use<>>, String> {
    let cluster = Cluster::of(&header)?;
    let world = World::new(header.setting(), |id| Node::new(id, cluster, rules.clone()));

    let kind = Kind {
        name: PROTOCOL,
        about: "Multi-Paxos as implemented in the labs",
        decides: Decides::Log { has_leader: true },
        is_store: false,
        broken_rule,
        values: ["x", "y", "z", "u", "v", "w", "k"],
    };

    let to_reply = |output: &Output| match output.clone() {
        Output::Answer { command, text } => Some(Reply::Command { command: command.to_string(), answer: text }),
        Output::Read { read, text } => Some(Reply::Read { read, value: text }),
        _ => None,
    };
    let execution_hooks = ExecutionHooks { text: |node: &Node| node.text().to_owned(), reply: to_reply };

    let game = Game::new(header, kind, world, Node::leads, None, Some(execution_hooks));

    Ok(match cluster.change() {
        Some(change) => game.with_button("Change voters", "propose the new voters", format!("propose {change}")),
        None => game.with_button("Snapshot", "resume from a snapshot", "compact s0".to_owned()),
    })
}
