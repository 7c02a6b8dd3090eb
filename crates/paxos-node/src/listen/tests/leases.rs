//! Tests how a leader with a lease treats a peer that has leases disabled.

use super::*;

/// The peer doesn't withhold its votes, so its messages must not confirm a lease that started before it connected.
#[tokio::test]
async fn messages_from_a_peer_without_leases_wait_until_all_leases_expire() {
    let directory = tempfile::tempdir().unwrap();
    let lease_duration = Duration::from_millis(200);
    let leases = Leases::open(&directory, lease_duration, Duration::ZERO).unwrap();
    let (listener, inbox) = new_listener(NodeContext { leases: leases.clone(), ..node_context(1, None) }, 1 << 20);
    let address = spawn_listener(&listener).await.into();

    let start = Instant::now();
    assert_eq!(leases.wait(), lease_duration); // starts a lease and returns its duration
    let mut try_deliver = spawn_link(link_to_n1(node_context(2, None), address, WAIT_LIMIT), &inbox);
    wait_until("the message arrives", || try_deliver(1)).await;

    assert!(start.elapsed() >= lease_duration, "{:?}", start.elapsed());
    assert_eq!(leases.wait(), Duration::ZERO, "now there are no leases");
}
