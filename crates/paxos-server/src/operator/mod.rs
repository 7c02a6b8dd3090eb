//! The queries that operator tools send to running nodes, and the types of their responses.
//!
//! Start with `inspect.rs`, which finds the nodes and queries their state. `wire.rs` defines how the requests are
//! encoded.

pub(crate) mod formatting;
pub mod inspect;
pub mod overview;
pub mod readiness;
pub(crate) mod samples;
pub mod states;
#[doc(hidden)]
pub mod survey;
pub mod versions;
pub(crate) mod wire;
