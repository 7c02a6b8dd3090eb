//! Runs the `http` target under libFuzzer. It fuzzes the HTTP server's request parser.

#![no_main]
include!("target.rs");
