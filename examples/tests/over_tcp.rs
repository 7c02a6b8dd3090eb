//! People copy the node of `basic_over_tcp`, so it must also handle the faults that the example doesn't show.

#[path = "../basic_over_tcp.rs"]
#[expect(dead_code, reason = "`run.rs` tests the main function")]
mod example;

use std::{
    collections::BTreeMap,
    fs,
    future::poll_fn,
    io::ErrorKind,
    net,
    path::Path,
    pin::pin,
    sync::Arc,
    task::{Context, Poll, Waker},
    time::Duration,
};

use example::{Envelope, HEADER, Handle, Log, MAX_PAYLOAD, Node, Value, checksum, decode, encode, read_from_peer};
use paxos_messages::{
    Ballot, Phase, Vote,
    single::{Event, Message, Record, Request, Timer},
};
use paxos_process::NodeId;
use tempfile::{TempDir, tempdir};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    sync::mpsc::{self, Receiver},
    time::timeout,
};

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);

#[tokio::test]
async fn a_torn_record_is_cut_off_and_later_records_are_readable() {
    let directory = tempdir().unwrap();
    let frames = records().map(|record| encode(&record).unwrap());
    let bytes = frames.concat();
    for cut in 0..=bytes.len() {
        fs::write(directory.path().join("n1.log"), &bytes[..cut]).unwrap();
        let complete = (1..=frames.len()).filter(|count| frames[..*count].concat().len() <= cut).count();
        let (mut log, mut found) = Log::open(directory.path(), N1).unwrap();
        assert_eq!(found, records()[..complete], "cut at {cut}");

        found.push(Record::Promised(ballot(9)));
        log.append_and_sync(&found[complete..]).await.unwrap();
        drop(log);
        assert_eq!(Log::open(directory.path(), N1).unwrap().1, found, "cut at {cut}");
    }
}

#[test]
fn zeros_in_place_of_the_last_record_are_cut_off() {
    let directory = tempdir().unwrap();
    let path = directory.path().join("n1.log");
    let intact = records().map(|record| encode(&record).unwrap()).concat();
    fs::write(&path, [&intact[..], &[0; 30]].concat()).unwrap();
    assert_eq!(Log::open(directory.path(), N1).unwrap().1, records());
    assert_eq!(fs::read(&path).unwrap(), intact);
}

#[test]
fn a_flipped_bit_is_never_taken_for_a_torn_record() {
    let directory = tempdir().unwrap();
    let path = directory.path().join("n1.log");
    let intact = records().map(|record| encode(&record).unwrap()).concat();
    for bit in 0..intact.len() * 8 {
        let mut bytes = intact.clone();
        bytes[bit / 8] ^= 1 << (bit % 8);
        fs::write(&path, &bytes).unwrap();
        let Err(error) = Log::open(directory.path(), N1) else { panic!("bit {bit} went unnoticed") };
        assert!(error.to_string().contains("n1.log is corrupt at byte"), "{error}");
        assert_eq!(fs::read(&path).unwrap(), bytes, "a damaged file must stay as it is");
    }
}

#[tokio::test]
async fn a_promise_and_a_vote_survive_a_restart() {
    let directory = tempdir().unwrap();
    let accept = Message::Accept { ballot: ballot(5), value: "A".into() };
    let refused = Message::Refused { ballot: ballot(4), promised: ballot(5), phase: Phase::Elect };
    let vote = Vote { ballot: ballot(5), value: "A".into() };
    for (message, reply) in [
        (prepare(5), Message::Promise { ballot: ballot(5), accepted: None }),
        (prepare(4), refused),
        (accept, Message::Accepted { ballot: ballot(5), value: "A".into() }),
        (prepare(6), Message::Promise { ballot: ballot(6), accepted: Some(vote) }),
    ] {
        let (mut node, mut sent) = restart(directory.path());
        node.step(Event::Receive { from: N2, message }).await.unwrap();
        assert_eq!(open_frame(&sent.try_recv().unwrap()).message, reply);
    }
}

