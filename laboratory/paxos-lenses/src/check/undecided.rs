//! Explains why a search that found no violation doesn't hold: its runs never exercised what it was asked to check.

use std::fmt;

use paxos_check::Unexercised;
use paxos_mutants::{Exposure, Mutant};
use paxos_quick::output::called;
use paxos_sim::Invariant;

/// Something that a complete search has left unchecked.
#[derive(PartialEq, Eq)]
pub(super) enum Gap {
    /// An invariant or a kind of fault that no run exercised.
    Unexercised(Unexercised),
    /// The deliberate bug of this mutant, which showed in no run.
    Bug(Mutant),
}

impl Gap {
    /// Returns advice on how a search of `protocol` can close this gap.
    fn help(&self, protocol: &str) -> String {
        let unexercised = match self {
            Self::Unexercised(unexercised) => *unexercised,
            Self::Bug(mutant) => {
                let program = called();
                return format!("allow more requests or faults. `{program} mutants {mutant}` shows what the bug needs");
            }
        };

        let help = match (unexercised, protocol) {
            (Unexercised::Invariant(Invariant::ChosenStaysChosen), "basic" | "fast") => {
                "allow a second ballot, with --proposers or --retries"
            }
            (Unexercised::Invariant(Invariant::ChosenStaysChosen), "epaxos") => {
                "allow a second ballot, with --recoveries or --request"
            }
            (Unexercised::Invariant(Invariant::ChosenStaysChosen), _) => "allow a second ballot, with --leaders",
            (Unexercised::Steps | Unexercised::Invariant(_), "epaxos") => "add commands, with --commands or --request",
            (Unexercised::Steps | Unexercised::Invariant(_), _) => {
                "allow more requests, or look for a bug that stops all progress with `cargo check-roles`"
            }
            (Unexercised::Timeouts, "basic" | "fast") => "remove --retries, or add nodes",
            (Unexercised::Timeouts, _) => "remove --timeouts, or add nodes or commands",
            (Unexercised::Duplicates, _) => "remove --duplicates, or add nodes or requests",
            _ => "remove the option that allows this fault",
        };
        help.to_owned()
    }
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unexercised(unexercised) => unexercised.fmt(f),
            Self::Bug(mutant) => write!(f, "the bug in {mutant} doesn't show"),
        }
    }
}

/// Formats the verdict of a search of `protocol` that covered every run but left these `gaps`.
pub(super) fn message(gaps: &[Gap], protocol: &str) -> String {
    let mut lines = vec!["undecided: no run violates an invariant, but the runs leave something unchecked".to_owned()];
    lines.extend(gaps.iter().map(|gap| format!("note: within the search bounds, {gap}")));
    lines.extend(gaps.iter().map(|gap| format!("help: {}", gap.help(protocol))));
    lines.dedup();
    lines.join("\n")
}

/// Checks that `paxos check` has options that can expose the bug of `mutant`.
///
/// # Errors
///
/// Returns a message for the user if the bug needs something that these searches never contain.
pub(super) fn require_searchable(mutant: Mutant) -> Result<(), String> {
    let reason = match mutant.exposure() {
        Exposure::Liveness(_) => "only prevents progress, and the search checks only safety",
        Exposure::Leases(_) => "needs leases, and the search has no clocks",
        _ if mutant.changes_members() => "needs a membership change, and the search makes none",
        _ if mutant.violated_invariant() == Some(Invariant::FreshReads) => "needs a read, and the search makes none",
        _ => return Ok(()),
    };

    let program = called();
    Err(format!("cannot check {mutant}: its bug {reason}\nhelp: run `{program} mutants {mutant}` to expose the bug"))
}
