//! A test of a leader with a lease, and a peer without leases.

use super::*;

/// The peer does not wait with its votes. So its messages must not confirm a lease that the leader has begun before.
#[tokio::test]
async fn the_messages_of_a_peer_without_leases_wait_until_all_leases_have_ended() {
    let (directory, wait) = (tempfile::tempdir().unwrap(), Duration::from_millis(200));
    let leases = Leases::open(&directory, wait, Duration::ZERO).unwrap();
    let (listener, inbox) = listener(NodeContext { leases: leases.clone(), ..own(1, None) }, 1 << 20);
    let address = listen(&listener).await.into();
    let begin = Instant::now();
    assert_eq!(leases.wait(), wait);
    let mut arrives = run(link(own(2, None), address, WAIT_LIMIT), &inbox);
    until("the message arrives", || arrives(1)).await;
    assert!(wait <= begin.elapsed(), "{:?}", begin.elapsed());
    assert_eq!(leases.wait(), Duration::ZERO, "now there are no leases");
}
