//! Tests of incoming connections with short time limits and a process that never answers, and of a link that fails.

use paxos_process::{EffectsOf, EventOf, Process};
use paxos_testbed::{Deadline, Relay, WAIT_LIMIT};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

mod hostile;
mod leases;
mod pasts;
mod refusals;

use super::*;
use crate::{
    Address, ClientError, Connection, Identity, Inbox, Key, KnownNodes, Leases, Matching, Origin, Outbox, Stats,
    clients::{Answer, AnswerBatch, Input},
    link::{Authenticator, CallerHandshake, Link, PeerQueues, PeerVersions, SharedPasts, to_frame},
    mailbox,
};

/// A process that never runs. Its requests stay in its inbox.
enum Idle {}

impl Process for Idle {
    type Message = u8;
    type Record = u8;
    type Timer = ();
    type Request = u8;
    type Output = u8;

    fn step(&mut self, _: EventOf<Self>, _: &mut EffectsOf<Self>) {
        match *self {}
    }

    fn replay(&mut self, _: u8) {
        match *self {}
    }

    fn checkpoint(&self) -> Vec<u8> {
        match *self {}
    }
}

type IdleInbox = Inbox<Idle, Matching<Idle>>;
type IdleInput = Input<Idle, Matching<Idle>>;

/// The settings of n1 or n2, the two members of a cluster.
fn own(node: u8, key: Option<&Key>) -> NodeContext {
    let (cluster, membership, protocol) = ("test".into(), "{n1,n2} 2 of 2".into(), "idle/1".into());
    let identity = Identity { node: NodeId(node), cluster, membership, protocol };
    let (leases, stats) = (Leases::default(), Stats::new([1, 2].map(NodeId)));
    NodeContext {
        identity,
        key: key.cloned(),
        known_nodes: None,
        leases,
        roster: None,
        versions: PeerVersions::default(),
        pasts: SharedPasts::new(NodeId(node), None),
        stats,
    }
}

/// The listener of n1, which sends a heartbeat every 5 ms, and its inbox with room for this many bytes.
fn listener(own: NodeContext, bytes: usize) -> (Arc<Listener>, IdleInbox) {
    listener_with(own, bytes, |_| {})
}

/// The same, with other limits, which `change` sets.
fn listener_with(own: NodeContext, bytes: usize, change: impl FnOnce(&mut Listener)) -> (Arc<Listener>, IdleInbox) {
    let (postbox, inbox) = mailbox(bytes);
    let mut listener = Listener::new(own, NodeSet::only(NodeId(2)), Arc::new(postbox), false);
    listener.heartbeat = Duration::from_millis(5);
    change(&mut listener);
    (Arc::new(listener), inbox)
}

/// Accepts connections at a free port until the runtime ends.
async fn listen(listener: &Arc<Listener>) -> SocketAddr {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    tokio::spawn(Arc::clone(listener).run(socket));
    address
}

async fn connect(address: SocketAddr, key: Option<&Key>) -> Result<Connection<u8, u8>, ClientError> {
    Connection::connect(address, "test", key, Instant::now() + WAIT_LIMIT).await
}

/// Waits until `done` returns true.
async fn until(what: &str, mut done: impl FnMut() -> bool) {
    let deadline = Deadline::after(WAIT_LIMIT);
    while !done() {
        deadline.check(what);
        yield_now().await;
    }
}

fn inputs(inbox: &IdleInbox) -> Vec<IdleInput> {
    inbox.0.try_iter().map(|posted| posted.input).collect()
}

fn hello_of_client() -> Vec<u8> {
    CallerHandshake::new("test", None, Role::Client, None).unwrap().hello_frame().to_vec()
}

/// Sends these bytes on a new connection. Returns everything that the node sends until it closes the connection.
async fn answer_to(listener: &Arc<Listener>, bytes: &[u8]) -> String {
    let mut client = TcpStream::connect(listen(listener).await).await.unwrap();
    client.write_all(bytes).await.unwrap();
    let mut answer = Vec::new();
    client.read_to_end(&mut answer).await.unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}

