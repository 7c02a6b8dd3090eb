//! The grader for labs 7 to 12, which runs a student's rules in a `paxos-lab-log` node.
//!
//! Each lab has a file that defines which results of a call are incorrect, and that generates short and long *cases*
//! (sequences of direct calls to the rules). An answer isn't compared with the solution, because more than one result
//! can be correct. The grader then looks for a cluster run in which the mistake harms a client:
//!
//! 1. `harness.rs` collects the mistakes that the rules make in the cases or in a run.
//! 2. `playback.rs` plays one run and detects the harm: an incorrect value, or a client that never gets a response.
//! 3. `counterexample.rs` tries stored runs, model checking and random runs, and shortens what it finds. `long_runs.rs`
//!    generates long runs and runs with large numbers.
//! 4. `verdict.rs` presents the run to the student.
//!
//! No search depends on a clock or on the student's answers to other labs, so `lab check` and `lab grade` always agree.

mod counterexample;
mod deliver;
mod harness;
mod long_runs;
mod members;
mod once;
#[cfg(feature = "page")]
pub(crate) mod page;
mod playback;
mod read;
mod slots;
mod takeover;
mod verdict;

pub use verdict::judge_log;
