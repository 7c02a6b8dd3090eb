//! Runs the `hello` target under libFuzzer. It fuzzes both sides of a connection handshake.

#![no_main]
include!("target.rs");
