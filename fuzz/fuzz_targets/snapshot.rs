//! Runs the `snapshot` target under libFuzzer. It fuzzes the code that restores the key-value store from a snapshot.

#![no_main]
include!("target.rs");
