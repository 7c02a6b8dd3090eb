//! A leader crashes and leaves a hole in the log. The next leader repairs the log slot by slot before serving clients.
//!
//! ```text
//! cargo run --example leader_crash
//! ```
//!
//! Look at three slots:
//!
//! - **s0**: all nodes have voted.
//! - **s1**: only the crashed leader has voted. This slot is the hole.
//! - **s2**: the crashed leader and one other node have voted, so s2 is chosen even though s1 isn't. Slots can be
//!   chosen in any order.
//!
//! The next leader knows only about the votes that its own quorum reports. It proposes the value of s2 again in its own
//! ballot and fills s1 with a no-op. Only then can it propose a new command.
//!
//! To get a value in s1 instead of a no-op, deliver `Accept b1.1 s1` from n1 to n3 rather than losing it. The next
//! leader's quorum then reports a vote for s1, and the leader must propose that value again, whether or not it was
//! chosen.

use examples::Cluster;
use paxos_messages::{
    Slot,
    multi::{Entry, Request, Timer},
};
use paxos_multi::Replica;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut cluster = Cluster::new(Replica::shipped)?;
    println!("n1 is elected, and red is chosen in s0.");
    cluster.fire(1, Timer::Election).settle();
    cluster.ask(1, Request::Propose("red")).settle();

    // ANCHOR: hole
    println!("\nn1 proposes two more commands at once. The first is lost on both links. The second reaches n2.");
    cluster.ask(1, Request::Propose("green"));
    cluster.ask(1, Request::Propose("blue"));
    cluster.lose(1, 2, "Accept b1.1 s1");
    cluster.lose(1, 3, "Accept b1.1 s1");
    cluster.deliver(1, 2, "Accept b1.1 s2");
    cluster.lose(1, 3, "Accept b1.1 s2");
    println!("n1 and n2 have voted for blue, so it is chosen in s2. There is a hole in s1. Then n1 crashes.");
    cluster.crash(1);
    // ANCHOR_END: hole

    // ANCHOR: recover
    println!("\nn1 sends no heartbeats. The election timer of n2 fires, and then that of n3.");
    println!("n3 has received neither command. It asks n2 and is elected.");
    cluster.fire(2, Timer::Election).settle();
    cluster.fire(3, Timer::Election);
    for (from, to, text) in [(3, 2, "Probe"), (2, 3, "Willing"), (3, 2, "Prepare")] {
        cluster.deliver(from, to, text);
    }
    // n2's promise arrives in several pages.
    while cluster.node(3).leads().is_none() {
        cluster.deliver(2, 3, "Promise");
    }
    // ANCHOR_END: recover

    // ANCHOR: serve
    println!("\nn3 is elected, but does not serve clients yet: commands that may already be chosen must come first.");
    assert!(!cluster.node(3).serves());
    cluster.ask(3, Request::Propose("pink"));
    println!("\nFirst n3 repairs the log. It proposes the reported value again, and puts a no-op into the hole.");
    cluster.settle();
    assert!(cluster.node(3).serves());
    println!("\nNow n3 serves clients.");
    cluster.ask(3, Request::Propose("pink")).settle();
    // ANCHOR_END: serve

    println!("\nn1 restarts, with its vote for green in s1. It votes for the no-op in the higher ballot.");
    println!("The leader reports that the no-op is chosen.");
    cluster.restart(1);
    cluster.fire(3, Timer::Heartbeat).settle();
    let log = [Entry::Command("red"), Entry::Noop, Entry::Command("blue"), Entry::Command("pink")];
    for node in [1, 2, 3] {
        let learner = cluster.node(node).learner();
        for (slot, entry) in (0..).map(Slot).zip(&log) {
            assert_eq!(learner.chosen(slot), Some(entry), "n{node}, {slot}");
        }
    }
    println!("\nAll three nodes have the same log: red, no-op, blue, pink.");
    println!("green was never chosen, and no node has reported it as chosen.");
    Ok(())
}
