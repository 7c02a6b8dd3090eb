//! Runs the `wal_bytes` target under libFuzzer. It fuzzes the write-ahead log with files of arbitrary bytes.

#![no_main]
include!("target.rs");
