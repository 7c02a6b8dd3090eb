//! A replicated register with no log and no leader (CASPaxos). Any node can change it, and each change is applied to
//! the most recently chosen value.
//!
//! ```text
//! cargo run --example cas_register
//! ```
//!
//! The first change at n1 takes two round trips, one to read the old value and one to write the new one. Along with its
//! vote, each acceptor also promises n1's next ballot, so the second change takes only one round trip. n2 then changes
//! the register without involving n1, which leaves n1's cached value out of date. Finally, the register is deleted and
//! all nodes remove it.
//!
//! To see a change get lost, replace `>` with `<` in the `on_promise` function of `crates/paxos-cas/src/round.rs` and
//! run the example again. The proposer now ignores all the votes that the promises report, and an invariant fails when
//! n1 continues.

use examples::Cluster;
use paxos_cas::{Edit, JUDGED, Replica, Request};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut cluster = Cluster::new(Replica::<char, Edit, Vec<Edit>>::new)?;
    // `JUDGED` is the key `x`.
    let change_request = |text: &str| text.parse().map(|edit| Request::Change(JUDGED, edit));

    println!("n1 changes the register x twice.");
    cluster.request(1, change_request("put red")?).settle();
    let first_change_messages = cluster.messages_delivered;
    println!();
    cluster.request(1, change_request("append d")?).settle();
    println!(
        "The first change took {first_change_messages} messages, and the second took only {}.",
        cluster.messages_delivered - first_change_messages
    );

    println!("\nn2 changes x while n1 is cut off. n1's next proposal is based on its outdated cache, so the other");
    println!("nodes refuse it, and n1 retries with a higher ballot.");
    cluster.isolate(1);
    cluster.request(2, change_request("swap redd reddish")?).settle();
    cluster.heal();
    cluster.request(1, change_request("append !")?).settle();

    println!(
        "\nn3 deletes x, which leaves an empty register on each node. Removing those needs a reply from every node."
    );
    cluster.request(3, change_request("delete")?).settle();
    cluster.request(3, Request::Collect(JUDGED)).settle();
    for node in [1, 2, 3] {
        assert!(cluster.node(node).acceptors().of(&JUDGED).is_none(), "n{node} has removed it");
    }
    println!("No node stores x any more.");
    Ok(())
}
