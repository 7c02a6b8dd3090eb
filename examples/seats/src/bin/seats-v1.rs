//! The seat reservation service with the first version of its state machine, which has no waiting list. The test
//! upgrades a cluster from this version.

#[path = "../service.rs"]
mod service;
#[path = "../v1.rs"]
mod v1;

use v1::Seats;

fn main() -> anyhow::Result<()> {
    service::main()
}
