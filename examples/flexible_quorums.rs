//! Shows the benefits and the cost of letting two out of five nodes choose a value.
//!
//! ```text
//! cargo run --example flexible_quorums
//! ```
//!
//! Every quorum that elects a leader must overlap every quorum that chooses a value. If two of five nodes can choose,
//! an election therefore requires four. The example runs the same events in such a cluster and in one that uses
//! majorities. In the first situation, there is a leader but three nodes are unreachable. In the second, two nodes are
//! down, including the leader. Each cluster is unavailable in one of the two situations.
//!
//! To see why three nodes aren't enough for an election here, set `ELECTION_QUORUM_SIZE` to 3. The program exits with
//! an error that lists two quorums with no node in common.

use examples::Cluster;
use paxos_messages::{
    Slot,
    multi::{Entry, Message, Request, Timer},
};
use paxos_multi::Replica;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Happening, Loopback, Packet, Setting, World};

/// The number of nodes required for an election when two nodes can choose a value.
const ELECTION_QUORUM_SIZE: u8 = 4;
/// The number of commands to measure. A node that is catching up must be able to receive all of them in one reply.
const COMMAND_COUNT: usize = 60;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let members = NodeSet::first(5);
    let flexible = Quorums::flexible(members, ELECTION_QUORUM_SIZE, 2)?;
    let majority = Quorums::majority(members)?;

    println!("Flexible quorums: 2 of 5 nodes can choose a value, and an election needs 4.");
    let flexible_summary = check_availability(flexible);
    println!("\nMajority quorums: 3 of 5 nodes can choose a value, and an election needs 3.");
    let majority_summary = check_availability(majority);
    println!("\nFlexible quorums: {flexible_summary}\nMajority quorums: {majority_summary}");

    println!(
        "\nMessages for {COMMAND_COUNT} commands, excluding heartbeats (a thrifty leader asks only one quorum to vote):"
    );
    for (quorum_size, quorums) in [(3, majority), (2, flexible)] {
        for (thrifty, label) in [(false, "leader asks all nodes:"), (true, "thrifty leader:")] {
            let (voting, catch_up) = count_messages(quorums, thrifty);
            println!("    quorum of {quorum_size}, {label:<22} {voting:>3} for voting, {catch_up:>3} for catching up");
        }
    }
    Ok(())
}

/// Checks whether a leader can get a command chosen while three nodes are unreachable, and whether three nodes can
/// elect a new leader. Returns the result as a sentence.
fn check_availability(quorums: Quorums) -> String {
    let mut cluster = Cluster::with_quorums(quorums, Replica::shipped);
    cluster.hidden_prefixes.extend(["Prepare", "Promise"]);
    cluster.request(1, Request::Campaign).settle();

    println!("n3, n4 and n5 become unreachable, and n1 proposes blue.");
    for node in 3..=5 {
        cluster.isolate(node);
    }
    cluster.request(1, Request::Propose("blue")).settle();
    let is_chosen = cluster.node(1).learner().chosen(Slot(0)) == Some(&Entry::Command("blue"));

    println!("The partition heals, and the other nodes catch up.");
    cluster.heal();
    for _ in 0..2 {
        cluster.fire(1, Timer::Heartbeat).settle(); // the leader retransmits the lost messages
    }

    println!("n1 and n2 crash, and n3 starts an election among the remaining three nodes.");
    cluster.crash(1);
    cluster.crash(2);
    cluster.request(3, Request::Campaign).settle();
    let is_elected = cluster.node(3).serves();

    if !is_elected {
        println!("Three nodes aren't enough for an election. n2 restarts, and n3 tries again.");
        cluster.restart(2);
        cluster.request(3, Request::Campaign).settle();
    }

    let leader = cluster.node(3);
    assert!(leader.serves() && leader.learner().chosen(Slot(0)) == Some(&Entry::Command("blue")), "no command is lost");

    format!(
        "blue is {} with three nodes unreachable, and {} is elected with two nodes down.",
        if is_chosen { "chosen" } else { "not chosen" },
        if is_elected { "n3" } else { "no leader" },
    )
}

/// Counts the messages needed to get the commands chosen, and the further messages needed for all nodes to learn them.
/// Heartbeats are excluded, because the leader sends them anyway.
fn count_messages(quorums: Quorums, thrifty: bool) -> (usize, usize) {
    let setting = Setting { disk: Disk::AtOnce, loopback: Loopback::AtOnce, quorums };
    let make_replica = |id| Replica::shipped(id, quorums).thrifty(thrifty);
    let mut world = World::new(setting, make_replica);
    let leader = NodeId(1);

    // Applies a choice, delivers all the resulting messages, and returns how many of them count towards the total.
    let mut apply_and_count = |choice| {
        let mut message_count = 0;
        let mut count_message = |happening: Happening<'_, Replica<usize>>| {
            if let Happening::Delivered(Packet { from, to, message }) = happening {
                let is_heartbeat = matches!(message, Message::Heartbeat { .. } | Message::Alive { .. });
                message_count += usize::from(from != to && !is_heartbeat);
            }
        };
        world.apply(&choice, &mut count_message);
        world.stabilize(&mut count_message);
        message_count
    };

    apply_and_count(Choice::Request(leader, Request::Campaign));
    apply_and_count(Choice::Request(leader, Request::Propose(0))); // a thrifty leader finds out which nodes reply
    apply_and_count(Choice::Fire(leader, Timer::Heartbeat));

    let voting_messages =
        (1..=COMMAND_COUNT).map(|command| apply_and_count(Choice::Request(leader, Request::Propose(command)))).sum();
    let catch_up_messages = apply_and_count(Choice::Fire(leader, Timer::Heartbeat));
    assert!(quorums.members().iter().all(|id| world.process(id).learner().learned() == Slot(COMMAND_COUNT as u64 + 1)));
    (voting_messages, catch_up_messages)
}