#[tokio::test]
async fn nothing_is_sent_if_the_write_fails() {
    let file = tempfile::NamedTempFile::new().unwrap();
    nothing_is_sent_with(fs::File::open(file.path()).unwrap()).await; // read-only
}

/// Linux lets a process write to a pipe but not sync it.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn nothing_is_sent_if_the_sync_fails() {
    let (_reader, writer) = std::io::pipe().unwrap();
    nothing_is_sent_with(std::os::fd::OwnedFd::from(writer).into()).await;
}

async fn nothing_is_sent_with(file: fs::File) {
    let file = Arc::new(file);
    for event in [
        Event::Receive { from: N2, message: prepare(1) },
        Event::Receive { from: N2, message: Message::Accept { ballot: ballot(1), value: "A".into() } },
        Event::Request(Request::Propose("A".into())),
    ] {
        let (mut node, mut sent) = node_with(Log(Arc::clone(&file)), Vec::new());
        assert!(node.step(event.clone()).await.is_err(), "{event:?} hid the disk error");
        assert!(sent.try_recv().is_err(), "{event:?} sent a message before its record was durable");
    }
}

#[tokio::test]
async fn a_full_queue_does_not_block_the_node() {
    let directory = tempdir().unwrap();
    let (mut node, _never_read) = restart(directory.path());
    soon(node.step(Event::Request(Request::Propose("A".into())))).await.unwrap();
    for _ in 0..3 {
        soon(node.step(Event::Timeout(Timer::Retry))).await.unwrap();
    }
}

#[tokio::test]
async fn a_bad_frame_is_rejected_and_the_node_keeps_running() {
    let cluster = Cluster::bind();
    let (mut n1, n2) = (cluster.start(N1), cluster.start(N2)); // n3 never replies
    let envelope = |from| encode(&Envelope { from, message: prepare(1) }).unwrap();
    let mut flipped = envelope(N3);
    flipped[HEADER] ^= 1;
    let long = [&envelope(N3)[HEADER..], &[0]].concat();
    let _stalled = TcpStream::connect(cluster.addresses[&N1]).await.unwrap();
    for (fault, bytes) in [
        ("garbage", b"GET / HTTP/1.1\r\n\r\n".to_vec()),
        ("one byte too long", frame(MAX_PAYLOAD as u32 + 1, &[])),
        ("4 GiB", frame(u32::MAX, &[])),
        ("not an envelope", frame(3, &[0xff; 3])),
        ("extra bytes", frame(long.len() as u32, &long)),
        ("wrong checksum", flipped),
        ("unknown sender", envelope(NodeId(4))),
        ("impossible sender", envelope(NodeId(200))),
    ] {
        let (inbox, mut received) = mpsc::channel(1);
        assert_eq!(read_from_peer(&bytes[..], inbox).await.expect_err(fault).kind(), ErrorKind::InvalidData, "{fault}");
        assert!(received.try_recv().is_err(), "{fault}");

        let mut stream = TcpStream::connect(cluster.addresses[&N1]).await.unwrap();
        stream.write_all(&bytes).await.unwrap();
        let closed = timeout(PATIENCE, stream.read_u8()).await.expect(fault).expect_err(fault).kind();
        let expected = [ErrorKind::UnexpectedEof, ErrorKind::ConnectionReset, ErrorKind::ConnectionAborted];
        assert!(expected.contains(&closed), "{fault}: {closed}");
    }
    assert_eq!(soon(n1.ask(Request::Propose("A".into()))).await.unwrap(), "A");
    tokio::try_join!(n1.stop(), n2.stop()).unwrap();
}

