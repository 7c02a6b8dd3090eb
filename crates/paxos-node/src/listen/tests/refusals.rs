//! Tests of what a node believes when its call is refused, by a peer or by a program without the key.

use std::{
    pin::pin,
    sync::OnceLock,
    task::{Context, Wake, Waker},
};

use paxos_codec::decode;
use paxos_host::peers::OWN_PEERS_ONLY;

use super::*;
use crate::{KnownNodes, Origin, Roster, link::Admission};

const REMOVED: &str = "n2 was removed from the cluster";
const OLDER: &str = "it speaks version 8 of the protocol, this node speaks 7";

fn changing(node: u8, key: Option<&Key>) -> NodeContext {
    let roster = Roster::new(NodeId(node), [(NodeId(node), "here:1".parse().unwrap())].into());
    NodeContext { roster: Some(roster), ..own(node, key) }
}

/// Lets n2 call n1 at `address`, which must fail. Returns whether n2 believes that it was removed.
async fn believes(key: Option<&Key>, address: SocketAddr) -> bool {
    let link = link(changing(2, key), address.into(), WAIT_LIMIT);
    assert!(link.connect().await.is_err());
    link.context.roster.unwrap().is_removed()
}

/// Refuses each hello for this reason. Also returns the versions of the hellos.
async fn refusing(reason: &'static str) -> (SocketAddr, Arc<Mutex<Vec<u8>>>) {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (address, versions) = (socket.local_addr().unwrap(), Arc::new(Mutex::new(Vec::new())));
    let noted = Arc::clone(&versions);
    tokio::spawn(async move {
        while let Ok((stream, _)) = socket.accept().await {
            let mut caller = Channel::new(stream);
            let hello = caller.read_payload().await.unwrap();
            noted.lock().unwrap().push(hello[0]);
            caller.reject(reason).await;
        }
    });
    (address, versions)
}

/// Passes one handshake on to the node at `to`, and replaces its last message by `forged`.
async fn relaying(to: SocketAddr, forged: Vec<u8>) -> SocketAddr {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    tokio::spawn(async move {
        let mut caller = Channel::new(socket.accept().await.unwrap().0);
        let mut node = Channel::new(TcpStream::connect(to).await.unwrap());
        node.stream.write_all(&frame_of(&caller.read_payload().await.unwrap())).await.unwrap();
        caller.stream.write_all(&frame_of(&node.read_payload().await.unwrap())).await.unwrap();
        caller.read_payload().await.unwrap();
        caller.send_and_shut_down(&forged).await;
    });
    address
}

fn frame_of(payload: &[u8]) -> Vec<u8> {
    let mut out = Outbound::new(Authenticator::disabled());
    out.push_frame(payload);
    out.unwritten().to_vec()
}

#[tokio::test]
async fn a_removed_node_learns_it_with_and_without_a_key() {
    for key in [None, Some(Key::generate().unwrap())] {
        let first = changing(1, key.as_ref());
        first.roster.as_ref().unwrap().change([], NodeSet::only(NodeId(2)));
        assert!(believes(key.as_ref(), listen(&listener(first, 1000).0).await).await);
    }
}

/// Another cluster has the address of the dead n1, and has once removed a node n2.
#[tokio::test]
async fn a_node_that_joins_first_calls_the_members_that_are_alive() {
    let (data, (address, hellos)) = (tempfile::tempdir().unwrap(), refusing(REMOVED).await);
    let (known, own) = (KnownNodes::open(&data, NodeId(2), Origin::Lost).unwrap(), changing(2, None));
    own.roster.as_ref().unwrap().call_first(NodeSet::only(NodeId(3)));
    let mut link = link(NodeContext { known_nodes: Some(known), ..own }, address.into(), WAIT_LIMIT);
    for (opened, has_just_started) in
        [(Instant::now() + 1_000 * OWN_PEERS_ONLY, true), (Instant::now() - OWN_PEERS_ONLY, false)]
    {
        link.context.known_nodes.as_mut().unwrap().opened = opened;
        assert!(link.connect().await.is_err());
        assert_eq!(hellos.lock().unwrap().is_empty(), has_just_started);
    }
}

