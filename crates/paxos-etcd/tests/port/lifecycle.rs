//! Tests that a node accepts calls only while it can serve them. This covers startup, shutdown and the loss of the
//! leader.

use std::{
    fs,
    io::Write as _,
    time::{Duration, Instant},
};

use paxos_coordination::api::{Empty, PutRequest, RangeRequest};
use prost::Message as _;

use crate::{
    DATA, DEFAULT_HEADER, GO_AWAY, HEADERS, Node, SETTINGS, connect_http2, encode_call, encode_empty_call, frame,
    http_get, read_frame, send_and_receive, spawn_node, wait_for_text,
};

#[test]
fn a_leaderless_node_delays_clients_for_ten_seconds_but_serves_probes() {
    let mut node = Node::start("", 2, "");
    let peer = node.start_peer("--new-cluster");
    for key in ["first", "b", "c", "d"] {
        node.call(PUT, &PutRequest { key: key.into(), ..PutRequest::default() });
    }
    drop(peer);
    let restart_time = Instant::now();
    node.restart();

    // Probes are served at once, but a gRPC client has to wait for the server's `SETTINGS` frame.
    let client = connect_http2(&node);
    wait_for_text("200 OK", || http_get(node.client_address, "/livez"));
    let probe = frame(HEADERS, 5, 1, b"\x82\x86\x04\x08/version");
    assert!(String::from_utf8_lossy(&send_and_receive(&connect_http2(&node), probe, 1, 1)).contains("server"));
    assert_eq!(read_frame(&client).0, SETTINGS);
    assert!(restart_time.elapsed() >= Duration::from_secs(10));
    node.wait_for_log("accepting client requests, although no leader has been found");

    // After that, calls that need no leader succeed.
    node.call("/etcdserverpb.Maintenance/Status", &Empty {});
    let read = RangeRequest { key: "first".into(), serializable: true, ..RangeRequest::default() };
    let response = send_and_receive(
        &client,
        encode_call(1, "/etcdserverpb.KV/Range", DEFAULT_HEADER, &read.encode_to_vec()),
        1,
        1,
    );
    assert!(String::from_utf8_lossy(&response).contains("first"));
}

