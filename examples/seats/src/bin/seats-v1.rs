//! The same service before a second field was added to its state. The test upgrades a cluster from this version.

#[path = "../service.rs"]
mod service;
#[path = "../v1.rs"]
mod v1;

use v1::Seats;

fn main() -> anyhow::Result<()> {
    service::main()
}
