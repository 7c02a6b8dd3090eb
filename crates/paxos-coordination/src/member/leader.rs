//! What the leader does for the clients of all nodes: it orders their writes, confirms their reads, and renews their
//! leases.
//!
//! A refusal needs no message, because the asking node repeats its request.

use alloc::{collections::BTreeMap, vec::Vec};
use core::mem::take;

use paxos_kv::{Ask, Command, Failure, Operation, Outcome, Query, Reply, SessionId};
use paxos_process::{Effects, EffectsOf, Event, NodeId, NodeSet, Process as _};
use prost::Message as _;

use super::{Hosted, Member, Message};
use crate::{
    Call, Request,
    clerk::Decoded,
    envelope::confirmation,
    state::{about_lease, checked},
};

/// The relayed requests without an answer.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Serving {
    /// Those that the service has, by their tokens.
    served: BTreeMap<u64, Served>,
    /// The reads of this step. They are one request to the service, so its limit for reads refuses no renewal.
    reads: Vec<(NodeId, u64, Read)>,
    /// The nodes whose writes were applied in this step.
    untold: NodeSet,
}

/// Each request has its node and its ID.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Served {
    Write(NodeId, u64),
    Reads(Vec<(NodeId, u64, Read)>),
}

/// What a node wants from a leader that is confirmed. The numbers are the IDs of leases.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Read {
    Slot,
    Renewal(i64),
    TimeToLive(i64),
}

impl<S: Hosted> Member<S> {
    /// Takes a request of this node or another one. It waits for [`serve_together`](Self::serve_together).
    pub(super) fn on_ask(&mut self, from: NodeId, id: u64, ask: Ask, out: &mut EffectsOf<Self>) {
        let is_own = from == self.service.replica().id();
        match ask {
            Ask::Transfer(node) => self.drive(Event::Request(paxos_kv::Request::Transfer(node)), out),
            Ask::Execute(command) if is_own || self.check(id, &command) => {
                let token = self.serving.add(Served::Write(from, id));
                self.service
                    .enqueue(token, &command)
                    .into_iter()
                    .for_each(|refusal| self.on_served(token, refusal, out));
            }
            Ask::Read(Query::Custom { query }) => {
                let read = match is_own {
                    true => self.relay.unconfirmed(id).and_then(Read::about_lease),
                    false => Request::decode(query.as_slice()).ok().and_then(|it| Read::about_lease(&it.call?)),
                };
                self.serving.reads.extend(read.map(|read| (from, id, read)));
            }
            Ask::Read(_) => self.serving.reads.push((from, id, Read::Slot)),
            _ => {}
        }
    }

    /// Whether the command of another node may be proposed. The clerk then keeps its call.
    fn check(&mut self, id: u64, command: &Command) -> bool {
        let bytes = match command {
            Command::Open { .. } => return true,
            Command::Do { session, operation: Operation::Custom { command }, .. } if *session != SessionId::NONE => {
                command
            }
            Command::Do { .. } => return false,
        };
        let Ok(request) = checked(bytes.as_slice()) else { return false };
        if let Some(call) = request.call {
            self.service.part_mut().decoded.entry(id).or_insert(Decoded {
                bytes: bytes.clone(),
                call,
                is_wanted: false,
            });
        }
        true
    }

    /// Proposes the writes of this step, and begins the confirmation of its reads.
    pub(super) fn serve_together(&mut self, out: &mut EffectsOf<Self>) {
        let reads = take(&mut self.serving.reads);
        let token = (!reads.is_empty()).then(|| self.serving.add(Served::Reads(reads)));
        if !self.serving.served.is_empty() {
            let (read, mut inner) = (token.map(|it| paxos_kv::Request::client(it, confirmation(None))), Effects::new());
            self.service.step_all(read.map(Event::Request), &mut inner);
            self.pass_on(inner, out);
        }
        // A new proposal also reports the chosen slots, so this comes last.
        let untold = take(&mut self.serving.untold);
        self.tell(untold, out);
    }

    /// The service has answered the relayed request with this token.
    pub(super) fn on_served(&mut self, token: u64, reply: Reply, out: &mut EffectsOf<Self>) {
        match self.serving.served.remove(&token) {
            Some(Served::Write(node, id)) => {
                if node != self.service.replica().id() {
                    self.service.part_mut().decoded.remove(&id); // a refused or repeated write was not applied
                    self.serving.untold.insert(node);
                }
                if matches!(reply, Reply::Done(Outcome::Opened(_) | Outcome::Failed(Failure::SessionExpired))) {
                    self.reply(node, id, Some(reply), out);
                }
            }
            Some(Served::Reads(reads)) => {
                for (node, id, read) in reads {
                    let reply = self.reply_to(read, &reply);
                    self.reply(node, id, reply, out);
                }
            }
            None => {}
        }
    }

    /// The reply to a read, from the reply to its confirmation. `None` if the node must ask again.
    fn reply_to(&mut self, read: Read, confirmation: &Reply) -> Option<Reply> {
        let ttl = match read {
            _ if !matches!(confirmation, Reply::Found(_)) => return None,
            Read::Slot => return Some(confirmation.clone()),
            _ if self.store().why_closed().is_some() => return None, // the lease may still be loaded
            Read::Renewal(lease) => self.with_clerk(|clerk, store| clerk.renew(lease, store))?,
            Read::TimeToLive(lease) => self.service.part().time_to_live(lease)?,
        };
        Some(about_lease(ttl))
    }

    fn reply(&mut self, node: NodeId, id: u64, reply: Option<Reply>, out: &mut EffectsOf<Self>) {
        let applied = self.service.machine().applied();
        if node == self.service.replica().id() {
            return reply.iter().for_each(|reply| self.on_reply(id, reply, applied, out));
        }
        self.tell(NodeSet::only(node), out);
        reply.into_iter().for_each(|reply| out.send(NodeSet::only(node), Message::Reply(id, reply, applied)));
    }

    /// Tells these nodes which slots are chosen, unless they know. Their clients would otherwise wait for the next
    /// heartbeat.
    pub(super) fn tell(&mut self, nodes: NodeSet, out: &mut EffectsOf<Self>) {
        let Some(heartbeat) = self.service.replica().early_heartbeat() else { return };
        let applied = self.service.machine().applied();
        let nodes: NodeSet = nodes.iter().filter(|node| self.told.insert(*node, applied) != Some(applied)).collect();
        if !nodes.is_empty() {
            out.send(nodes, Message::News(heartbeat));
        }
    }
}

impl Serving {
    /// Returns the token of the request.
    fn add(&mut self, request: Served) -> u64 {
        let token = self.served.last_key_value().map_or(RELAYED, |(last, _)| last + 1);
        self.served.insert(token, request);
        token
    }
}

impl Read {
    const fn about_lease(call: &Call) -> Option<Self> {
        match call {
            Call::KeepAlive(lease) => Some(Self::Renewal(lease.id)),
            Call::TimeToLive(lease) => Some(Self::TimeToLive(lease.id)),
            _ => None,
        }
    }
}

/// The tokens of relayed requests begin here, far above those of clients.
pub(super) const RELAYED: u64 = 1 << 63;
