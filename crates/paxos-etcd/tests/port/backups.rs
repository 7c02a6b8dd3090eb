//! A backup and a restore succeed only if they are whole.

use std::{fs, num::NonZeroU64, time::UNIX_EPOCH};

use paxos_coordination::{
    Call, Load, Request, Restore,
    api::{AlarmRequest, Empty, KeyValue, LeaseGrantRequest, Member, PutRequest, alarm},
};
use paxos_kv::{Found, Operation, Outcome, client::blocking::Client};
use prost::Message as _;

use crate::{NO_LIMIT, Node, PROGRAM, get, until};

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
    restore(&refusing, "it lacks 0 keys and 1 leases");
    refusing.ask("/etcdserverpb.Maintenance/Alarm", &alarm(alarm::DEACTIVATE));
    restore(&refusing, RESTORED);
    refusing.has_metric("\npaxos_etcd_leases 1\n");

    execute(&ended, steps.begin(2));
    execute(&ended, steps.end(UNIX_EPOCH.elapsed().unwrap()));
    restore(&ended, "has ended without 1 keys and 1 leases");

    // After the introduction of the node, its URL is published as the first release does.
    let list =
        || crate::exchange(&outdated.begin("/etcdserverpb.Cluster/MemberList", NO_LIMIT, &Empty {}), Vec::new(), 1, 1);
    until(&outdated.clients.to_string(), || String::from_utf8_lossy(&list()).into());
    execute(&outdated, command(Call::Publish(Member { id: 1, client_urls: vec!["n1".into()], ..Member::default() })));
    execute(&outdated, command(Call::Grant(LeaseGrantRequest { ttl: 9_000, id: 7 })));
    restore(&outdated, "it has other keys or leases");
}

fn command(call: Call) -> Operation {
    Operation::Custom { command: Request::new(1, call).encode_to_vec().into() }
}

fn execute(node: &Node, command: Operation) {
    let client = Client::open(node.directory.path().join("cluster.toml")).unwrap();
    assert_eq!(client.wait(|client| client.execute(command)), Ok(Outcome::Found(Found::Value(None))));
}

const SNAPSHOT: &str = "/etcdserverpb.Maintenance/Snapshot";
const RESTORED: &str = "Restored 1 keys and 1 leases";
