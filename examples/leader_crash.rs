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
    cluster.request(1, Request::Propose("red")).settle();

    println!("\nn1 proposes green and blue at once. Both messages for green are lost, and blue reaches only n2.");
    cluster.request(1, Request::Propose("green"));
    cluster.request(1, Request::Propose("blue"));
    cluster.lose(1, 2, "Accept b1.1 s1");
    cluster.lose(1, 3, "Accept b1.1 s1");
    cluster.deliver(1, 2, "Accept b1.1 s2");
    cluster.lose(1, 3, "Accept b1.1 s2");
    println!("n1 and n2 have voted for blue, so it is chosen in s2, which leaves a hole in s1. Then n1 crashes.");
    cluster.crash(1);

    println!("\nWithout heartbeats from n1, n2's election timer expires, followed by n3's.");
    println!("n3 hasn't seen either command. It asks n2 for a promise and is elected.");
    cluster.fire(2, Timer::Election).settle();
    cluster.fire(3, Timer::Election);
    for (from, to, prefix) in [(3, 2, "Probe"), (2, 3, "Willing"), (3, 2, "Prepare")] {
        cluster.deliver(from, to, prefix);
    }
    // n2's promise arrives in several pages.
    while cluster.node(3).leads().is_none() {
        cluster.deliver(2, 3, "Promise");
    }

    println!("\nn3 can't serve clients yet, because commands that may already be chosen must come first.");
    assert!(!cluster.node(3).serves());
    cluster.request(3, Request::Propose("pink"));

    println!("\nn3 repairs the log by filling the hole with a no-op and proposing blue again, as n2 reported it.");
    cluster.settle();
    assert!(cluster.node(3).serves());

    println!("\nNow n3 can serve clients, and the client retries pink.");
    cluster.request(3, Request::Propose("pink")).settle();

    println!("\nn1 restarts and still has its vote for green in s1. It replaces that with a vote for the no-op in");
    println!("n3's higher ballot, and learns from n3 that the no-op is chosen.");
    cluster.restart(1);
    cluster.fire(3, Timer::Heartbeat).settle();

    let expected_log = [Entry::Command("red"), Entry::Noop, Entry::Command("blue"), Entry::Command("pink")];
    for node in [1, 2, 3] {
        let learner = cluster.node(node).learner();
        for (slot, entry) in (0..).map(Slot).zip(&expected_log) {
            assert_eq!(learner.chosen(slot), Some(entry), "n{node}, {slot}");
        }
    }
    println!("\nAll three nodes have the same log: red, no-op, blue, pink.");
    println!("The command green was never chosen, and no node ever reported it as chosen.");
    Ok(())
}
