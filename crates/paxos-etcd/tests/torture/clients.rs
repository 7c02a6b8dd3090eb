//! The work of the clients. Writers and readers stay at their node, also while it has a fault. The others move.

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
    faults::HANGS,
    grpc::{CALL_LIMIT, Client},
};

messages! {
    /// Asks for a lock.
    LockRequest { name: Bytes = [bytes = "bytes"], lease: i64 = [int64] }
}

/// Puts, deletions of a range, and transactions with both.
pub(crate) async fn write(mut client: Client) {
    let run = Rc::clone(&client.run);
    while goes_on(&run, 10).await {
        let (first, value) = (run.below(6), format!("{} {}", client.node, run.now()));
        let [a, b, c, end] = [0, 1, 2, 4].map(|step| format!("k{}", first + step));
        let delete = DeleteRangeRequest { key: c.into(), range_end: end.into(), prev_kv: true };
        let puts = [b, a].map(|key| (key, Some(value.clone())));
        match run.below(4) {
            0 => record(&mut client, "KV/DeleteRange", &delete, &[], |it| deleted(&it)).await,
            1 => record(&mut client, "KV/Put", &put(&puts[1]), &puts[1..], |_: Done| puts[1..].to_vec()).await,
            _ => {
                let success = [Operation::Put(put(&puts[0])), Operation::Put(put(&puts[1])), Operation::Delete(delete)];
                let request = TxnRequest { success: success.map(Into::into).into(), ..TxnRequest::default() };
                let changed = |response: TxnResponse| match &response.responses[2].response {
                    Some(Outcome::Delete(delete)) => [&puts[..], &deleted(delete)].concat(),
                    other => panic!("{other:?} is not the answer to a deletion"),
                };
                record(&mut client, "KV/Txn", &request, &puts, changed).await
            }
        }
        .inspect(|_| run.count("writes"));
    }
}

/// Adds 32 MiB to the log, and nothing to the store. A node makes a snapshot after each 8 MiB, and removes the slots
/// that three snapshots cover.
pub(crate) async fn fill_log(mut client: Client) {
    let ballast = PutRequest { key: "k".into(), value: vec![0; 256 << 10].into(), ..PutRequest::default() };
    let request = TxnRequest { failure: vec![Operation::Put(ballast).into()], ..TxnRequest::default() };
    let enough = client.run.counted("long writes") + LONG_WRITES;
    while client.run.counted("long writes") < enough {
        client.call_limit = HANGS; // further copies would overload a slow machine
        client.call::<Done>("KV/Txn", &request).await.inspect(|_| client.run.count("long writes"));
    }
}

/// Most reads are linearizable. The others are serializable, or at an earlier revision.
pub(crate) async fn read(mut client: Client) {
    while goes_on(&client.run, 20).await {
        let kind = client.run.below(6);
        let revision = if kind == 0 { client.run.newest.get() - client.run.below(100) as i64 } else { 0 };
        let request = RangeRequest { revision: revision.max(0), serializable: kind == 1, ..RangeRequest::default() };
        range(&mut client, "a".."z", request).await;
    }
}

pub(crate) async fn range(client: &mut Client, keys: Range<&str>, mut request: RangeRequest) -> Option<Read> {
    let (begin, keys) = (client.run.now(), keys.start.to_owned()..keys.end.to_owned());
    (request.key, request.range_end) = (keys.start.clone().into(), keys.end.clone().into());
    let RangeResponse { header, kvs, .. } = client.call("KV/Range", &request).await?;
    let (run, current) = (&client.run, revision(&client.run, header));
    let time = (request.revision == 0 && !request.serializable).then(|| (begin, run.now()));
    run.count(if time.is_some() { "linearizable reads" } else { "other reads" });
    let revision = if request.revision == 0 { current } else { request.revision };
    let read = Read { time, revision, keys, found: kvs.into_iter().map(version).collect() };
    run.seen.borrow_mut().reads.push(read.clone());
    Some(read)
}

/// Compacts only what the recorder has received.
pub(crate) async fn compact(mut client: Client) {
    while goes_on(&client.run, 1_000).await {
        let revision = client.run.seen.borrow().changes.last().map_or(0, |change| change.revision);
        client.run.seen.borrow_mut().compacted = revision;
        let done: Option<Done> = client.call("KV/Compact", &CompactionRequest { revision, physical: false }).await;
        done.inspect(|_| client.run.count("compactions"));
        client.move_on();
    }
}

