//! Writes and reads the command-line options that [`Results`] are saved with.
//!
//! The options are kept as text for a shell, each preceded by a space, as in ` --quick --set 'loss=5'`.

use paxos_server::args::quoted;

use crate::{Results, change::key_of};

/// Formats an option such as `--schedule` and its value for a shell, preceded by a space. Every command that the
/// benchmark prints gets its values from here.
#[doc(hidden)]
pub fn format_option(name: &str, value: &str) -> String {
    // The program would take a separate word that starts with a dash for another option.
    let separator = if value.starts_with('-') { '=' } else { ' ' };
    let is_plain_list = value.split(',').all(|item| quoted(item) == item);
    format!(" {name}{separator}{}", if is_plain_list { value.to_owned() } else { quoted(value) })
}

impl Results {
    pub(crate) fn has_option(&self, name: &str) -> bool {
        split(&self.options).any(|option| name_of(option) == name)
    }

    /// Returns the options that overrode the scenario's settings, as the user typed them. Empty if there were none.
    pub(crate) fn overrides(&self) -> String {
        let names = ["--set", "--schedule", "--faults"]; // reports from version 0.3.0 use `--faults`
        split(&self.options).filter(|option| names.contains(&name_of(option))).collect::<Vec<_>>().join(" ")
    }

    /// Returns the keys of the settings that the user overrode.
    pub(crate) fn overridden_keys(&self) -> Vec<&str> {
        let changes = split(&self.options).filter_map(|option| option.strip_prefix("--set "));
        changes.map(|change| key_of(change.trim_start_matches(['\'', '"']))).collect()
    }

    /// Returns each `--set` option with its value, as the user typed it.
    pub(crate) fn set_options(&self) -> Vec<&str> {
        split(&self.options).filter(|option| name_of(option) == "--set").collect()
    }

    /// Returns all the options except those with these `names`.
    pub(crate) fn options_without(&self, names: &[&str]) -> String {
        split(&self.options).filter(|option| !names.contains(&name_of(option))).map(format_saved_option).collect()
    }

    /// Returns the options that change what is measured, leaving out those that select protocols and seeds.
    pub(crate) fn options_without_selectors(&self) -> String {
        // Reports from version 0.3.0 use the last two.
        self.options_without(&["--protocols", "--runs", "--seed", "--seeds", "--first-seed"])
    }
}

/// Formats a saved `option` for a shell, preceded by a space. Releases up to 0.12.2 didn't quote a schedule's name,
/// and version 0.3.0 called its option `--faults`.
fn format_saved_option(option: &str) -> String {
    match option.split_once(' ') {
        Some(("--schedule" | "--faults", file)) if !file.starts_with(['\'', '"']) => format_option("--schedule", file),
        _ => format!(" {option}"),
    }
}

/// Splits `options` into one piece for each option, which includes its quoted value.
fn split(options: &str) -> impl Iterator<Item = &str> {
    let mut rest = options.trim_start();
    std::iter::from_fn(move || {
        let (option, following) = rest.split_at(first_option_length(rest));
        rest = following.trim_start();
        (!option.is_empty()).then_some(option)
    })
}

fn first_option_length(options: &str) -> usize {
    let mut open_quote = None;
    let mut bytes = options.bytes().enumerate();
    while let Some((index, byte)) = bytes.next() {
        match (open_quote, byte) {
            (Some(quote), _) if byte == quote => open_quote = None,
            (None, b'\'' | b'"') => open_quote = Some(byte),
            (None, b'\\') if options[index..].starts_with(r"\'") => _ = bytes.next(),
            (None, b' ') if options[index..].starts_with(" --") => return index,
            _ => {}
        }
    }
    options.len()
}

fn name_of(option: &str) -> &str {
    option.split([' ', '=']).next().unwrap_or(option)
}
