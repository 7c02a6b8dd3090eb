//! Adapts the advice in an error to a program that embeds its node, and so has none of the flags of `paxos node`.
//!
//! Several crates write these texts, and cannot tell an embedded node from `paxos node`. Each flag has a counterpart
//! with the same name, so one rule here replaces a second version of each text.

use crate::{
    NodeError,
    options::config::{DATA_SOURCES_HELP, EXPECT_DATA_SOURCES_HELP},
};

/// The error with the text of [`for_handle`]. The advice after a panic stays, because it is for the tools of an
/// operator.
pub(super) fn node_error(mut error: NodeError) -> NodeError {
    match &mut error {
        NodeError::Config(text)
        | NodeError::Listen(_, text)
        | NodeError::Locked(text)
        | NodeError::ForeignData(text)
        | NodeError::DamagedData(text)
        | NodeError::LostData(text)
        | NodeError::OldCopy(text)
        | NodeError::Disk(text)
        | NodeError::System(text) => *text = for_handle(text),
        NodeError::Stopped | NodeError::Removed | NodeError::Panicked(_) => {}
    }
    error
}

/// Replaces flags and commands by the methods that do the same.
pub(super) fn for_handle(text: &str) -> String {
    let text = PHRASES.iter().fold(text.to_owned(), |text, (phrase, other)| text.replace(phrase, other));
    let parts = text.split('`').enumerate().map(|(index, part)| match index % 2 {
        0 => part.split_inclusive([' ', '\n']).map(word).collect::<String>(),
        _ => COMMANDS.iter().find(|(start, _)| part.starts_with(start)).map_or(part, |(_, method)| method).into(),
    });
    parts.collect::<Vec<_>>().join("`")
}

fn word(word: &str) -> String {
    let flag = word.trim_end_matches(['.', ',', ':', ';', ')', ' ', '\n']);
    let Some(name) = flag.strip_prefix("--").map(|name| name.replace('-', "_")) else { return word.into() };
    let is_in = |names: &str| names.split_whitespace().any(|it| it == name);
    let item = match name.as_str() {
        "new_cluster" => "Start::NewCluster".into(),
        "join" => "Start::Join".into(),
        "name" => "Config::cluster".into(),
        _ if is_in(CONFIG) => format!("Config::{name}"),
        _ if is_in(TLS) => format!("TlsOptions::{name}"),
        _ => return word.into(),
    };
    format!("`{item}`{}", &word[flag.len()..])
}

/// The flags that are methods of `Config`.
const CONFIG: &str = "id data peers expect_data key protocol quorums listen metrics heartbeat election leases thrifty";
/// The flags that are fields of `TlsOptions`.
const TLS: &str = "cert_file key_file trusted_ca_file peer_cert_file peer_key_file peer_trusted_ca_file \
    peer_cert_allowed_cn allow_plaintext";
/// An embedded node reads neither the environment nor a file of options.
const PHRASES: [(&str, &str); 2] =
    [(EXPECT_DATA_SOURCES_HELP, ""), (DATA_SOURCES_HELP, "the second argument of `Config::new`")];

/// The beginnings of quoted commands. The first one that matches counts.
const COMMANDS: [(&str, &str); 6] = [
    ("paxos members remove", "Replicated::remove_member"),
    ("paxos members move", "Replicated::move_member"),
    ("paxos members replace", "Replicated::replace_member"),
    ("paxos members --help", "Replicated::replace_member"),
    ("paxos backup", "Replicated::backup"),
    ("paxos restore", "Start::FromBackup"),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn flags_and_commands_become_methods_and_all_else_stays() {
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
            assert_eq!(for_handle(text), expected);
        }
    }
}