#[tokio::test]
async fn a_client_that_sends_nothing_is_disconnected() {
    let idle = Duration::from_millis(20);
    let (listener, inbox) = listener_with(own(1, None), 1000, |listener| listener.limits.idle = idle);
    let mut request = Outbound::new(Authenticator::disabled());
    request.push(&(5_u64, 7_u8)).unwrap();
    for bytes in [&[][..], request.unwritten()] {
        let reason = answer_to(&listener, &[&hello_of_client(), bytes].concat()).await;
        assert!(reason.contains("sent nothing for 20ms"), "{reason:?}");
    }
    until("the clients are disconnected", || listener.clients.available_permits() == Places::MOST.clients).await;
    let inputs = inputs(&inbox);
    let [
        Input::Connected { .. },
        Input::Disconnected { .. },
        Input::Connected { .. },
        Input::Requests { requests, .. },
        Input::Disconnected { connection: 1 },
    ] = &inputs[..]
    else {
        panic!("{} inputs", inputs.len())
    };
    assert_eq!((requests.len(), requests[0].id, requests[0].request), (1, 5, 7));
    assert_eq!((listener.unfinished.lock().unwrap().len(), listener.own.stats.counts().clients), (0, 0));
}

#[tokio::test]
async fn a_request_without_room_is_refused_and_not_executed() {
    let (postbox, inbox) = mailbox(1000);
    let listener = Arc::new(Listener::new(own(1, None), NodeSet::EMPTY, Arc::new(postbox.clone()), false));
    let client = connect(listen(&listener).await, None).await.unwrap();
    let _waiting: Vec<_> = (0..100).map(|request| client.ask(&request)).collect();
    until("the requests arrive", || postbox.waiting() == 100).await;
    let refused = client.ask(&200).await;
    assert!(matches!(refused, Err(ClientError::Busy)), "{refused:?}");
    let requests = |input: &IdleInput| if let Input::Requests { requests, .. } = input { requests.len() } else { 0 };
    assert_eq!(inputs(&inbox).iter().map(requests).sum::<usize>(), 100);
}

#[tokio::test]
async fn a_connection_is_closed_with_its_last_handle() {
    let (postbox, inbox) = mailbox(1000);
    let listener = Arc::new(Listener::new(own(1, None), NodeSet::EMPTY, Arc::new(postbox.clone()), false));
    let client = connect(listen(&listener).await, None).await.unwrap();
    let last = client.clone();
    drop(client);
    let answer = last.ask(&1);
    until("the request arrives", || postbox.waiting() == 1).await;
    drop(last);
    assert!(answer.await.unwrap_err().is_unknown(), "the request was sent, and its answer is lost");
    until("the client is disconnected", || listener.clients.available_permits() == Places::MOST.clients).await;
    let [Input::Connected { .. }, Input::Requests { .. }, Input::Disconnected { .. }] = &inputs(&inbox)[..] else {
        panic!()
    };
}

#[tokio::test]
async fn a_client_that_does_not_read_is_disconnected() {
    let limits = TimeLimits { idle: 10 * WAIT_LIMIT, stalled: Duration::from_millis(20) };
    let (listener, inbox) = listener_with(own(1, None), 1000, |listener| listener.limits = limits);
    let mut client = TcpStream::connect(listen(&listener).await).await.unwrap();
    client.write_all(&hello_of_client()).await.unwrap();
    let mut clients = Vec::new();
    until("the client connects", || {
        clients.extend(inputs(&inbox));
        !clients.is_empty()
    })
    .await;
    let [Input::Connected { answers, .. }] = &clients[..] else { panic!("{} inputs", clients.len()) };
    // More than the buffers of the system can hold. It does not matter that the client has sent no requests.
    for _ in 0..16 {
        let many = (0..100_000).map(|id| Answer::Reply(id, 0)).collect();
        assert!(answers.send(AnswerBatch { answers: many, room: Vec::new() }).is_ok());
    }
    until("the client is disconnected", || listener.clients.available_permits() == Places::MOST.clients).await;
}

