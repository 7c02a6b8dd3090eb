//! Runs the `http2` target under libFuzzer. It fuzzes the HTTP/2 header filter of `paxos-etcd`.

#![no_main]
include!("target.rs");
