//! The program that grades your function. `cargo paxos lab check vote` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run("vote", paxos_labs::Rules { accept: answer::accept, ..paxos_labs::Rules::CORRECT })
}
