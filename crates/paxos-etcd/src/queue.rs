//! etcd's `Lock` and `Election` services. Both are built on a queue: each client writes a key under the lock's or
//! election's name, attached to its lease, and the client with the oldest key is first. Most etcd clients implement the
//! same recipe themselves with the same keys, so the two approaches interoperate.
//!
//! `queue/candidacy.rs` joins a queue, and leaves it again if the call fails and `candidates.rs` allows it.

mod candidacy;

use paxos_coordination::{
    Call, Error, Events,
    api::{
        Compare, DeleteRangeRequest, Done, Header, KeyValue, Operation, Outcome, PutRequest, RangeRequest, TxnRequest,
        TxnResponse, Watch, WatchCreateRequest, WatchResponse, compare, end_of_prefix, event, sort,
    },
    messages,
};
use prost::bytes::Bytes;
use tokio::select;

pub(crate) use self::candidacy::{LEFTOVER_KEYS_MESSAGE, campaign};
use crate::{
    node::{NodeHandle, WatchStream, error_status},
    responses::ResponseSender,
    status::{Cause, Code, Status},
};

messages! {
    /// A request to acquire a lock, to campaign in an election, or to find an election's leader.
    Candidate { name: Bytes = [bytes = "bytes"], lease: i64 = [int64], value: Bytes = [bytes = "bytes"] }
    /// The key that holds a lock.
    LockResponse { header: Header = [message], key: Bytes = [bytes = "bytes"] }
    /// A request to release a lock.
    UnlockRequest { key: Bytes = [bytes = "bytes"] }
    /// A client's place in a queue, which etcd calls a `LeaderKey`. `revision` is the revision at which the key was
    /// created.
    Place { name: Bytes = [bytes = "bytes"], key: Bytes = [bytes = "bytes"], revision: i64 = [int64], lease: i64 = [int64] }
    /// The place of the client that has won the election.
    CampaignResponse { header: Header = [message], leader: Option<Place> = [message] }
    /// A leader's request to change its value or to resign.
    LeaderRequest { leader: Option<Place> = [message], value: Bytes = [bytes = "bytes"] }
    /// The current leader's key and value.
    LeaderResponse { header: Header = [message], kv: Option<KeyValue> = [message] }
}

/// Waits until the client holds the lock, which works in the same way as winning an election.
pub(crate) async fn lock(node: &NodeHandle, request: Candidate) -> Result<LockResponse, Status> {
    let CampaignResponse { header, leader } = campaign(node, request).await?;
    Ok(LockResponse { header, key: leader.unwrap_or_default().key })
}

/// Releases a lock by deleting its holder's key.
pub(crate) async fn unlock(node: &NodeHandle, UnlockRequest { key }: UnlockRequest) -> Result<Done, Status> {
    node.call(Call::Delete(DeleteRangeRequest { key, ..Default::default() })).await
}

/// Changes the leader's value. Fails if the client is no longer the leader.
pub(crate) async fn proclaim(
    node: &NodeHandle,
    LeaderRequest { leader, value }: LeaderRequest,
) -> Result<Done, Status> {
    let place = leader.ok_or_else(missing_leader_error)?;
    let put = PutRequest { key: place.key.clone(), value, lease: place.lease, ..Default::default() };
    let response = execute_guarded(node, &place, vec![Operation::Put(put)], Vec::new()).await?;

    if !response.succeeded {
        return Err(Status::unknown("election: not leader"));
    }
    Ok(Done { header: response.header })
}

/// Gives up leadership by deleting the leader's key, if it still exists.
pub(crate) async fn resign(node: &NodeHandle, request: LeaderRequest) -> Result<Done, Status> {
    let place = request.leader.ok_or_else(missing_leader_error)?;
    let delete = DeleteRangeRequest { key: place.key.clone(), ..Default::default() };
    Ok(Done { header: execute_guarded(node, &place, vec![Operation::Delete(delete)], Vec::new()).await?.header })
}

/// Returns the election's current leader.
pub(crate) async fn leader(node: &NodeHandle, request: Candidate) -> Result<LeaderResponse, Status> {
    let response = leader_at(node, &request.name, CURRENT_REVISION).await?;
    if response.kv.is_some() { Ok(response) } else { Err(Status::unknown("election: no leader")) }
}

/// Streams every new leader, and every value that a leader proclaims.
pub(crate) async fn observe(node: &NodeHandle, request: Candidate, responses: &ResponseSender) -> Result<(), Status> {
    let mut unsent_leaders = vec![leader_at(node, &request.name, CURRENT_REVISION).await?];
    let mut last_sent = None;

    // Watch the whole queue, starting just after the revision of that read.
    let RangeRequest { key, range_end, .. } = oldest_key_request(&request.name);
    let watches = node.open_watch_stream().await?;
    let start_revision = header_revision(&unsent_leaders[0].header) + 1;
    let watch = WatchCreateRequest { key, range_end, start_revision, fragment: true, ..Default::default() };
    watches.send(Some(Watch::Create(watch))).await?;

    loop {
        for mut leader in unsent_leaders.drain(..) {
            if leader.kv.is_some() && leader.kv != last_sent {
                node.fill_header(&mut leader.header);
                responses.send(&leader).await?;
                last_sent = leader.kv;
            }
        }

        // Look up who was the leader at each revision that changed the queue.
        for response in next_watch_responses(&watches).await? {
            if response.canceled {
                return Err(error_status(Error::Compacted));
            }

            let mut revisions: Vec<_> =
                response.events.into_iter().filter_map(|event| Some(event.kv?.mod_revision)).collect();
            revisions.dedup();
            for revision in revisions {
                unsent_leaders.push(match leader_at(node, &request.name, revision).await {
                    // After a compaction, only the current leader is known.
                    Err(status) if status.code() == Code::OutOfRange => {
                        leader_at(node, &request.name, CURRENT_REVISION).await?
                    }
                    result => result?,
                });
            }
        }
    }
}

