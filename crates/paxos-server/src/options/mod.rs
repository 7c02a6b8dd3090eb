//! The options of a node, the errors of its start, and the advice for them.

pub(crate) mod advice;
pub mod args;
pub(crate) mod config;
pub(crate) mod identity;
pub(crate) mod node_error;
pub(crate) mod problem;
pub mod tls;
