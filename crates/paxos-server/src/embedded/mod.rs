//! Runs a node inside your own program, instead of as a separate process.

pub(crate) mod float;
pub(crate) mod replicated;
