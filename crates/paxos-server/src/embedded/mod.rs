//! A node inside your own program.

pub(crate) mod float;
pub(crate) mod replicated;
