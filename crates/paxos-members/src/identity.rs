//! Checks that a replica runs with the same initial members as its own records and as its peers.
//!
//! A vote that was cast among three nodes is no vote among five, so a replica with other initial members or quorums can
//! help to choose a second value. A restarted replica compares its settings with those in its records. A *new* replica,
//! one that has never promised or learned anything, exchanges `Hello` with its peers instead:
//!
//! 1. **It ignores a peer until that peer has confirmed its settings**, and doesn't campaign until a quorum has. A
//!    replica with the wrong settings therefore stays new, and compares them again at each start.
//! 2. **It waits one election timeout for its other initial members before it campaigns without them**, and greets them
//!    at every heartbeat interval. The quorum may consist of new replicas that share its wrong settings, and only the
//!    missing members can tell it so. The wait starts when the replica would otherwise campaign, because a transport
//!    may drop everything until then.
//! 3. **Only a new replica panics if the settings differ.** Any other replica has worked with peers that share its
//!    settings, so it ignores the one that doesn't.
//!
//! A restarted replica sends `Hello` only to a peer that has reported other settings.
//!
//! Neither check runs unless the driver has replayed the replica's [identity](paxos_process::Process::identity). Real
//! nodes don't, because their store and their handshake make the same comparisons.

use alloc::{collections::BTreeMap, string::ToString};
use core::{fmt, mem};

use paxos_messages::multi::{Hello, Timer};
use paxos_process::{Effects, NodeId, NodeSet};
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

/// Formats the identity as in `n1 in {n1,n2,n3} 2 of 3, changeable`. Logs and messages contain this text, so it must
/// not change.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, quorums, is_changeable } = self;
        let kind = if *is_changeable { "changeable" } else { "fixed" };
        write!(f, "{node} in {} {quorums}, {kind}", quorums.members())
    }
}

/// What an [`IdentityCheck`] needs to know about the replica that runs it. `M` is the type of the protocol's messages.
#[derive(Debug)]
pub struct LocalReplica<M> {
    identity: Identity,
    is_new: bool,
    /// Whether the replica has been through a membership change.
    has_changed: bool,
    to_message: fn(Hello) -> M,
}

impl<M> LocalReplica<M> {
    /// Describes a replica whose current configuration is `newest`. It `is_new` if it has never taken part in the log.
    pub fn new(identity: Identity, is_new: bool, newest: Option<&Configuration>, to_message: fn(Hello) -> M) -> Self {
        let has_changed = newest.is_some_and(|configuration| configuration.members.number > 0);
        Self { identity, is_new, has_changed, to_message }
    }

    /// Creates the message that tells a peer this replica's identity.
    fn hello(&self, is_reply: bool) -> M {
        (self.to_message)(Hello { identity: self.identity.to_string(), has_changed: self.has_changed, is_reply })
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
    /// Whether an election is waiting for more members to confirm the settings.
    is_campaign_deferred: bool,
    wait: MemberWait,
}

/// A new replica's wait for the initial members that it doesn't need for a quorum (rule 2).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum MemberWait {
    NotStarted,
    /// The replica is neither a candidate nor a leader, so the wait can use its heartbeat timer.
    Running,
    Over,
}

