//! The same service before its state had a second field. The test updates a cluster from this program.

#[path = "../service.rs"]
mod service;
#[path = "../v1.rs"]
mod v1;

use v1::Seats;

fn main() -> anyhow::Result<()> {
    service::main()
}
