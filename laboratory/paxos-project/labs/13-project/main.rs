//! The program that grades your answer. `cargo paxos lab check project` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_project::main(paxos_project::Design::of::<answer::Replica>())
}
