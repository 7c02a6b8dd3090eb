//! Compares Fast Paxos with Basic Paxos in three situations. All messages in flight arrive together, which counts as
//! one message delay.
//!
//! ```text
//! cargo run --example fast_collision
//! ```
//!
//! 1. Only n2 proposes a value. It asks for votes immediately and knows the result as soon as they arrive, after two
//!    delays. Basic Paxos takes four.
//! 2. n2 and n3 propose different values concurrently. Neither value gets the votes of all three nodes, so the
//!    coordinator proposes one of them in the next ballot, b0.1.
//! 3. One of the three nodes is down. Basic Paxos is unaffected, but Fast Paxos has to wait for a proposer's timer to
//!    fire.
//!
//! To see why the coordinator is needed, remove the loop from `on_fast_accept` in `crates/paxos-fast/src/replica.rs`
//! and run the example again. Each vote now goes only to the node that requested it. This makes no difference with one
//! proposer, but with two the second assertion fails, because no node sees the votes for both values.

use std::{fmt::Display, hash::Hash};

use paxos_messages::{
    Observed,
    single::{Output, Request, Timer},
};
use paxos_process::{NodeId, NodeSet, Process};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, Disk, Happening, Invariant, Loopback, Packet, Setting, World};

/// The nodes that propose a value, each with its value.
type Proposals<'a> = &'a [(u8, &'static str)];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let fast_quorums = Quorums::fast(NodeSet::first(3))?;
    let majority = Quorums::majority(NodeSet::first(3))?;
    let fast_delays = |proposals: Proposals<'_>, crashed_node| {
        count_delays(fast_quorums, |id| paxos_fast::Replica::new(id, fast_quorums), proposals, crashed_node, true)
    };
    let basic_delays = |proposals: Proposals<'_>, crashed_node| {
        count_delays(majority, |id| paxos_basic::Replica::new(id, majority), proposals, crashed_node, false)
    };
    let one_proposer = [(2, "red")];
    let two_proposers = [(2, "red"), (3, "blue")];

    println!("Fast Paxos with one proposer: n2 proposes red.");
    assert_eq!((fast_delays(&one_proposer, None), basic_delays(&one_proposer, None)), (Some(2), Some(4)));
    println!("n2 learns the result after 2 message delays. Basic Paxos takes 4.");

    println!("\nA collision: n2 proposes red and n3 proposes blue at the same time.");
    assert_eq!((fast_delays(&two_proposers, None), basic_delays(&two_proposers, None)), (Some(4), Some(5)));
    println!("n2 learns the result after 4 message delays. Basic Paxos takes 5.");

    println!("\nA failed node: n2 proposes red while n3 is down.");
    assert_eq!((fast_delays(&one_proposer, Some(3)), basic_delays(&one_proposer, Some(3))), (None, Some(4)));
    println!("Two votes aren't a fast quorum, so n2 has to wait for its timer and then ask for promises.");
    println!("Basic Paxos is unaffected and still takes 4 message delays.");
    Ok(())
}

/// Returns the number of message delays until the first node in `proposals` learns the chosen value, or `None` if it
/// still hasn't learned it when no more messages can arrive.
fn count_delays<P>(
    quorums: Quorums,
    make_replica: impl Fn(NodeId) -> P,
    proposals: Proposals<'_>,
    crashed_node: Option<u8>,
    verbose: bool,
) -> Option<u32>
where
    P: Observed<Message: Display> + Clone + Hash,
    P: Process<Timer = Timer, Request = Request<&'static str>, Output = Output<&'static str>>,
{
    let setting = Setting { quorums, disk: Disk::AtOnce, loopback: Loopback::AtOnce };
    let mut world = World::new(setting, make_replica);
    let mut has_learned = false;

    if let Some(id) = crashed_node {
        world.apply(&Choice::Crash(NodeId(id)), &mut ());
    }
    for (id, value) in proposals {
        world.apply(&Choice::Request(NodeId(*id), Request::Propose(value)), &mut ());
    }

    for delay in 1.. {
        // Messages sent from now on arrive after the next delay.
        let arriving: Vec<Packet<P::Message>> =
            world.network().iter().filter(|packet| world.is_up(packet.to)).cloned().collect();
        if arriving.is_empty() {
            break;
        }

        for packet in arriving {
            if verbose {
                let Packet { from, to, message } = &packet;
                println!("    delay {delay}  {:<8} {from} → {to}  {message}", P::phase(message).name());
            }
            let index =
                world.network().iter().position(|in_flight| *in_flight == packet).expect("the message is in flight");
            world.apply(&Choice::Deliver(index), &mut |happening: Happening<'_, P>| {
                has_learned |= matches!(happening, Happening::Told(id, _) if id.0 == proposals[0].0);
            });
        }

        assert_eq!(world.violated(&Invariant::ALL), None);
        if has_learned {
            return Some(delay);
        }
    }
    None
}
