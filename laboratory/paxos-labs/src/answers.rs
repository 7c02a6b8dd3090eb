//! Compiles the solutions and the wrong versions from the `labs` folder into the grader. Each one is written as if it
//! were a student's answer.
//!
//! A wrong version is named after the mutant (a protocol with one rule deliberately broken) in `paxos-mutants` that has
//! the same bug, such as A1.

#[path = "../labs/1-promise/solution.rs"]
pub(crate) mod promise;
#[path = "../labs/1-promise/wrong/A1.rs"]
pub(crate) mod promise_a1;
#[path = "../labs/1-promise/wrong/M4.rs"]
pub(crate) mod promise_m4;

#[path = "../labs/2-vote/solution.rs"]
pub(crate) mod vote;
#[path = "../labs/2-vote/wrong/A2.rs"]
pub(crate) mod vote_a2;
#[path = "../labs/2-vote/wrong/M1.rs"]
pub(crate) mod vote_m1;
#[path = "../labs/2-vote/wrong/M2.rs"]
pub(crate) mod vote_m2;

#[path = "../labs/3-choose/solution.rs"]
pub(crate) mod choose;
#[path = "../labs/3-choose/wrong/M3.rs"]
pub(crate) mod choose_m3;
#[path = "../labs/3-choose/wrong/M3b.rs"]
pub(crate) mod choose_m3b;
#[path = "../labs/3-choose/wrong/M3c.rs"]
pub(crate) mod choose_m3c;
#[path = "../labs/3-choose/wrong/M3d.rs"]
pub(crate) mod choose_m3d;

#[path = "../labs/4-count/solution.rs"]
pub(crate) mod count;
#[path = "../labs/4-count/wrong/M10.rs"]
pub(crate) mod count_m10;
#[path = "../labs/4-count/wrong/M10b.rs"]
pub(crate) mod count_m10b;
#[path = "../labs/4-count/wrong/M7.rs"]
pub(crate) mod count_m7;
#[path = "../labs/4-count/wrong/M8.rs"]
pub(crate) mod count_m8;
#[path = "../labs/4-count/wrong/M9.rs"]
pub(crate) mod count_m9;

#[path = "../labs/5-decide/solution.rs"]
pub(crate) mod decide;
#[path = "../labs/5-decide/wrong/M6b.rs"]
pub(crate) mod decide_m6b;

#[path = "../labs/6-catch/wrong/P1.rs"]
pub(crate) mod catch_p1;
#[path = "../labs/6-catch/wrong/P2.rs"]
pub(crate) mod catch_p2;
