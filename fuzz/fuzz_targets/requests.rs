//! Runs the `requests` target under libFuzzer. It fuzzes the code that reads client requests and peer messages on a
//! node.

#![no_main]
include!("target.rs");
