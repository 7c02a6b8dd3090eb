//! Where the clients are. Each side of a split has one, and its requests stay on this side.
//!
//! A client is on the side of the node that it has asked last. So its place follows from the calls, and a script needs
//! no command for it.

use paxos_process::{NodeId, NodeSet};

use super::{Application, FIRST_CLIENT};
use crate::{Caller, words::names};

/// A client that numbers its commands.
#[derive(Clone, Debug)]
pub(crate) struct Sender {
    pub(crate) name: char,
    pub(crate) side: NodeSet,
    /// Whether its side has another client, as after a healing. Then it only waits for its last answer.
    pub(crate) is_extra: bool,
    pub(crate) last: Option<Progress>,
}

/// The last command of a client.
#[derive(Clone, Debug)]
pub(crate) struct Progress {
    pub(crate) command: String,
    /// The node to which it was sent last, and the position of this request.
    pub(crate) node: NodeId,
    pub(crate) at: usize,
    pub(crate) has_failed: bool,
    /// Whether any node has answered it.
    pub(crate) is_answered: bool,
}

impl Application {
    /// All clients, with at least one on each side. Until its first command, the first client is beside the node
    /// `first`.
    pub(crate) fn senders(&self, sides: &[NodeSet], first: NodeId) -> Vec<Sender> {
        let mut senders: Vec<Sender> = Vec::new();
        for name in (FIRST_CLIENT..='Z').filter(|name| *name == FIRST_CLIENT || self.newest.contains_key(name)) {
            let last = self.progress(name);
            let node = last.as_ref().map_or(first, |last| last.node);
            let side = sides.iter().copied().find(|side| side.contains(node)).unwrap_or_default();
            let is_extra = senders.iter().any(|other| other.side == side);
            senders.push(Sender { name, side, is_extra, last });
        }
        for &side in sides {
            if senders.iter().any(|sender| sender.side == side) {
                continue;
            }
            let unused = (FIRST_CLIENT..='Z').find(|name| senders.iter().all(|sender| sender.name != *name));
            if let Some(name) = unused {
                senders.push(Sender { name, side, is_extra: false, last: None });
            } else if let Some(returning) = senders.iter_mut().find(|sender| sender.has_left()) {
                // An old name would seem to cross the cut, so it returns only when the alphabet has ended.
                (returning.side, returning.is_extra) = (side, false);
            }
        }
        senders
    }

    /// What the page shows of a client. `leader` says whether its side has a leader, and whether this one reaches a
    /// quorum.
    pub(crate) fn caller(&self, sender: &Sender, leader: Option<bool>) -> Caller {
        let last = sender.last.as_ref().filter(|last| sender.side.contains(last.node));
        let (state, says) = match (sender.waiting(), leader, last) {
            (Some(open), Some(true), _) => ("asks", format!("sending {}", open.command)),
            (Some(open), ..) => ("waits", format!("waiting on {}", open.command)),
            (None, None, _) => ("waits", "has no leader".to_owned()),
            (None, _, Some(last)) => ("answered", format!("completed {}", last.command)),
            (None, _, None) => ("asks", "has sent nothing".to_owned()),
        };
        let (next, letter) = self.next(sender.name);
        Caller {
            name: sender.name,
            side: names(sender.side),
            node: last.filter(|last| !last.is_answered || leader.is_some()).map(|last| last.node.to_string()),
            state,
            says,
            next,
            letter,
            again: sender.last.as_ref().map(|last| last.command.clone()),
        }
    }

    fn progress(&self, client: char) -> Option<Progress> {
        let newest = self.newest.get(&client)?;
        let call = &self.calls[newest.call];
        Some(Progress {
            command: call.what.clone(),
            node: newest.node,
            at: call.at,
            has_failed: call.failure.is_some(),
            is_answered: self.calls.iter().rev().any(|it| it.what == call.what && it.answer.is_some()),
        })
    }
}

impl Sender {
    /// The command for which it has no answer yet.
    pub(crate) fn waiting(&self) -> Option<&Progress> {
        self.last.as_ref().filter(|last| !last.is_answered)
    }

    pub(crate) fn has_left(&self) -> bool {
        self.is_extra && self.waiting().is_none()
    }
}
