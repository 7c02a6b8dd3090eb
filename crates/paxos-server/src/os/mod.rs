//! The operating system services that a node needs: signals, threads, logging and output.

pub(crate) mod cause;
pub mod ending;
pub mod lines;
pub mod logging;
pub(crate) mod threads;
