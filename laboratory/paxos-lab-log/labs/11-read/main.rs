//! The program that grades your answer. `cargo paxos lab check read` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run_log(
        "read",
        paxos_lab_log::Rules::correct().read(Default::default(), answer::on_read, answer::on_confirm),
    )
}
