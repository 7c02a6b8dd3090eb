//! A node that runs the solution to lab 13.
//!
//! `cargo paxos lab cluster --project` copies this file next to a student's answer and removes the `path` attribute, so
//! that the module refers to that answer instead.

#![forbid(unsafe_code)]
#![allow(unreachable_pub, reason = "students write `pub`")]

// An answer doesn't have to use these crates. The imports keep cargo from reporting them as unused.
use paxos_small as _;
use serde as _;

#[path = "../../paxos-project/labs/13-project/solution.rs"]
mod project;

fn main() {
    paxos_lab_node::run_project(paxos_project::Design::of::<project::Replica>())
}
