//! The three Paxos roles of the grader's node. Each role is given its rules as plain functions, so that a student's
//! version can be plugged in.

mod acceptor;
mod learner;
mod proposer;

pub use acceptor::Acceptor;
pub use learner::Learner;
pub use proposer::Proposer;
