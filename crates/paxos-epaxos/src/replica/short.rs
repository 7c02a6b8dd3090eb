//! A long command crosses each link once: after `PreAccept`, its owner only names it.
//!
//! Nodes with an earlier version must be able to read every message. So the short forms are existing messages in a
//! direction that has no other use, and that such nodes ignore:
//!
//! | message | sender | meaning |
//! |---|---|---|
//! | `PreAcceptOk` | the owner | `Accept` in its slow ballot, with these dependencies |
//! | `AcceptOk` in round 0 | the owner | `Commit` of the content of this ballot |
//! | `Waiting` | the owner | a repeated `PreAccept`. The first one may still wait for a full link |
//! | `Fetch` without IDs | a receiver of a long command | a *permit*: it understands the short forms |
//!
//! The receiver restores the whole message before any rule sees it. This is exact, because an ID has one command and
//! one set of first dependencies, and a ballot has one content. Otherwise it fetches the whole message. So the rules
//! and the records stay the same, and safety does not depend on permits. The messages of a recovery are never short.

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_messages::{Ballot, CommandId};
use paxos_process::{NodeId, NodeSet};

use super::proposer::{Attempt, Stage};
use crate::{Command, Content, Effects, Message, Replica, instance::slow_ballot};

/// Which commands are long, and which nodes understand the short forms.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Short {
    /// The size of a long command in bytes. With `None`, the node neither sends nor understands the short forms.
    long: Option<usize>,
    /// For how many more of its heartbeats the permit of each node holds. A node can return with an earlier version.
    received: BTreeMap<NodeId, u8>,
    /// For how many more heartbeats this node renews its permit for each owner. On a full link, long commands come in
    /// bursts, and a permit that ended between two of them would fill the link even more.
    given: BTreeMap<NodeId, u8>,
    /// The heartbeats since the last renewal.
    age: u8,
}

impl Short {
    fn is_long(&self, command: &impl Command) -> bool {
        self.long.is_some_and(|long| long <= command.bytes())
    }

    fn permitting(&self) -> NodeSet {
        self.received.keys().copied().collect()
    }

    /// The short form of a message of `ballot`, if it has one.
    fn form<C: Command>(&self, ballot: Ballot, whole: &Message<C>) -> Option<Message<C>> {
        match whole {
            _ if 0 < ballot.round => None,
            Message::PreAccept { id, command, .. } if self.is_long(command) => {
                Some(Message::Waiting { id: *id, matching: 0 })
            }
            Message::Accept { id, content: Content::Command(command, deps), .. } if self.is_long(command) => {
                (ballot != Ballot::FAST).then(|| Message::PreAcceptOk { id: *id, deps: deps.clone() })
            }
            Message::Commit { id, content: Content::Command(command, _) } if self.is_long(command) => {
                Some(Message::AcceptOk { id: *id, ballot })
            }
            _ => None,
        }
    }

    /// This node sends a heartbeat.
    pub(crate) fn on_heartbeat<C: Command>(&mut self, out: &mut Effects<C>) {
        self.given.retain(|_, left| count_down(left));
        self.age += u8::from(!self.given.is_empty());
        if self.age == PERMIT / 2 {
            self.age = 0;
            out.send(self.given.keys().copied().collect(), Message::Fetch { ids: Vec::new() });
        }
    }
}

impl<C: Command> Replica<C> {
    /// Leaves a command of at least this many [`bytes`](Command::bytes) out of the `Accept` and the `Commit` of its
    /// owner, because the `PreAccept` has contained it. Nodes without this option, or with an earlier version, get
    /// whole messages. But they ignore the first four repetitions of a lost request, which are short for all nodes.
    #[must_use]
    pub const fn sending_once(mut self, bytes: usize) -> Self {
        self.short.long = Some(bytes);
        self
    }

    /// Sends the `Accept` or the `Commit` of `ballot` to all other nodes, in its short form where this is possible.
    pub(crate) fn broadcast(&self, ballot: Ballot, whole: Message<C>, out: &mut Effects<C>) {
        let Some(short) = self.short.form(ballot, &whole) else { return out.send(self.others(), whole) };
        // The checkers read the whole message, also if it has no receiver.
        out.send(self.others().difference(self.short.permitting()), whole);
        out.send(self.short.permitting(), short);
    }

    /// Repeats a request to the `silent` nodes in its short form, if it has one. Returns those that need the whole
    /// request.
    pub(crate) fn repeat_short(&mut self, silent: NodeSet, whole: &Message<C>, out: &mut Effects<C>) -> NodeSet {
        let Some(attempt) = whole.id().and_then(|id| self.attempts.get_mut(&id)) else { return silent };
        let Some(short) = self.short.form(attempt.ballot, whole) else { return silent };
        attempt.short_repeats = attempt.short_repeats.saturating_add(1);
        let able = if attempt.short_repeats <= WITHOUT_PERMIT { self.others() } else { self.short.permitting() };
        out.send_after_sync(silent.intersection(able), short);
        silent.difference(able)
    }

