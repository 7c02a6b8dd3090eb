//! Tests what a node concludes when its outgoing connection is rejected, either by a peer or by a program that doesn't
//! hold the key.

use std::{
    pin::pin,
    sync::OnceLock,
    task::{Context, Wake, Waker},
};

use paxos_host::peers::OWN_PEERS_ONLY_PERIOD;

use super::*;
use crate::{KnownNodes, Origin, Roster, link::Admission};

/// The reason with which a peer rejects a node that is no longer a member.
const REMOVED_MESSAGE: &str = "n2 was removed from the cluster";

/// Returns the context for a node whose cluster supports membership changes.
fn context_with_roster(node: u8, key: Option<&Key>) -> NodeContext {
    let roster = Roster::new(NodeId(node), [(NodeId(node), "here:1".parse().unwrap())].into());
    NodeContext { roster: Some(roster), ..node_context(node, key) }
}

/// Makes n2 connect to n1 at `address`, which must fail. Returns whether n2 now believes that it has been removed.
async fn believes_it_was_removed(key: Option<&Key>, address: SocketAddr) -> bool {
    let link = link_to_n1(context_with_roster(2, key), address.into(), WAIT_LIMIT);
    assert!(link.connect().await.is_err());
    link.context.roster.unwrap().is_removed()
}

/// Spawns a server that rejects every `Hello` with `reason`. Returns its address and the versions of the `Hello`s that
/// it receives.
async fn spawn_rejecting_server(reason: &'static str) -> (SocketAddr, Arc<Mutex<Vec<u8>>>) {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();
    let versions = Arc::new(Mutex::new(Vec::new()));

    let recorded_versions = Arc::clone(&versions);
    tokio::spawn(async move {
        while let Ok((stream, _)) = socket.accept().await {
            let mut caller = Channel::new(stream);
            let hello = caller.read_payload().await.unwrap();
            recorded_versions.lock().unwrap().push(hello[0]); // a `Hello` starts with its version
            caller.reject(reason).await;
        }
    });
    (address, versions)
}

/// Spawns a proxy that relays one handshake to the node at `target`, but replaces the last message with `forged`.
/// Returns the proxy's address.
async fn spawn_forging_proxy(target: SocketAddr, forged: Vec<u8>) -> SocketAddr {
    let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = socket.local_addr().unwrap();

    tokio::spawn(async move {
        let mut caller = Channel::new(socket.accept().await.unwrap().0);
        let mut node = Channel::new(TcpStream::connect(target).await.unwrap());

        // Relay the `Hello` and the challenge, then reply to the caller's proof with the forgery.
        node.stream.write_all(&frame_of(&caller.read_payload().await.unwrap())).await.unwrap();
        caller.stream.write_all(&frame_of(&node.read_payload().await.unwrap())).await.unwrap();
        caller.read_payload().await.unwrap();
        caller.send_and_shut_down(&forged).await;
    });
    address
}

/// Wraps `payload` in a frame without an authentication tag.
fn frame_of(payload: &[u8]) -> Vec<u8> {
    let mut outbound = Outbound::new(Authenticator::disabled());
    outbound.push_frame(payload);
    outbound.unwritten().to_vec()
}

#[tokio::test]
async fn a_node_learns_of_its_removal_with_or_without_a_key() {
    for key in [None, Some(Key::generate().unwrap())] {
        let n1 = context_with_roster(1, key.as_ref());
        n1.roster.as_ref().unwrap().change([], NodeSet::only(NodeId(2)));
        let (listener, _) = new_listener(n1, 1000);
        let address = spawn_listener(&listener).await;
        assert!(believes_it_was_removed(key.as_ref(), address).await);
    }
}

/// n1 is dead, and its address now belongs to another cluster that once removed its own n2.
#[tokio::test]
async fn a_joining_node_initially_calls_only_live_members() {
    let directory = tempfile::tempdir().unwrap();
    let (address, hello_versions) = spawn_rejecting_server(REMOVED_MESSAGE).await;
    let known_nodes = KnownNodes::open(&directory, NodeId(2), Origin::Lost).unwrap();
    let context = context_with_roster(2, None);
    context.roster.as_ref().unwrap().call_first(NodeSet::only(NodeId(3)));
    let mut link = link_to_n1(NodeContext { known_nodes: Some(known_nodes), ..context }, address.into(), WAIT_LIMIT);

    // Move the node's start time to simulate a node that has just started, and one whose waiting period is over.
    for (opened_at, has_just_started) in
        [(Instant::now() + 1_000 * OWN_PEERS_ONLY_PERIOD, true), (Instant::now() - OWN_PEERS_ONLY_PERIOD, false)]
    {
        link.context.known_nodes.as_mut().unwrap().opened_at = opened_at;
        assert!(link.connect().await.is_err());
        assert_eq!(hello_versions.lock().unwrap().is_empty(), has_just_started);
    }
}

#[tokio::test]
async fn a_program_without_the_key_cannot_remove_a_node() {
    let key = Key::generate().unwrap();
    let (address, _) = spawn_rejecting_server(REMOVED_MESSAGE).await;
    assert!(!believes_it_was_removed(Some(&key), address).await);

    // A proxy can borrow a real node's proof, but it can't authenticate the admission that follows.
    let rejection = Admission::Err(REMOVED_MESSAGE.into());
    for forged in
        [to_frame(&rejection), to_frame(&(&rejection, [0_u8; 32])), to_frame(&Admission::Ok(()))].map(Result::unwrap)
    {
        for node in 1..=3 {
            let (listener, _) = new_listener(context_with_roster(node, Some(&key)), 1000);
            let address = spawn_listener(&listener).await;
            assert!(
                !believes_it_was_removed(Some(&key), spawn_forging_proxy(address, forged.clone()).await).await,
                "with the proof of n{node}"
            );
        }
    }
}

/// A rejection that anyone can send must not make a node retry with an older handshake, which has fewer checks.
#[tokio::test]
async fn a_rejection_of_the_version_causes_no_downgrade() {
    let key = Key::generate().unwrap();
    let (address, versions) = spawn_rejecting_server("it speaks version 8 of the protocol, this node speaks 7").await;

    assert!(link_to_n1(node_context(2, Some(&key)), address.into(), WAIT_LIMIT).connect().await.is_err());
    assert!(matches!(connect_client(address, Some(&key)).await, Err(ClientError::Refused(_))));
    assert_eq!(*versions.lock().unwrap(), [8, 8]);
}

#[test]
fn a_rejection_wakes_the_links_but_replying_to_a_hello_does_not() {
    /// A waker that records whether it has been woken.
    struct WakeFlag(OnceLock<()>);
    impl Wake for WakeFlag {
        fn wake(self: Arc<Self>) {
            self.0.get_or_init(|| ());
        }
    }

    let context = context_with_roster(2, None);
    let flag = Arc::new(WakeFlag(OnceLock::new()));
    let mut disconnection = pin!(context.wait_for_removal(NodeId(1)));
    assert!(disconnection.as_mut().poll(&mut Context::from_waker(&Waker::from(Arc::clone(&flag)))).is_pending());

    context.read_state(|handshake| handshake.reply(None));
    assert_eq!(flag.0.get(), None);

    context.update_state(|handshake| handshake.on_rejected(NodeId(1), REMOVED_MESSAGE));
    assert_eq!(flag.0.get(), Some(&()));
}
