//! Runs a single `Lock` or `Campaign` call, which writes a key to join a queue and waits until that key is the oldest.
//! If the call fails, it removes its key, because the lock would otherwise pass to a client that doesn't know that it
//! holds it.
//!
//! The work runs in a separate task, because the call's future is dropped when the client disconnects. A stopping node
//! waits for these tasks.

use std::{pin::pin, time::Duration};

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

use super::{CampaignResponse, Candidate, Place, first_key_read, guarded_txn, header_revision, wait_until_first};
use crate::{
    candidates::FailedWrites,
    node::{NodeHandle, error_status},
    status::{Cause, Code, Status},
};

/// Joins the queue and waits until this client is first.
pub(crate) async fn campaign(node: &NodeHandle, request: Candidate) -> Result<CampaignResponse, Status> {
    let (response_sender, response_receiver) = oneshot::channel();
    let candidacy = Candidacy {
        node: node.clone(),
        response_sender: Some(response_sender),
        stopping: node.shared.stopping.subscribe(),
    };
    tokio::spawn(candidacy.run(request));
    response_receiver.await.unwrap_or_else(|_| Err(Cause::Stopped.into()))
}

/// One client's attempt to reach the front of a queue.
struct Candidacy {
    node: NodeHandle,
    /// The channel for the response, or `None` once the response has been sent.
    response_sender: Option<oneshot::Sender<Result<CampaignResponse, Status>>>,
    /// Signals that the node is stopping. The node waits for this receiver to be dropped.
    stopping: watch::Receiver<bool>,
}

impl Candidacy {
    /// Grants a lease if the client has none, competes for the lock, and cleans up after a failure.
    async fn run(mut self, mut request: Candidate) {
        let node = self.node.clone();
        let grants_lease = request.lease == 0;
        if grants_lease {
            let grant = async { node.call(Call::Grant(LeaseGrantRequest { ttl: DEFAULT_TTL_SECS, id: 0 })).await };
            match self.unless_abandoned(grant).await {
                Ok(LeaseResponse { id, .. }) => request.lease = id,
                Err(failure) => return self.fail(failure),
            }
        }

        let key: Bytes = [&request.name[..], format!("/{:x}", request.lease).as_bytes()].concat().into();
        node.shared.candidates().start_call(&key);
        let outcome = self.compete(&request, &key).await;

        let failed_write = outcome.clone().err().flatten();
        let removal = node.shared.candidates().record_outcome(&key, failed_write);
        // Revoking a lease that this call has granted also deletes the key.
        let revocation = (grants_lease && outcome.is_err()).then_some(Call::Revoke(Id { id: request.lease }));
        if let Some(cleanup) = revocation.or(removal) {
            self.clean_up(cleanup).await;
        }
        node.shared.candidates().finish_call(&key);
    }

    /// Joins the queue, waits to be first, and responds to the client. On failure, the error holds the call's last
    /// write to the key, if it made one.
    async fn compete(&mut self, request: &Candidate, key: &Bytes) -> Result<(), Option<FailedWrites>> {
        let node = self.node.clone();
        while let Some((place, write_revision)) = self.join_queue(request.clone(), key.clone()).await {
            match self.unless_abandoned(wait_until_first(&node, &place, write_revision)).await {
                Ok(None) => continue, // another call may have removed the key, so join again
                Ok(Some(header)) => {
                    let response = Ok(CampaignResponse { header, leader: Some(place.clone()) });
                    // If the client has gone away in the meantime, the call counts as failed.
                    if self.response_sender.take().is_some_and(|client| client.send(response).is_ok()) {
                        return Ok(());
                    }
                }
                Err(failure) => self.fail(failure),
            }
            return Err(Some(FailedWrites::single(place.name, place.revision, write_revision)));
        }
        Err(None)
    }

