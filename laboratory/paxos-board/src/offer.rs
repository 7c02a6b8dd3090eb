//! The interface through which a program supplies the page with its protocols, its mutants (protocols with one
//! deliberately broken rule) and its search for violations.

use crate::{Board, Rule};

/// The protocols and features that a page offers. Each program that serves the page supplies its own.
#[derive(Clone, Copy)]
pub struct Offer {
    /// Creates a board from a script's header, or returns the reason why it can't.
    pub board: fn(&str) -> Result<Box<dyn Board>, String>,
    /// Splits a script that isn't about a cluster, such as one about a single node's disk, into its header and
    /// commands. Returns `None` for a cluster's script.
    pub texts: fn(&str) -> Option<ScriptLines<'_>>,
    /// Lists each protocol's name and description.
    pub protocols: fn() -> Vec<(&'static str, &'static str)>,
    /// Lists the rules that a student can break.
    pub rules: fn() -> Vec<Rule>,
    /// Searches for a run that violates an invariant.
    pub search: Search,
}

/// A script's header lines, followed by its command lines.
pub type ScriptLines<'a> = (Vec<&'a str>, Vec<&'a str>);

/// A function that searches all runs up to a given length and returns the result as JSON.
///
/// Its arguments are the protocol, an optional mutant of that protocol, the maximum number of steps, and a callback.
/// The search stops early if the callback returns false.
pub type Search = fn(&str, Option<&str>, usize, &dyn Fn() -> bool) -> Result<String, String>;