/// Continues at another node after an error, after silence, and at random. After a compaction, it begins a new watch.
pub(crate) async fn watch(mut client: Client, mut watch: Watch, is_recorder: bool) {
    let (run, mut cursor) = (Rc::clone(&client.run), watch.start);
    let must_end = if is_recorder { &run.is_judged } else { &run.is_over };
    while !must_end.get() || cursor <= run.newest.get() {
        client.move_on();
        let (key, range_end) = (watch.keys.start.clone().into(), watch.keys.end.clone().into());
        let (filters, prev_kv) = (watch.only_deletions.then_some(event::PUT).into_iter().collect(), watch.with_before);
        let create =
            WatchCreateRequest { key, range_end, start_revision: cursor, filters, prev_kv, ..Default::default() };
        let request = WatchRequest { request: Some(api::Watch::Create(create)) };
        let Some((WatchResponse { created, .. }, mut stream)) = client.open("Watch/Watch", &request, false).await
        else {
            continue;
        };
        assert!(created);
        // With long silence, a watch stays at a node until that node has caught up, perhaps with a snapshot.
        let (before, silence) = (cursor, CALL_LIMIT * if run.below(4) == 0 { 10 } else { 1 });
        for _ in 0..=run.below(100) {
            if must_end.get() || run.below(10) == 0 {
                stream.send(&WatchRequest { request: Some(api::Watch::Progress(Empty {})) });
            }
            let Ok(Some(response)) = timeout(silence, stream.next::<WatchResponse>()).await else { break };
            if response.canceled {
                assert!(!is_recorder, "the recorder needs revision {cursor}, and has got {response:?}");
                run.count("watches compacted");
                cursor = response.compact_revision;
                run.seen.borrow_mut().watches.push(Watch { compacted: Some(cursor), ..watch.clone() });
                (watch.start, watch.responses) = (cursor, Vec::new());
                break;
            }
            let events = response.events.into_iter().map(|it| (version(it.kv.unwrap()), it.prev_kv.map(version)));
            let events: Vec<_> = events.inspect(|_| run.count("events")).collect();
            run.seen.borrow_mut().changes.extend(events.iter().filter(|_| is_recorder).map(|(it, _)| it.clone()));
            cursor = revision(&run, response.header) + 1;
            watch.responses.push((cursor - 1, events));
        }
        (before < cursor).then(|| run.count("watches moved"));
        // Sometimes the client returns so late that the changes after its cursor are compacted.
        if !is_recorder && run.below(15) == 0 {
            drop(stream);
            while run.seen.borrow().compacted <= cursor && goes_on(&run, 200).await {}
        }
    }
    run.seen.borrow_mut().watches.push(watch);
}

/// Takes the lock again and again, each time with a new lease.
pub(crate) async fn hold_locks(mut client: Client) {
    let (run, mut renewer) = (Rc::clone(&client.run), Client::new(&client.run, client.node));
    while goes_on(&run, 20).await {
        client.move_on();
        // When the client has sent the last request that has started the time of its lease.
        let (renewed, stalls) = (Cell::new(run.now()), Cell::new(false));
        let grant = LeaseGrantRequest { ttl: MIN_TTL, id: 0 };
        let Some(LeaseResponse { id, .. }) = client.call("Lease/LeaseGrant", &grant).await else { continue };
        let renew = async {
            while !stalls.get() {
                let sent = run.now();
                match renewer.call("Lease/LeaseKeepAlive", &Id { id }).await {
                    Some(LeaseResponse { ttl: 1.., .. }) => renewed.set(sent),
                    _ => renewer.move_on(),
                }
                sleep(CALL_LIMIT).await;
            }
            std::future::pending::<()>().await;
        };
        tokio::select! { _ = hold(&mut client, id, &renewed, &stalls) => {} () = renew => {} }
        // Without an answer, the key of the lock goes when the lease expires.
        client.move_on();
        client.call::<Done>("Lease/LeaseRevoke", &Id { id }).await;
    }
}

/// Waits for the lock, and writes. Some holders stop their renewals, and write until the fence refuses them.
async fn hold(client: &mut Client, lease: i64, renewed: &Cell<u64>, stalls: &Cell<bool>) -> Option<()> {
    let (run, key) = (Rc::clone(&client.run), format!("lock/{lease:x}"));
    let changes = vec![(key.clone(), Some(String::new()))];
    run.seen.borrow_mut().writes.push(Write { begin: run.now(), end: End::Unknown, revision: 0, changes });
    client.call_limit = HANGS / 6;
    client.call::<Done>("Lock/Lock", &LockRequest { name: "lock".into(), lease }).await?;
    run.count("locks");
    stalls.set(run.counted("locks").is_multiple_of(15));
    let create_revision =
        range(client, &key..&format!("{key}0"), RangeRequest::default()).await?.found.first()?.created;
    let compare = vec![Compare { key: key.into(), target: compare::CREATE, create_revision, ..Compare::default() }];
    let mut left = 3;
    while (0 < left || stalls.get()) && goes_on(&run, 20).await {
        let puts = [(FENCED.into(), Some(format!("{create_revision} {}", run.now())))];
        let success = vec![Operation::Put(put(&puts[0])).into()];
        let request = TxnRequest { compare: compare.clone(), success, failure: Vec::new() };
        match record(client, "KV/Txn", &request, &puts, |it: TxnResponse| puts[..it.succeeded.into()].to_vec()).await {
            Some(0) => {
                let age = Duration::from_nanos(run.now() - renewed.get());
                assert!(MIN_TTL.cast_unsigned() <= age.as_secs(), "lease {lease:x} has ended {age:?} after a renewal");
                run.count("holders fenced out");
                break;
            }
            Some(_) => run.count("fenced writes"),
            None => client.move_on(),
        }
        left -= 1;
    }
    Some(())
}

