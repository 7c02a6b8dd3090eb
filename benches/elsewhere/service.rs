//! Measures the replicated store as its users see it: three processes with their disks, and more and more clients.

use std::process::ExitCode;

fn main() -> ExitCode {
    benches::elsewhere::store("clients=1,16,64,256,1024")
}
