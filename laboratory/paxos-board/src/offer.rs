//! What a page can show.

use crate::{Board, Rule};

/// What a page offers. Each program with a page has its own clusters.
#[derive(Clone, Copy)]
pub struct Offer {
    /// Creates a cluster from the head of a script, or says why this is not possible.
    pub board: fn(&str) -> Result<Box<dyn Board>, String>,
    /// Splits a script that is not about a cluster. `None` for all others.
    pub texts: fn(&str) -> Option<Texts<'_>>,
    /// The names of the protocols, each with its description.
    pub protocols: fn() -> Vec<(&'static str, &'static str)>,
    /// The rules that a student can break.
    pub rules: fn() -> Vec<Rule>,
    /// Searches for a run that breaks a rule.
    pub search: Search,
}

/// The lines of the head of a script, and its commands.
pub type Texts<'a> = (Vec<&'a str>, Vec<&'a str>);

/// Searches all runs of a protocol, or of one of its mutants, with at most this many steps. The result is JSON. The
/// search ends early if the last argument returns false.
pub type Search = fn(&str, Option<&str>, usize, &dyn Fn() -> bool) -> Result<String, String>;
