//! A web service for seat reservations. `service.rs` has all of it besides the state machine.

mod service;
mod v1;
mod v2;

use v2::Seats;

fn main() -> anyhow::Result<()> {
    service::main()
}
