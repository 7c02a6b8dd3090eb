//! Runs the `script` target under libFuzzer. It fuzzes the parsing and replay of scripts.

#![no_main]
include!("target.rs");
