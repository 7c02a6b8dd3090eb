//! The earlier name of the crate `paxos-protocols`, for programs that depend on this repository. Another package has the
//! name `paxos` on crates.io.

#![no_std]

pub use paxos_protocols::*;

/// Compiles and runs the Rust examples in the two READMEs.
#[cfg(doctest)]
#[doc = include_str!("../../../README.md")]
#[doc = include_str!("../../README.md")]
struct Readme;
