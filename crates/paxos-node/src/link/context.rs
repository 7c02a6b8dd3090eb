//! The state that all of a node's connections share.
//!
//! The rules for checking a peer are pure functions in `paxos-host`. This module locks the state that they need, passes
//! it to them as a [`Handshake`] and logs the [`Notice`]s (events for the operator) that they return. A *caller* is the
//! side that opened a connection.

use std::{future::pending, io};

use paxos_host::peers::{self, HandshakeError, Notice};
use paxos_process::{NodeId, NodeSet};
use tracing::{info, warn};

use super::{
    address::Address,
    error::ReadError,
    hello::{Fields, Hello},
    key::Key,
    pasts::SharedPasts,
    roster::{Access, Roster},
};
use crate::{
    Leases, Stats,
    store::{IdFiles, Identity, KnownNodes},
};

/// The configuration and state that all of a node's connections share.
#[derive(Clone)]
pub(crate) struct NodeContext {
    pub(crate) identity: Identity,
    /// The cluster key, if there is one.
    pub(crate) key: Option<Key>,
    /// The IDs of this node's and its peers' data directories, or `None` if they aren't checked.
    pub(crate) known_nodes: Option<KnownNodes>,
    pub(crate) leases: Leases,
    /// The peers and their addresses, or `None` if the cluster doesn't support membership changes.
    pub(crate) roster: Option<Roster>,
    /// Summaries of what this node and its peers have stored, which reveal a node with an old copy of its data.
    pub(crate) pasts: SharedPasts,
    pub(crate) stats: Stats,
}

/// This node's state, borrowed for one step of a handshake.
type Handshake<'a> = peers::Handshake<'a, Address, IdFiles>;

impl NodeContext {
    /// Decides whether to admit a caller that has proved that it holds the key. `initial_peers` are the peers that this
    /// node had at startup.
    pub(crate) fn admit_caller(&self, hello: &Hello, initial_peers: NodeSet) -> Result<(), ReadError> {
        // A client or an operator only has to name the right cluster.
        let Some((caller, expected_node)) = hello.peer_identity() else {
            return hello.check_cluster(&self.identity).map(drop);
        };

        let info = hello.fields.decode_info()?;
        self.update_state(|handshake| handshake.admit(caller, expected_node, &info, initial_peers))?;
        Ok(())
    }

    /// Checks the reply of a peer that has proved that it holds the key and has admitted this node.
    pub(crate) fn check_peer_reply(&self, peer: NodeId, fields: &Fields) -> Result<(), ReadError> {
        let info = fields.decode_info()?;
        self.update_state(|handshake| handshake.on_admitted(peer, &info))?;
        Ok(())
    }

    /// Runs a read-only step of a handshake. It doesn't wake the tasks that are waiting for the roster to change,
    /// because a caller without the key can trigger it.
    pub(crate) fn read_state<T>(&self, step: impl FnOnce(&Handshake<'_>) -> T) -> T {
        self.with_locked_state(Access::Read, |handshake| step(handshake))
    }

    /// Runs a step of a handshake that may change the shared state, then wakes the node if the step found that its data
    /// is lost or out of date.
    pub(crate) fn update_state<T>(&self, step: impl FnOnce(&mut Handshake<'_>) -> T) -> T {
        let result = self.with_locked_state(Access::Write, step);
        if let Some(known_nodes) = &self.known_nodes {
            known_nodes.wake_if_lost();
        }
        self.pasts.wake_if_old_copy();
        result
    }

    /// Runs `step` with the known nodes, the pasts and the roster locked, then logs its notices. This is the only place
    /// where a thread holds more than one of these three locks.
    fn with_locked_state<T>(&self, access: Access, step: impl FnOnce(&mut Handshake<'_>) -> T) -> T {
        let (result, notices) = {
            let mut known_nodes = self.known_nodes.as_ref().map(KnownNodes::lock);
            let mut pasts = self.pasts.lock();
            let run_step = |roster: Option<&mut _>| {
                let uptime = self.known_nodes.as_ref().map(|nodes| nodes.opened_at.elapsed()).unwrap_or_default();
                let mut handshake = Handshake {
                    identity: self.identity.as_borrowed(),
                    known_ids: known_nodes.as_deref_mut(),
                    roster,
                    pasts: &mut pasts,
                    uptime,
                    notices: Vec::new(),
                };
                (step(&mut handshake), handshake.notices)
            };

            match &self.roster {
                Some(roster) => roster.with_state(access, |roster| run_step(Some(roster))),
                None => run_step(None),
            }
        };

        for notice in notices {
            log_notice(self.identity.node, notice);
        }
        result
    }

    /// Waits until `peer` has been removed, so that its connections must be closed. Without a roster, this never
    /// returns.
    pub(crate) async fn wait_for_removal(&self, peer: NodeId) {
        match &self.roster {
            Some(roster) => roster.wait_for_removal(peer).await,
            None => pending().await,
        }
    }
}

impl From<HandshakeError> for ReadError {
    fn from(error: HandshakeError) -> Self {
        match error {
            HandshakeError::Rejected(reason) => Self::Protocol(reason),
            // This is normal while a cluster is starting, so avoid a rejection, which the caller would log as a
            // warning.
            HandshakeError::TooEarly => Self::Io(io::Error::other("this node has not reached its own peers yet")),
        }
    }
}

/// Logs an event from a handshake for the operator.
fn log_notice(node: NodeId, notice: Notice) {
    match notice {
        Notice::CallerMustWait(peer) => info!(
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
                target: "paxos::link", %node, %peer,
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
