//! What a node needs from the operating system: signals, threads, its log and its output.

pub(crate) mod cause;
pub mod ending;
pub mod lines;
pub mod logging;
pub(crate) mod threads;
