//! Reads and updates the TOML files that list a cluster's members after a membership change: `cluster.toml`, and the
//! `members.toml` in each data directory.
//!
//! The log is the authority on membership. These files hold only what a node needs before it can read the log: the
//! initial members, which are part of its identity, and the addresses. A node is added to a file once and later removed
//! permanently, so updates can be applied in any order, and an outdated update is harmless.
//!
//! `members.toml` holds the addresses from the log, along with the number of the membership change that they come from.
//! The addresses in `cluster.toml` belong to the operator, so only [`update_addresses`] replaces them.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    fs::{self, File},
    io::{ErrorKind, Write as _},
    path::Path,
};

use anyhow::{Context as _, ensure};
use paxos_host::start::StoredMembers;
use paxos_kv::members::Configuration;
use paxos_node::Address;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_text::{MAX_TEXT, read_file};
use paxos_wal::{create_directory, sync_directory};
use serde::Deserialize;

use crate::options::args::{Member, node_id};

/// The membership information in a file, for a cluster that has had a membership change.
#[derive(Clone)]
pub(crate) struct MembersFile {
    /// The cluster's initial members and quorums.
    pub(crate) initial_quorums: Quorums,
    /// The former members, whose IDs are never reused.
    pub(crate) removed: NodeSet,
    /// The number of the membership change that the addresses come from, or 0 if the file doesn't specify it.
    pub(crate) change_number: u64,
    /// The members' addresses.
    pub(crate) peers: BTreeMap<NodeId, Address>,
}

/// The raw contents of a members file, before validation. See [`MembersFile`] for the meaning of the keys.
#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "kebab-case")]
struct Written {
    /// The cluster's initial members. This key is absent until the first membership change.
    first_members: Option<Vec<NodeId>>,
    /// The quorum rule of the initial members, which defaults to a majority.
    quorums: Option<String>,
    /// The number of the membership change that the addresses come from.
    #[serde(default)]
    changes: u64,
    #[serde(default)]
    removed: Vec<NodeId>,
    #[serde(default)]
    peers: BTreeMap<String, String>,
}

impl MembersFile {
    /// Creates the members file in the data directory of a node that has no log yet, and reads it back.
    pub(crate) fn create(data_dir: &Path, initial: &Quorums, current: &Configuration) -> anyhow::Result<Option<Self>> {
        create_directory(data_dir).with_context(|| format!("cannot create {}", data_dir.display()))?;
        update_members(&data_dir.join(MEMBERS_FILE), initial, current)?;
        Self::read(&data_dir.join(MEMBERS_FILE))
    }

    /// Returns the information that the startup logic needs.
    pub(crate) const fn stored_members(&self) -> StoredMembers {
        StoredMembers { initial_members: self.initial_quorums, removed: self.removed }
    }

    /// Reads a members file. Returns `None` if the file doesn't exist or doesn't record a membership change.
    pub(crate) fn read(file: &Path) -> anyhow::Result<Option<Self>> {
        let parse = || {
            let Written { first_members, quorums, changes, removed, peers } = toml::from_str(&read_or_empty(file)?)?;
            let Some(initial_members) = first_members else { return Ok(None) };

            let rule = quorums.map_or(Ok(Rule::Majority), |rule| rule.parse())?;
            let initial_quorums = rule.of(initial_members.into_iter().collect())?;
            let peers = peers
                .iter()
                .map(|(id, address)| format!("{id}={address}").parse::<Member>().map(|peer| (peer.id, peer.address)))
                .collect::<Result<_, _>>();

            anyhow::Ok(Some(Self {
                initial_quorums,
                change_number: changes,
                removed: removed.into_iter().collect(),
                peers: peers.map_err(anyhow::Error::msg)?,
            }))
        };

        parse().with_context(|| format!("cannot read the members in {}", file.display()))
    }
}

/// Updates the member list in a file such as `cluster.toml` to match the `current` configuration.
///
/// New members are added, and removed members are deleted once they are allowed to stop. `initial` holds the cluster's
/// initial members. All other lines are preserved, and the file isn't touched at all before the first membership
/// change. The file is replaced atomically.
///
/// # Errors
///
/// Fails if the file cannot be read or written, or if its `[peers]` table doesn't have one line per node.
pub fn update_members(file: &Path, initial: &Quorums, current: &Configuration) -> anyhow::Result<()> {
    edit_atomically(file, |text| {
        let is_newer_change =
            file.ends_with(MEMBERS_FILE) && current.members.number > toml::from_str::<Written>(text)?.changes;
        if !is_newer_change {
            return updated_text(text, initial, current);
        }

        // This change is newer than `members.toml`, so drop the file's addresses and list them afresh.
        let other_lines: String = text
            .lines()
            .filter(|line| !line.starts_with("changes") && *line != "[peers]" && parse_peer_id(line).is_none())
            .flat_map(|line| [line, "\n"])
            .collect();
        updated_text(&format!("changes = {}\n{other_lines}", current.members.number), initial, current)
    })
}

