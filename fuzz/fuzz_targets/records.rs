//! Runs the `records` target under libFuzzer. It fuzzes the decoding of the records in a node's log.

#![no_main]
include!("target.rs");
