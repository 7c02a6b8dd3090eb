//! The program that grades your answer. `cargo paxos lab check project` builds and runs it.

#![forbid(unsafe_code)]

// Your answer doesn't have to use these crates. The imports keep cargo from reporting them as unused.
#[cfg(feature = "rules")]
use paxos_labs as _;
use paxos_small as _;
use serde as _;

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_project::main(paxos_project::Design::of::<answer::Replica>())
}
