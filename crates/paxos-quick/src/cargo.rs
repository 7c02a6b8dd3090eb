//! Cargo, which builds the other programs of this project when a user needs them for the first time.

use std::{env, path::PathBuf, process::Command};

use serde_json::Value;

/// The cargo that has started this program, or else the one that the system finds.
///
/// It does not inherit the variables that describe the package of this program. Otherwise cargo would build ring again,
/// and all crates that use it, whenever a user also starts cargo directly.
#[must_use]
pub fn cargo() -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    let names = env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    for name in names.filter(|name| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_")) {
        cargo.env_remove(name);
    }
    cargo
}

/// The program that cargo has built, from its messages in JSON. The settings of cargo can change its folder.
#[must_use]
pub fn executable(messages: &str) -> Option<PathBuf> {
    let built = |line| Some(serde_json::from_str::<Value>(line).ok()?.get("executable")?.as_str()?.into());
    messages.lines().rev().find_map(built)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_names_the_program() {
        let messages = "{\"reason\":\"compiler-artifact\",\"executable\":null}\n{\"executable\":\"/labs/target/x/vote\"}\n\
                        {\"reason\":\"build-finished\",\"success\":true}\n";
        assert_eq!(executable(messages), Some(PathBuf::from("/labs/target/x/vote")));
        assert_eq!(executable("no JSON"), None);
    }
}
