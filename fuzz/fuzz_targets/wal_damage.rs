//! Runs the `wal_damage` target under libFuzzer. It fuzzes the write-ahead log by corrupting a valid file step by step.

#![no_main]
include!("target.rs");
