//! Places the clients in the network. Each side of a partition has a client, whose requests stay on that side.
//!
//! A client is on the same side as the node that it last contacted. Its location can therefore be derived from its
//! calls, and scripts don't need a command for moving clients.

use paxos_process::{NodeId, NodeSet};

use super::{Application, FIRST_CLIENT};
use crate::{Caller, phrases::node_names};

/// The location and progress of a client that sends numbered commands.
#[derive(Clone, Debug)]
pub(crate) struct ClientState {
    pub(crate) name: char,
    /// The nodes on this client's side of the partition.
    pub(crate) side: NodeSet,
    /// Whether another client is already on this side, as happens after a partition heals. An extra client only waits
    /// for its last response.
    pub(crate) is_extra: bool,
    pub(crate) last_command: Option<SentCommand>,
}

/// A command that a client has sent, and its outcome so far.
#[derive(Clone, Debug)]
pub(crate) struct SentCommand {
    pub(crate) text: String,
    /// The node that the command was last sent to.
    pub(crate) node: NodeId,
    /// The script position of the latest attempt.
    pub(crate) position: usize,
    /// Whether the latest attempt was rejected, or its node crashed.
    pub(crate) has_failed: bool,
    /// Whether any node has responded to any attempt.
    pub(crate) has_response: bool,
}

impl Application {
    /// Returns all clients, with at least one on each side. Until the first client sends a command, it is on the same
    /// side as `default_node`.
    pub(crate) fn place_clients(&self, sides: &[NodeSet], default_node: NodeId) -> Vec<ClientState> {
        let mut clients: Vec<ClientState> = Vec::new();
        let is_in_use = |name: &char| *name == FIRST_CLIENT || self.latest_calls.contains_key(name);
        for name in (FIRST_CLIENT..='Z').filter(is_in_use) {
            let last_command = self.last_sent_command(name);
            let node = last_command.as_ref().map_or(default_node, |command| command.node);
            let side = sides.iter().copied().find(|side| side.contains(node)).unwrap_or_default();
            let is_extra = clients.iter().any(|other| other.side == side);
            clients.push(ClientState { name, side, is_extra, last_command });
        }

        // Add a client to every side that doesn't have one yet.
        for &side in sides {
            if clients.iter().any(|client| client.side == side) {
                continue;
            }

            let unused_name = (FIRST_CLIENT..='Z').find(|name| clients.iter().all(|client| client.name != *name));
            if let Some(name) = unused_name {
                clients.push(ClientState { name, side, is_extra: false, last_command: None });
            } else if let Some(departed) = clients.iter_mut().find(|client| client.has_left()) {
                // Reusing a name makes that client appear to cross the partition, so do it only once the alphabet has
                // run out.
                departed.side = side;
                departed.is_extra = false;
            }
        }

        clients
    }

    /// Describes `client` for the page. `leader_has_quorum` is whether the leader on the client's side can reach a
    /// quorum, or `None` if that side has no leader.
    pub(crate) fn caller_view(&self, client: &ClientState, leader_has_quorum: Option<bool>) -> Caller {
        let last_sent_on_side = client.last_command.as_ref().filter(|sent| client.side.contains(sent.node));
        let (state, description) = match (client.pending_command(), leader_has_quorum, last_sent_on_side) {
            (Some(pending), Some(true), _) => ("asks", format!("sending {}", pending.text)),
            (Some(pending), ..) => ("waits", format!("waiting on {}", pending.text)),
            (None, None, _) => ("waits", "has no leader".to_owned()),
            (None, _, Some(completed)) => ("answered", format!("completed {}", completed.text)),
            (None, _, None) => ("asks", "has sent nothing".to_owned()),
        };

        let (prefix, letter) = self.suggest_command(client.name);

        // A client that has its response and no leader isn't in contact with any node.
        let contact = last_sent_on_side.filter(|sent| !sent.has_response || leader_has_quorum.is_some());

        Caller {
            name: client.name,
            side: node_names(client.side),
            node: contact.map(|sent| sent.node.to_string()),
            state,
            says: description,
            next: prefix,
            letter,
            again: client.last_command.as_ref().map(|sent| sent.text.clone()),
        }
    }

    fn last_sent_command(&self, client: char) -> Option<SentCommand> {
        let latest = self.latest_calls.get(&client)?;
        let call = &self.calls[latest.call_index];
        let has_response = self.calls.iter().rev().any(|attempt| attempt.what == call.what && attempt.answer.is_some());

        Some(SentCommand {
            text: call.what.clone(),
            node: latest.node,
            position: call.at,
            has_failed: call.failure.is_some(),
            has_response,
        })
    }
}

impl ClientState {
    /// Returns the command that this client is still waiting for a response to.
    pub(crate) fn pending_command(&self) -> Option<&SentCommand> {
        self.last_command.as_ref().filter(|command| !command.has_response)
    }

    /// Whether this is an extra client with nothing left to wait for. The page no longer shows such a client.
    pub(crate) fn has_left(&self) -> bool {
        self.is_extra && self.pending_command().is_none()
    }
}
