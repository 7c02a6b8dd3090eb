//! The client workloads of the torture test: writers, readers, watchers, lock holders and a compactor. They record what
//! they observe in the run's history, which a checker verifies afterwards.
//!
//! Writers and readers stay connected to one node, even while it is faulty. The other clients move between the nodes.
//! One watcher, the *recorder*, collects the complete list of changes.

use std::{cell::Cell, ops::Range, rc::Rc, time::Duration};

use paxos_coordination::{
    Bytes, MIN_TTL,
    api::{self, *},
    messages,
};
use paxos_judge::{
    End,
    revisions::{Read, Version, Watch, Write},
};
use prost::Message;
use tokio::time::{sleep, timeout};

use crate::{
    Run,
    faults::HANG_TIMEOUT,
    grpc::{Client, INITIAL_CALL_TIMEOUT},
};

messages! {
    /// A request to acquire a lock.
    LockRequest { name: Bytes = [bytes = "bytes"], lease: i64 = [int64] }
}

/// Sends random puts, range deletions and transactions that combine both, until the run is over.
pub(crate) async fn run_writer(mut client: Client) {
    let run = Rc::clone(&client.run);
    while continue_after_delay(&run, 10).await {
        let first_key_number = run.random_below(6);
        let value = format!("{} {}", client.node, run.now());
        // A write either puts one key, deletes two adjacent keys, or puts two keys and deletes the next two.
        let [low_key, high_key, delete_start, delete_end] =
            [0, 1, 2, 4].map(|offset| format!("k{}", first_key_number + offset));
        let delete = DeleteRangeRequest { key: delete_start.into(), range_end: delete_end.into(), prev_kv: true };
        let puts = [high_key, low_key].map(|key| (key, Some(value.clone())));

        let change_count = match run.random_below(4) {
            0 => {
                send_recorded_write(&mut client, "KV/DeleteRange", &delete, &[], |response| deletions(&response)).await
            }
            1 => {
                let single_put = &puts[1..];
                let changes_of = |_: Done| single_put.to_vec();
                send_recorded_write(&mut client, "KV/Put", &put_request(&single_put[0]), single_put, changes_of).await
            }
            _ => {
                let success = [
                    Operation::Put(put_request(&puts[0])),
                    Operation::Put(put_request(&puts[1])),
                    Operation::Delete(delete),
                ];
                let request = TxnRequest { success: success.map(Into::into).into(), ..TxnRequest::default() };
                let changes_of = |response: TxnResponse| match &response.responses[2].response {
                    Some(Outcome::Delete(delete)) => [&puts[..], &deletions(delete)].concat(),
                    other => panic!("{other:?} is not the answer to a deletion"),
                };
                send_recorded_write(&mut client, "KV/Txn", &request, &puts, changes_of).await
            }
        };
        if change_count.is_some() {
            run.increment("writes");
        }
    }
}

/// Adds 32 MiB to the log without changing the store. This forces the log to be truncated, because a node takes a
/// snapshot every 8 MiB and discards the slots that three snapshots cover.
pub(crate) async fn fill_log(mut client: Client) {
    let large_put = PutRequest { key: "k".into(), value: vec![0; 256 << 10].into(), ..PutRequest::default() };
    // A transaction without conditions always succeeds, so the put in its failure branch is logged but never executed.
    let request = TxnRequest { failure: vec![Operation::Put(large_put).into()], ..TxnRequest::default() };

    let target = client.run.count("long writes") + LONG_WRITE_COUNT;
    while client.run.count("long writes") < target {
        client.call_timeout = HANG_TIMEOUT; // retries would overload a slow machine
        if client.call::<Done>("KV/Txn", &request).await.is_some() {
            client.run.increment("long writes");
        }
    }
}

/// Reads all keys until the run is over. Most reads are linearizable, and the rest are serializable or ask for an
/// earlier revision.
pub(crate) async fn run_reader(mut client: Client) {
    while continue_after_delay(&client.run, 20).await {
        let read_kind = client.run.random_below(6);
        let is_historical = read_kind == 0;
        let serializable = read_kind == 1;
        let revision =
            if is_historical { client.run.latest_revision.get() - client.run.random_below(100) as i64 } else { 0 };
        let request = RangeRequest { revision: revision.max(0), serializable, ..RangeRequest::default() };
        read_range(&mut client, "a".."z", request).await;
    }
}