#[tokio::test]
async fn many_unfinished_handshakes_cause_few_log_lines_and_a_client_can_still_connect() {
    let key = Key::from_bytes([1; 32]);
    let (listener, inbox) = listener(own(1, Some(&key)), 1000);
    let address = listen(&listener).await;
    let mut silent = Vec::new();
    for _ in 0..4 * Places::MOST.unfinished {
        silent.push(TcpStream::connect(address).await.unwrap());
        let mut loud = TcpStream::connect(address).await.unwrap();
        loud.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        loud.read_to_end(&mut Vec::new()).await.unwrap();
    }
    assert_eq!(connect(address, Some(&key)).await.unwrap().node(), NodeId(1));
    assert!(listener.unfinished.lock().unwrap().len() <= Places::MOST.unfinished);
    assert_eq!(listener.log_limit.next(Instant::now()), None, "the refusals have used up the log lines of this minute");
    assert!(4 * Places::MOST.unfinished as u64 <= listener.own.stats.counts().strangers_refused);
    assert!(inputs(&inbox).iter().all(|input| matches!(input, Input::Connected { .. } | Input::Disconnected { .. })));
}

#[tokio::test]
async fn a_peer_receives_heartbeats() {
    let key = Key::from_bytes([1; 32]);
    let (listener, _inbox) = listener(own(1, Some(&key)), 1000);
    let mut channel = Channel::new(TcpStream::connect(listen(&listener).await).await.unwrap());
    let Identity { node: id, membership, protocol, .. } = own(2, None).identity;
    let role = Role::Peer { id, to: NodeId(1), membership, protocol };
    channel.initiate_handshake(&CallerHandshake::new("test", Some(&key), role, None).unwrap()).await.unwrap();
    let mut heartbeats = 0;
    while heartbeats < 5 {
        while let Some(payload) = channel.inbound.next_payload().unwrap() {
            assert_eq!(payload, [0; 0], "a heartbeat is an empty frame");
            heartbeats += 1;
        }
        let read = channel.inbound.read_from(&mut channel.stream);
        tokio::time::timeout(WAIT_LIMIT, read).await.expect("a heartbeat arrives").unwrap();
    }
}

#[tokio::test]
async fn only_a_caller_with_the_key_learns_the_name_and_the_members_of_the_cluster() {
    let (key, another) = (Key::from_bytes([1; 32]), Key::from_bytes([2; 32]));
    let (listener, _inbox) = listener(own(1, Some(&key)), 1000);
    let peers = [(NodeId(2), NodeId(1), "{n2}"), (NodeId(2), NodeId(3), "{n1,n2} 2 of 2"), (NodeId(9), NodeId(1), "")]
        .map(|(id, to, membership)| Role::Peer { id, to, membership: membership.into(), protocol: "".into() });
    for role in peers.into_iter().chain([Role::Client]) {
        for cluster in ["test", "other"] {
            let caller = CallerHandshake::new(cluster, Some(&another), role.clone(), None).unwrap();
            let answer = answer_to(&listener, &[caller.hello_frame(), &to_frame(&[0_u8; 32]).unwrap()].concat()).await;
            assert!(answer.contains("the caller does not have the cluster key"), "{answer:?}");
            assert!(!answer.contains("test") && !answer.contains("{n1,n2}"), "{answer:?}");
        }
    }
    let mut channel = Channel::new(TcpStream::connect(listen(&listener).await).await.unwrap());
    let caller = CallerHandshake::new("other", Some(&key), Role::Client, None).unwrap();
    let Err(ReadError::Protocol(reason)) = channel.initiate_handshake(&caller).await else { panic!("it is accepted") };
    assert!(reason.contains("this node belongs to cluster \"test\""), "{reason}");
}

