//! The program that grades your tests. `cargo paxos lab check catch` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    paxos_labs::run_tests(answer::TESTS)
}
