//! Checks that a replica runs with the same initial members as its own records and as its peers.
//!
//! A vote that was cast among three nodes is no vote among five, so a replica with other initial members or quorums can
//! help to choose a second value. A restarted replica compares its settings with those in its records. A *new* replica,
//! one that has never promised or learned anything, exchanges `Hello` with its peers instead:
//!
//! 1. **It ignores a peer until that peer has confirmed its settings**, and doesn't campaign until a quorum has. A
//!    replica with the wrong settings therefore stays new, and compares them again at each start.
//! 2. **Only a new replica panics if the settings differ.** Any other replica has worked with peers that share its
//!    settings, so it ignores the one that doesn't.
//!
//! A restarted replica sends `Hello` only to a peer that has reported other settings, because version 0.12.2 can't
//! decode the message.
//!
//! Neither check runs unless the driver has replayed the replica's [identity](paxos_process::Process::identity). Real
//! nodes don't, because their store and their handshake make the same comparisons.

use alloc::{collections::BTreeMap, string::ToString};
use core::{fmt, mem};

use paxos_messages::multi::Hello;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;

use crate::Configuration;

/// The settings that give a replica's records and messages their meaning.
#[derive(Clone, Copy, Debug)]
pub struct Identity {
    /// The replica's own ID.
    pub node: NodeId,
    /// The log's initial members and their quorums.
    pub quorums: Quorums,
    /// Whether commands can change the membership.
    pub is_changeable: bool,
}

impl Identity {
    /// Creates the message that tells a peer this identity. `newest` is the replica's current configuration.
    #[must_use]
    pub fn hello(&self, newest: Option<&Configuration>, is_reply: bool) -> Hello {
        let has_changed = newest.is_some_and(|configuration| configuration.members.number > 0);
        Hello { identity: self.to_string(), has_changed, is_reply }
    }
}

/// Formats the identity as in `n1 in {n1,n2,n3} 2 of 3, changeable`. Logs and messages contain this text, so it must
/// not change.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, quorums, is_changeable } = self;
        let kind = if *is_changeable { "changeable" } else { "fixed" };
        write!(f, "{node} in {} {quorums}, {kind}", quorums.members())
    }
}

/// What a replica has compared its [`Identity`] with. `M` is the type of the protocol's messages.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IdentityCheck<M> {
    is_recorded: bool,
    /// The nodes that must confirm this replica's settings before it handles their messages.
    unconfirmed: NodeSet,
    /// The latest message from each unconfirmed node. A message can overtake a `Hello`, and dropping it could delay the
    /// first election by a whole timeout.
    deferred: BTreeMap<NodeId, M>,
    /// Whether an election is waiting for a quorum to confirm the settings.
    is_campaign_deferred: bool,
}

impl<M> IdentityCheck<M> {
    /// The state of a replica that hasn't replayed its identity.
    pub const OFF: Self = Self {
        is_recorded: false,
        unconfirmed: NodeSet::EMPTY,
        deferred: BTreeMap::new(),
        is_campaign_deferred: false,
    };

    /// Whether the replica's identity is among its records.
    #[must_use]
    pub const fn is_recorded(&self) -> bool {
        self.is_recorded
    }

    /// Handles a record that contains the identity `stored`.
    ///
    /// # Panics
    ///
    /// Panics if that isn't the replica's `own` identity.
    pub fn replay(&mut self, own: &Identity, stored: &str) {
        assert!(
            own.to_string() == stored,
            "these records were written by `{stored}`, but this replica is `{own}`\n\
             help: restart each node from the log that it has written, and always create it with the cluster's initial \
             members and quorums, even after a membership change\n\
             help: if the stored settings are wrong, or to make a cluster changeable, see \"Changing the stored \
             identity\" in docs/src/bare-replica.md\n\
             note: two values could be chosen if a node that has run before starts as a new one, or if a cluster is \
             reconfigured by restarting it with other settings"
        );
        self.is_recorded = true;
    }

    /// Starts the comparison with the peers. Call this if the replica `own_id` is new when it starts.
    pub const fn start_as_new(&mut self, own_id: NodeId) {
        if self.is_recorded {
            let all_nodes = NodeSet::first(NodeId::LIMIT - 1).with(NodeId(0));
            self.unconfirmed = all_nodes.without(own_id);
        }
    }

    /// The nodes whose messages the replica must not handle yet.
    #[inline]
    #[must_use]
    pub const fn unconfirmed(&self) -> NodeSet {
        self.unconfirmed
    }

    /// Keeps a message from an unconfirmed `peer` until its next `Hello`.
    pub fn defer(&mut self, peer: NodeId, message: M) {
        self.deferred.insert(peer, message);
    }

    /// Returns whether a new replica may start an election now. If not, the election is deferred.
    pub fn try_campaign(&mut self, own: &Identity) -> bool {
        let confirmed = own.quorums.members().difference(self.unconfirmed);
        self.is_campaign_deferred = !own.quorums.is_phase1(confirmed);
        !self.is_campaign_deferred
    }

    /// Returns whether an election was deferred, and forgets it.
    pub fn take_deferred_campaign(&mut self) -> bool {
        mem::take(&mut self.is_campaign_deferred)
    }

    /// Compares the identity of `peer` with the replica's `own`. If they match, returns the message that was waiting
    /// for this.
    ///
    /// # Panics
    ///
    /// Panics if they differ, the replica `is_new`, and the peer is either one of the replica's initial members or has
    /// been through a membership change. Any other peer may be a new node with the wrong settings, which must not stop
    /// a correct one. For the same reason, only a reply causes a panic.
    pub fn on_hello(&mut self, own: &Identity, is_new: bool, peer: NodeId, hello: &Hello) -> Option<M> {
        if !self.is_recorded {
            return None;
        }

        let deferred_message = self.deferred.remove(&peer);
        let expected = Identity { node: peer, ..*own };
        if hello.identity == expected.to_string() {
            self.unconfirmed = self.unconfirmed.without(peer);
            return deferred_message;
        }

        let is_credible = hello.is_reply && (hello.has_changed || own.quorums.members().contains(peer));
        assert!(
            !(is_new && is_credible),
            "this replica is `{own}`, but its peer is `{}`\n\
             help: create every replica with the cluster's initial members and quorums, even if it joins later, and \
             call `changeable` on all of them or on none\n\
             help: if this replica's settings are wrong, correct them and remove only the `Identity` record from its \
             log, as \"Changing the stored identity\" in docs/src/bare-replica.md shows. Keep the log, because it may \
             record that this node has lost its disk\n\
             help: if the peer's settings are wrong, stop the peer and restart this node from its log",
            hello.identity.escape_debug()
        );
        self.unconfirmed.insert(peer);
        None
    }
}
