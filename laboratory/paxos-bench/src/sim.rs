//! Simulated runs.
//!
//! The nodes run in the [engine](paxos_sim::timed::Engine) that also looks for errors with random faults. A measurement
//! uses the same clock, nodes, disks and links, but its clients, faults and costs come from a [`Setting`]. So the
//! [invariants](paxos_sim::Invariant) are checked too.
//!
//! With [`Costs::FREE`](crate::Costs::FREE), only the network takes time.

mod cluster;
mod gauges;
mod returning;
mod runner;

pub(crate) use runner::simulate;
