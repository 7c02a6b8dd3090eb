//! The trusted part: a mistake in these files, or in `claims/`, could make an unsafe protocol "proved".
//!
//! They follow one rule. The model may allow more than the real code does, but never less. Where they cannot be sure of
//! this, they refuse the source. The modules stand in the order in which to read them.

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
