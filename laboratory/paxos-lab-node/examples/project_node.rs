//! A node with the answer to lab 13. `cargo paxos lab cluster --project` builds this file without the path of the
//! solution, beside the answer of a student.

#![forbid(unsafe_code)]
#![allow(unreachable_pub, reason = "students write `pub`")]

#[path = "../../paxos-project/labs/13-project/solution.rs"]
mod project;

fn main() {
    paxos_lab_node::run_project(paxos_project::Design::of::<project::Replica>())
}
