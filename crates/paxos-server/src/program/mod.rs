//! A node as a whole program, and the commands that the programs share.

pub(crate) mod basic;
pub(crate) mod client_port;
pub(crate) mod decree;
pub mod etcd;
pub(crate) mod flags;
pub(crate) mod process;
#[doc(hidden)]
pub mod tools;
