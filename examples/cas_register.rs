//! A register without a log and without a leader. Any node can change it, and each change is applied to the last chosen
//! value.
//!
//! ```text
//! cargo run --example cas_register
//! ```
//!
//! The first change at n1 takes two round trips: one finds the old value, and one writes the new value. With its vote,
//! each acceptor also promises the next ballot of n1. So the second change takes only one round trip. Then n2 changes
//! the register without asking n1, and the value in the cache of n1 is out of date. At the end, the register is
//! deleted, and all nodes remove it.
//!
//! To see how a change is lost, replace the `>` by `<` in the function `promise` of `crates/paxos-cas/src/round.rs`,
//! and run this example again. Now the proposer ignores all votes that the promises report, and an invariant fails when
//! n1 continues.

use examples::Cluster;
use paxos_cas::{Edit, JUDGED, Replica, Request};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut cluster = Cluster::new(Replica::<char, Edit, Vec<Edit>>::new)?;
    let change = |text: &str| text.parse().map(|edit| Request::Change(JUDGED, edit));

    println!("n1 changes x twice.");
    cluster.ask(1, change("put red")?).settle();
    let first = cluster.travelled;
    println!();
    cluster.ask(1, change("append d")?).settle();
    println!("{first} messages for the first change at n1, {} for the second.", cluster.travelled - first);

    // ANCHOR: stale
    println!("\nn1 is cut off while n2 changes x. Then n1 proposes from its cache, and the other nodes refuse.");
    cluster.isolate(1);
    cluster.ask(2, change("swap redd reddish")?).settle();
    cluster.heal();
    cluster.ask(1, change("append !")?).settle();
    // ANCHOR_END: stale

    println!("\nn3 deletes x. Then all nodes remove the register. This needs the answers of all nodes.");
    cluster.ask(3, change("delete")?).settle();
    cluster.ask(3, Request::Collect(JUDGED)).settle();
    for node in [1, 2, 3] {
        assert!(cluster.node(node).acceptors().of(&JUDGED).is_none(), "n{node} has removed it");
    }
    println!("No node stores x any more.");
    Ok(())
}
