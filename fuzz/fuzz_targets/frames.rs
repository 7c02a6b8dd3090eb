//! Runs the `frames` target under libFuzzer. It fuzzes the decoder that splits a byte stream into frames.

#![no_main]
include!("target.rs");
