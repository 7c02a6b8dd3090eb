//! The program that grades your function. `cargo paxos lab check count` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run("count", paxos_labs::Rules { count: answer::count, ..paxos_labs::Rules::CORRECT })
}
