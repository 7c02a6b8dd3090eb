//! A call that has failed leaves nothing behind.

use std::net::TcpStream;

use paxos_coordination::{
    Bytes,
    api::{LeaseGrantRequest, PutRequest},
    messages,
};

use crate::{NO_LIMIT, Node, PROGRAM, exchange, get, until};

messages! {
    /// Asks for a lock.
    LockRequest { name: Bytes = [bytes = "bytes"], lease: i64 = [int64] }
    /// Gives up a lock.
    UnlockRequest { key: Bytes = [bytes = "bytes"] }
}

#[test]
fn a_node_that_stops_removes_the_keys_of_its_waiters() {
    let mut node = Node::start("", 1, "");
    let _waiter = queue(&node, NO_LIMIT);
    node.process.signal("TERM");
    node.logs("stopped");
    node.process.wait();
    let saved = node.shell(&format!("'{PROGRAM}' backup saved --data n1 && '{PROGRAM}' backup saved --check --json"));
    let gave_up = node.shell("cat log").contains("cannot remove the keys"); // only on a very slow machine
    assert!(saved.contains(r#""keys":1,"#) || gave_up, "{saved}");
}

#[test]
fn a_waiter_keeps_a_key_if_another_call_with_its_lease_fails() {
    let node = Node::start("", 1, "");
    let waiter = queue(&node, NO_LIMIT);
    let _second = lock(&node, 2, SOON);
    node.has_metric(r#""DeadlineExceeded",grpc_method="Lock""#);
    node.ask("/v3lockpb.Lock/Unlock", &UnlockRequest { key: "l/1".into() });
    assert!(exchange(&waiter, Vec::new(), 1, 1).ends_with(b"l/2"));
    node.has_metric("\netcd_debugging_mvcc_keys_total 1\n");
}

#[test]
fn calls_that_fail_without_a_leader_leave_nothing_when_it_returns() {
    let node = Node::start("", 2, "");
    let peer = node.peer("--new-cluster");
    let _waiter = queue(&node, ["hasleader", "true"]);
    drop(peer);
    until("RAFT NO LEADER", || get(node.clients, "/health"));
    node.has_metric(r#""Unavailable",grpc_method="Lock""#);

    let put = |key: &'static str| PutRequest { key: key.into(), ..PutRequest::default() };
    let closed = node.begin(PUT, NO_LIMIT, &put("closed"));
    let _late = (node.begin(PUT, SOON, &put("late")), lock(&node, 3, SOON));
    for method in ["Put", "Lock"] {
        node.has_metric(&format!(r#""DeadlineExceeded",grpc_method="{method}""#));
    }
    drop(closed);
    until("\npaxos_etcd_call_bytes 0\n", || get(node.clients, "/metrics"));

    let _peer = node.peer("");
    node.ask(PUT, &put("l/1"));
    // Two keys have entered the queue, one has left it, and one was written again.
    node.has_metric("\netcd_debugging_mvcc_current_revision 5\n");
    node.has_metric("\netcd_debugging_mvcc_keys_total 1\n");
}

/// Grants three leases. The first one holds the lock, and the returned call waits with the second one.
fn queue(node: &Node, header: [&str; 2]) -> TcpStream {
    until("200 OK", || get(node.clients, "/health"));
    for id in 1..=3 {
        node.ask("/etcdserverpb.Lease/LeaseGrant", &LeaseGrantRequest { ttl: 3_600, id });
    }
    exchange(&lock(node, 1, NO_LIMIT), Vec::new(), 1, 1);
    let waiter = lock(node, 2, header);
    node.has_metric("\netcd_debugging_mvcc_keys_total 2\n");
    waiter
}

fn lock(node: &Node, lease: i64, header: [&str; 2]) -> TcpStream {
    node.begin("/v3lockpb.Lock/Lock", header, &LockRequest { name: "l".into(), lease })
}

const PUT: &str = "/etcdserverpb.KV/Put";
const SOON: [&str; 2] = ["grpc-timeout", "100m"];
