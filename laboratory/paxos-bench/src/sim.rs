//! The backend that runs a benchmark in the simulator.
//!
//! The nodes run in the same [engine](paxos_sim::timed::Engine) that searches for bugs by injecting random faults. A
//! benchmark uses that engine's clock, nodes, disks and links, but takes its clients, faults and costs from a
//! [`Setting`](crate::Setting). As a result, the [invariants](paxos_sim::Invariant) are checked too.
//!
//! With [`Costs::FREE`](crate::Costs::FREE), only the network takes time.

mod catch_up;
mod cluster;
mod monitor;
mod runner;

pub(crate) use runner::simulate;
