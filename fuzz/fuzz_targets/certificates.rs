//! Runs the `certificates` target under libFuzzer. It fuzzes the reader for X.509 certificates and their chains.

#![no_main]
include!("target.rs");
