//! The names that the commands of the laboratory accept, such as those of mutants, claims and scenarios.
//!
//! With this list, the quick program refuses an unknown name immediately and does not build the laboratory first.
//! `UPDATE_GOLDEN=1 cargo test -p paxos-lenses` writes the list, `names.txt`. The same test fails when the list is out
//! of date.

use std::{fmt, str::FromStr};

use crate::output::called;

/// Each line has a kind and a name, and for a mutant also its protocol. `unlisted` names are valid, but error messages
/// do not list them. Scenarios and figures that are `measured` use real processes.
const NAMES: &str = include_str!("names.txt");

/// The name of a mutant, which is a version of a protocol with one wrong rule, and the name of that protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Mutant {
    name: &'static str,
    protocol: &'static str,
}

impl Mutant {
    /// The name of the mutant, such as `M2b`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        self.name
    }

    /// The protocol of the mutant, with the name that scripts use.
    #[must_use]
    pub const fn protocol(self) -> &'static str {
        self.protocol
    }

    /// Reads the name of a mutant, which can also be one that only a sweep has.
    pub(super) fn of_sweep(text: &str) -> Result<Self, String> {
        find("undone", text).map(|(name, protocol)| Self { name, protocol }).or_else(|_| text.parse())
    }
}

impl fmt::Display for Mutant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.name)
    }
}

impl FromStr for Mutant {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok((name, _)) = find("undone", text) {
            let command = format!("{} sweep --mutant {name} --seeds 0..1000", called());
            return Err(format!("the mutant {name} is available only in sweeps\nhelp: run `{command}`"));
        }
        let (name, protocol) = find("mutant", text)?;
        Ok(Self { name, protocol })
    }
}

/// Checks that `mutant`, if there is one, is a mutant of this protocol. The error message is for the user.
pub(super) fn check_protocol(mutant: Option<Mutant>, protocol: &str) -> Result<(), String> {
    match mutant.filter(|mutant| mutant.protocol != protocol) {
        None => Ok(()),
        Some(other) => {
            let (its, paxos) = (other.protocol, called());
            let see =
                if find("undone", other.name).is_ok() { "sweep --help".to_owned() } else { format!("mutants {other}") };
            Err(format!("{other} is a mutant of protocol {its}, not {protocol}\nhelp: see `{paxos} {see}`"))
        }
    }
}

/// Whether a scenario or a figure uses real processes.
pub(super) fn is_measured(kind: &str, name: &str) -> bool {
    find(kind, name).is_ok_and(|(_, more)| more == "measured")
}

/// Reads a name of this kind from the command line.
pub(super) fn name_of(kind: &'static str) -> impl Fn(&str) -> Result<String, String> + Clone + Send + Sync {
    move |text| find(kind, text).map(|(name, _)| name.to_owned())
}

/// Finds the name `text` among the names of this kind, and returns it with the rest of its line. Upper and lower case
/// are equal.
fn find(kind: &str, text: &str) -> Result<(&'static str, &'static str), String> {
    let lines = NAMES.lines().filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '));
    let names = lines.map(|line| line.split_once(' ').unwrap_or((line, "")));
    names.clone().find(|(name, _)| name.eq_ignore_ascii_case(text.trim())).ok_or_else(|| {
        let listed: Vec<&str> = names.filter(|(_, more)| *more != "unlisted").map(|(name, _)| name).collect();
        let help = match kind {
            "scenario" | "figure" => format!("\nhelp: `{} bench list` describes the scenarios", called()),
            _ => String::new(),
        };
        format!("expected one of {}{help}", listed.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_for_an_unknown_name_lists_all_names() {
        let mutant: Mutant = "m2B".parse().unwrap();
        assert_eq!((mutant.name(), mutant.protocol()), ("M2b", "basic"));
        let scenario = name_of("scenario");
        assert_eq!(scenario("rate").as_deref(), Ok("rate"));
        let error = scenario("M2").unwrap_err();
        assert!(error.starts_with("expected one of rate, regions, "), "{error}");
    }

    #[test]
    fn a_mutant_belongs_to_one_protocol() {
        let mutant = "M2".parse().ok();
        assert_eq!(check_protocol(mutant, "basic"), Ok(()));
        assert!(check_protocol(mutant, "raft").unwrap_err().contains("M2 is a mutant of protocol basic"));
    }
}
