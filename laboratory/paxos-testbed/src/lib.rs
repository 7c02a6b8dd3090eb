//! Helpers for all tests that run real nodes: managing processes, waiting for conditions, reserving ports, relaying
//! TCP connections, writing key files and isolating a test's network.
//!
//! This crate doesn't depend on any protocol or third-party package, so any crate's tests can use it. Its functions
//! panic to fail the test instead of returning errors.

mod corruption;
mod files;
mod logs;
mod namespace;
mod ports;
mod process;
mod relay;
mod wait;

pub use corruption::corrupt_undetectably;
pub use files::write_private;
pub use logs::{Logs, last_lines};
pub use namespace::in_private_network;
pub use paxos_needs::needs;
pub use ports::{reserve_address, reserve_addresses};
pub use process::{Guard, run, signal};
pub use relay::Relay;
pub use wait::{Deadline, WAIT_LIMIT, eventually, poll};
