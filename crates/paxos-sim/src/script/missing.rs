//! Explains why the message or timer that a command refers to doesn't exist.

use std::fmt::Write as _;

use paxos_process::NodeId;

use super::select;
use crate::{Choice, Scriptable, World};

/// The error for a timer that isn't set.
pub(super) fn timer<P: Scriptable>(world: &World<P>, id: NodeId, name: &str) -> String {
    // Like a crash, a timer needs a node that exists and is running.
    world.obstacle(&Choice::Crash(id)).unwrap_or_else(|| {
        let set: Vec<String> = world.timers(id).iter().map(ToString::to_string).collect();
        if set.is_empty() {
            format!("{id} has not set any timer")
        } else {
            format!("{id} has not set a timer called `{name}`\nnote: it has set {}", listed(&set))
        }
    })
}

/// The error for a message that isn't in flight. `flying` holds the texts of the messages that are on this link.
pub(super) fn message<P: Scriptable>(
    world: &World<P>,
    (from, to): (NodeId, NodeId),
    text: &str,
    flying: &[String],
) -> String {
    if let Some(unknown) = [from, to].into_iter().find(|id| !world.setting().quorums.members().contains(*id)) {
        return format!("there is no node {unknown}");
    }
    let waiting = world.waiting(from).filter(|outgoing| outgoing.to.contains(to));
    let waiting: Vec<String> = waiting.map(|outgoing| outgoing.message.to_string()).collect();
    explain((from, to), text, flying, &waiting, world.is_cut(from, to))
}

/// The part of [`message`] that is compiled only once for all protocols.
fn explain((from, to): (NodeId, NodeId), text: &str, flying: &[String], waiting: &[String], is_cut: bool) -> String {
    let mut error = if flying.is_empty() {
        format!("no message is in flight from {from} to {to}")
    } else {
        format!(
            "no message that starts with `{text}` is in flight from {from} to {to}\nnote: this link is carrying {}",
            listed(flying)
        )
    };
    if text.split(' ').any(|word| word == "#") {
        error.push_str("\nhelp: to start a comment after a message, put two spaces before the `#`");
    } else if is_cut {
        _ = write!(error, "\nnote: the link is cut, so any message that {from} sends on it is lost");
    } else if select(text, waiting).is_some() {
        _ = write!(error, "\nhelp: the message is waiting for {from}'s disk. Add `sync {from}` before this line");
    } else if !waiting.is_empty() {
        _ = write!(error, "\nnote: after `sync {from}`, {from} will send {} to {to}", listed(waiting));
    }
    error
}

/// Quotes the texts and joins them, as in "`a`, `b` and `c`".
fn listed(texts: &[String]) -> String {
    match texts {
        [others @ .., last] if !others.is_empty() => format!("`{}` and `{last}`", others.join("`, `")),
        _ => format!("`{}`", texts.concat()),
    }
}
