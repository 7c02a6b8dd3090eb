//! Lab 6, Catch the bug: which tests catch a buggy version of Paxos?
//!
//! In this lab, you write the tests. There are eight buggy versions of Basic Paxos, each of which breaks one rule. Six
//! of them can choose a wrong value. The other two are safe, but refuse requests that they should accept. Your tests
//! must catch all eight.
//!
//! A test is a script for a run of three nodes (n1, n2 and n3), with one command per line. It catches a version in
//! either of two cases:
//!
//! - After one of its commands, two values are chosen, or a node has learned a value that is not chosen. This never
//!   happens with the correct rules.
//! - Its last line is an expectation that turns out to be false. The expectation must hold with the correct rules.
//!
//! Here are some of the commands:
//!
//! - `request n1 propose a`: a client asks n1 to propose `a`.
//! - `deliver n1 n2 Prepare b1.1`: this message from n1 arrives at n2. You only need to give the start of its text.
//! - `duplicate n2 n1 Accepted`: this message arrives, and a copy stays in flight to arrive again later.
//! - `fire n1 Retry`: n1's retry timer fires, so it starts a higher ballot.
//! - `stabilize`: all messages are delivered. This also happens after the last line of every test.
//! - `expect chosen a`: at this point, `a` is chosen and no other value is. You can also write `expect chosen nothing`.
//!
//! A command that can't be carried out is skipped. A node's messages to itself arrive immediately, and disk writes are
//! never delayed. To experiment, run `cargo paxos play`: it shows a cluster whose messages you deliver by hand, and
//! lets you copy your run as a script.
//!
//! Write your tests below, then run `cargo paxos lab check`.

/// Each string is one test. This one catches version M7, which mistakes a single vote for a decision.
pub const TESTS: &[&str] = &["
    request n1 propose a
    deliver n1 n2 Prepare b1.1
    deliver n2 n1 Promise b1.1
"];
