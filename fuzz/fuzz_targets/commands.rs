//! Runs the `commands` target under libFuzzer. It fuzzes the key-value store with batches of commands.

#![no_main]
include!("target.rs");
