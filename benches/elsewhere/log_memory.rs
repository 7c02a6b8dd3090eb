//! Runs the benchmark of the same name in `laboratory/rivals`, passing on the arguments. That benchmark lives in a
//! separate package because it depends on other libraries.

use std::process::ExitCode;

fn main() -> ExitCode {
    benches::elsewhere::rivals("log_memory")
}