    /// Writes the client's key, which keeps its place if it is already in the queue. Returns the place and the revision
    /// of the write, even if the call has failed in the meantime, or `None` if the key isn't known to have been
    /// written.
    async fn join_queue(&mut self, Candidate { name, lease, value }: Candidate, key: Bytes) -> Option<(Place, i64)> {
        // Don't write anything if the call has already been abandoned.
        if let Err(failure) = self.unless_abandoned(async { Ok(()) }).await {
            self.fail(failure);
            return None;
        }

        // Create the key if it doesn't exist. Otherwise, read its creation revision and then overwrite it.
        let mut place = Place { name, key: key.clone(), revision: 0, lease };
        let put = Operation::Put(PutRequest { key: key.clone(), value, lease, ..Default::default() });
        let get = Operation::Range(RangeRequest { key, ..Default::default() });
        let request =
            Request { call: Some(guarded_txn(&place, vec![put.clone()], vec![get, put])), ..self.node.new_request() };

        // If the call is abandoned now, the write may still be executed, so wait for its outcome anyway. `ask_followed`
        // makes the node keep track of the write even after a timeout.
        let mut pending_reply = pin!(self.node.send(request.ask_followed()));
        let reply = match self.unless_abandoned(async { Ok(pending_reply.as_mut().await) }).await {
            Ok(reply) => reply,
            Err(failure) => {
                self.node.withdraw(request.id);
                self.fail(failure);
                pending_reply.await
            }
        };

        let response: TxnResponse = match reply.and_then(|reply| decode(&reply).map_err(error_status)) {
            Ok(response) => response,
            Err(failure) => {
                self.fail(failure.clone());
                self.late_response(request.id, failure).await?
            }
        };

        let write_revision = header_revision(&response.header);
        place.revision = first_key_read(&response, 0).map_or(write_revision, |kv| kv.create_revision);
        Some((place, write_revision))
    }

    /// Finds out whether the write with this ID was executed even though it ended with `failure`, and if so returns its
    /// response.
    async fn late_response(&self, request_id: u64, mut failure: Status) -> Option<TxnResponse> {
        if failure.is_error(Error::TimedOut) {
            // Once any later write has been executed, this one can't be executed any more, so its outcome is final.
            match self.execute_with_retry(&Call::without_effect()).await {
                Ok(()) => return self.node.send_with_retry(late_answer(request_id)).await.ok(),
                Err(later_failure) => failure = later_failure,
            }
        } else if !failure.has_cause(Cause::Stopped) {
            return None; // the write was rejected
        }

        self.warn_about_leftover_key(&failure);
        None
    }

    /// Runs `work`, unless the client disconnects or the node starts to stop first.
    async fn unless_abandoned<T>(&mut self, work: impl Future<Output = Result<T, Status>>) -> Result<T, Status> {
        let cancelled = || Err(Status::cancelled("the client cancelled the call or disconnected"));
        let Some(client) = &mut self.response_sender else { return cancelled() };
        select! {
            biased;
            () = client.closed() => cancelled(),
            _ = self.stopping.wait_for(|is_stopping| *is_stopping) => Err(Cause::Stopped.into()),
            result = work => result,
        }
    }

    /// Responds to the client with an error, unless it already has a response.
    fn fail(&mut self, failure: Status) {
        if let Some(client) = self.response_sender.take() {
            let _ = client.send(Err(failure)); // the client may have disconnected
        }
    }

    /// Executes the write that removes a failed call's key, and logs a warning if that isn't possible.
    async fn clean_up(&self, cleanup: Call) {
        let Err(failure) = self.execute_with_retry(&cleanup).await else { return };

        // If this node was removed or has failed, it has stopped executing writes. The other nodes may still be
        // running, so send the write to them through the cluster client.
        let running = &self.node.shared.running;
        let request = Request { call: Some(cleanup), needs_leader: false, ..self.node.new_request() };
        let command = request.encode_to_vec().into();
        if !failure.has_cause(Cause::Stopped)
            || running.client.execute(paxos_kv::Operation::Custom { command }).await.is_err()
        {
            self.warn_about_leftover_key(&failure);
        }
    }

    fn warn_about_leftover_key(&self, failure: &Status) {
        let node = self.node.shared.running.id;
        warn!(target: "paxos::node", %node, why = failure.message(), "{LEFTOVER_KEYS_MESSAGE}");
    }

    /// Retries a write until the store has executed it. Fails if the write is rejected, or if the node is stopping and
    /// has either stopped executing writes or lost its leader.
    async fn execute_with_retry(&self, write: &Call) -> Result<(), Status> {
        let node = NodeHandle::requiring_leader(&self.node.shared);
        while let Err(failure) = node.call::<Done>(write.clone()).await {
            match failure.code() {
                Code::Unavailable | Code::ResourceExhausted => {}
                Code::NotFound => break, // the lease has already expired
                _ => return Err(failure),
            }
            if *self.stopping.borrow() && (failure.has_cause(Cause::Stopped) || failure.is_error(Error::NoLeader)) {
                return Err(failure);
            }
            sleep(RETRY_DELAY).await;
        }
        Ok(())
    }
}

pub(crate) const LEFTOVER_KEYS_MESSAGE: &str = "cannot remove the keys that failed lock or election calls left \
    behind, so they will remain until their leases expire";
/// The TTL of the lease that a client gets if it doesn't specify one, as in etcd. This lease is never renewed.
const DEFAULT_TTL_SECS: i64 = 60;
const RETRY_DELAY: Duration = Duration::from_millis(100);
