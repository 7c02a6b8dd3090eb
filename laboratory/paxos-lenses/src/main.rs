//! The program behind `cargo paxos check`. It is built without the `all-commands` feature, which shortens both the
//! first build and the rebuild after an edit to a role.

use std::process::ExitCode;

fn main() -> ExitCode {
    paxos_quick::run(&paxos_lenses::LABORATORY)
}