    /// How many more timeouts a recovery gets, because the open commands may fill the links. Its messages are whole, so
    /// each needless repetition or ballot delays all others, until no recovery ends any more.
    pub(crate) fn grace(&self) -> u8 {
        if self.short.long.is_none() {
            return 0;
        }
        let open = self.instances.open.values().filter(|instance| instance.committed.is_none());
        let commands = open.filter_map(|instance| Some(&instance.first.as_ref()?.0));
        let bytes: usize = commands.filter(|command| self.short.is_long(*command)).map(C::bytes).sum();
        (bytes / BYTES_OF_A_TIMEOUT).min(MOST_GRACE) as u8
    }

    /// Whether a message that this node has just sent is a short form.
    pub(crate) fn is_short(&self, message: &Message<C>) -> bool {
        match message {
            _ if self.short.long.is_none() => false,
            Message::PreAcceptOk { id, .. } => id.owner == self.id,
            Message::AcceptOk { id, ballot } => id.owner == self.id && ballot.round == 0 && self.is_committed(*id),
            _ => false,
        }
    }

    /// Returns the whole form of a message, unless nothing more is to do for it.
    pub(crate) fn restore(&mut self, from: NodeId, message: Message<C>, out: &mut Effects<C>) -> Option<Message<C>> {
        if self.short.long.is_none() || from == self.id {
            return Some(message);
        }
        self.notice(from, &message, out);
        let Some(id) = message.id().filter(|id| id.owner == from) else { return Some(message) };
        let first = || self.instances.open.get(&id)?.first.clone();
        let whole = match message {
            // The owner nearly always knows the result by now. If not, it fetches it after the next heartbeats.
            Message::Waiting { matching: 0, .. } | Message::PreAcceptOk { .. } if self.is_committed(id) => return None,
            Message::Waiting { matching: 0, .. } => {
                first().map(|(command, deps)| Message::PreAccept { id, command, deps })
            }
            Message::PreAcceptOk { deps, .. } => {
                let content = first().map(|(command, _)| Content::Command(command, deps));
                content.map(|content| Message::Accept { id, ballot: slow_ballot(from), content })
            }
            Message::AcceptOk { ballot, .. } if ballot.round == 0 && !self.is_committed(id) => {
                self.content_of(id, ballot).map(|content| Message::Commit { id, content })
            }
            whole => Some(whole),
        };
        if whole.is_none() {
            out.send(NodeSet::only(from), Message::Fetch { ids: [id].into() });
        }
        whole
    }

    /// Gives and counts the permits, and answers a node that could not restore a request.
    fn notice(&mut self, from: NodeId, message: &Message<C>, out: &mut Effects<C>) {
        match message {
            Message::PreAccept { command, .. } if self.short.is_long(command) => {
                let is_first = self.short.given.insert(from, u8::MAX).is_none();
                if is_first {
                    out.send(NodeSet::only(from), Message::Fetch { ids: Vec::new() });
                }
            }
            Message::Fetch { ids } if ids.is_empty() => _ = self.short.received.insert(from, PERMIT),
            Message::Fetch { ids } => {
                for request in ids.iter().filter_map(|id| self.request(*id)) {
                    out.send_after_sync(NodeSet::only(from), request);
                }
            }
            Message::Heartbeat { .. } => self.short.received.retain(|node, left| *node != from || count_down(left)),
            _ => {}
        }
    }

    /// The request for which this owner needs answers of other nodes.
    fn request(&self, id: CommandId) -> Option<Message<C>> {
        let Attempt { ballot, stage, .. } = self.attempts.get(&id).filter(|attempt| attempt.ballot.round == 0)?;
        match (stage, self.content_of(id, *ballot)?) {
            (Stage::PreAccepting(_), Content::Command(command, deps)) => Some(Message::PreAccept { id, command, deps }),
            (_, content) => (*ballot != Ballot::FAST).then_some(Message::Accept { id, ballot: *ballot, content }),
        }
    }

    /// What the owner has proposed in one of its two ballots, if this node has stored it.
    fn content_of(&self, id: CommandId, ballot: Ballot) -> Option<Content<C>> {
        let instance = self.instances.open.get(&id)?;
        if ballot == Ballot::FAST {
            return instance.first.clone().map(|(command, first)| Content::Command(command, first));
        }
        instance.acceptor.accepted().filter(|vote| vote.ballot == ballot).map(|vote| vote.value.clone())
    }
}

/// Returns whether anything is left.
const fn count_down(left: &mut u8) -> bool {
    *left -= 1;
    0 < *left
}

/// For how many heartbeats of its sender a permit holds.
const PERMIT: u8 = 16;
/// How many repetitions of a request are short for all nodes, because their first permits can wait for a full link too.
const WITHOUT_PERMIT: u8 = 4;
/// A recovery gets one more timeout for this many bytes of open commands, up to a limit.
const BYTES_OF_A_TIMEOUT: usize = 16 << 10;
const MOST_GRACE: usize = 32;
