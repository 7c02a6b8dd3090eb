//! The checks that two nodes perform when they connect, in order. The node that opens the connection is the *caller*,
//! and the other one is the *callee*. The wire format and the authentication with the cluster key are in `paxos-node`.

use alloc::{format, vec::Vec};
use core::time::Duration;

use paxos_process::{NodeId, NodeSet};

use super::{
    DataDirectory, HandshakeError, Identity, Introduction, KnownIds, Notice, PastTracker, Testimony,
    known_ids::PeerContact, past_tracker::NewDisks,
};
use crate::{
    cluster_id::ClusterId,
    routes::{Address, Presence, Roster},
};

/// One node's state, borrowed for a single step of a handshake. This type keeps nothing between steps.
#[derive(Debug)]
pub struct Handshake<'a, A, D> {
    /// This node's identity.
    pub identity: Identity<'a>,
    /// The data IDs and the cluster ID. `None` if data IDs aren't checked.
    pub known_ids: Option<&'a mut KnownIds<D>>,
    /// The peers and their addresses. `None` if the membership can't change.
    pub roster: Option<&'a mut Roster<A>>,
    /// The *pasts* of this node and its peers, which summarise what each has stored.
    pub pasts: &'a mut PastTracker,
    /// The time since [`KnownIds::open`].
    pub uptime: Duration,
    /// Events that the node should log. Each step appends to this list.
    pub notices: Vec<Notice>,
}

/// The information that a node sends in its `Hello` message, or in its reply to one.
#[derive(Clone, Debug)]
pub struct HandshakeInfo<A> {
    /// The data IDs of both nodes, as far as the sender knows them.
    pub introduction: Option<Introduction>,
    /// The sender's cluster ID, which may be empty.
    pub cluster_id: ClusterId,
    /// What the sender knows about the stored state of both nodes.
    pub testimony: Option<Testimony>,
    /// The sender's address. Only the caller sends it.
    pub address: Option<A>,
    /// Identifies the sender's current run. `None` if its membership can't change.
    pub presence: Option<Presence>,
}

/// Whether this node opened a connection or accepted it.
#[derive(Clone, Copy, PartialEq)]
enum Direction {
    Outgoing,
    Incoming,
}

