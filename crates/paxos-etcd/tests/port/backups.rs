//! Tests that a backup or restore reports success only if it is complete.

use std::{fs, io::Write as _, num::NonZeroU64, process::Command, time::UNIX_EPOCH};

use paxos_coordination::{
    Call, Load, Request, Restore,
    api::{AlarmRequest, CompactionRequest, DeleteRangeRequest, Empty, KeyValue, LeaseGrantRequest, PutRequest, alarm},
};
use paxos_kv::{Found, Operation, Outcome, client::blocking::Client};
use prost::Message as _;

use crate::{
    DEFAULT_HEADER, END_STREAM, HEADERS, Node, PROGRAM, connect_http2, encode_empty_call, http_get,
    initial_window_frame, read_frame, request_response, wait_for_text, window_update_frame,
};

#[test]
fn a_node_without_a_leader_rejects_a_backup_and_names_the_alternative() {
    let [empty_node, node_with_data] = [(); 2].map(|()| Node::start_first_of_two());
    let _call = empty_node.start_call(SNAPSHOT_PATH, DEFAULT_HEADER, &Empty {});

    // Write a key while there is a quorum, then stop the peer so that the node loses its leader.
    let peer = node_with_data.start_peer("--new-cluster");
    node_with_data.call("/etcdserverpb.KV/Put", &PutRequest { key: "key".into(), ..PutRequest::default() });
    drop(peer);
    wait_for_text("RAFT NO LEADER", || http_get(node_with_data.client_address, "/health"));
    let error = node_with_data.call_expecting_error(SNAPSHOT_PATH, DEFAULT_HEADER, &Empty {});
    assert!(error.contains("paxos-etcd backup FILE --node 1"), "{error}");

    for node in [&empty_node, &node_with_data] {
        node.wait_for_metric(r#""FailedPrecondition",grpc_method="Snapshot""#);
    }
    let report = node_with_data.shell(&format!("'{PROGRAM}' backup saved --cluster . --node 1 --deadline 20s"));
    assert!(report.contains("Acknowledged writes may be missing"), "{report}");
    assert!(node_with_data.shell(&format!("'{PROGRAM}' backup saved --check")).contains("Keys: 1."));
}

#[test]
fn a_backup_holds_the_current_keys_without_their_history() {
    let node = Node::start_alone();
    node.wait_until_healthy();
    for (key, value) in [("password", "deleted-secret"), ("token", "replaced-secret"), ("token", "current-value")] {
        node.call("/etcdserverpb.KV/Put", &PutRequest { key: key.into(), value: value.into(), ..Default::default() });
    }
    node.call("/etcdserverpb.KV/DeleteRange", &DeleteRangeRequest { key: "password".into(), ..Default::default() });

    node.shell(&format!("'{PROGRAM}' backup cluster --cluster . --deadline 20s"));
    node.shell(&format!("'{PROGRAM}' backup node --cluster . --deadline 20s --node 1"));
    let Node { directory, process, .. } = node;
    drop(process);
    let run = |arguments: &str| {
        let output = Command::new(PROGRAM).args(arguments.split(' ')).current_dir(&directory).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    };
    run("backup stopped --data n1");
    assert!(Command::new("cp").args(["-a", "n1", "copy"]).current_dir(&directory).status().unwrap().success());
    run("backup combined --data n1 --data copy");

    for file in ["cluster", "node", "stopped", "combined"] {
        let contents = String::from_utf8_lossy(&fs::read(directory.path().join(file)).unwrap()).into_owned();
        assert!(contents.contains("current-value"), "{file}");
        assert!(!contents.contains("secret") && !contents.contains("password"), "{file}");
        assert!(run(&format!("backup {file} --check")).contains("Keys: 1. Leases: 0. Revision: 5."));
    }
}

#[test]
fn backups_survive_compaction_and_only_four_run_at_once() {
    let node = Node::start_alone();
    node.wait_until_healthy();
    let put = |key: u8| {
        let put = PutRequest { key: vec![1, key].into(), value: vec![1; 16_000].into(), ..PutRequest::default() };
        node.call("/etcdserverpb.KV/Put", &put)
    };
    for key in 0..150 {
        put(key);
    }

    // These clients have a 256-byte flow-control window, so their backups stall after the first few bytes.
    let slow_clients = [(); 4].map(|()| {
        let socket = connect_http2(&node);
        let small_window = initial_window_frame(256);
        request_response(&socket, [small_window, encode_empty_call(1, SNAPSHOT_PATH)].concat());
        socket
    });
    let _rejected_call = node.start_call(SNAPSHOT_PATH, DEFAULT_HEADER, &Empty {});
    node.wait_for_metric("\npaxos_etcd_refusals_total{limit=\"backups\"} 1\n");

    // Compact the history, then let one of the stalled backups finish.
    node.call("/etcdserverpb.KV/Compact", &CompactionRequest { revision: put(0), physical: true });
    (&slow_clients[0]).write_all(&window_update_frame(1)).unwrap();
    let ends_stream = |(kind, flags, ..): &(u8, u8, u32, Vec<u8>)| *kind == HEADERS && flags & END_STREAM != 0;
    let frames = std::iter::repeat_with(|| read_frame(&slow_clients[0])).take_while(|frame| !ends_stream(frame));
    let received_bytes: usize = frames.map(|(.., payload)| payload.len()).sum();
    assert!(received_bytes > 150 * 16_000);
}

#[test]
fn a_restore_fails_until_the_cluster_has_all_keys_and_leases() {
    let [source_node, alarmed_node, incomplete_node, conflicting_node] = [(); 4].map(|()| Node::start_alone());
    source_node.call("/etcdserverpb.Lease/LeaseGrant", &LeaseGrantRequest { ttl: 3_600, id: 7 });
    source_node.call("/etcdserverpb.KV/Put", &PutRequest { key: "key".into(), lease: 7, ..PutRequest::default() });
    source_node.shell(&format!("'{PROGRAM}' backup saved --cluster ."));

    let file = source_node.directory.path().join("saved");
    // A restore is identified by the first eight bytes of the SHA-256 at the end of the file.
    let checksum = *fs::read(&file).unwrap().last_chunk::<32>().unwrap().first_chunk().unwrap();
    let restore_steps = Restore::of(NonZeroU64::new(u64::from_be_bytes(checksum)).unwrap());

    let assert_restore_prints = |node: &Node, expected: &str| {
        let output = node.shell(&format!("'{PROGRAM}' restore '{}' --cluster .", file.display()));
        assert!(output.contains(expected), "{output}");
    };

    // An interrupted restore has already loaded the key. While an alarm is active, the store drops the lease without
    // reporting an error.
    let kv =
        KeyValue { key: "key".into(), create_revision: 2, mod_revision: 2, version: 1, lease: 7, ..Default::default() };
    let alarm_request = |action| AlarmRequest { action, member_id: 1, alarm: alarm::NO_SPACE };
    execute(&alarmed_node, restore_steps.begin(2));
    execute(&alarmed_node, to_operation(Call::Load(Load { revision: 2, leases: Vec::new(), kvs: vec![kv] })));
    execute(&alarmed_node, to_operation(Call::Alarm(alarm_request(alarm::ACTIVATE))));
    assert_restore_prints(&alarmed_node, "it is missing 0 keys and 1 lease,");
    alarmed_node.call("/etcdserverpb.Maintenance/Alarm", &alarm_request(alarm::DEACTIVATE));
    assert_restore_prints(&alarmed_node, RESTORED_MESSAGE);
    alarmed_node.wait_for_metric("\npaxos_etcd_leases 1\n");

    // A restore has been marked as finished without loading anything.
    execute(&incomplete_node, restore_steps.begin(2));
    execute(&incomplete_node, restore_steps.end(UNIX_EPOCH.elapsed().unwrap()));
    assert_restore_prints(&incomplete_node, "finished, but the cluster is missing 1 key and 1 lease");

    // An interrupted restore has loaded a key that isn't in the backup.
    let kv = KeyValue { key: "other".into(), create_revision: 2, mod_revision: 2, version: 1, ..Default::default() };
    execute(&conflicting_node, restore_steps.begin(2));
    execute(&conflicting_node, to_operation(Call::Load(Load { revision: 2, leases: Vec::new(), kvs: vec![kv] })));
    assert_restore_prints(&conflicting_node, "it contains different keys or leases");
}

/// Wraps a coordination call in an operation that the `paxos-kv` client can execute.
pub(crate) fn to_operation(call: Call) -> Operation {
    Operation::Custom { command: Request::new(1, call).encode_to_vec().into() }
}

/// Executes an operation through the node's `paxos-kv` interface, bypassing gRPC.
fn execute(node: &Node, operation: Operation) {
    let client = Client::open(node.directory.path().join("cluster.toml")).unwrap();
    assert_eq!(client.wait(|client| client.execute(operation)), Ok(Outcome::Found(Found::Value(None))));
}

const SNAPSHOT_PATH: &str = "/etcdserverpb.Maintenance/Snapshot";
const RESTORED_MESSAGE: &str = "Restored 1 key and 1 lease from";
