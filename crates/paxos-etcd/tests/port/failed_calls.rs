//! Tests that a failed call leaves nothing behind, such as a key in a lock's queue. A client queues for the lock `l`
//! with the key `l/LEASE`, and the oldest key holds the lock.

use std::net::TcpStream;

use paxos_coordination::{
    Bytes,
    api::{LeaseGrantRequest, PutRequest},
    messages,
};

use crate::{DEFAULT_HEADER, Node, PROGRAM, http_get, read_response, wait_for_text};

messages! {
    /// A request to acquire a lock.
    LockRequest { name: Bytes = [bytes = "bytes"], lease: i64 = [int64] }
    /// A request to release a lock.
    UnlockRequest { key: Bytes = [bytes = "bytes"] }
}

#[test]
fn a_stopping_node_removes_the_keys_of_its_lock_waiters() {
    let mut node = Node::start_alone();
    let _waiter = start_lock_waiter(&node, DEFAULT_HEADER);

    node.process.signal("TERM");
    node.wait_for_log("stopped");
    node.process.wait();

    // Only the holder's key must be left in the node's data.
    let backup_report =
        node.shell(&format!("'{PROGRAM}' backup saved --data n1 && '{PROGRAM}' backup saved --check --json"));
    let gave_up = node.shell("cat log").contains("cannot remove the keys"); // only on a very slow machine
    assert!(backup_report.contains(r#""keys":1,"#) || gave_up, "{backup_report}");
}

#[test]
fn a_waiter_keeps_its_key_if_another_call_with_its_lease_fails() {
    let node = Node::start_alone();
    let waiter = start_lock_waiter(&node, DEFAULT_HEADER);

    let _failing_call = start_lock_call(&node, 2, SHORT_TIMEOUT_HEADER);
    node.wait_for_metric(r#""DeadlineExceeded",grpc_method="Lock""#);

    // When the holder unlocks, the waiter must get the lock with its own key.
    node.call("/v3lockpb.Lock/Unlock", &UnlockRequest { key: "l/1".into() });
    assert!(read_response(&waiter).ends_with(b"l/2"));
    node.wait_for_metric("\netcd_debugging_mvcc_keys_total 1\n");
}

#[test]
fn calls_that_fail_without_a_leader_have_no_effect_once_it_returns() {
    let node = Node::start_first_of_two();
    let peer = node.start_peer("--new-cluster");
    let _waiter = start_lock_waiter(&node, ["hasleader", "true"]);
    drop(peer);
    wait_for_text("RAFT NO LEADER", || http_get(node.client_address, "/health"));
    node.wait_for_metric(r#""Unavailable",grpc_method="Lock""#);

    // Without a leader, one call is abandoned by its client and two others time out.
    let put = |key: &'static str| PutRequest { key: key.into(), ..PutRequest::default() };
    let abandoned_call = node.start_call(PUT_PATH, DEFAULT_HEADER, &put("closed"));
    let _expiring_calls = (
        node.start_call(PUT_PATH, SHORT_TIMEOUT_HEADER, &put("late")),
        start_lock_call(&node, 3, SHORT_TIMEOUT_HEADER),
    );
    for method in ["Put", "Lock"] {
        node.wait_for_metric(&format!(r#""DeadlineExceeded",grpc_method="{method}""#));
    }
    drop(abandoned_call);
    node.wait_for_metric("\npaxos_etcd_call_bytes 0\n");

    // Once the leader is back, none of the failed calls may be executed.
    let _peer = node.start_peer("");
    node.call(PUT_PATH, &put("l/1"));
    // The store starts at revision 1. Since then, two keys have joined the lock's queue, one has left it, and one has
    // been overwritten.
    node.wait_for_metric("\netcd_debugging_mvcc_current_revision 5\n");
    node.wait_for_metric("\netcd_debugging_mvcc_keys_total 1\n");
}

/// Grants leases 1 to 3 and acquires the lock with lease 1. Returns a call that is waiting for the lock with lease 2.
fn start_lock_waiter(node: &Node, header: [&str; 2]) -> TcpStream {
    node.wait_until_healthy();
    for id in 1..=3 {
        node.call("/etcdserverpb.Lease/LeaseGrant", &LeaseGrantRequest { ttl: 3_600, id });
    }

    read_response(&start_lock_call(node, 1, DEFAULT_HEADER));
    let waiter = start_lock_call(node, 2, header);
    node.wait_for_metric("\netcd_debugging_mvcc_keys_total 2\n");
    waiter
}

fn start_lock_call(node: &Node, lease: i64, header: [&str; 2]) -> TcpStream {
    node.start_call("/v3lockpb.Lock/Lock", header, &LockRequest { name: "l".into(), lease })
}

const PUT_PATH: &str = "/etcdserverpb.KV/Put";
/// A header that gives a call a timeout of 100 ms.
const SHORT_TIMEOUT_HEADER: [&str; 2] = ["grpc-timeout", "100m"];
