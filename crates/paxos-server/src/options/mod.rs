//! A node's options, the errors that it can fail with, and advice on fixing them.

pub(crate) mod advice;
pub mod args;
pub(crate) mod config;
pub(crate) mod identity;
pub(crate) mod node_error;
pub(crate) mod options_error;
pub(crate) mod parsing;
pub mod tls;
