//! Locks and elections. Both are a queue: each client writes a key below the name, with its lease, and the client with
//! the oldest key is first. Most clients of etcd do this themselves, with the same keys, so both ways work together.
//!
//! `queue/candidacy.rs` enters a queue, and leaves it if the call fails and `candidates.rs` allows this.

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

pub(crate) use self::candidacy::{LEFT_KEYS, campaign};
use crate::{
    node::{Node, Watches, status},
    responses::Responses,
    status::{Cause, Code, Status},
};

messages! {
    /// The request for a lock, a campaign, or the leader of an election.
    Candidate { name: Bytes = [bytes = "bytes"], lease: i64 = [int64], value: Bytes = [bytes = "bytes"] }
    /// The key that holds a lock.
    LockResponse { header: Header = [message], key: Bytes = [bytes = "bytes"] }
    /// The request to give up a lock.
    UnlockRequest { key: Bytes = [bytes = "bytes"] }
    /// A place in a queue: its key, and the revision that has created it.
    Place { name: Bytes = [bytes = "bytes"], key: Bytes = [bytes = "bytes"], revision: i64 = [int64], lease: i64 = [int64] }
    /// The place of a client that is first.
    CampaignResponse { header: Header = [message], leader: Option<Place> = [message] }
    /// The request of a leader to change its value, or to resign.
    LeaderRequest { leader: Option<Place> = [message], value: Bytes = [bytes = "bytes"] }
    /// The key of the leader.
    LeaderResponse { header: Header = [message], kv: Option<KeyValue> = [message] }
}

pub(crate) async fn lock(node: &Node, request: Candidate) -> Result<LockResponse, Status> {
    let CampaignResponse { header, leader } = campaign(node, request).await?;
    Ok(LockResponse { header, key: leader.unwrap_or_default().key })
}

pub(crate) async fn unlock(node: &Node, UnlockRequest { key }: UnlockRequest) -> Result<Done, Status> {
    node.call(Call::Delete(DeleteRangeRequest { key, ..Default::default() })).await
}

pub(crate) async fn proclaim(node: &Node, LeaderRequest { leader, value }: LeaderRequest) -> Result<Done, Status> {
    let place = leader.ok_or_else(no_place)?;
    let put = PutRequest { key: place.key.clone(), value, lease: place.lease, ..Default::default() };
    let response = if_created(node, &place, vec![Operation::Put(put)], Vec::new()).await?;
    response
        .succeeded
        .then_some(Done { header: response.header })
        .ok_or_else(|| Status::unknown("election: not leader"))
}

pub(crate) async fn resign(node: &Node, request: LeaderRequest) -> Result<Done, Status> {
    let place = request.leader.ok_or_else(no_place)?;
    let delete = DeleteRangeRequest { key: place.key.clone(), ..Default::default() };
    Ok(Done { header: if_created(node, &place, vec![Operation::Delete(delete)], Vec::new()).await?.header })
}

pub(crate) async fn leader(node: &Node, request: Candidate) -> Result<LeaderResponse, Status> {
    let first = first(node, &request.name, 0).await?;
    if first.kv.is_some() { Ok(first) } else { Err(Status::unknown("election: no leader")) }
}

/// Sends each leader, and each value that it proclaims.
pub(crate) async fn observe(node: &Node, request: Candidate, responses: &Responses) -> Result<(), Status> {
    let (mut leaders, mut last) = (vec![first(node, &request.name, 0).await?], None);
    let (RangeRequest { key, range_end, .. }, watches) = (oldest(&request.name), node.watches().await?);
    let start_revision = revision(&leaders[0].header) + 1;
    let watch = WatchCreateRequest { key, range_end, start_revision, fragment: true, ..Default::default() };
    watches.request(Some(Watch::Create(watch))).await?;
    loop {
        for mut leader in leaders.drain(..) {
            if leader.kv.is_some() && leader.kv != last {
                node.sign(&mut leader.header);
                responses.send(&leader).await?;
                last = leader.kv;
            }
        }
        for response in next(&watches).await? {
            if response.canceled {
                return Err(status(Error::Compacted));
            }
            let mut revisions: Vec<_> =
                response.events.into_iter().filter_map(|it| Some(it.kv?.mod_revision)).collect();
            revisions.dedup();
            for revision in revisions {
                leaders.push(match first(node, &request.name, revision).await {
                    // After a compaction, only the current leader is known.
                    Err(status) if status.code() == Code::OutOfRange => first(node, &request.name, 0).await?,
                    then => then?,
                });
            }
        }
    }
}

