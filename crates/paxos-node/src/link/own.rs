//! What all connections of a node share. It lends this to the steps of a [`Handshake`], and logs what they find.

use std::{future::pending, io};

use paxos_host::peers::{self, Notice, Unmet};
use paxos_process::{NodeId, NodeSet};
use tracing::{info, warn};

use super::{
    address::Address,
    error::ReadError,
    hello::{Fields, Hello},
    key::Key,
    pasts::Pasts,
    roster::{Access, Roster},
    versions::Versions,
};
use crate::{
    Leases, Stats,
    store::{IdFiles, Identity, KnownNodes},
};

/// What a node needs for all its connections.
#[derive(Clone)]
pub(crate) struct Own {
    pub(crate) identity: Identity,
    /// The key of the cluster, if it has one.
    pub(crate) key: Option<Key>,
    /// The data IDs of the peers. `None` if they are not checked.
    pub(crate) known: Option<KnownNodes>,
    pub(crate) leases: Leases,
    /// `None` if the members cannot change.
    pub(crate) roster: Option<Roster>,
    pub(crate) versions: Versions,
    pub(crate) pasts: Pasts,
    pub(crate) stats: Stats,
}

type Handshake<'a> = peers::Handshake<'a, Address, IdFiles>;

impl Own {
    /// Checks a caller that has proved the key. `peers` are those of this node at its start.
    pub(crate) fn admit(&self, hello: &Hello, peers: NodeSet) -> Result<(), ReadError> {
        let Some((caller, to)) = hello.caller() else { return hello.check(&self.identity).map(drop) };
        let statement = Fields::statement(hello.fields.as_ref())?;
        self.step(|handshake| handshake.admit(caller, to, &statement, peers))?;
        self.versions.met(caller.node, hello.fields.is_some());
        Ok(())
    }

    /// Checks the answer of a peer that has proved the key, and has admitted this node.
    pub(crate) fn admitted(&self, peer: NodeId, fields: Option<&Fields>) -> Result<(), ReadError> {
        let statement = Fields::statement(fields)?;
        self.step(|handshake| handshake.admitted(peer, &statement))?;
        self.versions.met(peer, fields.is_some());
        Ok(())
    }

    /// Runs a step that changes nothing. It wakes no link, because a caller without the key can cause it.
    pub(crate) fn read<T>(&self, step: impl FnOnce(&Handshake<'_>) -> T) -> T {
        self.lend(Access::Read, |handshake| step(handshake))
    }

    /// Runs a step that can change what this node knows.
    pub(crate) fn step<T>(&self, step: impl FnOnce(&mut Handshake<'_>) -> T) -> T {
        let result = self.lend(Access::Write, step);
        self.known.iter().for_each(KnownNodes::wake_if_lost);
        self.pasts.wake_if_old_copy();
        result
    }

    /// Only here does a thread hold more than one of the three locks.
    fn lend<T>(&self, access: Access, step: impl FnOnce(&mut Handshake<'_>) -> T) -> T {
        let (result, notices) = {
            let mut known = self.known.as_ref().map(KnownNodes::lock);
            let mut pasts = self.pasts.lock();
            let run = |roster: Option<&mut _>| {
                let mut handshake = Handshake {
                    identity: self.identity.borrowed(),
                    known: known.as_deref_mut(),
                    roster,
                    pasts: &mut pasts,
                    uptime: self.known.as_ref().map(|known| known.opened.elapsed()).unwrap_or_default(),
                    notices: Vec::new(),
                };
                (step(&mut handshake), handshake.notices)
            };
            match &self.roster {
                Some(roster) => roster.lend(access, |roster| run(Some(roster))),
                None => run(None),
            }
        };
        notices.into_iter().for_each(|notice| log(self.identity.node, notice));
        result
    }

    /// Waits until the connections with `peer` must be closed, because the members have changed.
    pub(crate) async fn parted(&self, peer: NodeId) {
        match &self.roster {
            Some(roster) => roster.parted(peer).await,
            None => pending().await,
        }
    }
}

impl From<Unmet> for ReadError {
    fn from(unmet: Unmet) -> Self {
        match unmet {
            Unmet::Refused(reason) => Self::Wrong(reason),
            // This also happens while a cluster starts, so the caller gets no refusal that it would log as a warning.
            Unmet::TooEarly => Self::Io(io::Error::other("this node has not reached its own peers yet")),
        }
    }
}

fn log(node: NodeId, notice: Notice) {
    match notice {
        Notice::CallerWaits(peer) => info!(
            target: "paxos::link", %node, from = %peer,
            "this new node won't accept the connection until it has reached a node in --peers, which is normal during \
             startup. If all of those nodes have been replaced, list a current member in --peers and restart this node \
             with --join and an empty directory (with Raft, only if it has never had any data)"
        ),
        Notice::MayBeSecondCluster(peer) => warn!(
            target: "paxos::link", %node, from = %peer,
            "this node created a new cluster, but a peer remembers it from an earlier run. If this node lost its disk, \
             it may now be running a second cluster, so stop it. With Multi-Paxos, move the whole directory out of the \
             way, add a current member to --peers, and start it with --join and without --new-cluster. With Raft, \
             replace it with a node that has a new ID"
        ),
        Notice::PeerHasLostData(peer) => {
            info!(
                target: "paxos_node::store::known", %node, %peer,
                "the peer has lost its data and restarted without it. See the peer's log for its recovery"
            );
        }
        Notice::PeerHasOldCopy(peer, missing) => {
            warn!(
                target: "paxos::link", %node, %peer, %missing,
                "the peer has an old copy of its data, so it will stop by itself. Its log explains what to do"
            );
        }
    }
}
