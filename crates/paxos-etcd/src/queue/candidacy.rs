//! One call of `Lock` or `Campaign`. If it fails, it takes its key back. Otherwise, the lock would pass to a client
//! that does not know it.
//!
//! A task of its own does the work, because the future of the call is dropped when the client has gone. A node that
//! stops waits for these tasks.

use std::{pin::pin, sync::Arc, time::Duration};

use paxos_coordination::{
    Call, Error, Request,
    api::{Done, Id, LeaseGrantRequest, LeaseResponse, Operation, PutRequest, RangeRequest, TxnResponse},
    decode, late_answer,
};
use prost::{Message as _, bytes::Bytes};
use tokio::{
    select,
    sync::{oneshot, watch},
    time::sleep,
};
use tracing::warn;

use super::{CampaignResponse, Candidate, Place, created, found, revision, wait};
use crate::{
    candidates::Writes,
    node::{Node, status},
    status::{Cause, Code, Status},
};

/// Enters the queue, and waits until this client is first.
pub(crate) async fn campaign(node: &Node, request: Candidate) -> Result<CampaignResponse, Status> {
    let (client, answer) = oneshot::channel();
    let candidacy = Candidacy { node: node.clone(), client: Some(client), stopping: node.shared.stopping.subscribe() };
    tokio::spawn(candidacy.run(request));
    answer.await.unwrap_or_else(|_| Err(Cause::Stopped.into()))
}

struct Candidacy {
    node: Node,
    /// `None` when the client has its answer.
    client: Option<oneshot::Sender<Result<CampaignResponse, Status>>>,
    stopping: watch::Receiver<bool>,
}

impl Candidacy {
    async fn run(mut self, mut request: Candidate) {
        let (node, has_own_lease) = (self.node.clone(), request.lease == 0);
        if has_own_lease {
            let grant = async { node.call(Call::Grant(LeaseGrantRequest { ttl: DEFAULT_TTL, id: 0 })).await };
            match self.while_wanted(grant).await {
                Ok(LeaseResponse { id, .. }) => request.lease = id,
                Err(failure) => return self.fail(failure),
            }
        }
        let key: Bytes = [&request.name[..], format!("/{:x}", request.lease).as_bytes()].concat().into();
        node.shared.candidates().begin(&key);
        let outcome = self.compete(&request, &key).await;
        let removal = node.shared.candidates().decide(&key, outcome.clone().err().flatten());
        let revocation = (has_own_lease && outcome.is_err()).then_some(Call::Revoke(Id { id: request.lease }));
        if let Some(undo) = revocation.or(removal) {
            self.take_back(undo).await;
        }
        node.shared.candidates().end(&key);
    }

    /// Answers the client. If the call fails, the error has its last write of the key, if there was one.
    async fn compete(&mut self, request: &Candidate, key: &Bytes) -> Result<(), Option<Writes>> {
        let node = self.node.clone();
        while let Some((place, written)) = self.enter(request.clone(), key.clone()).await {
            match self.while_wanted(wait(&node, &place, written)).await {
                Ok(None) => continue,
                Ok(Some(header)) => {
                    let response = Ok(CampaignResponse { header, leader: Some(place.clone()) });
                    if self.client.take().is_some_and(|client| client.send(response).is_ok()) {
                        return Ok(());
                    }
                }
                Err(failure) => self.fail(failure),
            }
            return Err(Some(Writes::one(place.name, place.revision, written)));
        }
        Err(None)
    }

