//! Tests of attacks and overload: recorded bytes that are sent again, invalid frames, and too many connections. Correct
//! clients must still be served.

use paxos_codec::{FRAME_HEADER, MAX_PAYLOAD};

use super::*;

/// The inputs that were taken from the inbox. They are kept, because they contain the channels for the answers.
struct Taken<'a>(&'a IdleInbox, Vec<IdleInput>);

impl Taken<'_> {
    /// The requests since the last call.
    fn requests(&mut self) -> Vec<u8> {
        let before = self.1.len();
        self.1.extend(inputs(self.0));
        let requests = |input: &IdleInput| match input {
            Input::Requests { requests, .. } => requests.iter().map(|request| request.request).collect(),
            _ => Vec::new(),
        };
        self.1[before..].iter().flat_map(requests).collect()
    }

    /// Connects a correct client, and checks that its request arrives.
    async fn serves_a_client(&mut self, listener: &Arc<Listener>, key: Option<&Key>) {
        let client = connect(listen(listener).await, key).await.unwrap();
        let _waits = client.ask(&9);
        until("the request of a correct client arrives", || self.requests().contains(&9)).await;
    }
}

#[track_caller]
fn is_refused<T>(connected: Result<T, ClientError>, words: &str) {
    let error = connected.err();
    assert!(matches!(&error, Some(ClientError::Refused(reason)) if reason.contains(words)), "{error:?}");
}

#[tokio::test]
async fn recorded_bytes_are_refused_on_any_connection() {
    let key = Key::from_bytes([1; 32]);
    let (listener, inbox) = listener(own(1, Some(&key)), 1000);
    let mut taken = Taken(&inbox, Vec::new());
    // The test carries out the handshake itself, to record all bytes of this client.
    let mut client = Channel::new(TcpStream::connect(listen(&listener).await).await.unwrap());
    let caller = CallerHandshake::new("test", Some(&key), Role::Client, None).unwrap();
    client.stream.write_all(caller.hello_frame()).await.unwrap();
    let greeting = paxos_codec::decode(&client.read_payload().await.unwrap()).unwrap();
    let reached = caller.verify_reply(greeting).unwrap();
    let (proof, mut out) = (reached.proof_frame.unwrap(), Outbound::new(reached.outgoing));
    out.push(&(5_u64, 77_u8)).unwrap();
    let frames = out.unwritten().to_vec();
    client.stream.write_all(&[&proof[..], &frames].concat()).await.unwrap();
    until("the request arrives", || taken.requests().contains(&77)).await;

    // An attacker repeats the recorded bytes, first on its own connection and then on that of the client.
    let answer = answer_to(&listener, &[caller.hello_frame(), &proof, &frames].concat()).await;
    assert!(answer.contains("the caller does not have the cluster key"), "{answer:?}");
    client.stream.write_all(&frames).await.unwrap();
    let mut answer = Vec::new();
    client.stream.read_to_end(&mut answer).await.unwrap();
    let answer = String::from_utf8_lossy(&answer);
    assert!(answer.contains("a frame has an invalid authentication tag"), "{answer:?}");
    assert_eq!(taken.requests(), [0; 0], "a repeated request is not executed");
    taken.serves_a_client(&listener, Some(&key)).await;
}

#[tokio::test]
async fn an_invalid_frame_ends_its_connection_and_no_other() {
    let (listener, inbox) = listener(own(1, None), 1000);
    let mut taken = Taken(&inbox, Vec::new());
    let mut long = to_frame(&7_u8).unwrap();
    long[4..8].copy_from_slice(&(2 * MAX_PAYLOAD as u32).to_le_bytes());
    let checksum = crc32fast::hash(&long[..12]);
    long[12..FRAME_HEADER].copy_from_slice(&checksum.to_le_bytes());
    for (bytes, reason) in
        [(&long[..], "the limit is"), (&[0x5a; 400], "unknown format"), (&[0; 70_000], "unknown format")]
    {
        let answer = answer_to(&listener, &[&hello_of_client(), bytes].concat()).await;
        assert!(answer.contains(reason), "{answer:?}");
        taken.serves_a_client(&listener, None).await;
    }
    assert_eq!(taken.requests(), [0; 0]);
}

#[tokio::test]
async fn a_client_above_the_limit_gets_the_reason_and_the_others_are_served() {
    let most = |listener: &mut Listener| listener.clients = Arc::new(Semaphore::new(3));
    let (listener, inbox) = listener_with(own(1, None), 1000, most);
    let mut taken = Taken(&inbox, Vec::new());
    let address = listen(&listener).await;
    let early = connect(address, None).await.unwrap();
    let mut others = vec![connect(address, None).await.unwrap(), connect(address, None).await.unwrap()];
    for nth in 0..200 {
        is_refused(connect(address, None).await, "clients, which is the limit");
        let _waits = early.ask(&nth);
        until("the request of a connected client arrives", || taken.requests().contains(&nth)).await;
    }
    assert!(!early.is_over() && others.iter().all(|other| !other.is_over()), "a connected client was disconnected");
    others.pop();
    until("the client is disconnected", || listener.clients.available_permits() == 1).await;
    connect(address, None).await.unwrap();
    assert_eq!(listener.own.stats.counts().strangers_refused, 200);
}

#[tokio::test]
async fn an_operator_can_connect_when_there_are_too_many_clients() {
    let none = |listener: &mut Listener| listener.clients = Arc::new(Semaphore::new(0));
    let (listener, inbox) = listener_with(own(1, None), 1000, none);
    let address = listen(&listener).await;
    assert!(matches!(connect(address, None).await, Err(ClientError::Refused(_))));
    let operate = async || {
        let operate = move || crate::Client::<u8, u8>::operate(address, "test", None, Instant::now() + WAIT_LIMIT);
        tokio::task::spawn_blocking(operate).await.unwrap()
    };
    let mut operators = Vec::new();
    for _ in 0..Places::MOST.operators {
        operators.push(operate().await.expect("the limit is not reached"));
    }
    is_refused(operate().await, "16 operators, which is the limit");
    assert_eq!(listener.own.stats.counts().clients, 0, "operators do not count as clients");
    operators.pop();
    until("the operator is disconnected", || listener.operators.available_permits() == 1).await;
    operate().await.expect("one operator has disconnected");
    let is_operator = |input: &IdleInput| matches!(input, Input::Connected { is_operator: true, .. });
    assert_eq!(inputs(&inbox).iter().filter(|input| is_operator(input)).count(), Places::MOST.operators + 1);
}
