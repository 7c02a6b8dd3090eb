//! The leader's side of the relay, through which every node forwards its clients' requests (see `relay.rs`). On behalf
//! of those clients, the leader orders writes, confirms reads and renews leases. It does so by *submitting* requests to
//! its own `paxos-kv` service, each with a *token* that identifies the reply.
//!
//! The leader usually doesn't send a message when it rejects a request, because the relaying node will retry anyway.
//! The exception is `SessionExpired`, which the relaying node must hear about so that it can open a new session.

use alloc::{collections::BTreeMap, vec::Vec};
use core::mem::take;

use paxos_kv::{Ask, Command, Failure, Operation, Outcome, Query, Reply, SessionId};
use paxos_process::{Effects, EffectsOf, Event, NodeId, NodeSet, Process as _};
use prost::Message as _;

use super::{Hosted, Member, Message};
use crate::{
    Call, Request,
    clerk::DecodedWrite,
    envelope::confirmation_request,
    state::{lease_ttl_reply, validate_command},
};

/// The relayed requests that the leader is still working on.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct LeaderRequests {
    /// The requests that have been submitted to the service, by token.
    submissions: BTreeMap<u64, Submission>,
    /// The reads that arrived in this step. They are submitted as a single request, so that the service's limit on
    /// reads can't reject a lease renewal.
    new_reads: Vec<RelayedRead>,
    /// The nodes whose writes were applied in this step, and which need to learn that the slots are chosen.
    nodes_to_notify: NodeSet,
}

/// A request to the service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Submission {
    /// The write that `node` relayed with this request ID.
    Write { node: NodeId, id: u64 },
    /// One leadership confirmation for all these reads.
    Reads(Vec<RelayedRead>),
}

/// The read that `node` relayed with this request ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct RelayedRead {
    node: NodeId,
    id: u64,
    kind: ReadKind,
}

/// What a node wants from the leader once its leadership is confirmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum ReadKind {
    /// The slot up to which the node must apply the log before it serves the read.
    ReadIndex,
    /// A renewal of the lease with this ID.
    Renewal(i64),
    /// The remaining TTL of the lease with this ID.
    TimeToLive(i64),
}

impl<S: Hosted> Member<S> {
    /// Receives a relayed request from this node or another one. Writes and reads are queued until
    /// [`submit_batch`](Self::submit_batch).
    pub(super) fn on_relayed_request(&mut self, from: NodeId, id: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        let is_local = from == self.service.replica().id();
        match ask {
            Ask::Transfer(node) => self.step_service(Event::Request(paxos_kv::Request::Transfer(node)), out),
            Ask::Execute(command) if is_local || self.validate_remote_command(id, &command) => {
                let token = self.leader_requests.add(Submission::Write { node: from, id });
                if let Some(rejection) = self.service.enqueue(token, &command) {
                    self.on_submission_reply(token, rejection, out);
                }
            }
            Ask::Read(Query::Custom { query }) => {
                // This is a lease renewal or TTL query. If it is this node's own, the relay already has the decoded
                // call.
                let kind = if is_local {
                    self.relay.unconfirmed_read(id).and_then(ReadKind::from_lease_call)
                } else {
                    Request::decode(query.as_slice()).ok().and_then(|request| ReadKind::from_lease_call(&request.call?))
                };
                if let Some(kind) = kind {
                    self.leader_requests.new_reads.push(RelayedRead { node: from, id, kind });
                }
            }
            Ask::Read(_) => {
                self.leader_requests.new_reads.push(RelayedRead { node: from, id, kind: ReadKind::ReadIndex });
            }
            _ => {}
        }
    }

    /// Returns whether another node's command may be proposed. If so, it caches the decoded call for when the command
    /// is applied.
    fn validate_remote_command(&mut self, id: u64, command: &Command) -> bool {
        let bytes = match command {
            Command::Open { .. } => return true,
            Command::Do { session, operation: Operation::Custom { command }, .. } if *session != SessionId::NONE => {
                command
            }
            Command::Do { .. } => return false,
        };

        let Ok(request) = validate_command(bytes.as_slice()) else { return false };
        if let Some(call) = request.call {
            self.service.part_mut().decoded_writes.entry(id).or_insert(DecodedWrite {
                bytes: bytes.clone(),
                call,
                needs_response: false,
            });
        }
        true
    }

