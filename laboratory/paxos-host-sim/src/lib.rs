//! Simulates the *host*, meaning complete nodes as they are shipped, together with their clients and an operator who
//! makes mistakes. This crate implements the `host` and `host-raft` protocols of `paxos sweep --protocol`.
//!
//! `paxos-sim` runs each protocol in a single cluster whose nodes already know their identities. Here, a node has only
//! its options, its files and some addresses, and any cluster might respond at those addresses. `paxos-host` makes all
//! the decisions, and this crate replaces the threads, sockets and files that act on them.
//!
//! Read the files in this order:
//!
//! - `setup.rs` defines a run, and `checker.rs` contains the checks applied to it.
//! - `operator.rs` drives the run by playing the operator, while the clients in `users.rs` read and write concurrently.
//! - `node.rs` holds a node's state. `lifecycle.rs` starts the node, `discovery.rs` queries its peers, `links.rs`
//!   connects it, `driver.rs` runs its replica (`replica.rs`), and `requests.rs` responds to its clients.
//! - `client.rs` finds the leader, and `tools.rs` implements the operator's commands.
//! - `world.rs` simulates the network, and `clock.rs` provides virtual time.
//! - `mutant.rs` reverts three bug fixes, to test that the simulation finds those bugs.

mod checker;
mod client;
mod clock;
mod discovery;
mod driver;
mod lifecycle;
mod links;
mod mutant;
mod node;
mod operator;
mod replica;
mod requests;
mod setup;
mod text;
mod tools;
mod users;
mod world;

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    rc::Rc,
};

pub use checker::{BEYOND_A_LIMIT, Outcome};
pub use mutant::Mutant;
use paxos_sim::timed::Violation;
pub use setup::{FAULTS, Setup};

/// Simulates one run, until the operator has finished, a check fails or a documented limit is exceeded.
#[must_use]
pub fn simulate(setup: Setup) -> Outcome {
    let world = Rc::new(world::World::new(setup));
    let operator_task = world.clock.spawn(operator::run(Rc::clone(&world)));

    let result = catch_unwind(AssertUnwindSafe(|| {
        while world.clock.is_running(operator_task) && !world.checker.has_verdict() {
            world.clock.step();
        }
    }));

    if let Err(panic) = result {
        // A panic's payload is a `String` or a `&str`, depending on whether its message was formatted.
        let formatted_message = panic.downcast_ref::<String>().map(String::as_str);
        let message = formatted_message.or(panic.downcast_ref::<&str>().copied());
        world.checker.fail(Violation::Panicked(message.unwrap_or("no message").into()));
    }

    world.clock.cancel_all();
    world.checker.take_outcome()
}
