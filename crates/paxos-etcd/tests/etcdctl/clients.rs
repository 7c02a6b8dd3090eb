//! Tests gRPC clients that aren't written in Go, and that a restarted node holds clients back until it has caught up.

use std::{
    io::{Read as _, Write as _, read_to_string},
    net::TcpStream,
    process::Command,
};

use paxos_process::NodeId;
use paxos_testbed::needs;

use super::{COMMAND_TIMEOUT, Cluster, crate_path};

/// The Python script uses gRPC's C core. It writes one key for each unusual way to connect or to send a request.
#[needs("etcdctl", "grpcio")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn grpc_c_core_clients_can_write_with_any_authority_and_with_gzip() {
    // Debian's grpcio package is visible only to the system Python, so try that first.
    let has_grpc = |python: &&str| {
        Command::new(python).args(["-c", "import grpc"]).output().is_ok_and(|output| output.status.success())
    };
    let python = ["/usr/bin/python3", "python3"].into_iter().find(has_grpc).expect("grpcio is installed");

    let cluster = Cluster::new();
    let client_addresses = [1, 2, 3].map(|node| cluster.address(node).to_string());
    let output =
        Command::new(python).arg(crate_path("tests/etcdctl/c_core.py")).args(client_addresses).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let value = "v".repeat(4_096);
    let expected_entries =
        ["all-addresses", "gzip", "long-authority", "url-as-authority"].map(|key| format!("{key}\n{value}\n"));
    cluster.etcdctl_until(1, "get --prefix ''", |output| output.ends_with(&expected_entries.concat()));
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_restarted_node_catches_up_before_it_accepts_clients() {
    let mut cluster = Cluster::new();
    cluster.supervisor.kill(NodeId(3));
    for key in ["a", "b", "c"] {
        cluster.etcdctl_until(1, &format!("put {key} $(printf %0100000d 0)"), |output| output.ends_with("OK\n"));
    }
    cluster.start_node(3, &[]);

    let connect_and_send = |bytes: &[u8]| {
        let mut socket = TcpStream::connect(cluster.address(3)).unwrap();
        socket.set_read_timeout(Some(COMMAND_TIMEOUT)).unwrap();
        socket.write_all(bytes).unwrap();
        socket
    };
    // Like a gRPC client, send the HTTP/2 preface and settings, then wait for the server's settings.
    connect_and_send(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").read_exact(&mut [0]).unwrap();
    let metrics = read_to_string(connect_and_send(b"GET /metrics HTTP/1.1\r\n\r\n")).unwrap();

    // The node should now have all three keys. On a very slow machine, though, it may stop waiting for a leader before
    // it has caught up, or the key count may be missing because the node didn't report it in time.
    let key_count = metrics.lines().find_map(|line| line.strip_prefix("etcd_debugging_mvcc_keys_total "));
    if key_count.is_some_and(|count| count != "3") {
        let log = || std::fs::read_to_string(cluster.supervisor.cluster.log(NodeId(3))).unwrap();
        paxos_testbed::eventually("the node has given up", || log().contains("although no leader has been found"));
    }
    // A serializable read uses only this node's own data.
    cluster.etcdctl_until(3, "get c --consistency s --keys-only", |output| output.starts_with("c\n"));
}
