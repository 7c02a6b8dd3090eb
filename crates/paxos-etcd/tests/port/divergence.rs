//! Tests which calls a node serves after its state has diverged.

use paxos_coordination::api::{Empty, PutRequest, RangeRequest};
use paxos_testbed::{corrupt_undetectably, reserve_addresses};

use crate::{DEFAULT_HEADER, Node, http_get, read_response, wait_for_text};

#[test]
fn a_diverged_node_ends_its_watches_and_serves_only_operators() {
    let addresses = reserve_addresses(3);
    let [mut n1, n2, n3] = [1, 2, 3].map(|id| Node::start_member(id, &addresses));
    for node in [&n1, &n2, &n3] {
        node.wait_until_healthy();
    }

    // The later writes make n1 sync the first one, and the fact that it is chosen.
    let put = |value: &'static str| PutRequest { key: "colour".into(), value: value.into(), ..PutRequest::default() };
    for value in ["turquoise", "red", "green", "blue"] {
        n1.call("/etcdserverpb.KV/Put", &put(value));
    }
    n1.process.signal("TERM");
    n1.process.wait();
    corrupt_undetectably(&n1.directory.path().join("n1/wal"), "turquoise");

    // While its peers are paused, n1 can't notice the difference.
    for peer in [&n2, &n3] {
        peer.process.signal("STOP");
    }
    n1.start_again();
    let _watcher = n1.start_call("/etcdserverpb.Watch/Watch", DEFAULT_HEADER, &Empty {});
    for peer in [&n2, &n3] {
        peer.process.signal("CONT");
    }
    n1.wait_for_log("n1 has stopped serving clients");
    n1.wait_for_metric(r#""Unavailable",grpc_method="Watch""#);

    let local_read = RangeRequest { key: "colour".into(), serializable: true, ..RangeRequest::default() };
    let errors = [
        n1.call_expecting_error("/etcdserverpb.KV/Range", DEFAULT_HEADER, &local_read),
        n1.call_expecting_error("/etcdserverpb.KV/Put", DEFAULT_HEADER, &put("rejected")),
        n1.call_expecting_error("/etcdserverpb.Lease/LeaseKeepAlive", DEFAULT_HEADER, &Empty {}),
        http_get(n1.client_address, "/readyz"),
        http_get(n1.client_address, "/health?serializable=true"),
    ];
    for error in errors {
        assert!(error.contains("its state has diverged"), "{error}");
    }
    let error = n1.call_expecting_error("/etcdserverpb.KV/Range", ["hasleader", "true"], &local_read);
    assert_eq!(error, "etcdserver: no leader");

    wait_for_text("200 OK", || http_get(n1.client_address, "/livez"));
    n1.call("/etcdserverpb.Maintenance/Status", &Empty {});
    for node in [&n2, &n3] {
        node.wait_until_healthy();
    }
    let error = n1.call_expecting_error("/etcdserverpb.Maintenance/Snapshot", DEFAULT_HEADER, &Empty {});
    assert!(error.contains("has diverged") && error.contains("backup FILE --node 1"), "{error}");

    // The other nodes serve the store, without the rejected write.
    let read = RangeRequest { serializable: false, ..local_read };
    let response = read_response(&n2.start_call("/etcdserverpb.KV/Range", DEFAULT_HEADER, &read));
    assert!(response.windows(4).any(|bytes| bytes == b"blue"), "{}", response.escape_ascii());
}
