//! The adapters that implement [`Node`](crate::Node) for each library. Each file explains how its library is
//! configured, and why.

pub(crate) mod bare;
pub(crate) mod omni_paxos;
pub(crate) mod ours;
#[cfg(feature = "rafts")]
pub(crate) mod raft_io;
#[cfg(feature = "rafts")]
pub(crate) mod raft_rs;
