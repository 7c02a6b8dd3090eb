//! One call of `Lock` or `Campaign`. If it fails, it takes its key back. Otherwise, the lock would pass to a client that does
//! not know it.
//!
//! A task of its own does the work, because the future of the call is dropped when the client has gone. A node that stops
//! waits for these tasks.

use std::{pin::pin, sync::Arc, time::Duration};

use paxos_coordination::{
    Call, Error, Request,
    api::{
        Compare, DeleteRangeRequest, Done, Id, LeaseGrantRequest, LeaseResponse, Operation, PutRequest, RangeRequest,
        TxnRequest, TxnResponse, compare,
    },
    decode, late_answer,
};
use prost::{Message as _, bytes::Bytes};
use tokio::{
    select,
    sync::{oneshot, watch},
    time::sleep,
};
use tracing::warn;

use super::{CampaignResponse, Candidate, Place, created, found, oldest, revision, wait};
use crate::{
    node::{Node, STOPPED, status},
    status::{Code, Status},
};

/// Enters the queue, and waits until this client is first.
pub(crate) async fn campaign(node: &Node, request: Candidate) -> Result<CampaignResponse, Status> {
    let (client, answer) = oneshot::channel();
    let candidacy = Candidacy { node: node.clone(), client: Some(client), stopping: node.shared.stopping.subscribe() };
    tokio::spawn(candidacy.run(request));
    answer.await.unwrap_or_else(|_| Err(Status::unavailable(STOPPED)))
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
        let mut undo = None;
        while let Some((place, written)) = self.enter(request.clone()).await {
            undo = Some(leave(&place, written));
            match self.while_wanted(wait(&node, &place)).await {
                Ok(None) => continue,
                Ok(Some(header)) => {
                    let response = Ok(CampaignResponse { header, leader: Some(place) });
                    if self.client.take().is_some_and(|client| client.send(response).is_ok()) {
                        return;
                    }
                }
                Err(failure) => self.fail(failure),
            }
            break;
        }
        if let Some(undo) = has_own_lease.then_some(Call::Revoke(Id { id: request.lease })).or(undo) {
            self.take_back(undo).await;
        }
    }

    /// Writes the key of the client. If the key is in the queue already, it keeps its place. Returns the place and the revision
    /// of the write, also if the call has failed meanwhile.
    async fn enter(&mut self, Candidate { name, lease, value }: Candidate) -> Option<(Place, i64)> {
        self.while_wanted(async { Ok(()) }).await.map_err(|failure| self.fail(failure)).ok()?;
        let key: Bytes = [&name[..], format!("/{lease:x}").as_bytes()].concat().into();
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
                failure.is(Error::TimedOut).then_some(())?;
                self.execute(&Call::without_effect()).await.ok()?; // any later write decides the outcome
                self.node.repeat(late_answer(request.id)).await.ok()?
            }
        };
        let written = revision(&response.header);
        place.revision = found(&response).map_or(written, |kv| kv.create_revision);
        Some((place, written))
    }

    /// Does `work`, unless the client has gone or the node stops.
    async fn while_wanted<T>(&mut self, work: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        let gone = || Err(Status::cancelled("the client has gone"));
        let Some(client) = &mut self.client else { return gone() };
        select! {
            biased;
            () = client.closed() => gone(),
            _ = self.stopping.wait_for(|stops| *stops) => Err(Status::unavailable(STOPPED)),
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
        if failure.message() != STOPPED
            || running.client.execute(paxos_kv::Operation::Custom { command }).await.is_err()
        {
            warn!(target: "paxos::node", node = %running.id, why = failure.message(), "{LEFT_KEYS}");
        }
    }

    /// Repeats a write until the store has executed or refused it. Fails if the process has ended, or if the node stops without
    /// a leader.
    async fn execute(&self, write: &Call) -> Result<(), Status> {
        let node = Node::new(Arc::clone(&self.node.shared), true);
        while let Err(failure) = node.call::<Done>(write.clone()).await {
            if !matches!(failure.code(), Code::Unavailable | Code::ResourceExhausted) {
                break;
            }
            if *self.stopping.borrow() && (failure.message() == STOPPED || failure.is(Error::NoLeader)) {
                return Err(failure);
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }
}

/// The transaction that removes the key of a failed call, which has written it at the revision `written`.
///
/// Calls with the same lease have the same key. It stays if a later call has written it, because that call removes it in
/// turn. It also stays if an earlier call has created it and it is first, because that call may hold the lock.
fn leave(place: &Place, written: i64) -> Call {
    let mut delete = Operation::Delete(DeleteRangeRequest { key: place.key.clone(), ..Default::default() });
    if place.revision != written {
        let RangeRequest { key, range_end, .. } = oldest(&place.name);
        let (target, result, create_revision) = (compare::CREATE, compare::GREATER, place.revision - 1);
        let is_first = Compare { key, range_end, target, result, create_revision, ..Default::default() };
        delete =
            Operation::Txn(TxnRequest { compare: vec![is_first], success: Vec::new(), failure: vec![delete.into()] });
    }
    let is_last = Compare { key: place.key.clone(), mod_revision: written, target: compare::MOD, ..Default::default() };
    Call::Txn(TxnRequest { compare: vec![is_last], success: vec![delete.into()], failure: Vec::new() })
}

pub(crate) const LEFT_KEYS: &str = "cannot remove the keys of failed calls for a lock or an election, so they last as long as \
    their leases";
/// The seconds of the lease that a client gets if it names none, as in etcd. It is not renewed.
const DEFAULT_TTL: i64 = 60;
/// The pause between two attempts to take something back.
const PAUSE: Duration = Duration::from_millis(100);

#[cfg(test)]
mod tests {
    use paxos_coordination::Store;

    use super::*;

    #[test]
    fn a_failed_call_removes_its_key_unless_another_call_may_need_it() {
        // The keys that are written from revision 2 on, the two revisions of the failed call for `l/b`, and whether it stays.
        for (keys, created, written, stays) in [
            (&["l/b"][..], 2, 2, false),
            (&["l/a", "l/b"], 3, 3, false),
            (&["l/a", "l/b", "l/b"], 3, 3, true),
            (&["l/a", "l/b", "l/b"], 3, 4, false),
            (&["l/b", "l/a", "l/b"], 2, 4, true),
        ] {
            let mut store = Store::default();
            for key in keys {
                store.apply(Call::Put(PutRequest { key: (*key).into(), ..Default::default() }), false).unwrap();
            }
            let before = store.key_count();
            let place = Place { name: "l".into(), key: "l/b".into(), revision: created, lease: 0 };
            store.apply(leave(&place, written), false).unwrap();
            assert_eq!(store.key_count() == before, stays, "{keys:?}, {written}");
        }
    }
}