#[tokio::test]
async fn a_program_without_the_key_cannot_remove_a_node() {
    let key = Key::generate().unwrap();
    assert!(!believes(Some(&key), refusing(REMOVED).await.0).await);
    let refusal = Admission::Err(REMOVED.into());
    for forged in
        [to_frame(&refusal), to_frame(&(&refusal, [0_u8; 32])), to_frame(&Admission::Ok(()))].map(Result::unwrap)
    {
        for node in 1..=3 {
            let address = listen(&listener(changing(node, Some(&key)), 1000).0).await;
            assert!(!believes(Some(&key), relaying(address, forged.clone()).await).await, "with the proof of n{node}");
        }
    }
}

/// An earlier version does not send field 4, so no admission has a proof.
#[tokio::test]
async fn a_refusal_between_versions_counts_only_from_the_expected_peer() {
    let key = Key::generate().unwrap();
    for node in [1, 3] {
        let address = listen(&listener(own(node, Some(&key)), 1000).0).await;
        let address = relaying(address, to_frame(&Admission::Err(REMOVED.into())).unwrap()).await;
        let Identity { node: id, membership, protocol, .. } = own(2, None).identity;
        let role = Role::Peer { id, to: NodeId(1), membership, protocol };
        let caller = CallerHandshake::new("test", Some(&key), role, Some(decode(&[0; 8]).unwrap())).unwrap();
        let error =
            Channel::new(TcpStream::connect(address).await.unwrap()).initiate_handshake(&caller).await.unwrap_err();
        assert_eq!(error.to_string(), REMOVED);
        assert_eq!(matches!(error, ReadError::RejectedByPeer(_)), node == 1);
    }
}

#[tokio::test]
async fn version_7_is_tried_only_for_a_peer_that_may_have_it() {
    let (key, directories) = (Key::generate().unwrap(), [(); 2].map(|()| tempfile::tempdir().unwrap()));
    let start = |node: u8| {
        let known = KnownNodes::open(&directories[usize::from(node) - 1], NodeId(node), Origin::NewCluster).unwrap();
        NodeContext { known_nodes: Some(known), ..own(node, Some(&key)) }
    };
    let tried = async |own: &NodeContext| {
        let (address, versions) = refusing(OLDER).await;
        assert!(link(own.clone(), address.into(), WAIT_LIMIT).connect().await.is_err());
        versions.lock().unwrap().clone()
    };
    let first = listen(&listener(start(1), 1000).0).await;
    for second in [start(2), own(2, Some(&key))] {
        assert_eq!(tried(&second).await, [8, 7]);
        assert!(link(second.clone(), first.into(), WAIT_LIMIT).connect().await.is_ok());
        assert_eq!(tried(&second).await, [8]);
    }
    let second = start(2);
    assert_eq!(tried(&second).await, [8], "also after a restart");
    // The operator has returned n1 to version 7, and n1 calls.
    let (second_listens, _inbox) = listener_with(second.clone(), 1000, |it| it.peers = NodeSet::only(NodeId(1)));
    let Identity { node: id, membership, protocol, .. } = own(1, None).identity;
    let caller =
        CallerHandshake::new("test", Some(&key), Role::Peer { id, to: NodeId(2), membership, protocol }, None).unwrap();
    Channel::new(TcpStream::connect(listen(&second_listens).await).await.unwrap())
        .initiate_handshake(&caller)
        .await
        .unwrap();
    assert_eq!(tried(&second).await, [8, 7]);
}

#[test]
fn a_refusal_wakes_the_links_but_an_answer_does_not() {
    struct Alarm(OnceLock<()>);
    impl Wake for Alarm {
        fn wake(self: Arc<Self>) {
            self.0.get_or_init(|| ());
        }
    }
    let own = changing(2, None);
    let alarm = Arc::new(Alarm(OnceLock::new()));
    let mut link = pin!(own.wait_until_must_disconnect(NodeId(1)));
    assert!(link.as_mut().poll(&mut Context::from_waker(&Waker::from(Arc::clone(&alarm)))).is_pending());
    own.read_state(|handshake| handshake.answer(None));
    assert_eq!(alarm.0.get(), None);
    own.update_state(|handshake| handshake.refused(NodeId(1), REMOVED));
    assert_eq!(alarm.0.get(), Some(&()));
}