/// Replaces the addresses of the given members in a file such as `cluster.toml`.
///
/// # Errors
///
/// Fails if the file cannot be read or written.
pub fn update_addresses(file: &Path, addresses: &BTreeMap<NodeId, String>) -> anyhow::Result<()> {
    edit_atomically(file, |text| {
        let old_contents: Written = toml::from_str(text)?;
        let with_new_address = |line: &str| {
            let node = parse_peer_id(line)?;
            let (_, old_address) = old_contents.peers.iter().find(|(id, _)| node_id(id) == Ok(node))?;
            Some(line.replacen(old_address, addresses.get(&node)?, 1))
        };

        Ok(Some(text.lines().map(|line| with_new_address(line).unwrap_or_else(|| line.into()) + "\n").collect()))
    })
}

/// Returns the node ID if `line` has the form `ID = ADDRESS`.
fn parse_peer_id(line: &str) -> Option<NodeId> {
    let (key, _address) = line.split_once('=')?;
    node_id(key.trim().trim_matches('"')).ok()
}

/// Passes the file's text to `transform`, and atomically replaces the file if that returns a new text.
fn edit_atomically(file: &Path, transform: impl FnOnce(&str) -> anyhow::Result<Option<String>>) -> anyhow::Result<()> {
    let update = || {
        let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        // A command and the supervisor may update the file concurrently. Locking a directory works only on Unix.
        let _lock = File::open(directory).and_then(|handle| handle.lock().map(|()| handle));
        let Some(text) = transform(&read_or_empty(file)?)? else { return Ok(()) };

        let temp_path = file.with_extension("toml.new");
        let mut temp_file = File::create(&temp_path)?;
        if let Ok(metadata) = fs::metadata(file) {
            temp_file.set_permissions(metadata.permissions())?;
        }
        temp_file.write_all(text.as_bytes())?;
        temp_file.sync_all()?;

        fs::rename(temp_path, file)?;
        anyhow::Ok(sync_directory(directory)?)
    };

    update().with_context(|| format!("cannot write the new members to {}", file.display()))
}

/// Returns the file's text updated for the `current` configuration, or `None` if it is already up to date.
///
/// The text is edited line by line to preserve the user's comments. `toml_edit` could do the same, but would add five
/// packages to the first build of `cargo paxos`. The result is parsed again, so a layout that this function cannot edit
/// is reported as an error.
fn updated_text(text: &str, initial: &Quorums, current: &Configuration) -> anyhow::Result<Option<String>> {
    let old_contents: Written = toml::from_str(text)?;
    let removed = current.may_stop().union(old_contents.removed.iter().copied().collect());
    let is_removed = |key: &str| node_id(key.trim().trim_matches('"')).is_ok_and(|node| removed.contains(node));

    // Copy the text without the removed nodes, and insert the membership keys above the `[peers]` table. A file that
    // lists no peers gets that table's header appended.
    let mut new_text = String::new();
    let mut has_table = false;
    for line in text.lines().chain(old_contents.peers.is_empty().then_some("[peers]")) {
        let key = line.split('=').next().unwrap_or_default();
        if line.trim_start().starts_with('[') {
            has_table = true;
            new_text = new_text.trim_end().to_owned() + "\n";
            if old_contents.first_members.is_none() {
                _ = writeln!(
                    new_text,
                    "{FIRST_MEMBERS_COMMENT}\nfirst-members = {:?}",
                    node_numbers(initial.members())
                );
                if old_contents.quorums.is_none() {
                    let quorums_line = format!("quorums = \"{}\"\n", initial.rule());
                    new_text += &quorums_line;
                }
            }
            _ = writeln!(new_text, "removed = {:?}\n", node_numbers(removed));
        }
        if key.trim() != "removed" && !is_removed(key) {
            _ = writeln!(new_text, "{line}");
        }
    }

    // Append the new members, unless the file already reflects a later change.
    let listed_nodes: NodeSet = old_contents.peers.keys().filter_map(|id| node_id(id).ok()).collect();
    if current.members.number >= old_contents.changes {
        for node in current.nodes().difference(listed_nodes).difference(removed).iter() {
            if let Some(address) = current.members.addresses.get(&node) {
                _ = writeln!(new_text, "{} = {}", node.0, as_toml(address));
            }
        }
    }

    // Parse the result to check that the edit worked. Before the first membership change (number 0), the file is left
    // alone, so its layout doesn't matter.
    let new_contents = toml::from_str::<Written>(&new_text)
        .ok()
        .filter(|contents| has_table && !contents.peers.keys().any(|id| is_removed(id)));
    ensure!(
        new_contents.is_some() || current.members.number == 0,
        "the file must have a [peers] table with one line for each node"
    );

    let has_changed = current.members.number > 0 && new_contents != Some(old_contents);
    Ok(has_changed.then_some(new_text))
}

