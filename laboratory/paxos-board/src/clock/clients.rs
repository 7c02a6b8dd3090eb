//! Schedules the requests of the simulated clients while the clock runs. Each client sends one command at a time to the
//! newest leader on its side of the network.
//!
//! A client finds out about a new leader on its side immediately, so an outage measures only the time that the nodes
//! need to recover.

use std::collections::BTreeMap;

use paxos_process::NodeId;

use super::{ClusterState, Observation};
use crate::{
    Timing,
    application::{ClientState, SentCommand},
};

/// Tracks each client's activity in order to decide when it sends its next request.
#[derive(Clone, Default)]
pub(super) struct ClientScheduler {
    activity: BTreeMap<char, Activity>,
    /// When any client last received a response.
    last_response_at: u32,
}

/// The times of one client's recent activity.
#[derive(Clone, Copy)]
struct Activity {
    /// When the client first sent its latest command.
    first_sent_at: u32,
    /// When the client last sent a command or received a response.
    last_active_at: u32,
    /// The last time that the client's side had no leader that could reach a quorum.
    last_unserved_at: u32,
    has_retried: bool,
}

/// A request that a client is due to send.
pub(crate) struct ScheduledRequest {
    pub(crate) time: u32,
    pub(crate) client: char,
    pub(crate) node: NodeId,
    /// Whether the client is retrying its last command.
    pub(crate) is_retry: bool,
}

/// Something that has just happened to a client.
pub(super) enum ClientEvent<'a> {
    /// The client sent a new command.
    Sent(&'a SentCommand),
    /// The client retried its command. `is_timeout` is whether it retried with the same node because no response had
    /// arrived in time.
    Retried { command: &'a SentCommand, is_timeout: bool },
    /// The client received a response. If it had to retry, `total_wait` is the time since its first attempt.
    Completed { command: &'a SentCommand, total_wait: Option<u32> },
}

impl ClientScheduler {
    /// Updates a client's activity after a script command, and returns what happened to that client, if anything.
    /// `previous_state` is the cluster's state before the command.
    pub(super) fn observe<'a>(
        &mut self,
        client: &'a ClientState,
        previous_state: &ClusterState,
        observation: &Observation<'_>,
    ) -> Option<ClientEvent<'a>> {
        let time = observation.time;
        let cluster = &observation.state;
        let initial =
            Activity { first_sent_at: time, last_active_at: time, last_unserved_at: time, has_retried: false };
        let activity = self.activity.entry(client.name).or_insert(initial);

        let can_be_served =
            cluster.leader_of(client.side).is_some_and(|leader| cluster.connectivity.can_choose(leader));
        if !can_be_served {
            activity.last_unserved_at = time;
        }

        // Find out how far the client's latest command had got before this step, if it had been sent at all.
        let latest = client.last_command.as_ref()?;
        let previous_client = previous_state.clients.iter().find(|other| other.name == client.name)?;
        let previous_attempt = previous_client.last_command.as_ref().filter(|sent| sent.text == latest.text);
        let unanswered_attempt = previous_attempt.filter(|attempt| !attempt.has_response);

        let was_just_sent = previous_attempt.is_none_or(|attempt| attempt.position != latest.position);
        if was_just_sent {
            activity.last_active_at = time;
            activity.has_retried = unanswered_attempt.is_some();
            if unanswered_attempt.is_none() {
                activity.first_sent_at = time;
            }
        }

        let has_just_completed = latest.has_response && previous_attempt.is_none_or(|attempt| !attempt.has_response);
        if has_just_completed {
            activity.last_active_at = time;
            self.last_response_at = time;
            let total_wait = activity.has_retried.then(|| time - activity.first_sent_at);
            return Some(ClientEvent::Completed { command: latest, total_wait });
        }

        if !was_just_sent {
            return None;
        }
        let Some(attempt) = unanswered_attempt else { return Some(ClientEvent::Sent(latest)) };
        let is_timeout = !attempt.has_failed && attempt.node == latest.node;
        Some(ClientEvent::Retried { command: latest, is_timeout })
    }

    /// Returns when `client` began to stall: when it first sent its command or when any client last received a
    /// response, whichever is later.
    pub(super) fn stalled_since(&self, client: char) -> Option<u32> {
        Some(self.activity.get(&client)?.first_sent_at.max(self.last_response_at))
    }

    /// Returns the earliest request that any client is due to send.
    ///
    /// During an outage, `new_leader` is the leader that can reach a quorum. Its client doesn't pause between commands,
    /// because the next response will end the outage.
    pub(super) fn next_request(
        &self,
        state: &ClusterState,
        timing: Timing,
        new_leader: Option<NodeId>,
    ) -> Option<ScheduledRequest> {
        let clients = state.clients.iter().filter(|client| !client.has_left());
        clients
            .filter_map(|client| self.next_request_of(client, state, timing, new_leader))
            .min_by_key(|request| request.time)
    }

    fn next_request_of(
        &self,
        client: &ClientState,
        state: &ClusterState,
        timing: Timing,
        new_leader: Option<NodeId>,
    ) -> Option<ScheduledRequest> {
        let Activity { last_active_at, last_unserved_at, .. } = *self.activity.get(&client.name)?;
        let is_retry = client.pending_command().is_some();
        let request = |time, node| ScheduledRequest { time, client: client.name, node, is_retry };

        let Some(leader) = state.leader_of(client.side) else {
            // During a partition, the client tries one node anyway, so that the student sees how a side without a
            // leader handles a command.
            let is_partitioned = client.side != state.connectivity.nodes;
            if !is_partitioned || is_retry {
                return None;
            }
            let node = client.side.intersection(state.connectivity.running).iter().next()?;
            return Some(request(last_active_at + THINK_TIME_MS, node));
        };

        let time = match client.pending_command() {
            // The leader retransmits its proposal anyway, so a retry would only fill another slot.
            Some(sent) if sent.node == leader && !state.connectivity.can_choose(leader) => return None,
            Some(sent) if sent.has_failed || sent.node != leader => last_active_at + timing.delay,
            // Give the leader an election timeout and two round trips to respond.
            Some(_) => last_active_at.max(last_unserved_at) + timing.timeout + 4 * timing.delay,
            None if new_leader == Some(leader) => last_active_at,
            None => last_active_at + THINK_TIME_MS,
        };
        Some(request(time, leader))
    }
}

/// How long a client waits after a response before it sends its next command.
const THINK_TIME_MS: u32 = 60;
