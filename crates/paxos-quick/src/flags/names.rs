//! Validates the names that the testing and benchmarking commands accept, such as those of mutants, claims (documented
//! model checker searches) and benchmark scenarios.
//!
//! The valid names are listed in `names.txt`, so that `cargo paxos` can reject an unknown name without first building
//! those commands. A test in `paxos-lenses` fails if the list is out of date. To regenerate it, run
//! `UPDATE_GOLDEN=1 cargo test -p paxos-lenses`.

use std::{fmt, str::FromStr};

use crate::output::called;

/// The valid names, one per line in the form `KIND NAME [DETAIL]`.
///
/// - A mutant's detail is its protocol. Its kind is `mutant`, or [`SWEEP_ONLY_KIND`].
/// - The detail `unlisted` marks a valid name that error messages omit.
/// - The detail `measured` marks a scenario or figure that uses real processes.
const NAMES: &str = include_str!("names.txt");

/// The kind of the mutants that only `paxos sweep` can run.
const SWEEP_ONLY_KIND: &str = "undone";

/// Identifies a mutant: a version of a protocol with one deliberately broken rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mutant {
    name: &'static str,
    protocol: &'static str,
}

impl Mutant {
    /// Returns the mutant's name, such as `M2b`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// Returns the name of the mutated protocol, as it is written in scripts.
    #[must_use]
    pub const fn protocol(self) -> &'static str {
        self.protocol
    }

    /// Parses a mutant's name. Unlike [`FromStr`], this also accepts the mutants that are available only in sweeps.
    pub(super) fn parse_for_sweep(text: &str) -> Result<Self, String> {
        lookup(SWEEP_ONLY_KIND, text).map(|(name, protocol)| Self { name, protocol }).or_else(|_| text.parse())
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

impl FromStr for Mutant {
    type Err = String;

    /// Parses a mutant's name, ignoring case. A sweep-only mutant is rejected with a hint on how to run it.
    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok((name, _)) = lookup(SWEEP_ONLY_KIND, text) {
            let command = format!("{} sweep --mutant {name} --seeds 0..1000", called());
            return Err(format!("the mutant {name} is available only in sweeps\nhelp: run `{command}`"));
        }

        let (name, protocol) = lookup("mutant", text)?;
        Ok(Self { name, protocol })
    }
}

/// Checks that `mutant`, if given, belongs to `protocol`. The error is a message for the user.
pub(super) fn check_mutant_protocol(mutant: Option<Mutant>, protocol: &str) -> Result<(), String> {
    let Some(mutant) = mutant else { return Ok(()) };
    let actual_protocol = mutant.protocol;
    if actual_protocol == protocol {
        return Ok(());
    }

    let program = called();
    let is_sweep_only = lookup(SWEEP_ONLY_KIND, mutant.name).is_ok();
    let help_command = if is_sweep_only { "sweep --help".to_owned() } else { format!("mutants {mutant}") };
    Err(format!(
        "{mutant} is a mutant of protocol {actual_protocol}, not {protocol}\nhelp: see `{program} {help_command}`"
    ))
}

/// Returns true if the named scenario or figure is measured on real processes.
pub(super) fn uses_real_processes(kind: &str, name: &str) -> bool {
    lookup(kind, name).is_ok_and(|(_, detail)| detail == "measured")
}

/// Returns a clap value parser that accepts any name of the given kind and yields its canonical spelling.
pub(super) fn name_parser(kind: &'static str) -> impl Fn(&str) -> Result<String, String> + Clone + Send + Sync {
    move |text| lookup(kind, text).map(|(name, _)| name.to_owned())
}

/// Looks up `text` among the names of the given kind, ignoring case. Returns the canonical name and its detail, which
/// may be empty. If there is no match, the error lists the valid names.
fn lookup(kind: &str, text: &str) -> Result<(&'static str, &'static str), String> {
    let lines_of_kind = NAMES.lines().filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '));
    let entries = lines_of_kind.map(|line| line.split_once(' ').unwrap_or((line, "")));
    if let Some(entry) = entries.clone().find(|(name, _)| name.eq_ignore_ascii_case(text.trim())) {
        return Ok(entry);
    }

    let valid_names: Vec<&str> = entries.filter(|(_, detail)| *detail != "unlisted").map(|(name, _)| name).collect();
    let help = match kind {
        "scenario" | "figure" => format!("\nhelp: `{} bench list` describes the scenarios", called()),
        _ => String::new(),
    };
    Err(format!("expected one of {}{help}", valid_names.join(", ")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_names_parse_and_unknown_names_list_the_alternatives() {
        let mutant: Mutant = "m2B".parse().unwrap();
        assert_eq!((mutant.name(), mutant.protocol()), ("M2b", "basic"));

        let parse_scenario = name_parser("scenario");
        assert_eq!(parse_scenario("rate").as_deref(), Ok("rate"));
        let error = parse_scenario("M2").unwrap_err();
        assert!(error.starts_with("expected one of rate, regions, "), "{error}");
    }

    #[test]
    fn mutant_of_another_protocol_is_rejected() {
        let mutant = "M2".parse().ok();
        assert_eq!(check_mutant_protocol(mutant, "basic"), Ok(()));
        assert!(check_mutant_protocol(mutant, "raft").unwrap_err().contains("M2 is a mutant of protocol basic"));
    }
}
