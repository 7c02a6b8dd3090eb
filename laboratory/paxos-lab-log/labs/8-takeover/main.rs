//! The program that grades your answer. `cargo paxos lab check takeover` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run_log("takeover", paxos_lab_log::Rules::correct().takeover(answer::take_over))
}