/// The link of a node to n1.
fn link(own: NodeContext, address: Address, silence: Duration) -> Link {
    Link { context: own, peer: NodeId(1), address, delay: Duration::ZERO, silence_timeout: silence, seed: 1 }
}

/// Runs a link to n1. Returns a function that sends a message and returns whether it has reached the inbox of n1.
fn run(link: Link, inbox: &IdleInbox) -> impl FnMut(u8) -> bool {
    let (mut outbox, mut queues) = PeerQueues::new([NodeId(1)], link.context.stats.clone());
    tokio::spawn(link.run(queues.pop().unwrap().1));
    move |message| {
        outbox.send(NodeSet::only(NodeId(1)), &message);
        outbox.flush();
        let is_it = |input: &_| matches!(input, Input::Messages { messages, .. } if messages.contains(&message));
        inputs(inbox).iter().any(is_it)
    }
}

#[tokio::test]
async fn a_link_detects_a_broken_connection_and_connects_again() {
    let key = Key::from_bytes([1; 32]);
    let (listener, inbox) = listener(own(1, Some(&key)), 1 << 20);
    let node = listen(&listener).await;
    let relay = Relay::to(node);
    let own = own(2, Some(&key));
    let stats = own.stats.clone();
    let connected = || stats.counts().peers[&NodeId(1)].connected;
    let mut arrives = run(link(own, relay.address().into(), Duration::from_millis(300)), &inbox);
    until("the link connects", || arrives(1) && connected()).await;
    relay.cut();
    until("the link detects that the connection is broken", || !connected()).await;
    relay.heal();
    until("the link connects again", || arrives(2) && connected()).await;
}

#[tokio::test]
async fn a_link_tries_each_address_of_a_name_and_finds_a_peer_that_has_moved() {
    let key = Key::generate().unwrap();
    let (listener, inbox) = listener(own(1, Some(&key)), 1 << 20);
    let nowhere = "127.0.0.1:1".parse().unwrap();
    let sockets = [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
    let addresses = sockets.each_ref().map(|socket| socket.local_addr().unwrap());
    let name = Address::unresolvable(&[nowhere, addresses[0]]);
    let mut arrives = run(link(own(2, Some(&key)), name.clone(), WAIT_LIMIT), &inbox);
    for (message, socket) in (1_u8..).zip(sockets) {
        let (stream, from) = socket.accept().await.unwrap();
        let receiving = tokio::spawn(Arc::clone(&listener).receive(stream, from));
        until("the message arrives", || arrives(message)).await;
        name.set_cached(&addresses[1..]);
        receiving.abort();
    }
}

#[tokio::test]
async fn a_peer_with_other_data_is_refused_with_and_without_a_key() {
    let new_data = |node| {
        let directory = tempfile::tempdir().unwrap();
        let known = KnownNodes::open(&directory, NodeId(node), Origin::NewCluster).unwrap();
        (directory, known)
    };
    for key in [None, Some(Key::generate().unwrap())] {
        let (first, second, other) = (new_data(1), new_data(2), new_data(2));
        let (listener, _inbox) = listener(NodeContext { known_nodes: Some(first.1), ..own(1, key.as_ref()) }, 1000);
        let address: Address = listen(&listener).await.into();
        let connect = async |known: Option<&KnownNodes>| {
            let own = NodeContext { known_nodes: known.cloned(), ..own(2, key.as_ref()) };
            match link(own, address.clone(), WAIT_LIMIT).connect().await {
                Ok(_) => String::new(),
                Err(ReadError::Protocol(reason)) => reason,
                Err(error) => panic!("{error}"),
            }
        };
        assert_eq!(connect(Some(&second.1)).await, "");
        assert_eq!(connect(Some(&second.1)).await, "");
        let refused = connect(Some(&other.1)).await;
        assert!(refused.contains("n2 has other data than before"), "{refused}");
        assert_eq!(connect(None).await, "", "the previous version has no data IDs");
    }
}
