//! Runs the `trace` target under libFuzzer. It fuzzes the parser and the checker for protocol traces.

#![no_main]
include!("target.rs");
