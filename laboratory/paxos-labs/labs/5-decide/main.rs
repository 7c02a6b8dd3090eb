//! The program that grades your functions. `cargo paxos lab check decide` builds and runs it.

#![forbid(unsafe_code)]

#[path = "ANSWER"]
mod answer;

fn main() -> std::process::ExitCode {
    let (step, replay) = (answer::step, answer::replay);
    paxos_labs::run("decide", paxos_labs::Rules { step, replay, ..paxos_labs::Rules::CORRECT })
}
