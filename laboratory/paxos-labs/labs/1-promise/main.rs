//! The program that grades your function. `cargo paxos lab check promise` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run("promise", paxos_labs::Rules { prepare: answer::prepare, ..paxos_labs::Rules::CORRECT })
}