/// A key and its new value.
type Change = (String, Option<String>);

/// Sends a write, and records it for the judge. Returns the number of its changes, if it was answered.
async fn record<T: Message + Default>(
    client: &mut Client,
    path: &str,
    request: &impl Message,
    puts: &[Change],
    changed: impl FnOnce(T) -> Vec<Change>,
) -> Option<usize> {
    let (run, begin) = (Rc::clone(&client.run), client.run.now());
    let Some(response) = client.call::<T>(path, request).await else {
        run.count("unanswered writes");
        run.seen.borrow_mut().writes.push(Write { begin, end: End::Unknown, revision: 0, changes: puts.to_vec() });
        return None;
    };
    let revision = revision(&run, Done::decode(&response.encode_to_vec()[..]).unwrap().header);
    let (end, changes) = (End::Returned(run.now()), changed(response));
    run.seen.borrow_mut().writes.push(Write { begin, end, revision, changes: changes.clone() });
    Some(changes.len())
}

/// Pauses for less than these milliseconds. Returns whether the run continues.
async fn goes_on(run: &Run, milliseconds: u64) -> bool {
    sleep(Duration::from_millis(run.below(milliseconds))).await;
    !run.is_over.get()
}

/// Notes the revision of an answer, and returns it.
fn revision(run: &Run, header: Header) -> i64 {
    let revision = header.unwrap().revision;
    run.newest.update(|newest| newest.max(revision));
    revision
}

fn put((key, value): &Change) -> PutRequest {
    PutRequest { key: key.clone().into(), value: value.clone().unwrap().into(), ..PutRequest::default() }
}

fn deleted(response: &DeleteRangeResponse) -> Vec<Change> {
    response.prev_kvs.iter().map(|before| (version(before.clone()).key, None)).collect()
}

fn version(KeyValue { key, value, mod_revision, create_revision, version, .. }: KeyValue) -> Version {
    let [key, value] = [key, value].map(|bytes| String::from_utf8(bytes.into()).unwrap());
    Version { key, value, revision: mod_revision, created: create_revision, version }
}

/// The number of writes that fill the log.
pub(crate) const LONG_WRITES: u64 = 128;
/// The key that only the holder of the lock writes. Its value begins with the `create_revision` of the holder's key.
pub(crate) const FENCED: &str = "fenced";

/// A client repeats its call for a lock at another node, and the first call fails only then. The repetition must get
/// the lock. This runs without faults.
pub(crate) async fn repeat_lock([mut holder, mut first, mut second]: [Client; 3]) {
    async fn call<T: Message + Default>(client: &mut Client, path: &str, request: impl Message) -> T {
        client.call_limit = HANGS;
        client.call(path, &request).await.expect(path)
    }
    let lock = |lease| LockRequest { name: "again".into(), lease };
    let written = async |client: &mut Client, times| loop {
        let key = RangeRequest { key: "again/2".into(), ..RangeRequest::default() };
        if call::<RangeResponse>(client, "KV/Range", key).await.kvs.iter().any(|kv| kv.version == times) {
            break;
        }
    };
    for id in [1, 2] {
        call::<Done>(&mut holder, "Lease/LeaseGrant", LeaseGrantRequest { ttl: 3_600, id }).await;
    }
    call::<Done>(&mut holder, "Lock/Lock", lock(1)).await;
    let mut failing = Box::pin(call::<Done>(&mut first, "Lock/Lock", lock(2)));
    tokio::select! { _ = &mut failing => panic!("two clients have the lock"), () = written(&mut holder, 1) => {} }
    tokio::join!(call::<Done>(&mut second, "Lock/Lock", lock(2)), async {
        written(&mut holder, 2).await;
        drop(failing);
        // The first node tries to remove the key before these writes are done.
        for _ in 0..20 {
            call::<Done>(&mut holder, "KV/Put", put(&("other".into(), Some(String::new())))).await;
        }
        call::<Done>(&mut holder, "Lease/LeaseRevoke", Id { id: 1 }).await;
    });
}
