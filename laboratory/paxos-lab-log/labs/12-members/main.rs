//! The program that grades your answer. `cargo paxos lab check members` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run_log("members", paxos_lab_log::Rules::correct().members(answer::voters, answer::may_propose))
}
