//! Two nodes both believe that they are the leader, and the log stays safe.
//!
//! ```text
//! cargo run --example two_leaders
//! ```
//!
//! Look at the middle of the run. n1 is cut off and doesn't know that n2 has been elected, so both believe that they
//! are the leader. n1 keeps proposing but gets no votes. Once the partition heals, a single message tells n1 that a
//! higher ballot has been promised, and it steps down. Leader election only makes progress *likely*. The log is *safe*
//! because acceptors keep their promises.
//!
//! To see why the promises are necessary, look at the mutants M13 and L2 (`cargo paxos mutants M13`), in which having
//! two leaders does cause harm.

use examples::Cluster;
use paxos_messages::{
    Slot,
    multi::{Entry, Request, Timer},
};
use paxos_multi::Replica;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut cluster = Cluster::new(Replica::shipped)?;

    println!("n1 is elected. A partition then cuts it off from the others, but n1 doesn't notice.");
    cluster.fire(1, Timer::Election).settle();
    cluster.isolate(1);

    println!("\nn2 and n3 stop receiving heartbeats, and n2 is elected.");
    cluster.fire(3, Timer::Election).settle();
    cluster.fire(2, Timer::Election).settle();

    let leader_ballot = |node| cluster.node(node).leads();
    let old_ballot = leader_ballot(1).expect("n1 leads");
    let new_ballot = leader_ballot(2).expect("n2 leads");
    println!(
        "\nNow two nodes believe that they are the leader: n1 in ballot {old_ballot} and n2 in ballot {new_ballot}."
    );

    println!("They propose different commands for the same slot.");
    cluster.request(1, Request::Propose("red"));
    cluster.request(2, Request::Propose("blue")).settle();
    let learned = |node| cluster.node(node).learner().learned();
    assert_eq!((learned(1), learned(2)), (Slot(0), Slot(1)), "only one of them has a quorum");

    println!("\nThe partition heals, and both leaders send heartbeats. n1 learns of the higher ballot and steps down.");
    cluster.heal();
    cluster.hidden_prefixes.retain(|prefix| *prefix != "Heartbeat");
    cluster.fire(1, Timer::Heartbeat).settle();
    cluster.fire(2, Timer::Heartbeat).settle();
    assert_eq!(cluster.node(1).leads(), None);

    for node in [1, 2, 3] {
        let learner = cluster.node(node).learner();
        assert_eq!(learner.chosen(Slot(0)), Some(&Entry::Command("blue")));
    }
    println!("\nAll three nodes have blue in s0. Only n1 voted for red, and no node ever reported it as chosen.");
    Ok(())
}