impl<M> IdentityCheck<M> {
    /// The state of a replica that hasn't replayed its identity.
    pub const OFF: Self = Self {
        is_recorded: false,
        unconfirmed: NodeSet::EMPTY,
        deferred: BTreeMap::new(),
        is_campaign_deferred: false,
        wait: MemberWait::Over,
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

    /// If the replica is new, asks its `peers` to confirm its settings. Call this when it starts.
    pub fn start<R, T, O>(&mut self, local: &LocalReplica<M>, peers: NodeSet, out: &mut Effects<M, R, T, O>) {
        if self.is_recorded && local.is_new {
            let all_nodes = NodeSet::first(NodeId::LIMIT - 1).with(NodeId(0));
            self.unconfirmed = all_nodes.without(local.identity.node);
            self.wait = MemberWait::NotStarted;
            self.greet(local, peers, out);
        }
    }

    /// Sends `Hello` to those of `nodes` that have yet to confirm the replica's settings.
    pub fn greet<R, T, O>(&self, local: &LocalReplica<M>, nodes: NodeSet, out: &mut Effects<M, R, T, O>) {
        let recipients = nodes.intersection(self.unconfirmed);
        if !recipients.is_empty() {
            out.send(recipients, local.hello(/* is_reply */ false));
        }
    }

    /// Whether the replica may handle messages from `node`, as far as their settings are concerned.
    #[inline]
    #[must_use]
    pub const fn trusts(&self, node: NodeId) -> bool {
        !self.unconfirmed.contains(node)
    }

    /// If `peer` is unconfirmed, keeps its message until its next `Hello`, and asks for one.
    pub fn defer<R, T, O>(&mut self, local: &LocalReplica<M>, peer: NodeId, message: M, out: &mut Effects<M, R, T, O>) {
        if !self.trusts(peer) {
            self.deferred.insert(peer, message);
            self.greet(local, NodeSet::only(peer), out);
        }
    }

    /// Returns whether the replica may start an election now. If not, the election is deferred.
    pub fn try_campaign<R, O>(&mut self, local: &LocalReplica<M>, out: &mut Effects<M, R, Timer, O>) -> bool {
        let quorums = local.identity.quorums;
        let confirmed = quorums.members().difference(self.unconfirmed);
        let has_quorum = quorums.is_phase1(confirmed);
        let may_campaign =
            !local.is_new || confirmed == quorums.members() || (has_quorum && self.wait == MemberWait::Over);

        if may_campaign {
            self.stop_waiting(out);
        } else if has_quorum && self.wait == MemberWait::NotStarted {
            self.wait = MemberWait::Running;
            out.set_timer(Timer::Election);
            out.set_timer(Timer::Heartbeat);
        }

        self.is_campaign_deferred = !may_campaign;
        may_campaign
    }

    /// Repeats `Hello` to the unconfirmed `peers`, in case it was lost, and advances the wait for them. Call this for
    /// every timer. Returns whether the timer belongs to the wait, in which case the replica must ignore it.
    pub fn on_timeout<R, O>(
        &mut self,
        local: &LocalReplica<M>,
        timer: Timer,
        peers: NodeSet,
        out: &mut Effects<M, R, Timer, O>,
    ) -> bool {
        let is_waiting = self.wait == MemberWait::Running;
        if is_waiting && (timer == Timer::Election || !local.is_new) {
            self.stop_waiting(out);
        }

        if timer == Timer::Election {
            self.greet(local, peers, out);
        } else if timer == Timer::Heartbeat && self.wait == MemberWait::Running {
            self.greet(local, peers, out);
            out.set_timer(Timer::Heartbeat);
        }
        is_waiting && timer == Timer::Heartbeat
    }

    /// Lets a quorum of confirmations suffice from now on. Call this if a peer shows that the log has already started.
    /// An election that was waiting for the other members is dropped, because there may be a leader by now.
    pub fn stop_waiting<R, O>(&mut self, out: &mut Effects<M, R, Timer, O>) {
        if mem::replace(&mut self.wait, MemberWait::Over) == MemberWait::Running {
            self.is_campaign_deferred = false;
            out.cancel_timer(Timer::Heartbeat);
        }
    }

    /// Returns whether an election was deferred and is still needed, and forgets it.
    pub fn take_deferred_campaign(&mut self, local: &LocalReplica<M>) -> bool {
        mem::take(&mut self.is_campaign_deferred) && local.is_new
    }

    /// Handles a `Hello`, and replies to it unless it is a reply itself. If the identities match, returns the message
    /// that was waiting for this.
    ///
    /// # Panics
    ///
    /// Panics if a new replica finds that its own settings are probably wrong.
    pub fn on_hello<R, T, O>(
        &mut self,
        local: &LocalReplica<M>,
        peer: NodeId,
        hello: &Hello,
        out: &mut Effects<M, R, T, O>,
    ) -> Option<M> {
        if peer.0 >= NodeId::LIMIT {
            return None;
        }

        let deferred_message = self.compare(&local.identity, local.is_new, peer, hello);
        if !hello.is_reply {
            out.send(NodeSet::only(peer), local.hello(/* is_reply */ true));
        }
        deferred_message
    }

    /// Compares the identity of `peer` with the replica's `own`. If they match, returns the message that was waiting
    /// for this.
    ///
    /// # Panics
    ///
    /// Panics if they differ, the replica `is_new`, and the peer is either one of the replica's initial members or has
    /// been through a membership change. Any other peer may be a new node with the wrong settings, which must not stop
    /// a correct one. For the same reason, only a reply causes a panic.
    fn compare(&mut self, own: &Identity, is_new: bool, peer: NodeId, hello: &Hello) -> Option<M> {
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
