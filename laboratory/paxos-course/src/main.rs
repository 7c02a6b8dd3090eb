//! The program behind `cargo paxos lab`. It contains only this command.

use std::process::ExitCode;

use paxos_quick::Laboratory;

fn main() -> ExitCode {
    paxos_quick::run(&Laboratory { lab: paxos_course::run, ..Laboratory::NONE })
}
