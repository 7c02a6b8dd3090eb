//! The questions that an operator asks running nodes, and their answers.

pub mod inspect;
pub mod overview;
pub mod readiness;
pub(crate) mod samples;
pub mod states;
#[doc(hidden)]
pub mod survey;
pub mod versions;
pub(crate) mod wire;
pub(crate) mod wording;
