//! Tests [`KnownNodes`] with real files. The rules themselves are tested in `paxos-host`.
//!
//! A *data ID* is a random number that identifies a node's data directory. A peer that remembers a different ID for a
//! node has proof that the node has lost its data.

use std::time::Duration;

use paxos_host::peers::{Handshake, HandshakeError, Identity, PastTracker};
use paxos_process::NodeSet;
use tempfile::{TempDir, tempdir};

use super::*;

/// A node without data might be new, until a peer proves that it had data before.
#[test]
fn proof_of_data_loss_survives_a_restart() {
    let directory = tempdir().unwrap();
    let is_loss_unproved = || KnownNodes::is_loss_unproved_in(directory.path());
    let open_n2 = |origin| KnownNodes::open(&directory, NodeId(2), origin).unwrap();
    assert!(!is_loss_unproved(), "there is no file");

    // n2 meets an n1 that has never seen it before, so there is no proof.
    connect(&open_n2(Origin::Lost), &new_node(1, Origin::Lost).0).unwrap();
    assert!(is_loss_unproved());
    fs::remove_file(directory.path().join("known-nodes")).unwrap();

    // This n1 remembers an earlier data ID for n2.
    let (n1, _directory) = new_node(1, Origin::NewCluster);
    connect(&n1, &new_node(2, Origin::NewCluster).0).unwrap();
    connect(&open_n2(Origin::Lost), &n1).unwrap();
    assert!(!is_loss_unproved(), "n1 knew earlier data");
    open_n2(Origin::Lost);
    assert!(!is_loss_unproved(), "also if the log is lost again");

    // The proof is also stored if n2 is started as a new member and n1 rejects it.
    fs::remove_file(directory.path().join("known-nodes")).unwrap();
    assert!(connect(&open_n2(Origin::NewCluster), &n1).is_err());
    open_n2(Origin::Lost);
    assert!(!is_loss_unproved(), "n1 has shown this to the new member");
}

#[test]
fn a_new_data_id_is_rejected_until_it_can_be_stored() {
    let (n1, directory) = new_node(1, Origin::NewCluster);
    connect(&n1, &new_node(2, Origin::NewCluster).0).unwrap();
    let old_id = n1.lock().data_ids().data_id_of(NodeId(2));

    // n2 loses its data, and a directory with the temporary file's name keeps n1 from updating its own file.
    let (wiped_n2, _directory) = new_node(2, Origin::Lost);
    let obstacle = directory.path().join("known-nodes.new");
    fs::create_dir(&obstacle).unwrap();
    for _ in 0..2 {
        let reason = "n1 cannot store the new data ID of n2. Check the disk of n1";
        assert_eq!(connect(&wiped_n2, &n1), Err(HandshakeError::Rejected(reason.into())));
    }

    // A node that n1 has never met can still connect.
    assert_eq!(connect(&new_node(3, Origin::NewCluster).0, &n1), Ok(()));

    // Once n1 can write its file again, it accepts n2 and stores the new ID.
    fs::remove_dir(obstacle).unwrap();
    assert_eq!(connect(&wiped_n2, &n1), Ok(()));

    let restarted_n1 = KnownNodes::open(&directory, NodeId(1), Origin::Earlier).unwrap();
    assert_eq!(restarted_n1.lock().data_ids(), n1.lock().data_ids());
    assert_ne!(restarted_n1.lock().data_ids().data_id_of(NodeId(2)), old_id);
}

#[test]
fn data_ids_survive_a_restart() {
    let (n1, directory) = new_node(1, Origin::Lost);
    let reopen = |origin| {
        KnownNodes::open(&directory, NodeId(1), origin).map(|known_nodes| known_nodes.lock().data_ids().to_text())
    };

    connect(&n1, &new_node(2, Origin::Earlier).0).unwrap();
    let stored_text = n1.lock().data_ids().to_text();
    assert!(stored_text.contains("introduced"), "{stored_text}");
    assert_eq!(reopen(Origin::Earlier).unwrap(), stored_text);

    for damaged_contents in [&b"paxos-known-nodes/1\nown 12 new\n"[..], b"\xff\xfe"] {
        fs::write(directory.path().join("known-nodes"), damaged_contents).unwrap();
        assert!(reopen(Origin::Earlier).unwrap_err().to_string().contains("known-nodes is damaged"));
    }

    // The second line of the file holds the node's own data ID.
    assert_ne!(
        reopen(Origin::Lost).unwrap().lines().nth(1),
        stored_text.lines().nth(1),
        "after a loss, the own ID is new"
    );
}

#[test]
fn a_damaged_cluster_id_is_reported_and_can_be_removed() {
    let (n1, directory) = new_node(1, Origin::NewCluster);
    let reopen = || KnownNodes::open(&directory, NodeId(1), Origin::Earlier);
    connect(&n1, &new_node(2, Origin::NewCluster).0).unwrap();

    let file = directory.path().join("cluster-id");
    fs::write(&file, "paxos-cluster-id/1\nn1 12\n").unwrap();
    let error = reopen().err().unwrap();
    assert!(error.to_string().contains("cluster-id is damaged. Remove it"), "{error}");

    fs::remove_file(file).unwrap();
    assert_eq!(reopen().unwrap().lock().cluster_id(), n1.lock().cluster_id());
}

/// Opens the IDs for node `id` in a new temporary directory, which is deleted when the returned [`TempDir`] is dropped.
fn new_node(id: u8, origin: Origin) -> (KnownNodes, TempDir) {
    let directory = tempdir().unwrap();
    (KnownNodes::open(&directory, NodeId(id), origin).unwrap(), directory)
}

/// Runs the handshake for a connection from `caller` to `receiver`, in memory and without sockets.
fn connect(caller: &KnownNodes, receiver: &KnownNodes) -> Result<(), HandshakeError> {
    // A handshake borrows each node's locked IDs and its `PastTracker`, which detects old copies of the data.
    let mut node_states =
        [caller, receiver].map(KnownNodes::lock).map(|ids| (PastTracker::new(ids.directory().node, 0), ids));
    let [mut caller_handshake, mut receiver_handshake] =
        node_states.each_mut().map(|(pasts, ids)| Handshake::<String, _> {
            identity: Identity { node: ids.directory().node, cluster: "", membership: "", protocol: "" },
            known_ids: Some(ids),
            roster: None,
            pasts,
            uptime: Duration::ZERO,
            notices: Vec::new(),
        });
    caller_handshake.connect_in_memory(receiver_handshake.identity.node, &mut receiver_handshake, NodeSet::first(3))
}
