//! Checks that the tests run every `debug_assert!`. The test profile disables debug assertions by default, so the
//! workspace's `Cargo.toml` must enable them for each crate that has one.

use super::Failure;
use super::workspace::{Crate, TextFile, find};

pub(crate) fn check(crates: &[Crate], files: &[TextFile]) -> Vec<Failure> {
    let manifest = find(files, "Cargo.toml").map_or("", |file| &file.text);
    let package_overrides =
        manifest.split("\n[").find(|table| table.starts_with("profile.dev.package]")).unwrap_or_default();

    let mut failures = Vec::new();
    for krate in crates {
        let name = &krate.name;
        if !uses_debug_assert(krate, files) || enables_debug_assertions(package_overrides, name) {
            continue;
        }

        let problem = format!("{name} uses `debug_assert!`, but the test profile doesn't enable its debug assertions");
        let help = format!(
            "write `{name} = {{ debug-assertions = true }}` under [profile.dev.package], and move any other settings \
             for this crate into the same braces"
        );
        failures.push(Failure::new("Cargo.toml", problem, help));
    }
    failures
}

fn uses_debug_assert(krate: &Crate, files: &[TextFile]) -> bool {
    // The `examples` package also builds the files in its parent folder.
    let dir_prefix = format!("{}/", krate.dir.trim_end_matches("/other_examples"));
    let mut sources = files.iter().filter(|file| file.is_rust() && file.path.starts_with(&dir_prefix));
    // xtask is exempt, because this check has to mention the macro.
    krate.name != "xtask" && sources.any(|file| file.text.contains("debug_assert"))
}

/// Whether `package_overrides`, the text of `[profile.dev.package]`, enables debug assertions for the crate.
fn enables_debug_assertions(package_overrides: &str, crate_name: &str) -> bool {
    let entry_prefix = format!("{crate_name} = {{");
    package_overrides.lines().any(|line| line.starts_with(&entry_prefix) && line.contains("debug-assertions = true"))
}