    /// Proposes this step's writes and starts confirming leadership for its reads.
    pub(super) fn submit_batch(&mut self, out: &mut EffectsOf<Self>) {
        let reads = take(&mut self.leader_requests.new_reads);
        let read_token = if reads.is_empty() { None } else { Some(self.leader_requests.add(Submission::Reads(reads))) };
        if !self.leader_requests.submissions.is_empty() {
            let read_request = read_token.map(|token| paxos_kv::Request::client(token, confirmation_request(None)));
            let mut service_effects = Effects::new();
            self.service.step_all(read_request.map(Event::Request), &mut service_effects);
            self.forward_effects(service_effects, out);
        }

        // This comes last because a new proposal already announces the chosen slots.
        let nodes = take(&mut self.leader_requests.nodes_to_notify);
        self.announce_chosen(nodes, out);
    }

    /// Handles the service's reply to the submission with this token.
    pub(super) fn on_submission_reply(&mut self, token: u64, reply: Reply, out: &mut EffectsOf<Self>) {
        match self.leader_requests.submissions.remove(&token) {
            Some(Submission::Write { node, id }) => {
                if node != self.service.replica().id() {
                    self.service.part_mut().decoded_writes.remove(&id); // a rejected or duplicate write wasn't applied
                    self.leader_requests.nodes_to_notify.insert(node);
                }
                // The relaying node gets a write's outcome from the log, so it needs only the replies about its
                // session.
                if matches!(reply, Reply::Done(Outcome::Opened(_) | Outcome::Failed(Failure::SessionExpired))) {
                    self.send_reply(node, id, Some(reply), out);
                }
            }
            Some(Submission::Reads(reads)) => {
                for RelayedRead { node, id, kind } in reads {
                    let reply = self.build_read_reply(kind, &reply);
                    self.send_reply(node, id, reply, out);
                }
            }
            None => {}
        }
    }

    /// Builds the reply to a read from the result of the leadership confirmation. Returns `None` if the node must
    /// retry.
    fn build_read_reply(&mut self, kind: ReadKind, confirmation: &Reply) -> Option<Reply> {
        if !matches!(confirmation, Reply::Found(_)) {
            return None;
        }

        let ttl = match kind {
            ReadKind::ReadIndex => return Some(confirmation.clone()),
            _ if self.store().closed_reason().is_some() => return None, // the restore may yet load the lease
            ReadKind::Renewal(lease_id) => self.with_clerk(|clerk, store| clerk.renew(lease_id, store))?,
            ReadKind::TimeToLive(lease_id) => self.service.part().time_to_live(lease_id)?,
        };
        Some(lease_ttl_reply(ttl))
    }

    /// Announces the chosen slots to `node` and sends it `reply`, if there is one. This node's own replies are handled
    /// directly.
    fn send_reply(&mut self, node: NodeId, id: u64, reply: Option<Reply>, out: &mut EffectsOf<Self>) {
        let first_unapplied = self.service.machine().applied();
        if node == self.service.replica().id() {
            if let Some(reply) = reply {
                self.on_reply(id, &reply, first_unapplied, out);
            }
            return;
        }

        self.announce_chosen(NodeSet::only(node), out);
        if let Some(reply) = reply {
            out.send(NodeSet::only(node), Message::Reply(id, reply, first_unapplied));
        }
    }

    /// Announces the chosen slots to those of `nodes` that don't know about them yet. Their clients would otherwise
    /// have to wait for the next heartbeat.
    pub(super) fn announce_chosen(&mut self, nodes: NodeSet, out: &mut EffectsOf<Self>) {
        let Some(heartbeat) = self.service.replica().early_heartbeat() else { return };
        let first_unapplied = self.service.machine().applied();
        // Record the announcement for each node, and skip those that have already had it.
        let recipients: NodeSet = nodes
            .iter()
            .filter(|node| self.announced_chosen.insert(*node, first_unapplied) != Some(first_unapplied))
            .collect();
        if !recipients.is_empty() {
            out.send(recipients, Message::News(heartbeat));
        }
    }
}

impl LeaderRequests {
    /// Stores a submission and returns its token.
    fn add(&mut self, submission: Submission) -> u64 {
        let token = self.submissions.last_key_value().map_or(FIRST_RELAYED_TOKEN, |(last_token, _)| last_token + 1);
        self.submissions.insert(token, submission);
        token
    }
}

impl ReadKind {
    const fn from_lease_call(call: &Call) -> Option<Self> {
        match call {
            Call::KeepAlive(lease) => Some(Self::Renewal(lease.id)),
            Call::TimeToLive(lease) => Some(Self::TimeToLive(lease.id)),
            _ => None,
        }
    }
}

/// The lowest token for relayed requests, far above any client's token.
pub(super) const FIRST_RELAYED_TOKEN: u64 = 1 << 63;
