//! Runs a node as a standalone program, and implements the commands that the binaries share.

pub(crate) mod basic;
pub(crate) mod client_port;
pub(crate) mod decree;
pub mod etcd;
pub(crate) mod flags;
pub(crate) mod standalone;
#[doc(hidden)]
pub mod tools;
