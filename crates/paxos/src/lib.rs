//! The former name of the `paxos-protocols` crate, kept for programs that depend on this repository. On crates.io, the
//! name `paxos` belongs to another package.

#![no_std]

pub use paxos_protocols::*;

/// Compiles and runs the Rust examples in the two READMEs.
#[cfg(doctest)]
#[doc = include_str!("../../../README.md")]
#[doc = include_str!("../../README.md")]
struct Readme;
