//! Short forms of messages, which let a large command cross each link only once. After the `PreAccept`, the command's
//! *owner* (the node that proposed it) refers to it by its ID.
//!
//! Nodes that run an earlier version must be able to decode every message. The short forms therefore reuse existing
//! message types, sent in a direction that has no other use and that those nodes ignore:
//!
//! | message | sender | meaning |
//! |---|---|---|
//! | `PreAcceptOk` | the owner | `Accept` in its slow ballot, with these dependencies |
//! | `AcceptOk` in round 0 | the owner | `Commit` of the content of this ballot |
//! | `Waiting` | the owner | a retransmitted `PreAccept`. The original may still be queued on a saturated link |
//! | `Fetch` without IDs | a receiver of a large command | a *permit*: the sender understands short forms |
//!
//! The receiver expands a short form into the full message before any rule sees it. The expansion is exact, because an
//! ID has only one command and one set of initial dependencies, and a ballot has only one content. A receiver that
//! can't expand a message fetches the full one. The rules and records are thus unaffected, and safety doesn't depend on
//! permits. Recovery always sends full messages.

use alloc::{collections::BTreeMap, vec::Vec};

use paxos_messages::{Ballot, CommandId};
use paxos_process::{NodeId, NodeSet};

use super::proposer::{Attempt, Stage};
use crate::{Command, Content, Effects, Message, Replica, instance::slow_ballot};

/// Tracks which commands are large enough for short forms, and which nodes understand them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ShortForms {
    /// The size in bytes from which a command counts as large. If it is `None`, the node neither sends nor understands
    /// short forms.
    size_threshold: Option<usize>,
    /// For each peer that has sent a permit, how many more of that peer's heartbeats the permit lasts. Permits expire
    /// because a peer may restart with an earlier version.
    received_permits: BTreeMap<NodeId, u8>,
    /// For each owner that this node has given a permit, for how many more heartbeats it will keep renewing it. Large
    /// commands arrive in bursts on a saturated link, and a permit that expired between two bursts would add even more
    /// traffic.
    granted_permits: BTreeMap<NodeId, u8>,
    /// The number of heartbeats that this node has sent, while it had permits to renew, since it last renewed them.
    heartbeats_since_renewal: u8,
}

impl ShortForms {
    fn is_large(&self, command: &impl Command) -> bool {
        self.size_threshold.is_some_and(|threshold| command.bytes() >= threshold)
    }

    /// Returns the peers that have sent a permit that is still valid.
    fn supporting_peers(&self) -> NodeSet {
        self.received_permits.keys().copied().collect()
    }

    /// Returns the short form of a message sent in `ballot`, if it has one.
    fn shorten<C: Command>(&self, ballot: Ballot, message: &Message<C>) -> Option<Message<C>> {
        match message {
            // Rounds above 0 belong to recovery.
            _ if ballot.round > 0 => None,
            Message::PreAccept { id, command, .. } if self.is_large(command) => {
                Some(Message::Waiting { id: *id, matching: 0 })
            }
            Message::Accept { id, content: Content::Command(command, deps), .. } if self.is_large(command) => {
                (ballot != Ballot::FAST).then(|| Message::PreAcceptOk { id: *id, deps: deps.clone() })
            }
            Message::Commit { id, content: Content::Command(command, _) } if self.is_large(command) => {
                Some(Message::AcceptOk { id: *id, ballot })
            }
            _ => None,
        }
    }

    /// Called each time this node sends a heartbeat. Renews the permits that it has granted, halfway through their
    /// lifetime.
    pub(crate) fn renew_permits<C: Command>(&mut self, out: &mut Effects<C>) {
        self.granted_permits.retain(|_, remaining| count_down(remaining));
        self.heartbeats_since_renewal += u8::from(!self.granted_permits.is_empty());
        if self.heartbeats_since_renewal == PERMIT_LIFETIME_HEARTBEATS / 2 {
            self.heartbeats_since_renewal = 0;
            out.send(self.granted_permits.keys().copied().collect(), Message::Fetch { ids: Vec::new() });
        }
    }
}

