//! The start of a node, from its options to a running process.

pub(crate) mod host;
pub(crate) mod join;
pub(crate) mod life;
pub(crate) mod listen_address;
pub(crate) mod restore;
pub(crate) mod scout;
pub(crate) mod second_cluster;