/// Quotes `text` as a TOML string. A JSON string is valid TOML except for the DEL character, whereas `{:?}` uses
/// different escapes.
pub(crate) fn as_toml(text: &str) -> String {
    serde_json::Value::from(text).to_string().replace('\u{7f}', "\\u007f")
}

fn node_numbers(nodes: NodeSet) -> Vec<u8> {
    nodes.iter().map(|node| node.0).collect()
}

/// Reads a text file, treating a missing file as empty.
fn read_or_empty(file: &Path) -> std::io::Result<String> {
    match read_file(file, MAX_TEXT) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(String::new()),
        result => result,
    }
}

/// The name of the members file in a node's data directory.
pub(crate) const MEMBERS_FILE: &str = "members.toml";
/// The comment that is written above the `first-members` key.
const FIRST_MEMBERS_COMMENT: &str = "# The membership has changed: `paxos members` shows the current members. \
    `first-members` and\n\
    # `quorums` describe the cluster's initial membership and must not be edited.";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newest_addresses_win_and_a_move_edits_only_its_own_line() {
        let directory = tempfile::tempdir().unwrap();
        let initial = Quorums::majority(NodeSet::first(2)).unwrap();
        let file = directory.path().join(MEMBERS_FILE);
        let older_change = "members 1: n1 n2, n1 at a:1, n2 at b:1; since s1";
        let newer_change = "members 2: n1 n2, n1 at c:1; since s2";

        for configuration in [older_change, newer_change, older_change] {
            update_members(&file, &initial, &configuration.parse().unwrap()).unwrap();
        }
        assert_eq!(MembersFile::read(&file).unwrap().unwrap().peers, [(NodeId(1), "c:1".parse().unwrap())].into());

        fs::write(&file, "[peers]\nn1 = 'a:1' # near\n2 = 'a:11'\n").unwrap();
        update_addresses(&file, &[(NodeId(1), "c:1".into())].into()).unwrap();
        assert_eq!(read_or_empty(&file).unwrap(), "[peers]\nn1 = 'c:1' # near\n2 = 'a:11'\n");
    }

    #[test]
    fn updates_preserve_user_lines_and_outdated_ones_are_ignored() {
        let initial = Quorums::majority(NodeSet::first(3)).unwrap();
        let update = |text: &str, configuration: &str| updated_text(text, &initial, &configuration.parse().unwrap());
        let user_text = "# mine\nheartbeat = \"5ms\"\n[peers]\n1 = \"mine:1\" # near\n2 = \"b:1\"\nn3 = \"c:1\"\n";
        let add_learner = "members 1: n1 n2 n3, learners n4, n1 at a:1, n3 at c:1, n4 at d:1; since s1";
        let replace_voter = "members 2: n1 n2 n4, n1 at a:1, n3 at c:1, n4 at d:1; since s9; removed n3";

        // The file is left alone until the first membership change.
        assert_eq!(update(user_text, "members 0: n1 n2 n3; since s0").unwrap(), None);

        let text = update(&update(user_text, add_learner).unwrap().unwrap(), replace_voter).unwrap().unwrap();
        let added_keys = "first-members = [1, 2, 3]\nquorums = \"majority\"\nremoved = [3]";
        let peers_table = "[peers]\n1 = \"mine:1\" # near\n2 = \"b:1\"\n4 = \"d:1\"";
        assert_eq!(
            text,
            format!("# mine\nheartbeat = \"5ms\"\n{FIRST_MEMBERS_COMMENT}\n{added_keys}\n\n{peers_table}\n")
        );

        // Applying either change a second time has no effect.
        assert_eq!(
            [add_learner, replace_voter].map(|configuration| update(&text, configuration).unwrap()),
            [None, None]
        );

        // An inline table can't be edited line by line.
        assert!(update("peers = { 1 = \"a:1\" }", add_learner).is_err());
    }
}
