//! Supports scripts with `protocol lab`, which run the replicated log from the course's labs.
//!
//! That log needs special handling because it isn't in `paxos-catalogue`. Its rules are replaceable, and a script's
//! `mutant` line selects an incorrect version of one of them.

use paxos_board::Board;
use paxos_lab_log::{Rules, game};
use paxos_sim::Header;

/// Returns the rules that `header` selects and, if it names a mutant, a description of the bug.
pub(crate) fn rules(header: &Header) -> Result<(Rules, Option<&'static str>), String> {
    let Some(mutant_name) = header.mutant.as_deref() else { return Ok((Rules::correct(), None)) };
    let (rules, bug_description) = Rules::named(mutant_name)?;
    Ok((rules, Some(bug_description)))
}

/// Creates the board (the simulated cluster behind the page) for a script with this header.
pub(crate) fn board(header: Header) -> Result<Box<dyn Board>, String> {
    let (rules, bug_description) = rules(&header)?;
    Ok(Box::new(game(header, &rules, bug_description)?))
}
