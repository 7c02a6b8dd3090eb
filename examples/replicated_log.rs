//! A replicated log in which three nodes, one of them the leader, agree on the order of five commands.
//!
//! ```text
//! cargo run --example replicated_log
//! ```
//!
//! Look at three things:
//!
//! - **The election.** A single `Prepare` asks for promises for *all* slots, so a leader needs it only once.
//! - **Each command.** It takes four messages between the three nodes, with no further election.
//! - **How the other nodes learn.** No separate message announces that a value is chosen. That information travels with
//!   the next `Accept` or, after the last command, with the heartbeat.
//!
//! To see a command fail to be chosen, crash n2 and n3 before the last command. Only n1 votes for it, and it is never
//! delivered to any application.

use examples::Cluster;
use paxos_messages::{
    Slot,
    multi::{Entry, Request, Timer},
};
use paxos_multi::Replica;

const COMMANDS: [&str; 5] = ["red", "green", "blue", "cyan", "pink"];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut cluster = Cluster::new(Replica::shipped)?;

    println!("n1's election timer expires. It first checks that the others have no leader either (pre-vote),");
    println!("and then asks them for promises that cover all slots.");
    cluster.hidden_prefixes.clear();
    cluster.fire(1, Timer::Election).settle();
    println!("n1 is now the leader. This one election covers every slot.\n");

    for (slot, command) in COMMANDS.iter().enumerate() {
        let delivered_before = cluster.messages_delivered;
        println!("n1 receives the command {command}.");
        cluster.request(1, Request::Propose(*command)).settle();
        assert_eq!(
            cluster.messages_delivered - delivered_before,
            4,
            "2(N-1): an Accept and a vote for each other node"
        );
        assert_eq!(cluster.node(1).learner().learned(), Slot(slot as u64 + 1));
    }

    println!("\nn1 knows that all five commands are chosen. The others learn about the fifth from the next heartbeat.");
    assert_eq!(cluster.node(2).learner().learned(), Slot(4));
    cluster.fire(1, Timer::Heartbeat).settle();
    assert_all_logs_match(&cluster);

    println!("\nAll three nodes crash and restart from their disks. n1 hadn't yet recorded that pink is chosen, which");
    println!("is safe because no message depends on that record. The other nodes did record it, and even if they");
    println!("hadn't, a quorum would still have its votes for pink on disk.");
    for node in [1, 2, 3] {
        cluster.crash(node);
    }
    for node in [1, 2, 3] {
        cluster.restart(node);
    }

    cluster.hidden_prefixes.extend(examples::FAILURE_DETECTOR_MESSAGES);
    cluster.fire(3, Timer::Election).settle();
    assert_all_logs_match(&cluster);

    println!("\nEven after the restart, all three nodes have the same five commands in the same order.");
    Ok(())
}

/// Checks that all nodes have the same commands in the same slots.
fn assert_all_logs_match(cluster: &Cluster<Replica<&'static str>>) {
    for node in [1, 2, 3] {
        let learner = cluster.node(node).learner();
        for (slot, command) in (0..).map(Slot).zip(COMMANDS) {
            assert_eq!(learner.chosen(slot), Some(&Entry::Command(command)), "n{node}, {slot}");
        }
    }
}