/// Waits until there is no older key. Each client watches only the key before its own, so a deletion wakes one client.
///
/// This call has `written` its key at this revision. Returns `None` if the key is gone after another call with the same
/// lease has written it too. That call may have failed, and removed it.
async fn wait(node: &Node, place: &Place, written: i64) -> Result<Option<Header>, Status> {
    let older =
        RangeRequest { sort_order: sort::DESCEND, max_create_revision: place.revision - 1, ..oldest(&place.name) };
    let reads = [older, RangeRequest { key: place.key.clone(), ..Default::default() }].map(Operation::Range);
    let mut is_shared = true; // until the first look
    loop {
        let response = if_created(node, place, reads.to_vec(), Vec::new()).await?;
        if !response.succeeded {
            // Usually the lease has ended, and the key with it.
            return if is_shared { Ok(None) } else { Err(Status::unknown("mutex: session is expired")) };
        }
        let Some(before) = found(&response, 0) else { return Ok(Some(response.header)) };
        is_shared = found(&response, 1).is_some_and(|own| own.mod_revision != written);
        let (watches, start_revision) = (node.watches().await?, revision(&response.header) + 1);
        for (key, filters) in [(before.key.clone(), vec![event::PUT]), (place.key.clone(), Vec::new())] {
            let watch = WatchCreateRequest { key, start_revision, filters, ..Default::default() };
            watches.request(Some(Watch::Create(watch))).await?;
        }
        let mut responses = Vec::new();
        while responses.iter().all(|response: &WatchResponse| response.created) {
            responses = next(&watches).await?;
        }
        is_shared |= responses.iter().flat_map(|response| &response.events).any(|it| it.kind == event::PUT);
    }
}

/// The next responses, unless the node is not ready, or had no room for a watch.
async fn next(watches: &Watches) -> Result<Vec<WatchResponse>, Status> {
    let Events { responses } = select! {
        biased;
        events = watches.next() => events?,
        status = watches.node.unready() => return Err(status),
    };
    let is_refused = responses.iter().any(|response| response.created && response.canceled);
    if is_refused { Err(Cause::Watches.into()) } else { Ok(responses) }
}

/// The oldest key of a queue at a revision. 0 is the current one.
async fn first(node: &Node, name: &[u8], revision: i64) -> Result<LeaderResponse, Status> {
    let mut response = node.range(&RangeRequest { revision, serializable: revision != 0, ..oldest(name) }).await?;
    Ok(LeaderResponse { header: response.header, kv: response.kvs.pop() })
}

fn oldest(name: &[u8]) -> RangeRequest {
    let key: Bytes = [name, b"/"].concat().into();
    let (range_end, sort_order, sort_target) = (end_of_prefix(&key), sort::ASCEND, sort::CREATE);
    RangeRequest { key, range_end, limit: 1, sort_order, sort_target, ..Default::default() }
}

/// Executes a transaction with the condition that the key of `place` was [`created`] at its revision.
async fn if_created(
    node: &Node,
    place: &Place,
    success: Vec<Operation>,
    failure: Vec<Operation>,
) -> Result<TxnResponse, Status> {
    node.call(created(place, success, failure)).await
}

/// A transaction with the condition that the key of `place` was created at its revision. With 0, the key must not
/// exist.
fn created(place: &Place, success: Vec<Operation>, failure: Vec<Operation>) -> Call {
    let (key, create_revision) = (place.key.clone(), place.revision);
    let compare = vec![Compare { key, create_revision, target: compare::CREATE, ..Default::default() }];
    let [success, failure] = [success, failure].map(|branch| branch.into_iter().map(Into::into).collect());
    Call::Txn(TxnRequest { compare, success, failure })
}

/// The first key that the operation with this number in a transaction has read.
fn found(response: &TxnResponse, operation: usize) -> Option<&KeyValue> {
    if let Some(Outcome::Range(range)) = &response.responses.get(operation)?.response {
        range.kvs.first()
    } else {
        None
    }
}

fn revision(header: &Header) -> i64 {
    header.as_ref().map_or(0, |header| header.revision)
}

fn no_place() -> Status {
    Status::unknown("\"leader\" field must be provided")
}