/// Reads a range of keys and records the result for the checker. Returns `None` if the call fails.
pub(crate) async fn read_range(client: &mut Client, keys: Range<&str>, mut request: RangeRequest) -> Option<Read> {
    let begin = client.run.now();
    let keys = keys.start.to_owned()..keys.end.to_owned();
    request.key = keys.start.clone().into();
    request.range_end = keys.end.clone().into();
    let RangeResponse { header, kvs, .. } = client.call("KV/Range", &request).await?;

    let run = &client.run;
    let current_revision = observe_revision(&client.run, header);
    // Only a linearizable read has to respect real time.
    let time = (request.revision == 0 && !request.serializable).then(|| (begin, run.now()));
    run.increment(if time.is_some() { "linearizable reads" } else { "other reads" });

    let revision = if request.revision == 0 { current_revision } else { request.revision };
    let read = Read { time, revision, keys, found: kvs.into_iter().map(to_version).collect() };
    run.history.borrow_mut().reads.push(read.clone());
    Some(read)
}

/// Compacts the history at random intervals, but only up to the last change that the recorder has received.
pub(crate) async fn run_compactor(mut client: Client) {
    while continue_after_delay(&client.run, 1_000).await {
        let revision = client.run.history.borrow().changes.last().map_or(0, |change| change.revision);
        client.run.history.borrow_mut().compacted = revision;

        if client.call::<Done>("KV/Compact", &CompactionRequest { revision, physical: false }).await.is_some() {
            client.run.increment("compactions");
        }
        client.switch_node();
    }
}

/// Watches a range of keys and records the events for the checker. The watch resumes on another node after an error,
/// after a timeout, and at random. If the revision that it needs has been compacted, a new watch starts.
///
/// The *recorder* is the one watcher that also collects the complete list of changes.
pub(crate) async fn run_watcher(mut client: Client, mut watch: Watch, is_recorder: bool) {
    let run = Rc::clone(&client.run);
    let mut next_revision = watch.start;
    let should_stop = if is_recorder { &run.stop_recorder } else { &run.stop_clients };

    // After the signal to stop, continue until the watch has seen the latest revision.
    while !should_stop.get() || next_revision <= run.latest_revision.get() {
        client.switch_node();
        let key = watch.keys.start.clone().into();
        let range_end = watch.keys.end.clone().into();
        let filters = watch.only_deletions.then_some(event::PUT).into_iter().collect();
        let prev_kv = watch.with_before;
        let create = WatchCreateRequest {
            key,
            range_end,
            start_revision: next_revision,
            filters,
            prev_kv,
            ..Default::default()
        };
        let request = WatchRequest { request: Some(api::Watch::Create(create)) };
        let is_last_request = false;
        let Some((WatchResponse { created, .. }, mut stream)) =
            client.open("Watch/Watch", &request, is_last_request).await
        else {
            continue;
        };
        assert!(created);

        // Sometimes use a long timeout, so that the watch stays on a lagging node until the node has caught up, perhaps
        // from a snapshot.
        let resumed_at = next_revision;
        let idle_timeout = INITIAL_CALL_TIMEOUT * if run.random_below(4) == 0 { 10 } else { 1 };
        for _ in 0..=run.random_below(100) {
            // A progress notification advances `next_revision` even if none of the watched keys change.
            if should_stop.get() || run.random_below(10) == 0 {
                stream.send(&WatchRequest { request: Some(api::Watch::Progress(Empty {})) });
            }
            let Ok(Some(response)) = timeout(idle_timeout, stream.next::<WatchResponse>()).await else { break };

            // The node has compacted `next_revision`. Record this watch as finished, and start a new one.
            if response.canceled {
                assert!(!is_recorder, "the recorder needs revision {next_revision}, and has got {response:?}");
                run.increment("watches compacted");
                next_revision = response.compact_revision;
                run.history.borrow_mut().watches.push(Watch { compacted: Some(next_revision), ..watch.clone() });
                watch.start = next_revision;
                watch.responses = Vec::new();
                break;
            }

            let events =
                response.events.into_iter().map(|event| (to_version(event.kv.unwrap()), event.prev_kv.map(to_version)));
            let events: Vec<_> = events.inspect(|_| run.increment("events")).collect();
            if is_recorder {
                run.history.borrow_mut().changes.extend(events.iter().map(|(change, _)| change.clone()));
            }
            next_revision = observe_revision(&run, response.header) + 1;
            watch.responses.push((next_revision - 1, events));
        }

        if next_revision > resumed_at {
            run.increment("watches moved");
        }
        // Occasionally stay disconnected until the next revision that the watch needs has been compacted.
        if !is_recorder && run.random_below(15) == 0 {
            drop(stream);
            while run.history.borrow().compacted <= next_revision && continue_after_delay(&run, 200).await {}
        }
    }

    run.history.borrow_mut().watches.push(watch);
}