impl<C: Command> Replica<C> {
    /// Sends each command of at least this many [`bytes`](Command::bytes) only once. The owner includes it in the
    /// `PreAccept` and leaves it out of the `Accept` and the `Commit`.
    ///
    /// Nodes that don't have this option, or that run an earlier version, still receive full messages. However, the
    /// first four retransmissions of a lost request use the short form for all nodes, and such nodes ignore them.
    #[must_use]
    pub const fn sending_once(mut self, min_bytes: usize) -> Self {
        self.short_forms.size_threshold = Some(min_bytes);
        self
    }

    /// Sends an `Accept` or a `Commit` for `ballot` to all other nodes, using the short form where possible.
    pub(crate) fn broadcast(&self, ballot: Ballot, full_message: Message<C>, out: &mut Effects<C>) {
        let Some(short_form) = self.short_forms.shorten(ballot, &full_message) else {
            return out.send(self.others(), full_message);
        };

        // The checkers need to observe the full message, so send it even if it has no recipients.
        out.send(self.others().difference(self.short_forms.supporting_peers()), full_message);
        out.send(self.short_forms.supporting_peers(), short_form);
    }

    /// Retransmits a request to `recipients` in its short form, if it has one. Returns the recipients that still need
    /// the full request.
    pub(crate) fn retransmit_short_form(
        &mut self,
        recipients: NodeSet,
        request: &Message<C>,
        out: &mut Effects<C>,
    ) -> NodeSet {
        let Some(attempt) = request.id().and_then(|id| self.attempts.get_mut(&id)) else { return recipients };
        let Some(short_form) = self.short_forms.shorten(attempt.ballot, request) else { return recipients };

        attempt.short_retransmissions = attempt.short_retransmissions.saturating_add(1);
        let short_form_peers = if attempt.short_retransmissions <= MAX_RETRANSMISSIONS_WITHOUT_PERMIT {
            self.others()
        } else {
            self.short_forms.supporting_peers()
        };
        out.send_after_sync(recipients.intersection(short_form_peers), short_form);
        recipients.difference(short_form_peers)
    }

    /// Returns how many extra timeouts to allow a recovery, because large uncommitted commands may be saturating the
    /// links.
    ///
    /// Recovery sends full messages, so every unnecessary retransmission or ballot delays all the others. Eventually no
    /// recovery would finish at all.
    pub(crate) fn recovery_grace_timeouts(&self) -> u8 {
        if self.short_forms.size_threshold.is_none() {
            return 0;
        }

        let uncommitted_instances = self.instances.open.values().filter(|instance| instance.committed.is_none());
        let commands =
            uncommitted_instances.filter_map(|instance| instance.proposal.as_ref().map(|(command, _)| command));
        let large_bytes: usize = commands.filter(|command| self.short_forms.is_large(*command)).map(C::bytes).sum();
        (large_bytes / BYTES_PER_GRACE_TIMEOUT).min(MAX_GRACE_TIMEOUTS) as u8
    }

    /// Whether a message that this node has just sent is a short form.
    pub(crate) fn is_short_form(&self, message: &Message<C>) -> bool {
        match message {
            _ if self.short_forms.size_threshold.is_none() => false,
            Message::PreAcceptOk { id, .. } => id.owner == self.id,
            Message::AcceptOk { id, ballot } => id.owner == self.id && ballot.round == 0 && self.is_committed(*id),
            _ => false,
        }
    }

