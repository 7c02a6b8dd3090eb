//! Tests for incoming connections, and for *links* (outgoing connections to peers) that fail. They use short timeouts
//! and a process that never responds.

use paxos_process::{EffectsOf, EventOf, Process};
use paxos_testbed::{Deadline, Relay, WAIT_LIMIT};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

mod hostile;
mod leases;
mod pasts;
mod rejections;

use super::*;
use crate::{
    Address, ClientError, Connection, Identity, Inbox, Key, KnownNodes, Leases, Matching, Origin, Outbox, Stats,
    clients::{Answer, Input, ResponseBatch},
    link::{Authenticator, CallerHandshake, Challenge, Fields, Link, PeerQueues, SharedPasts, to_frame},
    mailbox,
};

/// A process that never runs, so its inputs stay in its inbox.
enum IdleProcess {}

impl Process for IdleProcess {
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

type IdleInbox = Inbox<IdleProcess, Matching<IdleProcess>>;
type IdleInput = Input<IdleProcess, Matching<IdleProcess>>;

/// Returns the connection context for n1 or n2, the two members of the test cluster.
fn node_context(node: u8, key: Option<&Key>) -> NodeContext {
    let cluster = "test".into();
    let membership = "{n1,n2} 2 of 2".into();
    let protocol = "idle/1".into();
    let identity = Identity { node: NodeId(node), cluster, membership, protocol };
    let leases = Leases::default();
    let stats = Stats::new([1, 2].map(NodeId));
    NodeContext {
        identity,
        key: key.cloned(),
        known_nodes: None,
        leases,
        roster: None,
        pasts: SharedPasts::new(NodeId(node), None),
        stats,
    }
}

/// Returns a listener that expects n2 as its peer and sends a heartbeat every 5 ms, and its inbox of `capacity` bytes.
fn new_listener(context: NodeContext, capacity: usize) -> (Arc<Listener>, IdleInbox) {
    new_listener_with(context, capacity, |_| {})
}

/// Like [`new_listener`], but lets `configure` adjust the listener.
fn new_listener_with(
    context: NodeContext,
    capacity: usize,
    configure: impl FnOnce(&mut Listener),
) -> (Arc<Listener>, IdleInbox) {
    let (mailbox_sender, inbox) = mailbox(capacity);
    let keeps_file_limit = false;
    let mut listener = Listener::new(context, NodeSet::only(NodeId(2)), Arc::new(mailbox_sender), keeps_file_limit);
    listener.heartbeat_interval = Duration::from_millis(5);
    configure(&mut listener);
    (Arc::new(listener), inbox)
}

/// Runs the listener on a free port until the runtime shuts down, and returns its address.
async fn spawn_listener(listener: &Arc<Listener>) -> SocketAddr {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    tokio::spawn(Arc::clone(listener).run(socket));
    address
}

async fn connect_client(address: SocketAddr, key: Option<&Key>) -> Result<Connection<u8, u8>, ClientError> {
    Connection::connect(address, "test", key, Instant::now() + WAIT_LIMIT).await
}

/// Waits until `condition` holds. On timeout, panics with `description`.
async fn wait_until(description: &str, mut condition: impl FnMut() -> bool) {
    let deadline = Deadline::after(WAIT_LIMIT);
    while !condition() {
        deadline.check(description);
        yield_now().await;
    }
}

/// Removes and returns the inputs that are waiting in `inbox`.
fn drain_inputs(inbox: &IdleInbox) -> Vec<IdleInput> {
    inbox.0.try_iter().map(|queued| queued.input).collect()
}

/// Returns the first frame that a client without a key sends.
fn client_hello() -> Vec<u8> {
    CallerHandshake::new("test", None, Role::Client, Fields::default()).unwrap().hello_frame().to_vec()
}

/// Returns the fields that n2 sends to n1 in its `Hello`.
fn peer_fields() -> Fields {
    Fields::new(&node_context(2, None).read_state(|handshake| handshake.hello(NodeId(1))))
}

/// Sends `bytes` on a new connection, and returns everything that the node sends until it closes the connection.
async fn response_to(listener: &Arc<Listener>, bytes: &[u8]) -> String {
    let mut client = TcpStream::connect(spawn_listener(listener).await).await.unwrap();
    client.write_all(bytes).await.unwrap();
    let mut response = Vec::new();
    client.read_to_end(&mut response).await.unwrap();
    String::from_utf8_lossy(&response).into_owned()
}

#[tokio::test]
async fn a_client_that_sends_nothing_is_disconnected() {
    let idle_timeout = Duration::from_millis(20);
    let (listener, inbox) =
        new_listener_with(node_context(1, None), 1000, |listener| listener.client_timeouts.idle = idle_timeout);
    let mut request = Outbound::new(Authenticator::disabled());
    request.push(&(5_u64, 7_u8)).unwrap(); // request 7, with ID 5

    // The first client sends only its `Hello`, and the second also sends one request.
    for bytes in [&[][..], request.unwritten()] {
        let reason = response_to(&listener, &[&client_hello(), bytes].concat()).await;
        assert!(reason.contains("sent nothing for 20ms"), "{reason:?}");
    }
    wait_until("the clients are disconnected", || {
        listener.client_permits.available_permits() == ConnectionLimits::MAX.clients
    })
    .await;

    let inputs = drain_inputs(&inbox);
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
    assert_eq!((listener.pending_handshakes.lock().unwrap().len(), listener.context.stats.counts().clients), (0, 0));
}

#[tokio::test]
async fn a_full_mailbox_rejects_requests_without_executing_them() {
    let (mailbox_sender, inbox) = mailbox(1000);
    let listener =
        Arc::new(Listener::new(node_context(1, None), NodeSet::EMPTY, Arc::new(mailbox_sender.clone()), false));
    let client = connect_client(spawn_listener(&listener).await, None).await.unwrap();
    let _pending: Vec<_> = (0..100).map(|request| client.ask(&request)).collect();
    wait_until("the requests arrive", || mailbox_sender.waiting() == 100).await;

    let result = client.ask(&200).await;
    assert!(matches!(result, Err(ClientError::Busy)), "{result:?}");

    let request_count =
        |input: &IdleInput| if let Input::Requests { requests, .. } = input { requests.len() } else { 0 };
    assert_eq!(drain_inputs(&inbox).iter().map(request_count).sum::<usize>(), 100);
}

#[tokio::test]
async fn dropping_the_last_clone_closes_a_connection() {
    let (mailbox_sender, inbox) = mailbox(1000);
    let listener =
        Arc::new(Listener::new(node_context(1, None), NodeSet::EMPTY, Arc::new(mailbox_sender.clone()), false));
    let client = connect_client(spawn_listener(&listener).await, None).await.unwrap();

    let last_clone = client.clone();
    drop(client);
    let response = last_clone.ask(&1);
    wait_until("the request arrives", || mailbox_sender.waiting() == 1).await;

    drop(last_clone);
    assert!(response.await.unwrap_err().is_unknown(), "the request was sent, and its answer is lost");
    wait_until("the client is disconnected", || {
        listener.client_permits.available_permits() == ConnectionLimits::MAX.clients
    })
    .await;
    let [Input::Connected { .. }, Input::Requests { .. }, Input::Disconnected { .. }] = &drain_inputs(&inbox)[..]
    else {
        panic!()
    };
}

#[tokio::test]
async fn a_client_that_does_not_read_is_disconnected() {
    let timeouts = ClientTimeouts { idle: 10 * WAIT_LIMIT, stalled: Duration::from_millis(20) };
    let (listener, inbox) =
        new_listener_with(node_context(1, None), 1000, |listener| listener.client_timeouts = timeouts);
    let mut client = TcpStream::connect(spawn_listener(&listener).await).await.unwrap();
    client.write_all(&client_hello()).await.unwrap();

    let mut inputs = Vec::new();
    wait_until("the client connects", || {
        inputs.extend(drain_inputs(&inbox));
        !inputs.is_empty()
    })
    .await;
    let [Input::Connected { responses, .. }] = &inputs[..] else { panic!("{} inputs", inputs.len()) };

    // Send more than the socket buffers can hold. It doesn't matter that the client hasn't requested any of it.
    for _ in 0..16 {
        let replies = (0..100_000).map(|id| Answer::Reply(id, 0)).collect();
        assert!(responses.send(ResponseBatch { responses: replies, permits: Vec::new() }).is_ok());
    }
    wait_until("the client is disconnected", || {
        listener.client_permits.available_permits() == ConnectionLimits::MAX.clients
    })
    .await;
}

#[tokio::test]
async fn a_flood_of_handshakes_neither_fills_the_log_nor_blocks_clients() {
    let key = Key::from_bytes([1; 32]);
    let (listener, inbox) = new_listener(node_context(1, Some(&key)), 1000);
    let address = spawn_listener(&listener).await;

    let mut silent_callers = Vec::new();
    for _ in 0..4 * ConnectionLimits::MAX.handshakes {
        silent_callers.push(TcpStream::connect(address).await.unwrap());
        let mut http_caller = TcpStream::connect(address).await.unwrap();
        http_caller.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
        http_caller.read_to_end(&mut Vec::new()).await.unwrap();
    }

    assert_eq!(connect_client(address, Some(&key)).await.unwrap().node(), NodeId(1));
    assert!(listener.pending_handshakes.lock().unwrap().len() <= ConnectionLimits::MAX.handshakes);
    assert_eq!(
        listener.log_limiter.allow(Instant::now()),
        None,
        "the refusals have used up the log lines of this minute"
    );
    assert!(listener.context.stats.counts().strangers_refused >= 4 * ConnectionLimits::MAX.handshakes as u64);
    assert!(
        drain_inputs(&inbox).iter().all(|input| matches!(input, Input::Connected { .. } | Input::Disconnected { .. }))
    );
}

#[tokio::test]
async fn a_peer_receives_heartbeats() {
    let key = Key::from_bytes([1; 32]);
    let (listener, _inbox) = new_listener(node_context(1, Some(&key)), 1000);

    let mut channel = Channel::new(TcpStream::connect(spawn_listener(&listener).await).await.unwrap());
    let Identity { node: id, membership, protocol, .. } = node_context(2, None).identity;
    let role = Role::Peer { id, to: NodeId(1), membership, protocol };
    channel.initiate_handshake(&CallerHandshake::new("test", Some(&key), role, peer_fields()).unwrap()).await.unwrap();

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
async fn only_a_caller_with_the_key_learns_the_cluster_name_and_members() {
    let key = Key::from_bytes([1; 32]);
    let wrong_key = Key::from_bytes([2; 32]);
    let (listener, _inbox) = new_listener(node_context(1, Some(&key)), 1000);
    let peer_roles =
        [(NodeId(2), NodeId(1), "{n2}"), (NodeId(2), NodeId(3), "{n1,n2} 2 of 2"), (NodeId(9), NodeId(1), "")]
            .map(|(id, to, membership)| Role::Peer { id, to, membership: membership.into(), protocol: "".into() });

    // A caller with the wrong key learns nothing, whatever it claims to be.
    for role in peer_roles.into_iter().chain([Role::Client]) {
        for cluster in ["test", "other"] {
            let caller = CallerHandshake::new(cluster, Some(&wrong_key), role.clone(), peer_fields()).unwrap();
            let response =
                response_to(&listener, &[caller.hello_frame(), &to_frame(&[0_u8; 32]).unwrap()].concat()).await;
            assert!(response.contains("the caller does not have the cluster key"), "{response:?}");
            assert!(!response.contains("test") && !response.contains("{n1,n2}"), "{response:?}");
        }
    }

    // A caller with the right key is told the cluster's name.
    let mut channel = Channel::new(TcpStream::connect(spawn_listener(&listener).await).await.unwrap());
    let caller = CallerHandshake::new("other", Some(&key), Role::Client, Fields::default()).unwrap();
    let Err(ReadError::Protocol(reason)) = channel.initiate_handshake(&caller).await else { panic!("it is accepted") };
    assert!(reason.contains("this node belongs to cluster \"test\""), "{reason}");
}

/// Returns a link to n1 from the node that `context` describes.
fn link_to_n1(context: NodeContext, address: Address, silence_timeout: Duration) -> Link {
    Link { context, peer: NodeId(1), address, delay: Duration::ZERO, silence_timeout, seed: 1 }
}

/// Spawns a link (an outgoing connection) to n1. Returns a function that sends a message and reports whether it has
/// reached n1's inbox yet.
fn spawn_link(link: Link, inbox: &IdleInbox) -> impl FnMut(u8) -> bool {
    let (mut outbox, mut queues) = PeerQueues::new([NodeId(1)], link.context.stats.clone());
    let (_, queue) = queues.pop().unwrap();
    tokio::spawn(link.run(queue));
    move |message| {
        outbox.send(NodeSet::only(NodeId(1)), &message);
        outbox.flush();
        let has_message = |input: &_| matches!(input, Input::Messages { messages, .. } if messages.contains(&message));
        drain_inputs(inbox).iter().any(has_message)
    }
}

#[tokio::test]
async fn a_link_detects_a_broken_connection_and_reconnects() {
    let key = Key::from_bytes([1; 32]);
    let (listener, inbox) = new_listener(node_context(1, Some(&key)), 1 << 20);
    let address = spawn_listener(&listener).await;
    let relay = Relay::to(address);

    let peer_context = node_context(2, Some(&key));
    let stats = peer_context.stats.clone();
    let is_connected = || stats.counts().peers[&NodeId(1)].connected;
    let mut try_deliver =
        spawn_link(link_to_n1(peer_context, relay.address().into(), Duration::from_millis(300)), &inbox);
    wait_until("the link connects", || try_deliver(1) && is_connected()).await;

    relay.cut();
    wait_until("the link detects that the connection is broken", || !is_connected()).await;

    relay.heal();
    wait_until("the link connects again", || try_deliver(2) && is_connected()).await;
}

#[tokio::test]
async fn a_link_tries_each_address_of_a_name_and_finds_a_peer_that_has_moved() {
    let key = Key::generate().unwrap();
    let (listener, inbox) = new_listener(node_context(1, Some(&key)), 1 << 20);
    let unreachable = "127.0.0.1:1".parse().unwrap();
    let sockets = [TcpListener::bind("127.0.0.1:0").await.unwrap(), TcpListener::bind("127.0.0.1:0").await.unwrap()];
    let addresses = sockets.each_ref().map(|socket| socket.local_addr().unwrap());
    let host_name = Address::unresolvable(&[unreachable, addresses[0]]);
    let mut try_deliver = spawn_link(link_to_n1(node_context(2, Some(&key)), host_name.clone(), WAIT_LIMIT), &inbox);

    for (message, socket) in (1_u8..).zip(sockets) {
        let (stream, from) = socket.accept().await.unwrap();
        let handler = tokio::spawn(Arc::clone(&listener).handle_connection(stream, from));
        wait_until("the message arrives", || try_deliver(message)).await;

        // Move the peer to its second address, and break the current connection.
        host_name.set_cached(&addresses[1..]);
        handler.abort();
    }
}

#[tokio::test]
async fn a_peer_with_different_data_is_rejected_with_or_without_a_key() {
    let new_data_directory = |node| {
        let directory = tempfile::tempdir().unwrap();
        let known_nodes = KnownNodes::open(&directory, NodeId(node), Origin::NewCluster).unwrap();
        (directory, known_nodes)
    };

    for key in [None, Some(Key::generate().unwrap())] {
        let (_n1_directory, n1_data) = new_data_directory(1);
        let (_n2_directory, n2_data) = new_data_directory(2);
        let (_other_directory, other_n2_data) = new_data_directory(2);
        let (listener, _inbox) =
            new_listener(NodeContext { known_nodes: Some(n1_data), ..node_context(1, key.as_ref()) }, 1000);
        let address: Address = spawn_listener(&listener).await.into();

        // Connects as n2. The reason is empty if n1 admits it.
        let rejection_reason = async |known_nodes: Option<&KnownNodes>| {
            let context = NodeContext { known_nodes: known_nodes.cloned(), ..node_context(2, key.as_ref()) };
            match link_to_n1(context, address.clone(), WAIT_LIMIT).connect().await {
                Ok(_) => String::new(),
                Err(ReadError::Protocol(reason)) => reason,
                Err(error) => panic!("{error}"),
            }
        };

        assert_eq!(rejection_reason(Some(&n2_data)).await, "");
        assert_eq!(rejection_reason(Some(&n2_data)).await, "");
        let reason = rejection_reason(Some(&other_n2_data)).await;
        assert!(reason.contains("n2 has other data than before"), "{reason}");
        assert_eq!(rejection_reason(None).await, "", "a node doesn't have to use data IDs");
    }
}
