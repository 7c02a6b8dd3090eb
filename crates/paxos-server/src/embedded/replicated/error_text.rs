//! Rewrites the advice in error messages for an embedded node, which is configured through methods instead of the
//! `paxos node` flags.
//!
//! These messages come from several crates, none of which can tell an embedded node from `paxos node`. Each flag has a
//! similarly named counterpart in the API, so rewriting the messages here avoids maintaining two versions of each.

use crate::{
    NodeError,
    options::config::{DATA_SOURCES_HELP, EXPECT_DATA_SOURCES_HELP},
};

/// Applies [`adapt_advice`] to the error's message. The message of a panic is left unchanged, because its advice refers
/// to an operator's tools.
pub(super) fn adapt_error(mut error: NodeError) -> NodeError {
    match &mut error {
        NodeError::Config(text)
        | NodeError::Unauthenticated(text)
        | NodeError::Listen(_, text)
        | NodeError::Locked(text)
        | NodeError::ForeignData(text)
        | NodeError::DamagedData(text)
        | NodeError::LostData(text)
        | NodeError::OldCopy(text)
        | NodeError::Disk(text)
        | NodeError::System(text) => *text = adapt_advice(text),
        NodeError::Stopped | NodeError::Removed | NodeError::Panicked(_) => {}
    }
    error
}

/// Replaces the command-line flags and commands in `text` with their API equivalents.
pub(super) fn adapt_advice(text: &str) -> String {
    let mut text = text.to_owned();
    for (phrase, replacement) in PHRASE_REPLACEMENTS {
        text = text.replace(phrase, replacement);
    }

    // Splitting at backticks yields plain text at even indices and quoted code at odd ones. Flags are replaced only in
    // plain text, and commands only in quoted code.
    let parts = text.split('`').enumerate().map(|(index, part)| {
        if index.is_multiple_of(2) {
            part.split_inclusive([' ', '\n']).map(adapt_flag).collect::<String>()
        } else {
            let replacement = COMMAND_REPLACEMENTS.iter().find(|(prefix, _)| part.starts_with(prefix));
            replacement.map_or(part, |(_, method)| method).into()
        }
    });
    parts.collect::<Vec<_>>().join("`")
}

/// If `word` is a known flag, replaces it with its API equivalent and keeps any trailing punctuation.
fn adapt_flag(word: &str) -> String {
    let flag = word.trim_end_matches(['.', ',', ':', ';', ')', ' ', '\n']);
    let Some(name) = flag.strip_prefix("--").map(|name| name.replace('-', "_")) else { return word.into() };

    let is_listed_in = |names: &str| names.split_whitespace().any(|listed| listed == name);
    let api_item = match name.as_str() {
        "new_cluster" => "Start::NewCluster".into(),
        "join" => "Start::Join".into(),
        "name" => "Config::cluster".into(),
        _ if is_listed_in(CONFIG_FLAGS) => format!("Config::{name}"),
        _ if is_listed_in(TLS_FLAGS) => format!("TlsOptions::{name}"),
        _ => return word.into(),
    };

    format!("`{api_item}`{}", &word[flag.len()..])
}

/// The flags that correspond to `Config` methods, separated by spaces and spelt like the methods.
const CONFIG_FLAGS: &str = "id data peers expect_data key allow_unauthenticated protocol quorums listen metrics \
    heartbeat election leases thrifty";
/// The flags that correspond to `TlsOptions` fields, in the same form.
const TLS_FLAGS: &str = "cert_file key_file trusted_ca_file peer_cert_file peer_key_file peer_trusted_ca_file \
    peer_cert_allowed_cn allow_plaintext";
/// Replacements for phrases that mention environment variables or an options file, which an embedded node doesn't read.
const PHRASE_REPLACEMENTS: [(&str, &str); 2] =
    [(EXPECT_DATA_SOURCES_HELP, ""), (DATA_SOURCES_HELP, "the second argument of `Config::new`")];

/// Prefixes of quoted commands, and their API equivalents. The first match wins.
const COMMAND_REPLACEMENTS: [(&str, &str); 7] = [
    ("paxos members remove", "Replicated::remove_member"),
    ("paxos members move", "Replicated::move_member"),
    ("paxos members replace", "Replicated::replace_member"),
    ("paxos members --help", "Replicated::replace_member"),
    ("paxos backup store.backup", "Replicated::backup"),
    ("paxos backup", "Backup::of_directory_with"),
    ("paxos restore", "Start::FromBackup"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_known_flags_and_commands_are_replaced() {
        for (text, expected) in [
            (
                "start it with --join, and without --new-cluster",
                "start it with `Start::Join`, and without `Start::NewCluster`",
            ),
            ("--expect-data: see --key-file.", "`Config::expect_data`: see `TlsOptions::key_file`."),
            (
                "use `paxos members move 3=h:1 --to h:2`, or --listen",
                "use `Replicated::move_member`, or `Config::listen`",
            ),
            ("/x/--data and `du --data`  --other", "/x/--data and `du --data`  --other"),
            ("invalid --peers\nhelp: use --join", "invalid `Config::peers`\nhelp: use `Start::Join`"),
            ("a single ` in --data", "a single ` in --data"),
        ] {
            assert_eq!(adapt_advice(text), expected);
        }
    }

    #[test]
    fn a_cluster_without_ids_is_told_to_take_a_complete_backup() {
        let advice = adapt_advice(&paxos_kv::members::Objection::NoIdLeft.to_string());
        assert!(advice.contains("`Replicated::backup`") && advice.contains("`Start::FromBackup`"), "{advice}");
    }
}