/// Acquires the lock repeatedly until the run is over, each time with a new lease.
pub(crate) async fn run_lock_holder(mut client: Client) {
    let run = Rc::clone(&client.run);
    let mut renewer = Client::new(&client.run, client.node);
    while continue_after_delay(&run, 20).await {
        client.switch_node();
        // `renewed_at` is when the client sent the last request that successfully started or renewed the lease.
        let renewed_at = Cell::new(run.now());
        let is_stalled = Cell::new(false);
        let grant = LeaseGrantRequest { ttl: MIN_TTL, id: 0 };
        let Some(LeaseResponse { id, .. }) = client.call("Lease/LeaseGrant", &grant).await else { continue };

        let keep_renewing = async {
            while !is_stalled.get() {
                let sent_at = run.now();
                match renewer.call("Lease/LeaseKeepAlive", &Id { id }).await {
                    Some(LeaseResponse { ttl: 1.., .. }) => renewed_at.set(sent_at),
                    _ => renewer.switch_node(),
                }
                sleep(INITIAL_CALL_TIMEOUT).await;
            }
            std::future::pending::<()>().await;
        };
        tokio::select! { _ = lock_and_write(&mut client, id, &renewed_at, &is_stalled) => {} () = keep_renewing => {} }

        // If this call fails, the lock's key is deleted when the lease expires.
        client.switch_node();
        client.call::<Done>("Lease/LeaseRevoke", &Id { id }).await;
    }
}

/// Acquires the lock and makes a few fenced writes, which succeed only while this client's lock key exists. Every 15th
/// holder stalls: it stops renewing its lease and keeps writing until the fence rejects it.
async fn lock_and_write(
    client: &mut Client,
    lease: i64,
    renewed_at: &Cell<u64>,
    is_stalled: &Cell<bool>,
) -> Option<()> {
    let run = Rc::clone(&client.run);
    // The lock call writes this key, but never reports at which revision, so record its outcome as unknown.
    let key = format!("lock/{lease:x}");
    let changes = vec![(key.clone(), Some(String::new()))];
    run.history.borrow_mut().writes.push(Write { begin: run.now(), end: End::Unknown, revision: 0, changes });

    client.call_timeout = HANG_TIMEOUT / 6;
    client.call::<Done>("Lock/Lock", &LockRequest { name: "lock".into(), lease }).await?;
    run.increment("locks");
    is_stalled.set(run.count("locks").is_multiple_of(15));

    let own_key_read = read_range(client, &key..&format!("{key}0"), RangeRequest::default()).await?;
    let create_revision = own_key_read.found.first()?.created;
    let compare = vec![Compare { key: key.into(), target: compare::CREATE, create_revision, ..Compare::default() }];

    let mut writes_left = 3;
    while (writes_left > 0 || is_stalled.get()) && continue_after_delay(&run, 20).await {
        let puts = [(FENCED_KEY.into(), Some(format!("{create_revision} {}", run.now())))];
        let success = vec![Operation::Put(put_request(&puts[0])).into()];
        let request = TxnRequest { compare: compare.clone(), success, failure: Vec::new() };
        let changes_of = |response: TxnResponse| if response.succeeded { puts.to_vec() } else { Vec::new() };

        match send_recorded_write(client, "KV/Txn", &request, &puts, changes_of).await {
            Some(0) => {
                // The fence rejected the write, so the lease has expired. That must not happen before its TTL.
                let age = Duration::from_nanos(run.now() - renewed_at.get());
                assert!(age.as_secs() >= MIN_TTL.cast_unsigned(), "lease {lease:x} has ended {age:?} after a renewal");
                run.increment("holders fenced out");
                break;
            }
            Some(_) => run.increment("fenced writes"),
            None => client.switch_node(),
        }
        writes_left -= 1;
    }
    Some(())
}

/// A key and its new value, or `None` if the key was deleted.
type Change = (String, Option<String>);

