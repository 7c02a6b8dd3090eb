//! Simulates the *host*: nodes as they are shipped, their clients, and an operator who makes slips. This is
//! `paxos sweep --protocol host`, and `host-raft`.
//!
//! `paxos-sim` gives each protocol one cluster whose nodes know who they are. Here a node has only its options, its files and
//! addresses at which any cluster can answer. All decisions come from `paxos-host`. This crate replaces the threads, sockets and
//! files that carry them out.
//!
//! Read the files in this order:
//!
//! - `setup.rs` defines a run, and `judge.rs` has what it checks.
//! - `operator.rs` is the story of a run, and `users.rs` has the clients that write and read meanwhile.
//! - `node.rs` has the state of a node. `life.rs` starts it, `links.rs` connects it, `driver.rs` runs its `replica.rs`, and
//!   `answers.rs` answers its clients.
//! - `client.rs` finds the leader, and `tools.rs` has the commands of the operator.
//! - `world.rs` has the network, and `clock.rs` the virtual time.
//! - `mutant.rs` takes back three repairs.

mod answers;
mod client;
mod clock;
mod driver;
mod judge;
mod life;
mod links;
mod mutant;
mod node;
mod operator;
mod replica;
mod setup;
mod tools;
mod users;
mod world;

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    rc::Rc,
};

pub use judge::{BEYOND_A_LIMIT, Outcome};
pub use mutant::Mutant;
use paxos_sim::timed::Violation;
pub use setup::{FAULTS, Setup};

/// Simulates one run.
#[must_use]
pub fn simulate(setup: Setup) -> Outcome {
    let world = Rc::new(world::World::new(setup));
    let operator = world.clock.spawn(operator::work(Rc::clone(&world)));
    let ended = catch_unwind(AssertUnwindSafe(|| {
        while world.clock.runs(operator) && !world.judge.has_decided() {
            world.clock.step();
        }
    }));
    if let Err(panic) = ended {
        let text = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref().copied());
        world.judge.fail(Violation::Panicked(text.unwrap_or("no message").into()));
    }
    world.clock.cancel_all();
    world.judge.outcome()
}
