//! The checks of a handshake between two nodes, in their order. The bytes and the proof of the key are in `paxos-node`.

use alloc::{format, vec::Vec};
use core::time::Duration;

use paxos_process::{NodeId, NodeSet};

use super::{
    Directory, Identity, Introduction, Known, Notice, Pasts, Testimony, Unmet, known::Contact, pasts::NewDisks,
};
use crate::{
    cluster_id::ClusterId,
    routes::{Address, Presence, Roster},
};

/// What one node lends to a step of a handshake. Nothing is kept here between two steps.
#[derive(Debug)]
pub struct Handshake<'a, A, D> {
    /// Who this node is.
    pub identity: Identity<'a>,
    /// `None` if data IDs are not checked.
    pub known: Option<&'a mut Known<D>>,
    /// `None` if the members cannot change.
    pub roster: Option<&'a mut Roster<A>>,
    /// What this node and its peers have stored.
    pub pasts: &'a mut Pasts,
    /// The time since [`Known::open`].
    pub uptime: Duration,
    /// The steps add here what the node should log.
    pub notices: Vec<Notice>,
}

/// What a node says in a hello, or in its answer. An earlier version leaves parts out.
#[derive(Clone, Debug)]
pub struct Statement<A> {
    /// The data IDs of both nodes.
    pub introduction: Option<Introduction>,
    /// The cluster ID of the sender. It can be empty.
    pub cluster: Option<ClusterId>,
    /// The pasts of both nodes.
    pub testimony: Option<Testimony>,
    /// Whether the sender understands changes of members.
    pub knows_changes: bool,
    /// Only in a hello: the address of the sender.
    pub address: Option<A>,
    /// The run of the sender, if its members can change.
    pub presence: Option<Presence>,
}

impl<A: Address, D: Directory> Handshake<'_, A, D> {
    /// A whole handshake without a network: this node wants `to`, and reaches `other`, which had `its_peers` at its
    /// start.
    ///
    /// If this node [may call](Self::may_call), try each of [`Roster::routes`]. Report a success to
    /// [`Roster::reached`].
    pub fn call(&mut self, to: NodeId, other: &mut Handshake<'_, A, D>, its_peers: NodeSet) -> Result<(), Unmet> {
        let hello = self.hello(to);
        let answer = other.answer(Some(self.identity.node));
        let admission = other.admit(self.identity, to, &hello, its_peers);
        if let Err(Unmet::Refused(reason)) = &admission {
            self.refused(to, reason);
        }
        admission.and_then(|()| self.admitted(to, &answer))
    }

    /// Whether this node may call `peer` now: see [`Roster::call_first`].
    pub fn may_call(&self, peer: NodeId) -> bool {
        self.roster.as_ref().is_none_or(|roster| roster.is_called_first(peer))
            || !self.known.as_ref().is_some_and(|known| known.seeks_cluster(self.uptime))
    }

    /// Step 1: what the caller says.
    pub fn hello(&self, to: NodeId) -> Statement<A> {
        let address = self.roster.as_ref().and_then(|roster| roster.claimed_address(self.identity.node));
        Statement { knows_changes: address.is_some(), address, ..self.answer(Some(to)) }
    }

    /// Step 2: what the called node says to a peer, or else to a client. It has learned nothing from the hello yet.
    pub fn answer(&self, peer: Option<NodeId>) -> Statement<A> {
        let known = self.known.as_deref();
        Statement {
            introduction: known.zip(peer).map(|(known, peer)| known.data_ids().introduction(peer)),
            cluster: Some(known.map(Known::cluster_id).cloned().unwrap_or_default()),
            testimony: peer.map(|peer| self.pasts.testimony(peer)),
            knows_changes: self.roster.is_some(),
            address: None,
            presence: self.roster.as_deref().map(Roster::presence),
        }
    }

    /// Step 3: the called node, which had `peers` at its start, checks a caller that has proved the key and expects
    /// `to`.
    pub fn admit(
        &mut self,
        caller: Identity<'_>,
        to: NodeId,
        hello: &Statement<A>,
        peers: NodeSet,
    ) -> Result<(), Unmet> {
        self.identity.check_peer(caller, to).map_err(Unmet::Refused)?;
        let peer = caller.node;
        // A node that has joined the cluster says where this node can answer it.
        let may_have_joined = self.roster.is_some() && hello.usable_address().is_some();
        if peer == self.identity.node || !(peers.contains(peer) || may_have_joined) {
            return Err(Unmet::Refused(format!("{peer} is not a peer of {}", self.identity.node)));
        }
        self.check(peer, hello, false)?;
        self.roster.iter_mut().for_each(|roster| roster.on_incoming_connection(peer));
        Ok(())
    }

    /// Step 4: the caller was admitted by the expected peer, and checks its answer.
    pub fn admitted(&mut self, peer: NodeId, answer: &Statement<A>) -> Result<(), Unmet> {
        self.check(peer, answer, true)?;
        if answer.introduction.is_some() {
            self.known.iter_mut().for_each(|known| known.introduced(peer));
        }
        Ok(())
    }

    /// Instead of step 4: the caller was refused. If there is a key, the expected peer must have proved it.
    pub fn refused(&mut self, peer: NodeId, reason: &str) {
        self.roster.iter_mut().for_each(|roster| roster.on_rejected(reason));
        self.known.iter_mut().for_each(|known| known.refused(peer, reason));
    }

    /// Checks that a peer belongs to this cluster, has the same data as before, and was not removed, and that it does
    /// not know more about this node than its data show.
    fn check(&mut self, peer: NodeId, said: &Statement<A>, is_own_call: bool) -> Result<(), Unmet> {
        let mut new_disks = NewDisks::default();
        if let Some(known) = &mut self.known {
            let contact = Contact {
                peer,
                introduction: said.introduction.clone(),
                cluster: said.cluster.clone(),
                is_own_call,
                can_be_called: self.roster.as_ref().is_none_or(|roster| roster.address(peer).is_some()),
                uptime: self.uptime,
            };
            new_disks = known.new_disks(peer, said.introduction.as_ref());
            known.meet(&contact, &mut self.notices)?;
        }
        // This comes second, because a removed node stops. A node of another cluster with the same name must not.
        self.roster
            .iter()
            .try_for_each(|roster| roster.check_peer(peer, said.knows_changes))
            .map_err(Unmet::Refused)?;
        match self.pasts.meet(peer, said.testimony, new_disks) {
            Ok(missing) => self.notices.extend(missing.map(|missing| Notice::PeerHasOldCopy(peer, missing))),
            Err(why) => {
                self.known.iter_mut().for_each(|known| known.mark_old_copy(&why));
                return Err(Unmet::Refused(why));
            }
        }
        if let Some(roster) = &mut self.roster {
            roster.on_handshake(peer, said.knows_changes, said.usable_address().cloned(), said.presence);
        }
        Ok(())
    }
}

impl<A: Address> Statement<A> {
    fn usable_address(&self) -> Option<&A> {
        self.address.as_ref().filter(|address| !address.is_unspecified())
    }
}

#[cfg(test)]
mod tests;
