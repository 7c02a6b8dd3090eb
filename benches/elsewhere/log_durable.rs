//! Runs the `log_durable` benchmark in `laboratory/rivals`, passing on the arguments. It compares our logs with other
//! libraries over TCP and with disk syncs, and lives in a separate package because it depends on those libraries.

use std::process::ExitCode;

fn main() -> ExitCode {
    benches::elsewhere::rivals("log_durable")
}
