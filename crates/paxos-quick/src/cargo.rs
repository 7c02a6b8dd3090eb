//! Runs cargo, which builds the project's other programs the first time a user needs them.

use std::{env, path::PathBuf, process::Command};

use serde_json::Value;

/// Returns a command that runs the cargo that started this program, or otherwise the one on the `PATH`.
///
/// The command doesn't inherit the environment variables that describe this program's package. If it did, `ring` and
/// every crate that depends on it would be rebuilt whenever the user also ran cargo directly.
#[must_use]
pub fn cargo() -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        cargo.env_remove(name);
    }
    cargo
}

/// Extracts the path of the built executable from cargo's JSON messages. The path can't be hard-coded, because cargo's
/// configuration can change the target directory.
#[must_use]
pub fn built_executable(messages: &str) -> Option<PathBuf> {
    let executable_in = |line| Some(serde_json::from_str::<Value>(line).ok()?.get("executable")?.as_str()?.into());
    messages.lines().rev().find_map(executable_in)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_executable_in_cargo_messages() {
        let messages = "{\"reason\":\"compiler-artifact\",\"executable\":null}\n\
                        {\"executable\":\"/labs/target/x/vote\"}\n\
                        {\"reason\":\"build-finished\",\"success\":true}\n";

        assert_eq!(built_executable(messages), Some(PathBuf::from("/labs/target/x/vote")));
        assert_eq!(built_executable("no JSON"), None);
    }
}
