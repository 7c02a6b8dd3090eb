//! A backup and a restore succeed only if they are whole.

use std::{fs, io::Write as _, num::NonZeroU64, time::UNIX_EPOCH};

use paxos_coordination::{
    Call, Load, Request, Restore,
    api::{AlarmRequest, CompactionRequest, Empty, KeyValue, LeaseGrantRequest, Member, PutRequest, alarm},
};
use paxos_kv::{Found, Operation, Outcome, client::blocking::Client};
use prost::Message as _;

use crate::{HEADERS, NO_LIMIT, Node, PROGRAM, SETTINGS, WINDOW, call, exchange, frame, get, http2, next_frame, until};

#[test]
fn without_a_leader_only_a_node_with_data_saves_them() {
    let [empty, alone] = [(); 2].map(|()| Node::start("", 2, ""));
    let _call = empty.begin(SNAPSHOT, NO_LIMIT, &Empty {});
    let peer = alone.peer("--new-cluster");
    alone.ask("/etcdserverpb.KV/Put", &PutRequest { key: "key".into(), ..PutRequest::default() });
    drop(peer);
    until("RAFT NO LEADER", || get(alone.clients, "/health"));
    let _call = alone.begin(SNAPSHOT, NO_LIMIT, &Empty {});
    empty.has_metric(r#""FailedPrecondition",grpc_method="Snapshot""#);
    alone.has_metric(
        r#""OK",grpc_method="Snapshot",grpc_service="etcdserverpb.Maintenance",grpc_type="server_stream"} 1"#,
    );
}

#[test]
fn no_compaction_ends_a_backup_and_only_a_few_run_at_a_time() {
    let node = Node::start("", 1, "");
    until("200 OK", || get(node.clients, "/health"));
    let put = |key: u8| {
        let put = PutRequest { key: vec![1, key].into(), value: vec![1; 16_000].into(), ..PutRequest::default() };
        node.ask("/etcdserverpb.KV/Put", &put)
    };
    (0..150).for_each(|key| _ = put(key));
    // These clients take only the first part of their files.
    let slow = [(); 4].map(|()| {
        let socket = http2(&node);
        let small_window = frame(SETTINGS, 0, 0, &[0, 4, 0, 0, 1, 0]);
        exchange(&socket, [small_window, call(1, SNAPSHOT)].concat(), 1, 1);
        socket
    });
    let _fifth = node.begin(SNAPSHOT, NO_LIMIT, &Empty {});
    node.has_metric("\npaxos_etcd_refusals_total{limit=\"backups\"} 1\n");

    node.ask("/etcdserverpb.KV/Compact", &CompactionRequest { revision: put(0), physical: true });
    (&slow[0]).write_all(&frame(WINDOW, 0, 1, &[1, 0, 0, 0])).unwrap();
    let is_end = |(kind, flags, ..): &(u8, u8, u32, Vec<u8>)| *kind == HEADERS && flags & 1 == 1;
    let frames = std::iter::repeat_with(|| next_frame(&slow[0])).take_while(|frame| !is_end(frame));
    assert!(150 * 16_000 < frames.map(|(.., payload)| payload.len()).sum::<usize>());
}

#[test]
fn a_restore_fails_until_the_cluster_has_all_keys_and_leases() {
    let [old, refusing, ended, outdated] = [(); 4].map(|()| Node::start("", 1, ""));
    old.ask("/etcdserverpb.Lease/LeaseGrant", &LeaseGrantRequest { ttl: 3_600, id: 7 });
    old.ask("/etcdserverpb.KV/Put", &PutRequest { key: "key".into(), lease: 7, ..PutRequest::default() });
    old.shell(&format!("'{PROGRAM}' backup saved --cluster ."));
    let file = old.directory.path().join("saved");
    let checksum = *fs::read(&file).unwrap().last_chunk::<32>().unwrap().first_chunk().unwrap();
    let steps = Restore::of(NonZeroU64::new(u64::from_be_bytes(checksum)).unwrap());
    let restore = |node: &Node, words: &str| {
        let output = node.shell(&format!("'{PROGRAM}' restore '{}' --cluster .", file.display()));
        assert!(output.contains(words), "{output}");
    };

    // An interrupted restore has loaded the key. With an alarm, the store then refuses the lease without an error.
    let kv =
        KeyValue { key: "key".into(), create_revision: 2, mod_revision: 2, version: 1, lease: 7, ..Default::default() };
    let alarm = |action| AlarmRequest { action, member_id: 1, alarm: alarm::NO_SPACE };
    execute(&refusing, steps.begin(2));
    execute(&refusing, command(Call::Load(Load { revision: 2, leases: Vec::new(), kvs: vec![kv] })));
    execute(&refusing, command(Call::Alarm(alarm(alarm::ACTIVATE))));
    restore(&refusing, "it is missing 0 keys and 1 lease,");
    refusing.ask("/etcdserverpb.Maintenance/Alarm", &alarm(alarm::DEACTIVATE));
    restore(&refusing, RESTORED);
    refusing.has_metric("\npaxos_etcd_leases 1\n");

    execute(&ended, steps.begin(2));
    execute(&ended, steps.end(UNIX_EPOCH.elapsed().unwrap()));
    restore(&ended, "finished, but the cluster is missing 1 key and 1 lease");

    // After the introduction of the node, its URL is published as the first release does.
    let list = || exchange(&outdated.begin("/etcdserverpb.Cluster/MemberList", NO_LIMIT, &Empty {}), Vec::new(), 1, 1);
    until(&outdated.clients.to_string(), || String::from_utf8_lossy(&list()).into());
    execute(&outdated, command(Call::Publish(Member { id: 1, client_urls: vec!["n1".into()], ..Member::default() })));
    execute(&outdated, command(Call::Grant(LeaseGrantRequest { ttl: 9_000, id: 7 })));
    restore(&outdated, "it contains different keys or leases");
}

pub(crate) fn command(call: Call) -> Operation {
    Operation::Custom { command: Request::new(1, call).encode_to_vec().into() }
}

fn execute(node: &Node, command: Operation) {
    let client = Client::open(node.directory.path().join("cluster.toml")).unwrap();
    assert_eq!(client.wait(|client| client.execute(command)), Ok(Outcome::Found(Found::Value(None))));
}

const SNAPSHOT: &str = "/etcdserverpb.Maintenance/Snapshot";
const RESTORED: &str = "Restored 1 key and 1 lease from";
