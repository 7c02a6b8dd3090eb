//! The version of the programs must tell them apart from each release. Otherwise an operator cannot see which nodes are
//! updated.

use super::Failure;
use super::workspace::{Crate, TextFile, find};

/// Only the commit of a release has its version. All later ones have a higher version, which ends with `-dev`.
pub(crate) fn check(crates: &[Crate], files: &[TextFile], earlier_tags: &[String]) -> Vec<Failure> {
    let changelog = find(files, CHANGELOG).map_or("", |file| &file.text);
    let sections = || changelog.split("\n## ").skip(1).map(|section| section.split_once('\n').unwrap_or((section, "")));
    let has_changes = sections().any(|(title, text)| title == "Unreleased" && !text.trim().is_empty());
    let last = sections().filter_map(|(title, _)| numbers(title.split(' ').next()?)).max();
    let Some(version) = crates.iter().find(|krate| krate.name == PROGRAMS[0]).map(|krate| &krate.version) else {
        return Vec::new();
    };

    let mut failures = Vec::new();
    let is_dev = version.ends_with("-dev");
    let is_next = is_dev && last < numbers(version);
    // A commit cannot name itself. So a heading with a commit and a date is that of an earlier one.
    let has_commit = sections().any(|(title, _)| title.starts_with(&format!("{version} (")) && title.contains(", "));
    let is_released = has_commit || earlier_tags.contains(&format!("v{version}"));
    let is_last = !is_dev && last == numbers(version) && !has_changes && !is_released;
    if !is_next && !is_last {
        let problem = format!("paxos-cli's version, {version}, doesn't agree with the changelog and the git tags");
        let repair = "unreleased changes need a version that is higher than the last release and ends in `-dev`. To \
                      make a release, follow the steps under \"Release\" in CONTRIBUTING.md";
        failures.push(Failure::new(CHANGELOG, problem, repair));
    }
    for krate in crates.iter().filter(|krate| PROGRAMS.contains(&&*krate.name) && krate.version != *version) {
        let problem = format!("{} must have the same version as paxos-cli, but has {}", krate.name, krate.version);
        failures.push(Failure::new(krate.manifest(), problem, format!("set `version = \"{version}\"`")));
    }
    failures
}

/// The numbers of a version such as `0.4.0-dev`.
fn numbers(version: &str) -> Option<Vec<u32>> {
    version.trim_end_matches("-dev").split('.').map(|number| number.parse().ok()).collect()
}

/// The crates that print the version of the program, or write it into reports.
const PROGRAMS: [&str; 5] = ["paxos-cli", "paxos-quick", "paxos-etcd", "paxos-bench", "paxos-lenses"];
const CHANGELOG: &str = "CHANGELOG.md";
