//! The program that grades your answer. `cargo paxos lab check deliver` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run_log("deliver", paxos_lab_log::Rules::correct().deliver(answer::on_mark, answer::next_command))
}
