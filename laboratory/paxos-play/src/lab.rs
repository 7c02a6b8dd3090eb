//! Supports scripts with `protocol lab`, which run the replicated log from the course's labs.
//!
//! That log needs special handling because it isn't in `paxos-catalogue`. Its rules are replaceable, and a script's
//! `mutant` line selects an incorrect version of one of them.

use paxos_board::Board;
use paxos_lab_log::{Rules, game};
use paxos_sim::Header;

/// Returns the rules that `header` selects and, if it names a mutant, a description of the bug.
pub(crate) fn rules(header: &Header) -> Result<(Rules, Option<&'static str>), String> {
    let (rules, bug_description) = header.mutant.as_deref().map(Rules::named).transpose()?.unzip();
    Ok((rules.unwrap_or_else(Rules::correct), bug_description))
}

/// Creates the board for a script with this header.
pub(crate) fn board(header: Header) -> Result<Box<dyn Board>, String> {
    let (rules, broken_rule) = rules(&header)?;
    Ok(Box::new(game(header, &rules, broken_rule)?))
}
