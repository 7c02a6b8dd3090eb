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
    DATA, DEFAULT_HEADER, END_HEADERS, END_STREAM, FRAME_HEADER_BYTES, GO_AWAY, GRPC_PREFIX_BYTES, HEADERS, Node,
    SETTINGS, connect_http2, encode_call, encode_empty_call, frame, http_get, read_frame, read_response,
    request_response, spawn_node, wait_for_text,
};

#[test]
fn a_leaderless_node_delays_clients_for_ten_seconds_but_serves_probes() {
    let mut node = Node::start_first_of_two();
    let peer = node.start_peer("--new-cluster");
    for key in ["first", "b", "c", "d"] {
        node.call(PUT_PATH, &PutRequest { key: key.into(), ..PutRequest::default() });
    }
    drop(peer);
    let restart_time = Instant::now();
    node.restart();

    // Probes are served at once, but a gRPC client has to wait for the server's `SETTINGS` frame.
    let client = connect_http2(&node);
    wait_for_text("200 OK", || http_get(node.client_address, "/livez"));
    let probe = frame(HEADERS, END_STREAM | END_HEADERS, 1, b"\x82\x86\x04\x08/version"); // `GET /version` in HPACK
    assert!(String::from_utf8_lossy(&request_response(&connect_http2(&node), probe)).contains("server"));
    let (first_frame_kind, ..) = read_frame(&client);
    assert_eq!(first_frame_kind, SETTINGS);
    assert!(restart_time.elapsed() >= Duration::from_secs(10));
    node.wait_for_log("accepting client requests, although no leader has been found");

    // After that, calls that need no leader succeed.
    node.call("/etcdserverpb.Maintenance/Status", &Empty {});
    let read = RangeRequest { key: "first".into(), serializable: true, ..RangeRequest::default() };
    let read_call = encode_call(1, "/etcdserverpb.KV/Range", DEFAULT_HEADER, &read.encode_to_vec());
    let response = request_response(&client, read_call);
    assert!(String::from_utf8_lossy(&response).contains("first"));
}

