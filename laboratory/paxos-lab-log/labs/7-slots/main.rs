//! The program that grades your answer. `cargo paxos lab check slots` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run_log(
        "slots",
        paxos_lab_log::Rules::correct().slots(Default::default(), answer::prepare, answer::accept),
    )
}
