//! Error messages for script commands that refer to a timer that isn't set or a message that isn't in flight.

use std::fmt::Write as _;

use paxos_process::NodeId;

use super::select_message;
use crate::{Choice, Scriptable, World};

/// Returns the error for a `fire` command whose timer, `name`, isn't set on node `id`. If the node is down or doesn't
/// exist, the error says that instead.
pub(super) fn timer_error<P: Scriptable>(world: &World<P>, id: NodeId, name: &str) -> String {
    // A timer can fire only on a node that exists and is running, which is exactly the precondition for a crash.
    if let Some(obstacle) = world.obstacle(&Choice::Crash(id)) {
        return obstacle;
    }

    let pending_timers: Vec<String> = world.timers(id).iter().map(ToString::to_string).collect();
    if pending_timers.is_empty() {
        format!("{id} has not set any timer")
    } else {
        format!("{id} has not set a timer called `{name}`\nnote: it has set {}", quote_list(&pending_timers))
    }
}

/// Returns the error for a command whose `text` matches no message on the link from `from` to `to`. `in_flight` holds
/// the texts of the messages that are on that link.
pub(super) fn message_error<P: Scriptable>(
    world: &World<P>,
    (from, to): (NodeId, NodeId),
    text: &str,
    in_flight: &[String],
) -> String {
    if let Some(unknown_node) = [from, to].into_iter().find(|id| !world.setting().quorums.members().contains(*id)) {
        return format!("there is no node {unknown_node}");
    }

    let held_for_link = world.waiting(from).filter(|outgoing| outgoing.to.contains(to));
    let awaiting_sync: Vec<String> = held_for_link.map(|outgoing| outgoing.message.to_string()).collect();
    format_message_error((from, to), text, in_flight, &awaiting_sync, world.is_cut(from, to))
}

/// The non-generic part of [`message_error`], which is compiled only once for all protocols. `awaiting_sync` holds the
/// texts of the messages for this link that are waiting for the sender's disk.
fn format_message_error(
    (from, to): (NodeId, NodeId),
    text: &str,
    in_flight: &[String],
    awaiting_sync: &[String],
    is_cut: bool,
) -> String {
    let mut error = if in_flight.is_empty() {
        format!("no message is in flight from {from} to {to}")
    } else {
        format!(
            "no message that starts with `{text}` is in flight from {from} to {to}\nnote: this link is carrying {}",
            quote_list(in_flight)
        )
    };

    // Add a hint about the most likely cause.
    if text.split(' ').any(|word| word == "#") {
        error.push_str("\nhelp: to start a comment after a message, put two spaces before the `#`");
    } else if is_cut {
        _ = write!(error, "\nnote: the link is cut, so any message that {from} sends on it is lost");
    } else if select_message(text, awaiting_sync).is_some() {
        _ = write!(error, "\nhelp: the message is waiting for {from}'s disk. Add `sync {from}` before this line");
    } else if !awaiting_sync.is_empty() {
        _ = write!(error, "\nnote: after `sync {from}`, {from} will send {} to {to}", quote_list(awaiting_sync));
    }

    error
}

/// Quotes the texts and joins them, as in "`a`, `b` and `c`".
fn quote_list(texts: &[String]) -> String {
    match texts {
        [others @ .., last] if !others.is_empty() => format!("`{}` and `{last}`", others.join("`, `")),
        _ => format!("`{}`", texts.concat()),
    }
}
