//! Checks that a replica runs with the same initial members as its own records and as its peers.
//!
//! A vote that was cast among three nodes is no vote among five, so a replica with other initial members or quorums can
//! help to choose a second value. A restarted replica compares its settings with those in its records. A new one has no
//! records, so if the membership can change, it compares them with its peers' instead. Until a peer has confirmed them,
//! the replica ignores that peer's other messages.
//!
//! Neither check runs unless the driver has replayed the replica's [identity](paxos_process::Process::identity). Real
//! nodes don't, because their store and their handshake make the same comparisons.

use alloc::string::ToString;
use core::fmt;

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

/// What a replica has compared its [`Identity`] with.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct IdentityCheck {
    is_recorded: bool,
    /// The nodes that are known to have this replica's settings, or `None` if it doesn't ask its peers.
    confirmed: Option<NodeSet>,
}

impl IdentityCheck {
    /// The state of a replica that hasn't replayed its identity.
    pub const OFF: Self = Self { is_recorded: false, confirmed: None };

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
             help: give each node its own records, and always create it with the cluster's initial members and quorums, \
             even after a membership change\n\
             help: if the stored settings are wrong, or to make a cluster changeable, see \"Changing the stored \
             identity\" in docs/src/bare-replica.md\n\
             note: restarting with other settings cannot reconfigure a cluster, because two values could be chosen"
        );
        self.is_recorded = true;
    }

    /// Starts the comparison with the peers. Call this if the replica starts without any promises or votes.
    pub const fn start_as_new(&mut self, own: &Identity) {
        if self.is_recorded && own.is_changeable {
            self.confirmed = Some(NodeSet::only(own.node));
        }
    }

    /// Whether the replica must still ignore the messages of `node`.
    #[inline]
    #[must_use]
    pub const fn is_unconfirmed(&self, node: NodeId) -> bool {
        matches!(self.confirmed, Some(confirmed) if !confirmed.contains(node))
    }

    /// Compares the identity of `peer` with the replica's `own`.
    ///
    /// # Panics
    ///
    /// Panics if they differ, and the peer is either one of the replica's initial members or has been through a
    /// membership change. Any other peer may be a new node with the wrong settings, which must not stop a correct one.
    /// For the same reason, only a reply causes a panic.
    pub fn on_hello(&mut self, own: &Identity, peer: NodeId, hello: &Hello) {
        let Some(confirmed) = self.confirmed.as_mut().filter(|confirmed| !confirmed.contains(peer)) else { return };

        let expected = Identity { node: peer, ..*own };
        if hello.identity == expected.to_string() {
            confirmed.insert(peer);
        } else if hello.is_reply && (hello.has_changed || own.quorums.members().contains(peer)) {
            panic!(
                "this replica is `{own}`, but its peer is `{}`\n\
                 help: create every replica with the cluster's initial members and quorums, even if it joins later\n\
                 help: if this replica's settings are wrong, correct them and start it again with an empty log",
                hello.identity.escape_debug()
            );
        }
    }
}