/// To its sender, a connection that a partition has stalled looks like one that is open but never read.
#[tokio::test]
async fn the_timer_retries_an_unanswered_ballot_on_a_new_connection() {
    let cluster = Cluster::bind();
    let n2 = cluster.listeners[&N2].try_clone().unwrap();
    n2.set_nonblocking(true).unwrap();
    let listen_as_n2 = async {
        let n2 = TcpListener::from_std(n2).unwrap();
        let _stalled = n2.accept().await.unwrap();
        let (retry, _) = n2.accept().await.unwrap();
        let (inbox, mut received) = mpsc::channel(1);
        read_from_peer(retry, inbox).await.unwrap();
        assert_eq!(received.try_recv().unwrap().message, Message::Prepare { ballot: Ballot { round: 2, node: N1 } });
    };
    let mut n1 = cluster.start(N1);
    tokio::select! {
        answer = n1.ask(Request::Propose("A".into())) => panic!("{answer:?} without a quorum"),
        () = soon(listen_as_n2) => n1.stop().await.unwrap(),
    }
}

#[tokio::test]
async fn a_request_never_gets_the_reply_to_an_abandoned_one() {
    for request in [Request::Learn, Request::Propose("B".into())] {
        let cluster = Cluster::bind();
        let (mut n1, mut n2) = (cluster.start(N1), cluster.start(N2));
        soon(abandon_when_woken(n1.ask(Request::Learn))).await; // the unread reply says that nothing is chosen

        assert_eq!(soon(n2.ask(Request::Propose("A".into()))).await.unwrap(), "A");
        assert_eq!(soon(n1.ask(request)).await.unwrap(), "A");
        tokio::try_join!(n1.stop(), n2.stop()).unwrap();
    }
}

#[tokio::test]
async fn a_request_takes_over_from_an_unfinished_one() {
    for (abandoned, next) in [
        (Request::Learn, Request::Propose("A".into())),
        (Request::Propose("A".into()), Request::Learn),
        (Request::Propose("A".into()), Request::Propose("B".into())),
    ] {
        let cluster = Cluster::bind();
        let (mut n1, n2) = (cluster.start(N1), cluster.start(N2));
        abandon(n1.ask(abandoned));
        assert_eq!(soon(n1.ask(next)).await.unwrap(), "A");
        tokio::try_join!(n1.stop(), n2.stop()).unwrap();
    }
}

#[tokio::test]
async fn a_node_starts_only_as_a_member_that_has_the_address_of_every_member() {
    let cluster = Cluster::bind();
    let error = |id, addresses: &_| {
        let started = Handle::start(id, cluster.directory.path(), &cluster.listeners[&N1], addresses);
        started.err().expect("the node must not start").to_string()
    };
    for missing in [N1, N2, N3] {
        let mut addresses = cluster.addresses.clone();
        addresses.remove(&missing);
        assert_eq!(error(N1, &addresses), format!("no address specified for {missing}"));
    }
    for id in [NodeId(0), NodeId(4), NodeId(200)] {
        assert_eq!(error(id, &cluster.addresses), format!("{id} is not a member"));
    }
    assert_eq!(fs::read_dir(&cluster.directory).unwrap().count(), 0, "a failed start must not create a file");
}

#[tokio::test]
async fn a_value_is_proposed_only_if_every_message_and_record_can_hold_it() {
    let longest = (0..=MAX_PAYLOAD).rfind(|length| fits_everywhere(&"x".repeat(*length))).unwrap();
    let cluster = Cluster::bind();
    let (mut n1, n2) = (cluster.start(N1), cluster.start(N2));
    for length in longest + 1..=MAX_PAYLOAD + 1 {
        let error = soon(n1.ask(Request::Propose("x".repeat(length)))).await.unwrap_err();
        assert!(error.to_string().starts_with("cannot propose this value: a payload of"), "{length}: {error}");
    }

    let value = "x".repeat(longest);
    assert_eq!(soon(n1.ask(Request::Propose(value.clone()))).await.unwrap(), value);
    tokio::try_join!(n1.stop(), n2.stop()).unwrap();

    // After a restart, the value can only come from the files, by way of a `Promise`.
    let (mut n1, n2) = (cluster.start(N1), cluster.start(N2));
    assert_eq!(soon(n1.ask(Request::Learn)).await.unwrap(), value);
    tokio::try_join!(n1.stop(), n2.stop()).unwrap();
}

