//! A node takes calls only while it can answer them.

use std::{
    fs,
    io::Write as _,
    time::{Duration, Instant},
};

use paxos_coordination::api::{Empty, PutRequest, RangeRequest};
use prost::Message as _;

use crate::{
    DATA, GO_AWAY, HEADERS, NO_LIMIT, Node, SETTINGS, call, call_with, exchange, frame, get, http2, next_frame,
    node_in, until,
};

#[test]
fn a_node_without_a_leader_holds_back_clients_for_ten_seconds_but_answers_probes() {
    let mut node = Node::start("", 2, "");
    let peer = node.peer("--new-cluster");
    for key in ["first", "b", "c", "d"] {
        node.ask(PUT, &PutRequest { key: key.into(), ..PutRequest::default() });
    }
    drop(peer);
    let begin = Instant::now();
    node.restart();

    let client = http2(&node);
    until("200 OK", || get(node.clients, "/livez"));
    let probe = frame(HEADERS, 5, 1, b"\x82\x86\x04\x08/version");
    assert!(String::from_utf8_lossy(&exchange(&http2(&node), probe, 1, 1)).contains("server"));
    assert_eq!(next_frame(&client).0, SETTINGS);
    assert!(Duration::from_secs(10) <= begin.elapsed());
    node.logs("accepting client requests, although no leader has been found");

    node.ask("/etcdserverpb.Maintenance/Status", &Empty {});
    let read = RangeRequest { key: "first".into(), serializable: true, ..RangeRequest::default() };
    let found = exchange(&client, call_with(1, "/etcdserverpb.KV/Range", NO_LIMIT, &read.encode_to_vec()), 1, 1);
    assert!(String::from_utf8_lossy(&found).contains("first"));
}

