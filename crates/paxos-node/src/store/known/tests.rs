//! Tests with real files. The rules have their own tests in `paxos-host`.

use std::time::Duration;

use paxos_host::peers::{Handshake, Identity, Pasts, Unmet};
use paxos_process::NodeSet;
use tempfile::{TempDir, tempdir};

use super::*;

/// A node without data may be new, until a peer shows that it had data before.
#[test]
fn the_proof_of_a_loss_stays_after_a_restart() {
    let directory = tempdir().unwrap();
    let is_removed = || KnownNodes::remove_without_proof(&directory).unwrap();
    let open = |origin| KnownNodes::open(&directory, NodeId(2), origin).unwrap();
    assert!(!is_removed(), "there is no file");
    call(&open(Origin::Lost), &node(1, Origin::Lost).0).unwrap();
    assert!(is_removed());
    let (first, _directory) = node(1, Origin::NewCluster);
    call(&first, &node(2, Origin::NewCluster).0).unwrap();
    call(&open(Origin::Lost), &first).unwrap();
    assert!(!is_removed(), "n1 knew earlier data");
    open(Origin::Lost);
    assert!(!is_removed(), "also if the log is lost again");
    fs::remove_file(directory.path().join("known-nodes")).unwrap();
    assert!(call(&open(Origin::NewCluster), &first).is_err());
    open(Origin::Lost);
    assert!(!is_removed(), "n1 has shown this to the new member");
}

#[test]
fn a_new_id_that_cannot_be_stored_is_refused_until_it_can() {
    let (first, directory) = node(1, Origin::NewCluster);
    call(&first, &node(2, Origin::NewCluster).0).unwrap();
    let before = first.lock().data_ids().of(NodeId(2));
    let (lost, _directory) = node(2, Origin::Lost);
    let in_the_way = directory.path().join("known-nodes.new");
    fs::create_dir(&in_the_way).unwrap();
    for _ in 0..2 {
        let why = "n1 cannot store the new data ID of n2. Check the disk of n1";
        assert_eq!(call(&lost, &first), Err(Unmet::Refused(why.into())));
    }
    assert_eq!(call(&node(3, Origin::NewCluster).0, &first), Ok(()));
    fs::remove_dir(in_the_way).unwrap();
    assert_eq!(call(&lost, &first), Ok(()));
    let again = KnownNodes::open(&directory, NodeId(1), Origin::Earlier).unwrap();
    assert_eq!(again.lock().data_ids(), first.lock().data_ids());
    assert_ne!(again.lock().data_ids().of(NodeId(2)), before);
}

#[test]
fn the_data_ids_are_read_again_after_a_restart() {
    let (first, directory) = node(1, Origin::Lost);
    let open = |origin| KnownNodes::open(&directory, NodeId(1), origin).map(|known| known.lock().data_ids().text());
    call(&first, &node(2, Origin::Earlier).0).unwrap();
    let text = first.lock().data_ids().text();
    assert!(text.contains("introduced"), "{text}");
    assert_eq!(open(Origin::Earlier).unwrap(), text);
    for damaged in [&b"paxos-known-nodes/1\nown 12 new\n"[..], b"\xff\xfe"] {
        fs::write(directory.path().join("known-nodes"), damaged).unwrap();
        assert!(open(Origin::Earlier).unwrap_err().to_string().contains("known-nodes is damaged"));
    }
    assert_ne!(open(Origin::Lost).unwrap().lines().nth(1), text.lines().nth(1), "after a loss, the own ID is new");
}

#[test]
fn a_damaged_cluster_id_is_reported_and_can_be_removed() {
    let (first, directory) = node(1, Origin::NewCluster);
    let open = || KnownNodes::open(&directory, NodeId(1), Origin::Earlier);
    call(&first, &node(2, Origin::NewCluster).0).unwrap();
    let file = directory.path().join("cluster-id");
    fs::write(&file, "paxos-cluster-id/1\nn1 12\n").unwrap();
    let error = open().err().unwrap();
    assert!(error.to_string().contains("cluster-id is damaged. Remove it"), "{error}");
    fs::remove_file(file).unwrap();
    assert_eq!(open().unwrap().lock().cluster_id(), first.lock().cluster_id());
}

fn node(id: u8, origin: Origin) -> (KnownNodes, TempDir) {
    let directory = tempdir().unwrap();
    (KnownNodes::open(&directory, NodeId(id), origin).unwrap(), directory)
}

fn call(from: &KnownNodes, to: &KnownNodes) -> Result<(), Unmet> {
    let mut nodes = [from, to].map(KnownNodes::lock).map(|known| (Pasts::new(known.directory().node, 0), known));
    let [mut from, mut to] = nodes.each_mut().map(|(pasts, known)| Handshake::<String, _> {
        identity: Identity { node: known.directory().node, cluster: "", membership: "", protocol: "" },
        known: Some(known),
        roster: None,
        pasts,
        uptime: Duration::ZERO,
        notices: Vec::new(),
    });
    from.call(to.identity.node, &mut to, NodeSet::first(3))
}