/// Waits until the queue has no key older than the one in `place`. Each client watches only its predecessor's key and
/// its own, so a deletion wakes just one waiting client.
///
/// `write_revision` is the revision at which this call wrote its key. Returns the header of the read that found the key
/// to be first. Returns `None` if the key has disappeared after another call with the same lease also wrote it, because
/// that call may have failed and removed the key.
async fn wait_until_first(node: &NodeHandle, place: &Place, write_revision: i64) -> Result<Option<Header>, Status> {
    let read_predecessor = RangeRequest {
        sort_order: sort::DESCEND,
        max_create_revision: place.revision - 1,
        ..oldest_key_request(&place.name)
    };
    let read_own_key = RangeRequest { key: place.key.clone(), ..Default::default() };
    let reads = [read_predecessor, read_own_key].map(Operation::Range);

    // Whether another call may have written the key too. Assume so until the first read.
    let mut may_be_shared = true;
    loop {
        let response = execute_guarded(node, place, reads.to_vec(), Vec::new()).await?;
        if !response.succeeded {
            // The key is gone, usually because its lease has expired.
            return if may_be_shared { Ok(None) } else { Err(Status::unknown("mutex: session is expired")) };
        }
        // Operation 0 has read the predecessor, and operation 1 this call's own key.
        let Some(predecessor) = first_key_read(&response, 0) else { return Ok(Some(response.header)) };
        may_be_shared = first_key_read(&response, 1).is_some_and(|own_kv| own_kv.mod_revision != write_revision);

        // Watch for the deletion of the predecessor (filtering out its puts), and for any change to this call's key.
        let watches = node.open_watch_stream().await?;
        let start_revision = header_revision(&response.header) + 1;
        for (key, filters) in [(predecessor.key.clone(), vec![event::PUT]), (place.key.clone(), Vec::new())] {
            let watch = WatchCreateRequest { key, start_revision, filters, ..Default::default() };
            watches.send(Some(Watch::Create(watch))).await?;
        }

        // Skip the responses that only confirm the creation of the watches.
        let mut responses = Vec::new();
        while responses.iter().all(|response: &WatchResponse| response.created) {
            responses = next_watch_responses(&watches).await?;
        }
        may_be_shared |= responses.iter().flat_map(|response| &response.events).any(|change| change.kind == event::PUT);
    }
}

/// Waits for the next watch responses. Fails if the node is no longer ready, or had no capacity for a watch.
async fn next_watch_responses(watches: &WatchStream) -> Result<Vec<WatchResponse>, Status> {
    let Events { responses } = select! {
        biased;
        events = watches.next_responses() => events?,
        status = watches.node.wait_until_unready() => return Err(status),
    };
    let is_rejected = responses.iter().any(|response| response.created && response.canceled);
    if is_rejected { Err(Cause::WatchLimit.into()) } else { Ok(responses) }
}

/// Returns the oldest key in a queue at `revision`. Only a read at [`CURRENT_REVISION`] has to be linearizable.
async fn leader_at(node: &NodeHandle, name: &[u8], revision: i64) -> Result<LeaderResponse, Status> {
    let mut response = node
        .range(&RangeRequest { revision, serializable: revision != CURRENT_REVISION, ..oldest_key_request(name) })
        .await?;
    Ok(LeaderResponse { header: response.header, kv: response.kvs.pop() })
}

/// Builds a request for the oldest key in the queue with this name.
fn oldest_key_request(name: &[u8]) -> RangeRequest {
    let key: Bytes = [name, b"/"].concat().into();
    let range_end = end_of_prefix(&key);
    RangeRequest { key, range_end, limit: 1, sort_order: sort::ASCEND, sort_target: sort::CREATE, ..Default::default() }
}

/// Executes the transaction that [`guarded_txn`] builds.
async fn execute_guarded(
    node: &NodeHandle,
    place: &Place,
    success: Vec<Operation>,
    failure: Vec<Operation>,
) -> Result<TxnResponse, Status> {
    node.call(guarded_txn(place, success, failure)).await
}

/// Builds a transaction that succeeds if the key of `place` was created at `place.revision`. A revision of 0 means that
/// the key must not exist.
fn guarded_txn(place: &Place, success: Vec<Operation>, failure: Vec<Operation>) -> Call {
    let key = place.key.clone();
    let create_revision = place.revision;
    let compare = vec![Compare { key, create_revision, target: compare::CREATE, ..Default::default() }];
    let [success, failure] = [success, failure].map(|branch| branch.into_iter().map(Into::into).collect());
    Call::Txn(TxnRequest { compare, success, failure })
}

/// Returns the first key that a transaction's operation at `index` has read.
fn first_key_read(response: &TxnResponse, index: usize) -> Option<&KeyValue> {
    if let Some(Outcome::Range(range)) = &response.responses.get(index)?.response { range.kvs.first() } else { None }
}

fn header_revision(header: &Header) -> i64 {
    header.as_ref().map_or(0, |header| header.revision)
}

fn missing_leader_error() -> Status {
    Status::unknown("\"leader\" field must be provided")
}

/// In a range request, this revision stands for the latest one.
const CURRENT_REVISION: i64 = 0;