impl<A: Address, D: DataDirectory> Handshake<'_, A, D> {
    /// Performs a complete handshake without a network. This node expects to reach `to` and actually reaches `callee`,
    /// which started with the peers in `callee_peers`.
    ///
    /// To connect to a peer, check [`may_connect`](Self::may_connect) and then try each of the
    /// [`Roster::addresses_to_try`]. Report a success to [`Roster::on_connected`].
    pub fn connect_in_memory(
        &mut self,
        to: NodeId,
        callee: &mut Handshake<'_, A, D>,
        callee_peers: NodeSet,
    ) -> Result<(), HandshakeError> {
        let hello = self.hello(to);
        let reply = callee.reply(Some(self.identity.node));

        let admission = callee.admit(self.identity, to, &hello, callee_peers);
        if let Err(HandshakeError::Rejected(reason)) = &admission {
            self.on_rejected(to, reason);
        }
        admission.and_then(|()| self.on_admitted(to, &reply))
    }

    /// Whether this node may connect to `peer` now. A node that has just started without a cluster ID connects only to
    /// the peers that were passed to [`Roster::call_first`], or to any peer if none were.
    pub fn may_connect(&self, peer: NodeId) -> bool {
        let is_preferred = self.roster.as_ref().is_none_or(|roster| roster.is_called_first(peer));
        let is_seeking_cluster = self.known_ids.as_ref().is_some_and(|ids| ids.is_seeking_cluster(self.uptime));
        is_preferred || !is_seeking_cluster
    }

    /// Step 1: builds the caller's `Hello` message.
    pub fn hello(&self, to: NodeId) -> HandshakeInfo<A> {
        let address = self.roster.as_ref().and_then(|roster| roster.claimed_address(self.identity.node));
        HandshakeInfo { address, ..self.reply(Some(to)) }
    }

    /// Step 2: builds the callee's reply to `peer`, or to a client if `peer` is `None`. The callee hasn't learned
    /// anything from the `Hello` message yet.
    pub fn reply(&self, peer: Option<NodeId>) -> HandshakeInfo<A> {
        let known_ids = self.known_ids.as_deref();
        HandshakeInfo {
            introduction: known_ids.zip(peer).map(|(ids, peer)| ids.data_ids().introduction_for(peer)),
            cluster_id: known_ids.map(KnownIds::cluster_id).cloned().unwrap_or_default(),
            testimony: peer.map(|peer| self.pasts.testimony_for(peer)),
            address: None,
            presence: self.roster.as_deref().map(Roster::presence),
        }
    }

    /// Step 3: the callee checks a caller that has proved that it holds the cluster key. `to` is the node that the
    /// caller expects to reach, and `startup_peers` are the peers that the callee started with.
    pub fn admit(
        &mut self,
        caller: Identity<'_>,
        to: NodeId,
        hello: &HandshakeInfo<A>,
        startup_peers: NodeSet,
    ) -> Result<(), HandshakeError> {
        self.identity.check_peer(caller, to).map_err(HandshakeError::Rejected)?;

        let peer = caller.node;
        // A node that joined the cluster later sends the address at which this node can reach it.
        let may_have_joined = self.roster.is_some() && hello.usable_address().is_some();
        if peer == self.identity.node || !(startup_peers.contains(peer) || may_have_joined) {
            return Err(HandshakeError::Rejected(format!("{peer} is not a peer of {}", self.identity.node)));
        }

        self.check_peer(peer, hello, Direction::Incoming)?;
        if let Some(roster) = &mut self.roster {
            roster.on_incoming_connection(peer);
        }
        Ok(())
    }

    /// Step 4: the caller, having been admitted by the expected peer, checks that peer's reply.
    pub fn on_admitted(&mut self, peer: NodeId, reply: &HandshakeInfo<A>) -> Result<(), HandshakeError> {
        self.check_peer(peer, reply, Direction::Outgoing)?;
        // A reply with data IDs shows that the peer has stored this node's ID.
        if reply.introduction.is_some()
            && let Some(ids) = &mut self.known_ids
        {
            ids.on_admitted(peer);
        }
        Ok(())
    }

    /// Replaces step 4 if the caller was rejected. If the cluster has a key, call this only after the expected peer has
    /// proved that it holds the key.
    pub fn on_rejected(&mut self, peer: NodeId, reason: &str) {
        if let Some(roster) = &mut self.roster {
            roster.on_rejected(reason);
        }
        if let Some(ids) = &mut self.known_ids {
            ids.on_rejected(peer, reason);
        }
    }

    /// Checks that `peer` belongs to this cluster, has the same data as before and hasn't been removed. Also checks
    /// that this node's data contains everything that the peer knows this node has stored.
    fn check_peer(
        &mut self,
        peer: NodeId,
        info: &HandshakeInfo<A>,
        direction: Direction,
    ) -> Result<(), HandshakeError> {
        let mut new_disks = NewDisks::default();
        if let Some(ids) = &mut self.known_ids {
            let contact = PeerContact {
                peer,
                introduction: info.introduction.clone(),
                cluster_id: info.cluster_id.clone(),
                is_outgoing: direction == Direction::Outgoing,
                has_address: self.roster.as_ref().is_none_or(|roster| roster.address(peer).is_some()),
                uptime: self.uptime,
            };
            new_disks = ids.new_disks(peer, info.introduction.as_ref());
            ids.check_peer(&contact, &mut self.notices)?;
        }

        // Check for removal only after the data IDs and the cluster ID. A node stops when it is told that it has been
        // removed, and that must not happen to a node from another cluster with the same name.
        if let Some(roster) = &self.roster {
            roster.check_peer(peer).map_err(HandshakeError::Rejected)?;
        }

        // An old copy at the peer is only logged. If this node has one, it rejects the connection.
        match self.pasts.check_peer(peer, info.testimony, new_disks) {
            Ok(missing) => self.notices.extend(missing.map(|missing| Notice::PeerHasOldCopy(peer, missing))),
            Err(reason) => {
                if let Some(ids) = &mut self.known_ids {
                    ids.mark_old_copy(&reason);
                }
                return Err(HandshakeError::Rejected(reason));
            }
        }

        if let Some(roster) = &mut self.roster {
            roster.on_handshake(peer, info.usable_address().cloned(), info.presence);
        }
        Ok(())
    }
}

impl<A: Address> HandshakeInfo<A> {
    /// The sender's address, unless it is a wildcard such as `0.0.0.0`.
    fn usable_address(&self) -> Option<&A> {
        self.address.as_ref().filter(|address| !address.is_unspecified())
    }
}

#[cfg(test)]
mod tests;
