//! Runs the `messages` target under libFuzzer. It fuzzes the decoding of messages between nodes.

#![no_main]
include!("target.rs");
