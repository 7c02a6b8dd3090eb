//! Measures the replicated store end to end, with three processes, real disks and an increasing number of clients.

use std::process::ExitCode;

fn main() -> ExitCode {
    benches::elsewhere::store("clients=1,16,64,256,1024")
}