    /// Writes the key of the client. If the key is in the queue already, it keeps its place. Returns the place and the
    /// revision of the write, also if the call has failed meanwhile.
    async fn enter(&mut self, Candidate { name, lease, value }: Candidate, key: Bytes) -> Option<(Place, i64)> {
        self.while_wanted(async { Ok(()) }).await.map_err(|failure| self.fail(failure)).ok()?;
        let mut place = Place { name, key: key.clone(), revision: 0, lease };
        let put = Operation::Put(PutRequest { key: key.clone(), value, lease, ..Default::default() });
        let get = Operation::Range(RangeRequest { key, ..Default::default() });
        let request = Request { call: Some(created(&place, vec![put.clone()], vec![get, put])), ..self.node.request() };
        let mut reply = pin!(self.node.ask(request.ask_followed()));
        let reply = match self.while_wanted(async { Ok(reply.as_mut().await) }).await {
            Ok(reply) => reply,
            Err(failure) => {
                self.node.withdraw(request.id);
                self.fail(failure);
                reply.await
            }
        };
        let response: TxnResponse = match reply.and_then(|reply| decode(&reply).map_err(status)) {
            Ok(response) => response,
            Err(failure) => {
                self.fail(failure.clone());
                self.late_response(request.id, failure).await?
            }
        };
        let written = revision(&response.header);
        place.revision = found(&response, 0).map_or(written, |kv| kv.create_revision);
        Some((place, written))
    }

    /// The response to the write with this ID, if it was executed although it has ended with `failure`.
    async fn late_response(&self, id: u64, mut failure: Status) -> Option<TxnResponse> {
        if failure.is(Error::TimedOut) {
            // Any later write decides the outcome.
            match self.execute(&Call::without_effect()).await {
                Ok(()) => return self.node.repeat(late_answer(id)).await.ok(),
                Err(undecided) => failure = undecided,
            }
        } else if !failure.has(Cause::Stopped) {
            return None; // it was refused
        }
        self.give_up(&failure);
        None
    }

    /// Does `work`, unless the client has gone or the node stops.
    async fn while_wanted<T>(&mut self, work: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        let gone = || Err(Status::cancelled("the client cancelled the call or disconnected"));
        let Some(client) = &mut self.client else { return gone() };
        select! {
            biased;
            () = client.closed() => gone(),
            _ = self.stopping.wait_for(|stops| *stops) => Err(Cause::Stopped.into()),
            result = work => result,
        }
    }

    fn fail(&mut self, failure: Status) {
        let _ = self.client.take().map(|client| client.send(Err(failure))); // the client may have gone
    }

    async fn take_back(&self, undo: Call) {
        let Err(failure) = self.execute(&undo).await else { return };
        // The process of a removed or failed node has ended, but the other nodes may still run.
        let (running, command) = (&self.node.shared.running, self.node.request());
        let command = Request { call: Some(undo), needs_leader: false, ..command }.encode_to_vec().into();
        if !failure.has(Cause::Stopped)
            || running.client.execute(paxos_kv::Operation::Custom { command }).await.is_err()
        {
            self.give_up(&failure);
        }
    }

    fn give_up(&self, failure: &Status) {
        warn!(target: "paxos::node", node = %self.node.shared.running.id, why = failure.message(), "{LEFT_KEYS}");
    }

    /// Repeats a write until the store has executed it. Fails if the write is refused, if the process has ended, or if
    /// the node stops without a leader.
    async fn execute(&self, write: &Call) -> Result<(), Status> {
        let node = Node::new(Arc::clone(&self.node.shared), true);
        while let Err(failure) = node.call::<Done>(write.clone()).await {
            match failure.code() {
                Code::Unavailable | Code::ResourceExhausted => {}
                Code::NotFound => break, // the lease has ended by itself
                _ => return Err(failure),
            }
            if *self.stopping.borrow() && (failure.has(Cause::Stopped) || failure.is(Error::NoLeader)) {
                return Err(failure);
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }
}

pub(crate) const LEFT_KEYS: &str = "cannot remove the keys that failed lock or election calls left behind, so they \
    will remain until their leases expire";
/// The seconds of the lease that a client gets if it names none, as in etcd. It is not renewed.
const DEFAULT_TTL: i64 = 60;
/// The pause between two attempts to take something back.
const PAUSE: Duration = Duration::from_millis(100);
