//! Runs the `parts` target under libFuzzer. It fuzzes the reassembly of a snapshot from parts that arrive in any order.

#![no_main]
include!("target.rs");
