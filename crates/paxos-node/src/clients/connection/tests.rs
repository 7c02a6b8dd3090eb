//! Tests for [`Connection`]. Each test plays the node itself, so it controls which responses are sent.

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

fn new_runtime() -> Runtime {
    Builder::new_current_thread().enable_io().enable_time().build().unwrap()
}

/// Returns a connection without a key, and the node's end of it.
async fn connected_pair() -> (Connection<u32, u32>, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut channel = Channel::new(TcpStream::connect(listener.local_addr().unwrap()).await.unwrap().into());
    channel.inbound.finish_handshake(Authenticator::disabled());
    let connection = Connection::start(channel, NodeId(1), Fingerprint::default());
    let (node, _) = listener.accept().await.unwrap();
    (connection, node)
}

async fn send_response(node: &mut TcpStream, id: u64, response: u32) {
    let mut outbound = Outbound::new(Authenticator::disabled());
    outbound.push(&Answer::Reply(id, response)).unwrap();
    node.write_all(outbound.unwritten()).await.unwrap();
}

#[tokio::test]
async fn abandoned_and_completed_requests_release_their_permits() {
    let (connection, mut node) = connected_pair().await;

    // Abandoned requests don't count towards the limit, but those that are still awaited do.
    for _ in 0..=MAX_IN_FLIGHT {
        drop(connection.ask(&0));
    }
    let mut futures: Vec<_> = (0..MAX_IN_FLIGHT).map(|_| connection.ask(&0)).collect();
    let over_limit = timeout(WAIT_LIMIT, connection.ask(&0)).await.unwrap();
    assert!(matches!(over_limit, Err(ClientError::Busy)), "{over_limit:?}");

    // Dropping a future that has already been polled releases its permit too.
    let mut polled_future = Box::pin(futures.pop().unwrap());
    select! {
        biased;
        result = &mut polled_future => panic!("{result:?}"),
        () = yield_now() => drop(polled_future),
    }
    let last_future = connection.ask(&0);
    let last_id = 2 * MAX_IN_FLIGHT as u64 + 1; // IDs count up from 0, and the rejected request didn't get one
    send_response(&mut node, 0, 5).await; // the caller of this request has stopped waiting
    send_response(&mut node, last_id, 6).await;
    assert_eq!(timeout(WAIT_LIMIT, last_future).await.unwrap().unwrap(), 6);

    // A response releases the permit even if the caller hasn't read it yet.
    let _last_permit_holder = connection.ask(&0);
    assert_eq!(connection.shared.permits.available_permits(), 0);
    let first_awaited_id = MAX_IN_FLIGHT as u64 + 1;
    send_response(&mut node, first_awaited_id, 7).await;
    let permit_released = async {
        while connection.shared.permits.available_permits() == 0 {
            yield_now().await;
        }
    };
    timeout(WAIT_LIMIT, permit_released).await.unwrap();

    drop((futures, _last_permit_holder));
    assert_eq!(connection.shared.permits.available_permits(), MAX_IN_FLIGHT);
}

#[test]
fn a_connection_closes_when_its_runtime_shuts_down() {
    for task_has_run in [false, true] {
        let connection_runtime = new_runtime();
        let (connection, _node) = connection_runtime.block_on(connected_pair());
        let response = connection.ask(&0);
        if task_has_run {
            connection_runtime.block_on(yield_now());
        }

        drop(connection_runtime);
        assert!(connection.is_over());
        new_runtime().block_on(async {
            let error = timeout(WAIT_LIMIT, response).await.unwrap().unwrap_err();
            assert!(error.is_unknown() && error.to_string().contains("runtime"), "{error}");
            let error = timeout(WAIT_LIMIT, connection.ask(&0)).await.unwrap().unwrap_err();
            assert!(!error.is_unknown(), "it was never sent: {error}");
        });
    }
}

#[tokio::test]
async fn the_read_count_grows_only_when_the_node_sends_data() {
    let (connection, mut node) = connected_pair().await;
    let first_response = connection.ask(&0);
    let mut request_byte = [0; 1];
    node.read_exact(&mut request_byte).await.unwrap(); // proves that the background task has run
    assert_eq!(connection.heard(), 0);

    send_response(&mut node, 0, 5).await;
    assert_eq!(timeout(WAIT_LIMIT, first_response).await.unwrap().unwrap(), 5);
    let read_count = connection.heard();
    assert!(read_count > 0);

    drop(connection.ask(&0));
    node.read_exact(&mut request_byte).await.unwrap();
    assert_eq!(connection.heard(), read_count, "a request is no answer");

    let (other_connection, _) = connected_pair().await;
    assert!(connection.is_same(&connection.clone()) && !connection.is_same(&other_connection));
}
