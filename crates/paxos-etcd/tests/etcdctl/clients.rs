//! Clients that know all nodes, and clients that are not written in Go.

use std::{
    io::{Read as _, Write as _, read_to_string},
    net::TcpStream,
    process::Command,
};

use paxos_process::NodeId;
use paxos_testbed::needs;

use super::{COMMAND_LIMIT, Cluster, here};

#[needs("etcdctl", "grpcio")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn the_c_core_of_grpc_writes_with_any_authority_and_with_gzip() {
    // Debian installs the package only for its own Python.
    let has_grpc =
        |python: &&str| Command::new(python).args(["-c", "import grpc"]).output().is_ok_and(|it| it.status.success());
    let python = ["/usr/bin/python3", "python3"].into_iter().find(has_grpc).expect("grpcio is installed");
    let cluster = Cluster::new();
    let addresses = [1, 2, 3].map(|node| cluster.address(node).to_string());
    let output = Command::new(python).arg(here("tests/etcdctl/c_core.py")).args(addresses).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let value = "v".repeat(4_096);
    let keys = ["all-addresses", "gzip", "long-authority", "url-as-authority"].map(|key| format!("{key}\n{value}\n"));
    cluster.until(1, "get --prefix ''", |output| output.ends_with(&keys.concat()));
}

#[needs("etcdctl")]
#[test]
#[cfg_attr(not(unix), ignore = "needs Unix: a shell")]
fn a_restarted_node_has_caught_up_when_it_accepts_a_client() {
    let mut cluster = Cluster::new();
    cluster.nodes.kill(NodeId(3));
    for key in ["a", "b", "c"] {
        cluster.until(1, &format!("put {key} $(printf %0100000d 0)"), |output| output.ends_with("OK\n"));
    }
    cluster.start(3, &[]);
    let send = |bytes: &[u8]| {
        let mut socket = TcpStream::connect(cluster.address(3)).unwrap();
        socket.set_read_timeout(Some(COMMAND_LIMIT)).unwrap();
        socket.write_all(bytes).unwrap();
        socket
    };
    // A client of gRPC sends the preface and its settings, and waits for those of the server.
    send(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").read_exact(&mut [0]).unwrap();
    let metrics = read_to_string(send(b"GET /metrics HTTP/1.1\r\n\r\n")).unwrap();
    // On a very slow machine, the node can lack a leader for long, or its process does not report the keys in time.
    let keys = metrics.lines().find_map(|line| line.strip_prefix("etcd_debugging_mvcc_keys_total "));
    if keys.is_some_and(|keys| keys != "3") {
        let log = || std::fs::read_to_string(cluster.nodes.cluster.log(NodeId(3))).unwrap();
        paxos_testbed::eventually("the node has given up", || log().contains("although no leader has been found"));
    }
    cluster.until(3, "get c --consistency s --keys-only", |output| output.starts_with("c\n"));
}
