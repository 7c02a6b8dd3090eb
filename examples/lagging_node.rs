//! A node that has missed some slots catches up, twice. The first time it receives the individual slots. The second
//! time it receives a snapshot, because the slots have been deleted.
//!
//! ```text
//! cargo run --example lagging_node
//! ```
//!
//! Notice how n3 finds out that it is behind. The heartbeat reports how far the log is chosen, and n3 hasn't learned
//! all of those slots. It requests them with `Fetch` and gets `Learn` messages in reply. These carry no ballot and need
//! no votes, because the values are already chosen. The second time, the other nodes have replaced the slots with a
//! snapshot of their state, so they send the snapshot instead.
//!
//! To keep the slots available for n3, set `RETAINED_SLOTS` to 100. The last assertion then fails, because n3 receives
//! `Learn` messages.

use examples::Cluster;
use paxos_messages::{
    Slot,
    multi::{Request, Timer},
};
use paxos_multi::{Options, Replica};

/// After a snapshot, a node keeps this many of the older slots for members that have not learned them.
const RETAINED_SLOTS: u64 = 0;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let options = Options { retain: RETAINED_SLOTS, ..Options::default() };
    let mut cluster = Cluster::new(|id, quorums| Replica::new(id, quorums, options))?;

    println!("n1 is elected. n3 is then cut off, and three commands are chosen without it.");
    cluster.fire(1, Timer::Election).settle();
    cluster.isolate(3);
    for command in ["red", "green", "blue"] {
        cluster.request(1, Request::Propose(command)).settle();
    }
    let learned = |cluster: &Cluster<Replica<_>>, node| cluster.node(node).learner().learned();
    assert_eq!((learned(&cluster, 1), learned(&cluster, 3)), (Slot(3), Slot(0)));

    println!("\nn3 reconnects. The next heartbeat tells it that three slots are chosen, so it fetches them.");
    cluster.heal();
    cluster.hidden_prefixes.retain(|prefix| *prefix != "Heartbeat");
    cluster.fire(1, Timer::Heartbeat).settle();
    assert_eq!(learned(&cluster, 3), Slot(3));

    println!("\nn3 is cut off again while three more commands are chosen. n1 and n2 then take snapshots.");
    cluster.isolate(3);
    for command in ["cyan", "pink", "gold"] {
        cluster.request(1, Request::Propose(command)).settle();
    }
    cluster.fire(1, Timer::Heartbeat).settle();

    for node in [1, 2] {
        let state = b"six colours up to gold"[..].into(); // the log treats the application's state as opaque bytes
        cluster.request(node, Request::Compact { upto: Slot(6), state });
        let first_slot = cluster.node(node).learner().first();
        println!("    n{node} has discarded the slots below {first_slot}");
    }

    println!("\nn3 reconnects and asks for slots that the others have discarded, so it receives a snapshot instead.");
    cluster.heal();
    cluster.fire(1, Timer::Heartbeat).settle();
    cluster.fire(1, Timer::Heartbeat).settle(); // n3 asks again only after a whole interval without a reply
    assert_eq!(learned(&cluster, 3), Slot(6));

    println!("\nn3 has caught up and learns the next command in the usual way.");
    cluster.request(1, Request::Propose("grey")).settle();
    cluster.fire(1, Timer::Heartbeat).settle();
    assert_eq!(learned(&cluster, 3), Slot(7));
    let learner = cluster.node(3).learner();
    assert_eq!(learner.first(), Slot(6), "the earlier slots came in a snapshot");
    println!("\nn3 has learned seven slots: three by fetching them, three from a snapshot and one in the usual way.");
    Ok(())
}
