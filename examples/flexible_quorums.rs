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
//! To see why three nodes aren't enough for an election here, set `ELECT` to 3. The program exits with an error that
//! lists two quorums with no node in common.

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
const ELECT: u8 = 4;
/// The number of commands to measure. A node that is catching up must be able to receive all of them in one reply.
const COMMANDS: usize = 60;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let five = NodeSet::first(5);
    let (flexible, majority) = (Quorums::flexible(five, ELECT, 2)?, Quorums::majority(five)?);
    println!("Flexible quorums: 2 of 5 nodes can choose a value, and an election needs 4.");
    let flexible_tale = who_may_be_away(flexible);
    println!("\nMajority quorums: 3 of 5 nodes can choose a value, and an election needs 3.");
    let majority_tale = who_may_be_away(majority);
    println!("\nFlexible quorums: {flexible_tale}\nMajority quorums: {majority_tale}");

    println!(
        "\nMessages for {COMMANDS} commands, excluding heartbeats (a thrifty leader asks only one quorum to vote):"
    );
    for (choose, quorums) in [(3, majority), (2, flexible)] {
        for (thrifty, asked) in [(false, "leader asks all nodes:"), (true, "thrifty leader:")] {
            let (at_once, later) = messages(quorums, thrifty);
            println!("    quorum of {choose}, {asked:<22} {at_once:>3} for voting, {later:>3} for catching up");
        }
    }
    Ok(())
}

/// Checks whether a leader can get a command chosen while three nodes are unreachable, and whether three nodes can
/// elect a new leader. Returns the result as a sentence.
fn who_may_be_away(quorums: Quorums) -> String {
    let mut cluster = Cluster::of(quorums, Replica::shipped);
    cluster.quiet.extend(["Prepare", "Promise"]);
    cluster.ask(1, Request::Campaign).settle();

    println!("n3, n4 and n5 become unreachable, and n1 proposes blue.");
    (3..=5).for_each(|node| cluster.isolate(node));
    cluster.ask(1, Request::Propose("blue")).settle();
    let chosen = cluster.node(1).learner().chosen(Slot(0)) == Some(&Entry::Command("blue"));

    println!("The partition heals, and the other nodes catch up.");
    cluster.heal();
    for _ in 0..2 {
        cluster.fire(1, Timer::Heartbeat).settle(); // the leader retransmits the lost messages
    }
    println!("n1 and n2 crash, and n3 starts an election among the remaining three nodes.");
    (1..=2).for_each(|node| cluster.crash(node));
    cluster.ask(3, Request::Campaign).settle();
    let elected = cluster.node(3).serves();

    if !elected {
        println!("Three nodes aren't enough for an election. n2 restarts, and n3 tries again.");
        cluster.restart(2);
        cluster.ask(3, Request::Campaign).settle();
    }
    let leader = cluster.node(3);
    assert!(leader.serves() && leader.learner().chosen(Slot(0)) == Some(&Entry::Command("blue")), "no command is lost");
    format!(
        "blue is {} with three nodes unreachable, and {} is elected with two nodes down.",
        if chosen { "chosen" } else { "not chosen" },
        if elected { "n3" } else { "no leader" },
    )
}

/// Counts the messages needed to get the commands chosen, and the further messages needed for all nodes to learn them.
/// Heartbeats are excluded, because the leader sends them anyway.
fn messages(quorums: Quorums, thrifty: bool) -> (usize, usize) {
    let setting = Setting { disk: Disk::AtOnce, loopback: Loopback::AtOnce, quorums };
    let make = |id| Replica::shipped(id, quorums).thrifty(thrifty);
    let (mut world, leader) = (World::new(setting, make), NodeId(1));
    let mut step = |choice| {
        let mut travelled = 0;
        let mut count = |happening: Happening<'_, Replica<usize>>| {
            if let Happening::Delivered(Packet { from, to, message }) = happening {
                let heartbeat = matches!(message, Message::Heartbeat { .. } | Message::Alive { .. });
                travelled += usize::from(from != to && !heartbeat);
            }
        };
        world.apply(&choice, &mut count);
        world.stabilize(&mut count);
        travelled
    };
    step(Choice::Request(leader, Request::Campaign));
    step(Choice::Request(leader, Request::Propose(0))); // a thrifty leader finds out which nodes reply
    step(Choice::Fire(leader, Timer::Heartbeat));
    let at_once = (1..=COMMANDS).map(|command| step(Choice::Request(leader, Request::Propose(command)))).sum();
    let later = step(Choice::Fire(leader, Timer::Heartbeat));
    assert!(quorums.members().iter().all(|id| world.process(id).learner().learned() == Slot(COMMANDS as u64 + 1)));
    (at_once, later)
}