    /// Expands a short form into the full message, and passes other messages through. Returns `None` if the message
    /// needs no further handling, or if it can't be expanded and the full one has to be fetched.
    pub(crate) fn expand_short_form(
        &mut self,
        from: NodeId,
        message: Message<C>,
        out: &mut Effects<C>,
    ) -> Option<Message<C>> {
        if self.short_forms.size_threshold.is_none() || from == self.id {
            return Some(message);
        }

        self.update_permits_and_resend(from, &message, out);
        // Only a command's owner sends short forms.
        let Some(id) = message.id().filter(|id| id.owner == from) else { return Some(message) };

        let proposal = || self.instances.open.get(&id)?.proposal.clone();
        let full_message = match message {
            // The owner almost always knows the outcome by now. If not, it will fetch it after the next heartbeats.
            Message::Waiting { matching: 0, .. } | Message::PreAcceptOk { .. } if self.is_committed(id) => return None,
            Message::Waiting { matching: 0, .. } => {
                proposal().map(|(command, deps)| Message::PreAccept { id, command, deps })
            }
            Message::PreAcceptOk { deps, .. } => {
                let content = proposal().map(|(command, _)| Content::Command(command, deps));
                content.map(|content| Message::Accept { id, ballot: slow_ballot(from), content })
            }
            Message::AcceptOk { ballot, .. } if ballot.round == 0 && !self.is_committed(id) => {
                self.proposed_content(id, ballot).map(|content| Message::Commit { id, content })
            }
            message => Some(message),
        };

        if full_message.is_none() {
            out.send(NodeSet::only(from), Message::Fetch { ids: [id].into() });
        }
        full_message
    }

    /// Grants, records and expires permits, and resends the full request to a node that couldn't expand its short form.
    fn update_permits_and_resend(&mut self, from: NodeId, message: &Message<C>, out: &mut Effects<C>) {
        match message {
            Message::PreAccept { command, .. } if self.short_forms.is_large(command) => {
                let is_new_permit = self.short_forms.granted_permits.insert(from, PERMIT_RENEWAL_HEARTBEATS).is_none();
                if is_new_permit {
                    out.send(NodeSet::only(from), Message::Fetch { ids: Vec::new() });
                }
            }
            Message::Fetch { ids } if ids.is_empty() => {
                _ = self.short_forms.received_permits.insert(from, PERMIT_LIFETIME_HEARTBEATS);
            }
            Message::Fetch { ids } => {
                for request in ids.iter().filter_map(|id| self.outstanding_request(*id)) {
                    out.send_after_sync(NodeSet::only(from), request);
                }
            }
            Message::Heartbeat { .. } => {
                self.short_forms.received_permits.retain(|node, remaining| *node != from || count_down(remaining));
            }
            _ => {}
        }
    }

    /// Returns the full request for which this node, as the owner of `id`, is awaiting replies from other nodes.
    fn outstanding_request(&self, id: CommandId) -> Option<Message<C>> {
        let Attempt { ballot, stage, .. } = self.attempts.get(&id).filter(|attempt| attempt.ballot.round == 0)?;
        match (stage, self.proposed_content(id, *ballot)?) {
            (Stage::PreAccepting(_), Content::Command(command, deps)) => Some(Message::PreAccept { id, command, deps }),
            (_, content) => (*ballot != Ballot::FAST).then_some(Message::Accept { id, ballot: *ballot, content }),
        }
    }

    /// Returns the content that the owner proposed in its fast or slow ballot, if this node has stored it.
    fn proposed_content(&self, id: CommandId, ballot: Ballot) -> Option<Content<C>> {
        let instance = self.instances.open.get(&id)?;
        if ballot == Ballot::FAST {
            return instance.proposal.clone().map(|(command, initial_deps)| Content::Command(command, initial_deps));
        }
        instance.acceptor.accepted().filter(|vote| vote.ballot == ballot).map(|vote| vote.value.clone())
    }
}

/// Decrements a counter and returns whether it is still above zero.
const fn count_down(remaining: &mut u8) -> bool {
    *remaining -= 1;
    *remaining > 0
}

/// How long a permit lasts, counted in heartbeats of the node that sent it.
const PERMIT_LIFETIME_HEARTBEATS: u8 = 16;
/// For how many heartbeats a node keeps renewing a permit after it last received a large command from that owner.
const PERMIT_RENEWAL_HEARTBEATS: u8 = u8::MAX;
/// How many retransmissions of a request use the short form even for nodes that haven't sent a permit. Their first
/// permits may be stuck on a saturated link too.
const MAX_RETRANSMISSIONS_WITHOUT_PERMIT: u8 = 4;
/// The size of large uncommitted commands that earns a recovery one extra timeout, up to [`MAX_GRACE_TIMEOUTS`].
const BYTES_PER_GRACE_TIMEOUT: usize = 16 << 10;
const MAX_GRACE_TIMEOUTS: usize = 32;