#[test]
fn a_stopping_node_sends_goaway_ends_its_streams_and_finishes_its_calls() {
    let mut node = Node::start("", 1, "");
    wait_for_text("200 OK", || http_get(node.client_address, "/health"));

    // Start a watch and a put, but hold back the put's `DATA` frame: a 9-byte frame header, a 5-byte gRPC prefix and
    // the request.
    let request = PutRequest { key: "key".into(), ..PutRequest::default() }.encode_to_vec();
    let put = encode_call(3, PUT, DEFAULT_HEADER, &request);
    let (put_headers, put_data) = put.split_at(put.len() - 9 - 5 - request.len());
    let mut client = connect_http2(&node);
    client.write_all(&[&encode_empty_call(1, "/etcdserverpb.Watch/Watch")[..], put_headers].concat()).unwrap();
    node.wait_for_metric(r#"started_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1"#);

    node.process.signal("TERM");
    let mut received_goaway = false;
    let mut watch_ended = false;
    while !(received_goaway && watch_ended) {
        let (kind, flags, stream, _) = read_frame(&client);
        received_goaway |= kind == GO_AWAY;
        watch_ended |= (kind, flags & 1, stream) == (HEADERS, 1, 1);
    }

    // Send the put's request only now that the node is shutting down.
    let _ = client.write_all(put_data);
    let mut remaining_bytes = Vec::new();
    let _ = std::io::copy(&mut client, &mut remaining_bytes);
    assert_eq!(node.process.exit_code(), Some(0));

    let mut frames = &remaining_bytes[..];
    let put_has_response = std::iter::from_fn(|| (!frames.is_empty()).then(|| read_frame(&mut frames)))
        .any(|(kind, _, stream, _)| (kind, stream) == (DATA, 3));
    let gave_up = node.shell("cat log").contains("stopping although some calls"); // only on a very slow machine
    assert!(put_has_response || gave_up);
}

#[test]
fn losing_the_leader_ends_streams_that_require_one_and_updates_the_metrics() {
    let node = Node::start("", 2, "");
    let read_metric = |name: &str| -> u64 {
        let text = http_get(node.client_address, "/metrics");
        text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).expect(name)
    };

    assert_eq!(read_metric(LEADER_CHANGES_METRIC), 0);
    let peer = node.start_peer("--new-cluster");
    let put = PutRequest { key: "key".into(), ..PutRequest::default() };
    node.call(PUT, &put);
    let leader_changes = read_metric(LEADER_CHANGES_METRIC);
    let failed_proposals = read_metric(FAILED_PROPOSALS_METRIC);
    assert!(leader_changes > 0 && failed_proposals == 0);

    // The idle streams require a leader and send only their headers. `surviving_stream` doesn't require one, so it
    // outlasts the loss of the leader.
    let _idle_streams = [KEEP_ALIVE, "/v3electionpb.Election/Observe"].map(|path| {
        let call = encode_call(1, path, REQUIRE_LEADER_HEADER, &[]);
        let mut client = connect_http2(&node);
        // Leave out the `DATA` frame: its 9-byte header and the 5-byte gRPC prefix.
        client.write_all(&call[..call.len() - 9 - 5]).unwrap();
        client
    });
    let surviving_stream = node.start_call(KEEP_ALIVE, DEFAULT_HEADER, &Empty {});
    send_and_receive(&surviving_stream, Vec::new(), 1, 1);
    drop(peer);
    node.wait_for_metric(r#""Unavailable",grpc_method="LeaseKeepAlive""#);
    node.wait_for_metric(r#""Unavailable",grpc_method="Observe""#);

    wait_for_text("RAFT NO LEADER", || http_get(node.client_address, "/health"));
    let _calls = [
        node.start_call(PUT, REQUIRE_LEADER_HEADER, &put),
        node.start_call("/etcdserverpb.KV/Txn", REQUIRE_LEADER_HEADER, &Empty {}),
    ];
    node.wait_for_metric(r#""Unavailable",grpc_method="Put""#);
    node.wait_for_metric(r#""Unavailable",grpc_method="Txn""#);
    assert_eq!(read_metric(FAILED_PROPOSALS_METRIC), 1, "the transaction is no write");

    let _peer = node.start_peer("");
    send_and_receive(&surviving_stream, frame(DATA, 0, 1, &[0; 5]), 1, 1);
    assert!(read_metric(LEADER_CHANGES_METRIC) > leader_changes);

    // The histogram of sync durations has the expected buckets and a consistent count.
    let metrics = http_get(node.client_address, "/metrics");
    let buckets = metrics.lines().filter_map(|line| line.strip_prefix(FSYNC_BUCKET_PREFIX)?.split_once("\"} "));
    let (upper_bounds, counts): (Vec<_>, Vec<u64>) =
        buckets.map(|(bound, count)| (bound, count.parse::<u64>().unwrap())).unzip();
    assert_eq!(
        [upper_bounds[0], upper_bounds[9], upper_bounds[10], upper_bounds[14]],
        ["0.001", "0.512", "1.024", "+Inf"]
    );
    assert!(counts.is_sorted() && counts[13] > 0, "{counts:?}");
    assert!(metrics.contains(&format!("\netcd_disk_wal_fsync_duration_seconds_count {}\n", counts[14])));
}

/// n1 has the wrong addresses for its peers, but they can still connect to it.
#[test]
fn a_node_that_cannot_connect_to_the_leader_reports_it_on_every_port() {
    let addresses = paxos_testbed::reserve_addresses(5);
    let _peers = [2, 3].map(|id| Node::start_member(id, &addresses[..3]));
    let mut node = Node::start_member(1, &addresses[..3]);
    // A new node accepts no incoming connections until it has reached a peer, so start it with the correct addresses
    // first.
    wait_for_text("200 OK", || http_get(node.client_address, "/readyz"));

    node.process.signal("KILL");
    node.process.wait();
    let [own_address, _, _, wrong_second, wrong_third] = addresses[..] else { panic!("five addresses") };
    let client_address = node.client_address;
    let metrics_address = node.metrics_address;
    let config =
        format!("machine = 'etcd/1'\npeers = {{ 1 = '{own_address}', 2 = '{wrong_second}', 3 = '{wrong_third}' }}\n");
    fs::write(node.directory.path().join("cluster.toml"), config).unwrap();
    fs::remove_file(node.directory.path().join("log")).unwrap();
    node.process = spawn_node(
        node.directory.path(),
        "",
        &format!("--id 1 --clients {client_address} --metrics {metrics_address}"),
    );
    node.wait_for_log("is ready");

    let cause = "the node has no connection to n";
    wait_for_text(cause, || http_get(node.metrics_address, "/ready"));
    for path in ["/readyz", "/health"] {
        wait_for_text(cause, || http_get(node.client_address, path));
    }
    wait_for_text(cause, || {
        let status = node.start_call("/etcdserverpb.Maintenance/Status", DEFAULT_HEADER, &Empty {});
        String::from_utf8_lossy(&send_and_receive(&status, Vec::new(), 1, 1)).into()
    });
    let put = PutRequest { key: "key".into(), ..PutRequest::default() };
    assert_eq!(node.call_expecting_error(PUT, REQUIRE_LEADER_HEADER, &put), "etcdserver: no leader");
    wait_for_text("200 OK", || http_get(node.client_address, "/livez"));
}

/// n1 has lost its data and can't recover, because n3 is down too.
#[test]
fn a_node_that_cannot_recover_reports_the_cause_to_probes() {
    let addresses = paxos_testbed::reserve_addresses(3);
    let [mut node, _second, third] = [1, 2, 3].map(|id| Node::start_member(id, &addresses));
    node.call(PUT, &PutRequest { key: "key".into(), ..PutRequest::default() });

    drop(third);
    node.process.signal("KILL");
    node.process.wait();
    fs::remove_dir_all(node.directory.path().join("n1")).unwrap();
    node.process = spawn_node(node.directory.path(), "", &format!("--id 1 --clients {}", node.client_address));

    node.wait_for_log("assuming that this node has lost its data");
    node.wait_for_log("is ready");
    wait_for_text("the node has lost its data", || http_get(node.client_address, "/readyz"));
}

const PUT: &str = "/etcdserverpb.KV/Put";
const KEEP_ALIVE: &str = "/etcdserverpb.Lease/LeaseKeepAlive";
/// A header that makes a call fail if the node has no leader.
const REQUIRE_LEADER_HEADER: [&str; 2] = ["hasleader", "true"];
const LEADER_CHANGES_METRIC: &str = "etcd_server_leader_changes_seen_total";
const FAILED_PROPOSALS_METRIC: &str = "etcd_server_proposals_failed_total";
const FSYNC_BUCKET_PREFIX: &str = "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"";
