//! Runs the `answers` target under libFuzzer. It fuzzes the code that reads a node's responses to a client.

#![no_main]
include!("target.rs");
