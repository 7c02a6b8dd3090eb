//! The program that grades one *mutant*, a node with one small change. `main.rs` generates the modules below, in which
//! each change is guarded by a numbered *switch*, and builds them together with this file.
//!
//! Its arguments are the module, the mutant's switch, a seed and the stages to run. It prints the first stage that
//! fails.

// The generated mutants contain unreachable code and redundant parentheses.
#![allow(warnings)]

mod known_multi_paxos;
mod known_raft;
mod multi_paxos;
mod raft;

use std::{
    cmp::Ordering,
    env,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
};

use paxos_project::{Design, Judge, Node, NodeSet, Out, Stage};

/// The number of the one mutation that is active.
static SWITCH: AtomicUsize = AtomicUsize::new(0);

fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [module, switch, seed, stages] = &arguments[..] else { panic!("expected four arguments") };
    let design = match module.as_str() {
        "known_multi_paxos" => Design::of::<known_multi_paxos::Replica>(),
        "known_raft" => Design::of::<known_raft::Replica>(),
        "multi_paxos" => Design::of::<multi_paxos::Replica>(),
        "raft" => Design::of::<raft::Replica>(),
        _ => panic!("there is no module {module}"),
    };

    SWITCH.store(switch.parse().expect("a switch"), Relaxed);
    let judge = Judge::new(design, seed.parse().expect("a seed"));
    for stage in Stage::ALL.into_iter().filter(|stage| stages.contains(&(*stage as u8).to_string())) {
        if let Err(failed) = judge.stage(stage, false, Duration::from_secs(1)) {
            let finder = if failed.saved.contains("moves=") { "search" } else { "episodes" };
            return println!("{} {finder}: {}", stage as u8, failed.mistake);
        }
    }
}

fn is_on(switch: usize) -> bool {
    SWITCH.load(Relaxed) == switch
}

/// Returns `condition`, unless switch `first` forces it to true or the next switch forces it to false.
fn force(first: usize, condition: bool) -> bool {
    is_on(first) || condition && !is_on(first + 1)
}

/// Compares two values using a table of results for less, equal and greater. The switches from `first` on each replace
/// the `original` table with one of the `mutated` ones.
fn compare<T: PartialOrd>(first: usize, original: [bool; 3], mutated: &[[bool; 3]], one: &T, other: &T) -> bool {
    let table = mutated.get(SWITCH.load(Relaxed).wrapping_sub(first)).unwrap_or(&original);
    // An `Ordering` is -1, 0 or 1, so adding 1 gives the index into the table.
    table[(one.partial_cmp(other).unwrap_or(Ordering::Less) as isize + 1) as usize]
}

/// Versions of `min` and `max` with two switches, which always return the first or the second value.
trait Pick: Ord + Copy {
    fn mutant_min(self, first: usize, other: Self) -> Self {
        if is_on(first) {
            self
        } else if is_on(first + 1) {
            other
        } else {
            self.min(other)
        }
    }

    fn mutant_max(self, first: usize, other: Self) -> Self {
        if is_on(first) {
            self
        } else if is_on(first + 1) {
            other
        } else {
            self.max(other)
        }
    }
}

impl Pick for usize {}

/// A version of `send_after_sync` with a switch that skips waiting for the sync.
trait Wait<N: Node> {
    fn mutant_send_after_sync(&mut self, switch: usize, to: NodeSet, message: N::Message);
}

impl<N: Node> Wait<N> for Out<N> {
    fn mutant_send_after_sync(&mut self, switch: usize, to: NodeSet, message: N::Message) {
        if is_on(switch) { self.send(to, message) } else { self.send_after_sync(to, message) }
    }
}
