//! Tests of a connection to a node that sends only what the test tells it to send.

use paxos_testbed::WAIT_LIMIT;
use tokio::{
    io::AsyncReadExt,
    net::TcpListener,
    runtime::{Builder, Runtime},
    task::yield_now,
    time::timeout,
};

use super::*;
use crate::link::Authenticator;

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_io().enable_time().build().unwrap()
}

/// A connection without a key, and the node's end of it.
async fn connected() -> (Connection<u32, u32>, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut channel = Channel::new(TcpStream::connect(listener.local_addr().unwrap()).await.unwrap().into());
    channel.inbound.finish_handshake(Authenticator::disabled());
    (Connection::begin(channel, NodeId(1), Fingerprint::default()), listener.accept().await.unwrap().0)
}

async fn answer(node: &mut TcpStream, id: u64, output: u32) {
    let mut out = Outbound::new(Authenticator::disabled());
    out.push(&Answer::Reply(id, output)).unwrap();
    node.write_all(out.unwritten()).await.unwrap();
}

#[tokio::test]
async fn a_request_whose_caller_has_stopped_waiting_no_longer_counts() {
    let (connection, mut node) = connected().await;
    for _ in 0..=IN_FLIGHT {
        drop(connection.ask(&0));
    }
    let mut asked: Vec<_> = (0..IN_FLIGHT).map(|_| connection.ask(&0)).collect();
    let full = timeout(WAIT_LIMIT, connection.ask(&0)).await.unwrap();
    assert!(matches!(full, Err(ClientError::Busy)), "{full:?}");
    // It makes no difference whether the future of the answer was already polled.
    let mut polled = Box::pin(asked.pop().unwrap());
    select! {
        biased;
        answer = &mut polled => panic!("{answer:?}"),
        () = yield_now() => drop(polled),
    }
    let last = connection.ask(&0);
    answer(&mut node, 0, 5).await; // the caller of this request has stopped waiting
    answer(&mut node, 2 * IN_FLIGHT as u64 + 1, 6).await;
    assert_eq!(timeout(WAIT_LIMIT, last).await.unwrap().unwrap(), 6);
    // An answered request no longer counts, even if its caller has not read the answer.
    let _filled = connection.ask(&0);
    assert_eq!(connection.shared.places.available_permits(), 0);
    answer(&mut node, IN_FLIGHT as u64 + 1, 7).await;
    let is_free = async {
        while connection.shared.places.available_permits() == 0 {
            yield_now().await;
        }
    };
    timeout(WAIT_LIMIT, is_free).await.unwrap();
    drop((asked, _filled));
    assert_eq!(connection.shared.places.available_permits(), IN_FLIGHT);
}

#[test]
fn a_connection_ends_with_its_runtime() {
    for has_begun in [false, true] {
        let runtime_of_it = runtime();
        let (connection, _node) = runtime_of_it.block_on(connected());
        let asked = connection.ask(&0);
        if has_begun {
            runtime_of_it.block_on(yield_now());
        }
        drop(runtime_of_it);
        assert!(connection.is_over());
        runtime().block_on(async {
            let error = timeout(WAIT_LIMIT, asked).await.unwrap().unwrap_err();
            assert!(error.is_unknown() && error.to_string().contains("runtime"), "{error}");
            let error = timeout(WAIT_LIMIT, connection.ask(&0)).await.unwrap().unwrap_err();
            assert!(!error.is_unknown(), "it was never sent: {error}");
        });
    }
}

#[tokio::test]
async fn the_number_of_reads_shows_whether_the_node_answers() {
    let (connection, mut node) = connected().await;
    let first = connection.ask(&0);
    let mut request = [0; 1];
    node.read_exact(&mut request).await.unwrap(); // so the task has run
    assert_eq!(connection.heard(), 0);
    answer(&mut node, 0, 5).await;
    assert_eq!(timeout(WAIT_LIMIT, first).await.unwrap().unwrap(), 5);
    let reads = connection.heard();
    assert!(0 < reads);
    drop(connection.ask(&0));
    node.read_exact(&mut request).await.unwrap();
    assert_eq!(connection.heard(), reads, "a request is no answer");
    let (other, _) = connected().await;
    assert!(connection.is_same(&connection.clone()) && !connection.is_same(&other));
}
