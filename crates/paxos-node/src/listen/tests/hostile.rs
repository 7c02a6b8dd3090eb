//! Tests for attacks and overload: replayed bytes, invalid frames and too many connections. Well-behaved clients must
//! still be served.

use paxos_codec::{FRAME_HEADER, MAX_PAYLOAD};

use super::*;

/// Drains an inbox and keeps its inputs alive, because they hold the clients' response channels.
struct InputCollector<'a> {
    inbox: &'a IdleInbox,
    collected: Vec<IdleInput>,
}

impl InputCollector<'_> {
    /// Returns the requests that have arrived since the last call.
    fn new_requests(&mut self) -> Vec<u8> {
        let old_len = self.collected.len();
        self.collected.extend(drain_inputs(self.inbox));
        let requests_in = |input: &IdleInput| match input {
            Input::Requests { requests, .. } => requests.iter().map(|request| request.request).collect(),
            _ => Vec::new(),
        };
        self.collected[old_len..].iter().flat_map(requests_in).collect()
    }

    /// Connects a well-behaved client and checks that its request arrives.
    async fn assert_client_is_served(&mut self, listener: &Arc<Listener>, key: Option<&Key>) {
        let client = connect_client(spawn_listener(listener).await, key).await.unwrap();
        let _pending = client.ask(&9);
        wait_until("the request of a correct client arrives", || self.new_requests().contains(&9)).await;
    }
}

#[track_caller]
fn assert_rejected<T>(result: Result<T, ClientError>, expected_text: &str) {
    let error = result.err();
    assert!(matches!(&error, Some(ClientError::Refused(reason)) if reason.contains(expected_text)), "{error:?}");
}

#[tokio::test]
async fn replayed_bytes_are_rejected_on_any_connection() {
    let key = Key::from_bytes([1; 32]);
    let (listener, inbox) = new_listener(node_context(1, Some(&key)), 1000);
    let mut collector = InputCollector { inbox: &inbox, collected: Vec::new() };

    // Perform the handshake by hand, so that we can record every byte that this client sends.
    let mut client = Channel::new(TcpStream::connect(spawn_listener(&listener).await).await.unwrap());
    let caller = CallerHandshake::new("test", Some(&key), Role::Client, Fields::default()).unwrap();
    client.stream.write_all(caller.hello_frame()).await.unwrap();
    let reply = Challenge::decode(&client.read_payload().await.unwrap()).unwrap();
    let outcome = caller.verify_reply(reply).unwrap();
    let proof = outcome.proof_frame.unwrap();
    let mut outbound = Outbound::new(outcome.outgoing);

    outbound.push(&(5_u64, 77_u8)).unwrap(); // request 77, with ID 5
    let frames = outbound.unwritten().to_vec();
    client.stream.write_all(&[&proof[..], &frames].concat()).await.unwrap();
    wait_until("the request arrives", || collector.new_requests().contains(&77)).await;

    // An attacker replays the recorded bytes, first on a new connection and then on the client's.
    let response = response_to(&listener, &[caller.hello_frame(), &proof, &frames].concat()).await;
    assert!(response.contains("the caller does not have the cluster key"), "{response:?}");

    client.stream.write_all(&frames).await.unwrap();
    let _admission = client.read_payload().await.unwrap();
    client.inbound.finish_handshake(outcome.incoming);
    let mut response = Vec::new();
    while let Ok(payload) = client.read_payload().await {
        response.extend(payload);
    }
    let response = String::from_utf8_lossy(&response);
    assert!(response.contains("a frame has an invalid authentication tag"), "{response:?}");

    assert_eq!(collector.new_requests(), [0; 0], "a repeated request is not executed");
    collector.assert_client_is_served(&listener, Some(&key)).await;
}

#[tokio::test]
async fn an_invalid_frame_closes_only_its_own_connection() {
    let (listener, inbox) = new_listener(node_context(1, None), 1000);
    let mut collector = InputCollector { inbox: &inbox, collected: Vec::new() };

    // Build a frame whose header has a valid checksum but claims an excessive length. The length is in bytes 4 to 7,
    // and the checksum covers the first 12 bytes.
    let mut oversized_frame = to_frame(&7_u8).unwrap();
    oversized_frame[4..8].copy_from_slice(&(2 * MAX_PAYLOAD as u32).to_le_bytes());
    let checksum = crc32fast::hash(&oversized_frame[..12]);
    oversized_frame[12..FRAME_HEADER].copy_from_slice(&checksum.to_le_bytes());

    for (bytes, expected_reason) in
        [(&oversized_frame[..], "the limit is"), (&[0x5a; 400], "unknown format"), (&[0; 70_000], "unknown format")]
    {
        let response = response_to(&listener, &[&client_hello(), bytes].concat()).await;
        assert!(response.contains(expected_reason), "{response:?}");
        collector.assert_client_is_served(&listener, None).await;
    }
    assert_eq!(collector.new_requests(), [0; 0]);
}

#[tokio::test]
async fn a_client_over_the_limit_is_rejected_while_the_others_are_served() {
    let allow_three_clients = |listener: &mut Listener| listener.client_permits = Arc::new(Semaphore::new(3));
    let (listener, inbox) = new_listener_with(node_context(1, None), 1000, allow_three_clients);
    let mut collector = InputCollector { inbox: &inbox, collected: Vec::new() };
    let address = spawn_listener(&listener).await;
    let first_client = connect_client(address, None).await.unwrap();
    let mut other_clients =
        vec![connect_client(address, None).await.unwrap(), connect_client(address, None).await.unwrap()];

    for request in 0..200 {
        assert_rejected(connect_client(address, None).await, "clients, which is the limit");
        let _pending = first_client.ask(&request);
        wait_until("the request of a connected client arrives", || collector.new_requests().contains(&request)).await;
    }
    assert!(
        !first_client.is_over() && other_clients.iter().all(|client| !client.is_over()),
        "a connected client was disconnected"
    );

    other_clients.pop();
    wait_until("the client is disconnected", || listener.client_permits.available_permits() == 1).await;
    connect_client(address, None).await.unwrap();
    assert_eq!(listener.context.stats.counts().strangers_refused, 200);
}

#[tokio::test]
async fn an_operator_can_connect_when_there_are_too_many_clients() {
    let allow_no_clients = |listener: &mut Listener| listener.client_permits = Arc::new(Semaphore::new(0));
    let (listener, inbox) = new_listener_with(node_context(1, None), 1000, allow_no_clients);
    let address = spawn_listener(&listener).await;
    assert!(matches!(connect_client(address, None).await, Err(ClientError::Refused(_))));

    let connect_operator = async || {
        let connect = move || crate::Client::<u8, u8>::operate(address, "test", None, Instant::now() + WAIT_LIMIT);
        tokio::task::spawn_blocking(connect).await.unwrap()
    };
    let mut operators = Vec::new();
    for _ in 0..ConnectionLimits::MAX.operators {
        operators.push(connect_operator().await.expect("the limit is not reached"));
    }
    assert_rejected(connect_operator().await, "16 operators, which is the limit");
    assert_eq!(listener.context.stats.counts().clients, 0, "operators do not count as clients");

    operators.pop();
    wait_until("the operator is disconnected", || listener.operator_permits.available_permits() == 1).await;
    connect_operator().await.expect("one operator has disconnected");

    let is_operator = |input: &IdleInput| matches!(input, Input::Connected { is_operator: true, .. });
    assert_eq!(
        drain_inputs(&inbox).iter().filter(|input| is_operator(input)).count(),
        ConnectionLimits::MAX.operators + 1
    );
}