fn fits_everywhere(value: &str) -> bool {
    let ballot = ballot(u64::MAX);
    let vote = Vote { ballot, value: value.to_owned() };
    let messages = [
        Message::Promise { ballot, accepted: Some(vote.clone()) },
        Message::Accept { ballot, value: value.into() },
        Message::Accepted { ballot, value: value.into() },
        Message::Learn { value: value.into() },
    ];
    messages.into_iter().all(|message| encode(&Envelope { from: N3, message }).is_ok())
        && encode(&Record::Accepted(vote)).is_ok()
}

/// Turns a hang into a failure. No passing test waits for it.
const PATIENCE: Duration = Duration::from_secs(60);

async fn soon<T>(future: impl Future<Output = T>) -> T {
    timeout(PATIENCE, future).await.expect("no hang")
}

/// Submits a request and gives up on it before the node has run.
fn abandon(request: impl Future) {
    assert!(pin!(request).poll(&mut Context::from_waker(Waker::noop())).is_pending());
}

/// Submits a request and gives up on it when its reply arrives, without reading the reply.
async fn abandon_when_woken(request: impl Future) {
    let mut request = pin!(request);
    let mut is_submitted = false;
    poll_fn(|context| {
        if is_submitted {
            return Poll::Ready(());
        }
        assert!(request.as_mut().poll(context).is_pending());
        is_submitted = true;
        Poll::Pending
    })
    .await;
}

struct Cluster {
    directory: TempDir,
    listeners: BTreeMap<NodeId, net::TcpListener>,
    addresses: BTreeMap<NodeId, net::SocketAddr>,
}

impl Cluster {
    fn bind() -> Self {
        let listeners = BTreeMap::from([N1, N2, N3].map(|id| (id, net::TcpListener::bind("127.0.0.1:0").unwrap())));
        let addresses = listeners.iter().map(|(id, listener)| (*id, listener.local_addr().unwrap())).collect();
        Self { directory: tempdir().unwrap(), listeners, addresses }
    }

    fn start(&self, id: NodeId) -> Handle {
        Handle::start(id, self.directory.path(), &self.listeners[&id], &self.addresses).unwrap()
    }
}

/// Node n1 without a network, and a short queue that receives everything it sends.
fn node_with(log: Log, records: Vec<Record<Value>>) -> (Node, Receiver<Vec<u8>>) {
    let (outbox, sent) = mpsc::channel(4);
    (Node::new(N1, log, records, [N1, N2, N3].map(|id| (id, outbox.clone())).into()), sent)
}

fn restart(directory: &Path) -> (Node, Receiver<Vec<u8>>) {
    let (log, records) = Log::open(directory, N1).unwrap();
    node_with(log, records)
}

fn records() -> [Record<Value>; 3] {
    let vote = Vote { ballot: ballot(1), value: "A".into() };
    [Record::Promised(ballot(1)), Record::Accepted(vote), Record::Promised(ballot(2))]
}

fn ballot(round: u64) -> Ballot {
    Ballot { round, node: N2 }
}

fn prepare(round: u64) -> Message<Value> {
    Message::Prepare { ballot: ballot(round) }
}

/// A frame with correct checksums, whatever its length and payload are.
fn frame(length: u32, payload: &[u8]) -> Vec<u8> {
    let length = length.to_le_bytes();
    [&length[..], &checksum(&length), &checksum(payload), payload].concat()
}

fn open_frame(frame: &[u8]) -> Envelope {
    let (header, payload) = frame.split_first_chunk().unwrap();
    decode(header, payload).unwrap()
}
