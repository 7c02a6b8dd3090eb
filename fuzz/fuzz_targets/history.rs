//! Runs the `history` target under libFuzzer. It fuzzes the parser and the linearizability checker for client
//! histories.

#![no_main]
include!("target.rs");
