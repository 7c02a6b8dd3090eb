//! Fuzz targets that check properties which must hold for every input.
//!
//! Each of our parsers for network connections, logs, snapshots, certificates and recorded runs has a *target* here: a
//! function that takes arbitrary bytes and panics if a property is violated. Every target checks more than the absence
//! of panics. The comment at the top of each file in `targets` lists its properties, for example:
//!
//! - Data that is parsed, written out and parsed again is unchanged.
//! - Reading a corrupted log either returns an exact prefix of the records that were written or rejects the log.
//! - A connection without the cluster key is rejected.
//!
//! There are three ways to run the targets:
//!
//! - This crate's tests use the seed inputs in `corpus`, plus a few thousand inputs that [`Mutator`] derives from them.
//!   These inputs are the same in every run. The tests also check that each target stays within its memory limit.
//! - `cargo paxos fuzz` generates new inputs from a seed for as long as you let it run.
//! - libFuzzer adds coverage guidance: it sees which branches each input reaches. It has its own workspace, `fuzz`, in
//!   the project root.
//!
//! ```
//! let frames = paxos_fuzz::Target::named("frames").expect("there is one");
//! frames.run(b"GET / HTTP/1.1\r\n\r\n");
//! ```
//!
//! Any input that has ever made a target panic is kept in `corpus`, under a file name that starts with `failed-` and
//! describes the input.
//!
//! # Limitations
//!
//! - There are no targets for options, backups, the benchmark's tables or requests to the coordination service.
//! - Each target is single-threaded, so fuzzing can't find deadlocks or race conditions.
//! - Paxos trusts the nodes in its cluster, so the targets don't send a process forged messages from those nodes. The
//!   only exception is `parts`, which sends forged snapshot parts.

// The HTTP/2 header filter from `paxos-etcd`. It is included by path, because a dependency on that crate would add the
// whole gRPC server to the laboratory's first build.
#[path = "../../../crates/paxos-etcd/src/frames.rs"]
mod frames;
#[path = "../../../crates/paxos-etcd/src/headers.rs"]
mod headers;
mod mutator;
mod runner;
mod targets;

pub use mutator::Mutator;
pub use runner::{Crash, Progress, fuzz, try_input};
pub use targets::{Seed, Target};
