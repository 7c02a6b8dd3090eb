//! A web service for seat reservations. `service.rs` has all of it besides the state machine.

mod service;
mod v1;
mod v2;

use {service::main, v2::Seats};
