//! Checks that the workspace's version number distinguishes a development build from every release. Otherwise, an
//! operator couldn't tell which nodes have been upgraded.

use super::Failure;
use super::workspace::{Crate, TextFile, find};

/// Checks the version against the changelog and the git tags, and checks that all the crates share it. Only a
/// release's own commit may have that release's version. Later commits need a higher version that ends in `-dev`.
pub(crate) fn check(crates: &[Crate], files: &[TextFile], earlier_tags: &[String]) -> Vec<Failure> {
    let changelog = find(files, CHANGELOG_PATH).map_or("", |file| &file.text);
    let sections = || changelog_sections(changelog);
    let has_unreleased_changes = sections().any(|(title, text)| title == "Unreleased" && !text.trim().is_empty());
    let last_release = sections().filter_map(|(title, _)| parse_version(title.split(' ').next()?)).max();

    let Some(main_crate) = crates.iter().find(|krate| krate.name == "paxos-cli") else {
        return Vec::new();
    };
    let version = &main_crate.version;

    let is_dev = version.ends_with("-dev");
    let is_valid_dev_version = is_dev && last_release < parse_version(version);

    // A commit can't contain its own hash, so a heading of the form `VERSION (commit, date)` refers to an earlier
    // commit.
    let heading_has_commit =
        sections().any(|(title, _)| title.starts_with(&format!("{version} (")) && title.contains(", "));
    let was_released_earlier = heading_has_commit || earlier_tags.contains(&format!("v{version}"));
    let is_release_commit =
        !is_dev && last_release == parse_version(version) && !has_unreleased_changes && !was_released_earlier;

    let mut failures = Vec::new();
    if !is_valid_dev_version && !is_release_commit {
        let problem = format!("paxos-cli's version, {version}, doesn't agree with the changelog and the git tags");
        let help = "unreleased changes need a version that is higher than the last release and ends in `-dev`. To \
                    make a release, follow the steps under \"Release\" in RELEASING.md";
        failures.push(Failure::new(CHANGELOG_PATH, problem, help));
    }

    for krate in crates.iter().filter(|krate| krate.version != *version) {
        let problem = format!("{} must have the same version as paxos-cli, but has {}", krate.name, krate.version);
        failures.push(Failure::new(krate.manifest_path(), problem, "set `version.workspace = true`"));
    }
    failures
}

/// Returns the title and text of each `##` section of the changelog.
fn changelog_sections(changelog: &str) -> impl Iterator<Item = (&str, &str)> {
    changelog.split("\n## ").skip(1).map(|section| section.split_once('\n').unwrap_or((section, "")))
}

/// Parses a version such as `0.4.0-dev` into its numeric components.
fn parse_version(version: &str) -> Option<Vec<u32>> {
    version.trim_end_matches("-dev").split('.').map(|number| number.parse().ok()).collect()
}

const CHANGELOG_PATH: &str = "CHANGELOG.md";
