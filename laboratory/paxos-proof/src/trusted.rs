//! The trusted part of the prover. A bug in these files, or in `claims/`, could let an unsafe protocol pass the proof.
//!
//! All of this code follows one rule: the model may allow more behaviours than the real code has, but never fewer.
//! Wherever it can't be sure of that, it rejects the source. The modules are listed in reading order.

pub(crate) mod protocol;

pub(crate) mod stop;
pub(crate) mod term;

pub(crate) mod syntax;

pub(crate) mod value;

pub(crate) mod program;

pub(crate) mod path;

pub(crate) mod machine;

pub(crate) mod cluster;

pub(crate) mod solver;

pub(crate) mod induction;
