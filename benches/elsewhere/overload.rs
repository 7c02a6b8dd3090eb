//! Measures the replicated store when more requests arrive than it can process.

use std::process::ExitCode;

fn main() -> ExitCode {
    benches::elsewhere::store("rate=10000,40000,160000")
}
