//! The grader for the labs.
//!
//! In a lab, a student writes one rule of Paxos as a plain function. This crate runs that function inside a compact
//! Basic Paxos node whose other rules are all correct, and grades it in three steps:
//!
//! 1. **Test cases.** The rule is called in more than a thousand small states, and in the large ones from
//!    `large_cases.rs`.
//! 2. **Search.** The model checker explores small clusters, looking for a shortest run that violates an invariant.
//! 3. **Progress.** After every short prefix of a run, the cluster must still be able to choose a value.
//!
//! The rule is passed as a function pointer, so the search code is compiled only once. After an edit, only the
//! student's file needs recompiling.
//!
//! Read the source in this order:
//!
//! 1. `promise.rs` is the first lab, with its types, its test cases and the sentences that explain mistakes.
//! 2. `rules.rs` lists a node's rules. The correct versions come from the labs' solutions, except for lab 3's.
//! 3. `node.rs` implements the node, and `roles.rs` implements its roles.
//! 4. `lab.rs` lists the labs, each with its wrong versions and the clusters to search.
//! 5. `judge.rs` grades a rule using the searches in `search.rs` and `progress.rs`. In lab 5 the student writes a
//!    complete node, which `suite.rs` tests as well. If the only failure is a test case, `scenario.rs` turns that case
//!    into a run.
//! 6. `diagnostics.rs` identifies the mistake that explains a run. `render.rs` formats the run for the student and for
//!    the `paxos play` page, and `screen.rs` lays out the verdict.
//! 7. `student.rs` is the program that the student runs. `panics.rs` handles a rule that panics, `prints.rs` selects
//!    its debugging output, and `page.rs` shows the rule in the browser.
//!
//! In lab 6 the student writes tests instead of a rule, and `catch.rs` grades them. `log.rs` grades labs 7 to 12, in
//! which the student writes the rules of a replicated log.
//!
//! The `labs` folder contains the files that students see, which `cargo paxos lab` copies for them.

// Lets the files in `labs` import this crate by name, as a student's answer does.
extern crate self as paxos_labs;

pub mod choose;
pub mod count;
pub mod decide;
pub mod promise;
pub mod vote;

#[expect(unreachable_pub, reason = "students write `pub` too, because the program of a student needs their function")]
mod answers;
mod catch;
mod config;
mod diagnostics;
mod judge;
mod lab;
mod large_cases;
mod lock;
#[cfg(feature = "log")]
mod log;
mod node;
mod node_cases;
#[cfg(feature = "page")]
mod page;
mod panics;
mod prints;
mod progress;
mod render;
mod roles;
mod rules;
mod scenario;
mod screen;
mod search;
mod student;
#[cfg(feature = "suite")]
mod suite;
mod types;

pub use catch::judge_tests;
pub use judge::{Verdict, judge};
pub use lab::{LABS, Lab, Version};
#[cfg(feature = "log")]
pub use log::judge_log;
#[doc(hidden)]
pub use prints::capture_print;
pub use render::Shown;
pub use rules::Rules;
#[cfg(feature = "log")]
pub use student::run_log;
pub use student::{run, run_tests};