#[test]
fn a_node_that_stops_sends_goaway_ends_its_streams_and_finishes_its_calls() {
    let mut node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let request = PutRequest { key: "key".into(), ..PutRequest::default() }.encode_to_vec();
    let put = call_with(3, PUT, NO_LIMIT, &request);
    let (put, message) = put.split_at(put.len() - 9 - 5 - request.len());
    let mut client = http2(&node);
    client.write_all(&[&call(1, "/etcdserverpb.Watch/Watch")[..], put].concat()).unwrap();
    node.has_metric(r#"started_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1"#);

    node.process.signal("TERM");
    let (mut has_goaway, mut has_ended_watch) = (false, false);
    while !(has_goaway && has_ended_watch) {
        let (kind, flags, stream, _) = next_frame(&client);
        has_goaway |= kind == GO_AWAY;
        has_ended_watch |= (kind, flags & 1, stream) == (HEADERS, 1, 1);
    }
    // The request of the put arrives only now.
    let _ = client.write_all(message);
    let mut rest = Vec::new();
    let _ = std::io::copy(&mut client, &mut rest);
    assert_eq!(node.process.exit_code(), Some(0));
    let mut frames = &rest[..];
    let is_answered = std::iter::from_fn(|| (!frames.is_empty()).then(|| next_frame(&mut frames)))
        .any(|(kind, _, stream, _)| (kind, stream) == (DATA, 3));
    let gave_up = node.shell("cat log").contains("stopping although some calls"); // only on a very slow machine
    assert!(is_answered || gave_up);
}

#[test]
fn without_a_leader_idle_streams_that_need_one_end_and_the_metrics_for_alerts_count() {
    let node = Node::start("", 2, "");
    let metric = |name: &str| -> u64 {
        let text = get(node.clients, "/metrics");
        text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).expect(name)
    };
    assert_eq!(metric(CHANGES), 0);
    let peer = node.peer("--new-cluster");
    let put = PutRequest { key: "key".into(), ..PutRequest::default() };
    node.ask(PUT, &put);
    let (changes, failed) = (metric(CHANGES), metric(FAILED));
    assert!(0 < changes && failed == 0);

    // These streams have only their headers.
    let _idle = [RENEW, "/v3electionpb.Election/Observe"].map(|path| {
        let (call, mut client) = (call_with(1, path, NEEDS_LEADER, &[]), http2(&node));
        client.write_all(&call[..call.len() - 9 - 5]).unwrap();
        client
    });
    let patient = node.begin(RENEW, NO_LIMIT, &Empty {});
    exchange(&patient, Vec::new(), 1, 1);
    drop(peer);
    node.has_metric(r#""Unavailable",grpc_method="LeaseKeepAlive""#);
    node.has_metric(r#""Unavailable",grpc_method="Observe""#);

    until("RAFT NO LEADER", || get(node.clients, "/health"));
    let _calls = [node.begin(PUT, NEEDS_LEADER, &put), node.begin("/etcdserverpb.KV/Txn", NEEDS_LEADER, &Empty {})];
    node.has_metric(r#""Unavailable",grpc_method="Put""#);
    node.has_metric(r#""Unavailable",grpc_method="Txn""#);
    assert_eq!(metric(FAILED), 1, "the transaction is no write");

    let _peer = node.peer("");
    exchange(&patient, frame(DATA, 0, 1, &[0; 5]), 1, 1);
    assert!(changes < metric(CHANGES));

    let text = get(node.clients, "/metrics");
    let buckets = text.lines().filter_map(|line| line.strip_prefix(BUCKET)?.split_once("\"} "));
    let (limits, counts): (Vec<_>, Vec<u64>) =
        buckets.map(|(limit, count)| (limit, count.parse::<u64>().unwrap())).unzip();
    assert_eq!([limits[0], limits[9], limits[10], limits[14]], ["0.001", "0.512", "1.024", "+Inf"]);
    assert!(counts.is_sorted() && 0 < counts[13], "{counts:?}");
    assert!(text.contains(&format!("\netcd_disk_wal_fsync_duration_seconds_count {}\n", counts[14])));
}

/// n1 has wrong addresses of its peers, but they reach it.
#[test]
fn a_node_that_hears_the_leader_but_cannot_call_it_says_so_at_every_port() {
    let addresses = paxos_testbed::reserve_addresses(5);
    let _others = [2, 3].map(|id| Node::among(id, &addresses[..3]));
    let mut node = Node::among(1, &addresses[..3]);
    // A new node takes no caller before it has reached a peer.
    until("200 OK", || get(node.clients, "/readyz"));
    node.process.signal("KILL");
    node.process.wait();
    let [own, _, _, second, third] = addresses[..] else { panic!("five addresses") };
    let (clients, metrics) = (node.clients, node.metrics);
    let file = format!("machine = 'etcd/1'\npeers = {{ 1 = '{own}', 2 = '{second}', 3 = '{third}' }}\n");
    fs::write(node.directory.path().join("cluster.toml"), file).unwrap();
    fs::remove_file(node.directory.path().join("log")).unwrap();
    node.process = node_in(node.directory.path(), "", &format!("--id 1 --clients {clients} --metrics {metrics}"));
    node.logs("is ready");
    let cause = "the node has no connection to n";
    until(cause, || get(node.metrics, "/ready"));
    for path in ["/readyz", "/health"] {
        until(cause, || get(node.clients, path));
    }
    until(cause, || {
        let status = node.begin("/etcdserverpb.Maintenance/Status", NO_LIMIT, &Empty {});
        String::from_utf8_lossy(&exchange(&status, Vec::new(), 1, 1)).into()
    });
    let put = PutRequest { key: "key".into(), ..PutRequest::default() };
    assert_eq!(node.refusal(PUT, NEEDS_LEADER, &put), "etcdserver: no leader");
    until("200 OK", || get(node.clients, "/livez"));
}

/// n1 has lost its data, and cannot recover, because n3 is down too.
#[test]
fn a_node_that_cannot_recover_names_this_cause_to_probes() {
    let addresses = paxos_testbed::reserve_addresses(3);
    let [mut node, _second, third] = [1, 2, 3].map(|id| Node::among(id, &addresses));
    node.ask(PUT, &PutRequest { key: "key".into(), ..PutRequest::default() });
    drop(third);
    node.process.signal("KILL");
    node.process.wait();
    fs::remove_dir_all(node.directory.path().join("n1")).unwrap();
    node.process = node_in(node.directory.path(), "", &format!("--id 1 --clients {}", node.clients));
    node.logs("assuming that this node has lost its data");
    node.logs("is ready");
    until("the node has lost its data", || get(node.clients, "/readyz"));
}

const PUT: &str = "/etcdserverpb.KV/Put";
const RENEW: &str = "/etcdserverpb.Lease/LeaseKeepAlive";
const NEEDS_LEADER: [&str; 2] = ["hasleader", "true"];
const CHANGES: &str = "etcd_server_leader_changes_seen_total";
const FAILED: &str = "etcd_server_proposals_failed_total";
const BUCKET: &str = "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"";
