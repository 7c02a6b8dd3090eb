//! Runs cargo, which builds the project's other programs the first time a user needs them.

use std::{env, path::PathBuf, process::Command};

use serde_json::Value;

/// Returns a command that runs the cargo that started this program, or otherwise the one on the `PATH`.
///
/// The command doesn't inherit the environment variables that describe this program's package. If it did, `ring` and
/// every crate that depends on it would be rebuilt whenever the user also ran cargo directly.
#[must_use]
pub fn cargo() -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let variable_names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in variable_names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        command.env_remove(name);
    }
    command
}

/// Extracts the path of the last executable that cargo's JSON messages report, if any. The path can't be hard-coded,
/// because cargo's configuration can change the target directory.
#[must_use]
pub fn built_executable(messages: &str) -> Option<PathBuf> {
    let parse_executable = |line| {
        let message: Value = serde_json::from_str(line).ok()?;
        Some(message.get("executable")?.as_str()?.into())
    };
    messages.lines().rev().find_map(parse_executable)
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
