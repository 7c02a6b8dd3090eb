//! The program that grades your function. `cargo paxos lab check choose` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run("choose", paxos_labs::Rules { choose: answer::choose, ..paxos_labs::Rules::CORRECT })
}
