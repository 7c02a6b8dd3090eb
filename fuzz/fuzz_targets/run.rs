//! Runs the `run` target under libFuzzer. It fuzzes the parsing and replay of recorded runs.

#![no_main]
include!("target.rs");
