//! Runs the `log_memory` benchmark in `laboratory/rivals`, passing on the arguments. It compares the CPU time per
//! command of our logs and other libraries, and lives in a separate package because it depends on those libraries.

use std::process::ExitCode;

fn main() -> ExitCode {
    benches::elsewhere::rivals("log_memory")
}