/// Sends a write and records it for the checker. If a response arrives, `changes_of` extracts the changes from it and
/// their number is returned. Otherwise the outcome is unknown, and `puts` is recorded as what the write may have done.
async fn send_recorded_write<T: Message + Default>(
    client: &mut Client,
    path: &str,
    request: &impl Message,
    puts: &[Change],
    changes_of: impl FnOnce(T) -> Vec<Change>,
) -> Option<usize> {
    let run = Rc::clone(&client.run);
    let begin = client.run.now();
    let Some(response) = client.call::<T>(path, request).await else {
        run.increment("unanswered writes");
        run.history.borrow_mut().writes.push(Write { begin, end: End::Unknown, revision: 0, changes: puts.to_vec() });
        return None;
    };

    // Every response starts with a header, which `Done` decodes on its own.
    let revision = observe_revision(&run, Done::decode(&response.encode_to_vec()[..]).unwrap().header);
    let end = End::Returned(run.now());
    let changes = changes_of(response);
    run.history.borrow_mut().writes.push(Write { begin, end, revision, changes: changes.clone() });
    Some(changes.len())
}

/// Sleeps for a random time below `max_delay_ms`, then returns whether the run is still going.
async fn continue_after_delay(run: &Run, max_delay_ms: u64) -> bool {
    sleep(Duration::from_millis(run.random_below(max_delay_ms))).await;
    !run.stop_clients.get()
}

/// Returns the revision in a response header, and updates the run's latest revision.
fn observe_revision(run: &Run, header: Header) -> i64 {
    let revision = header.unwrap().revision;
    run.latest_revision.update(|latest| latest.max(revision));
    revision
}

fn put_request((key, value): &Change) -> PutRequest {
    PutRequest { key: key.clone().into(), value: value.clone().unwrap().into(), ..PutRequest::default() }
}

/// Returns the changes that a range deletion has made.
fn deletions(response: &DeleteRangeResponse) -> Vec<Change> {
    response.prev_kvs.iter().map(|previous| (to_version(previous.clone()).key, None)).collect()
}

/// Converts etcd's representation of a key's version to the checker's.
fn to_version(KeyValue { key, value, mod_revision, create_revision, version, .. }: KeyValue) -> Version {
    let [key, value] = [key, value].map(|bytes| String::from_utf8(bytes.into()).unwrap());
    Version { key, value, revision: mod_revision, created: create_revision, version }
}

/// The number of 256 KiB writes that [`fill_log`] makes.
pub(crate) const LONG_WRITE_COUNT: u64 = 128;
/// The key that only the lock holder may write. Its value starts with the `create_revision` of the holder's lock key.
pub(crate) const FENCED_KEY: &str = "fenced";

/// Checks that a lock call that is retried on another node still acquires the lock, even if the original call fails
/// only after the retry has started. No faults are injected during this check.
pub(crate) async fn check_lock_retry([mut holder, mut first_attempt, mut retry]: [Client; 3]) {
    async fn call<T: Message + Default>(client: &mut Client, path: &str, request: impl Message) -> T {
        client.call_timeout = HANG_TIMEOUT;
        client.call(path, &request).await.expect(path)
    }
    let lock = |lease| LockRequest { name: "again".into(), lease };
    let wait_for_key_version = async |client: &mut Client, version| loop {
        let request = RangeRequest { key: "again/2".into(), ..RangeRequest::default() };
        if call::<RangeResponse>(client, "KV/Range", request).await.kvs.iter().any(|kv| kv.version == version) {
            break;
        }
    };

    // Lease 1 holds the lock, and lease 2 waits for it.
    for id in [1, 2] {
        call::<Done>(&mut holder, "Lease/LeaseGrant", LeaseGrantRequest { ttl: 3_600, id }).await;
    }
    call::<Done>(&mut holder, "Lock/Lock", lock(1)).await;

    let mut original_call = Box::pin(call::<Done>(&mut first_attempt, "Lock/Lock", lock(2)));
    tokio::select! {
        _ = &mut original_call => panic!("two clients have the lock"),
        () = wait_for_key_version(&mut holder, 1) => {}
    }

    // Retry on another node. Once the retry has written the key too, cancel the original call and release the lock.
    tokio::join!(call::<Done>(&mut retry, "Lock/Lock", lock(2)), async {
        wait_for_key_version(&mut holder, 2).await;
        drop(original_call);
        // These writes give the original call's node time to try to remove the waiter's key.
        for _ in 0..20 {
            call::<Done>(&mut holder, "KV/Put", put_request(&("other".into(), Some(String::new())))).await;
        }
        call::<Done>(&mut holder, "Lease/LeaseRevoke", Id { id: 1 }).await;
    });
}
