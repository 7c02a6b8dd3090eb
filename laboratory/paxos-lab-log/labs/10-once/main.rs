//! The program that grades your answer. `cargo paxos lab check once` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run_log(
        "once",
        paxos_lab_log::Rules::correct().once(Default::default(), answer::apply, answer::snapshot),
    )
}