#[test]
fn a_stopping_node_sends_goaway_ends_its_streams_and_finishes_its_calls() {
    let mut node = Node::start_alone();
    node.wait_until_healthy();

    // Start a watch on stream 1 and a put on stream 3, but hold back the put's `DATA` frame.
    let request = PutRequest { key: "key".into(), ..PutRequest::default() }.encode_to_vec();
    let put = encode_call(3, PUT_PATH, DEFAULT_HEADER, &request);
    let (put_headers, put_data) = put.split_at(put.len() - FRAME_HEADER_BYTES - GRPC_PREFIX_BYTES - request.len());
    let mut client = connect_http2(&node);
    client.write_all(&[&encode_empty_call(1, "/etcdserverpb.Watch/Watch")[..], put_headers].concat()).unwrap();
    node.wait_for_metric(r#"started_total{grpc_method="Put",grpc_service="etcdserverpb.KV",grpc_type="unary"} 1"#);

    node.process.signal("TERM");
    let mut received_goaway = false;
    let mut watch_ended = false;
    while !(received_goaway && watch_ended) {
        let (kind, flags, stream, _) = read_frame(&client);
        received_goaway |= kind == GO_AWAY;
        watch_ended |= kind == HEADERS && flags & END_STREAM != 0 && stream == 1;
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
    let node = Node::start_first_of_two();
    let read_metric = |name: &str| -> u64 {
        let text = http_get(node.client_address, "/metrics");
        text.lines().find_map(|line| line.strip_prefix(name)?.trim().parse().ok()).expect(name)
    };

    assert_eq!(read_metric(LEADER_CHANGES_METRIC), 0);
    let peer = node.start_peer("--new-cluster");
    let put = PutRequest { key: "key".into(), ..PutRequest::default() };
    node.call(PUT_PATH, &put);
    let leader_changes = read_metric(LEADER_CHANGES_METRIC);
    let failed_proposals = read_metric(FAILED_PROPOSALS_METRIC);
    assert!(leader_changes > 0 && failed_proposals == 0);

    // The idle streams require a leader and send only their headers. `surviving_stream` doesn't require one, so it
    // outlasts the loss of the leader.
    let _idle_streams = [KEEP_ALIVE_PATH, "/v3electionpb.Election/Observe"].map(|path| {
        let call = encode_call(1, path, REQUIRE_LEADER_HEADER, &[]);
        let mut client = connect_http2(&node);
        // Leave out the `DATA` frame, which holds an empty request.
        client.write_all(&call[..call.len() - FRAME_HEADER_BYTES - GRPC_PREFIX_BYTES]).unwrap();
        client
    });
    let surviving_stream = node.start_call(KEEP_ALIVE_PATH, DEFAULT_HEADER, &Empty {});
    read_response(&surviving_stream);
    drop(peer);
    node.wait_for_metric(r#""Unavailable",grpc_method="LeaseKeepAlive""#);
    node.wait_for_metric(r#""Unavailable",grpc_method="Observe""#);

    wait_for_text("RAFT NO LEADER", || http_get(node.client_address, "/health"));
    let _calls = [
        node.start_call(PUT_PATH, REQUIRE_LEADER_HEADER, &put),
        node.start_call("/etcdserverpb.KV/Txn", REQUIRE_LEADER_HEADER, &Empty {}),
    ];
    node.wait_for_metric(r#""Unavailable",grpc_method="Put""#);
    node.wait_for_metric(r#""Unavailable",grpc_method="Txn""#);
    assert_eq!(read_metric(FAILED_PROPOSALS_METRIC), 1, "the transaction is no write");

    // Once there is a leader again, the surviving stream can send another renewal.
    let _peer = node.start_peer("");
    request_response(&surviving_stream, frame(DATA, 0, 1, &[0; GRPC_PREFIX_BYTES]));
    assert!(read_metric(LEADER_CHANGES_METRIC) > leader_changes);

    // The histogram of sync durations has a consistent count. Its bounds double from 1 ms, and the 15th is infinite.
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
        &format!("--id 1 --listen-clients {client_address} --metrics {metrics_address}"),
    );
    node.wait_for_log("is ready");

    let expected_reason = "the node has no connection to n";
    wait_for_text(expected_reason, || http_get(node.metrics_address, "/ready"));
    for path in ["/readyz", "/health"] {
        wait_for_text(expected_reason, || http_get(node.client_address, path));
    }
    wait_for_text(expected_reason, || {
        let status = node.start_call("/etcdserverpb.Maintenance/Status", DEFAULT_HEADER, &Empty {});
        String::from_utf8_lossy(&read_response(&status)).into()
    });
    let put = PutRequest { key: "key".into(), ..PutRequest::default() };
    assert_eq!(node.call_expecting_error(PUT_PATH, REQUIRE_LEADER_HEADER, &put), "etcdserver: no leader");
    wait_for_text("200 OK", || http_get(node.client_address, "/livez"));
}

/// n1 has lost its data and can't recover, because n3 is down too.
#[test]
fn a_node_that_cannot_recover_reports_the_cause_to_probes() {
    let addresses = paxos_testbed::reserve_addresses(3);
    let [mut node, _second, third] = [1, 2, 3].map(|id| Node::start_member(id, &addresses));
    node.call(PUT_PATH, &PutRequest { key: "key".into(), ..PutRequest::default() });

    drop(third);
    node.process.signal("KILL");
    node.process.wait();
    fs::remove_dir_all(node.directory.path().join("n1")).unwrap();
    node.process = spawn_node(node.directory.path(), "", &format!("--id 1 --listen-clients {}", node.client_address));

    node.wait_for_log("assuming that this node has lost its data");
    node.wait_for_log("is ready");
    wait_for_text("the node has lost its data", || http_get(node.client_address, "/readyz"));
}

const PUT_PATH: &str = "/etcdserverpb.KV/Put";
const KEEP_ALIVE_PATH: &str = "/etcdserverpb.Lease/LeaseKeepAlive";
/// A header that makes a call fail if the node has no leader.
const REQUIRE_LEADER_HEADER: [&str; 2] = ["hasleader", "true"];
const LEADER_CHANGES_METRIC: &str = "etcd_server_leader_changes_seen_total";
const FAILED_PROPOSALS_METRIC: &str = "etcd_server_proposals_failed_total";
const FSYNC_BUCKET_PREFIX: &str = "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"";
