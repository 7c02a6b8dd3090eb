//! The members in a TOML file, after they have changed: in `cluster.toml`, and in `members.toml` of each data
//! directory.
//!
//! The log decides who the members are. A file has only what a node needs before it can read the log: the first
//! members, which are a part of its identity, and the addresses. Nodes are only added to a file, and then removed
//! permanently. So the order of updates does not matter, and an outdated one does no harm.
//!
//! `members.toml` has the addresses of the log, and the number of their change. The addresses in `cluster.toml` belong
//! to the operator, so only [`update_addresses`] replaces them.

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
use paxos_node::{Address, create_directory, sync_directory};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::{Quorums, Rule};
use paxos_text::{MAX_TEXT, read_file};
use serde::Deserialize;

use crate::options::args::{Member, node_id};

/// What a file says about a cluster whose members have changed.
#[derive(Clone)]
pub(crate) struct MembersFile {
    pub(crate) first: Quorums,
    pub(crate) removed: NodeSet,
    /// The number of the change from which the addresses come. It is 0 if the file does not say.
    pub(crate) changes: u64,
    pub(crate) peers: BTreeMap<NodeId, Address>,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "kebab-case")]
struct Written {
    first_members: Option<Vec<NodeId>>,
    quorums: Option<String>,
    #[serde(default)]
    changes: u64,
    #[serde(default)]
    removed: Vec<NodeId>,
    #[serde(default)]
    peers: BTreeMap<String, String>,
}

impl MembersFile {
    /// Stores the members for a node that has no log yet in its directory `data`, and reads the result.
    pub(crate) fn create(data: &Path, first: &Quorums, now: &Configuration) -> anyhow::Result<Option<Self>> {
        create_directory(data).with_context(|| format!("cannot create {}", data.display()))?;
        update_members(&data.join(MEMBERS), first, now)?;
        Self::read(&data.join(MEMBERS))
    }

    /// The part that decides about a start.
    pub(crate) const fn members(&self) -> StoredMembers {
        StoredMembers { first: self.first, removed: self.removed }
    }

    /// Returns `None` if there is no such file, or if it does not say that the members have changed.
    pub(crate) fn read(file: &Path) -> anyhow::Result<Option<Self>> {
        let read = || {
            let Written { first_members, quorums, changes, removed, peers } = toml::from_str(&text_of(file)?)?;
            let Some(first) = first_members else { return Ok(None) };
            let first = quorums.map_or(Ok(Rule::Majority), |rule| rule.parse())?.of(first.into_iter().collect())?;
            let peers = peers.iter().map(|(id, address)| format!("{id}={address}").parse::<Member>());
            let peers = peers.map(|peer| peer.map(|peer| (peer.id, peer.address))).collect::<Result<_, _>>();
            anyhow::Ok(Some(Self {
                first,
                changes,
                removed: removed.into_iter().collect(),
                peers: peers.map_err(anyhow::Error::msg)?,
            }))
        };
        read().with_context(|| format!("cannot read the members in {}", file.display()))
    }
}

/// Adds the new members of `now` to a file such as `cluster.toml`, and removes those that may stop. `first` are the
/// first members. All other lines stay as they are, and so does the whole file before the first change. The file is
/// replaced atomically.
///
/// # Errors
///
/// If the file cannot be read or written, or if its table `[peers]` does not have one line for each node.
pub fn update_members(file: &Path, first: &Quorums, now: &Configuration) -> anyhow::Result<()> {
    edit(file, |text| {
        if !file.ends_with(MEMBERS) || now.members.number <= toml::from_str::<Written>(text)?.changes {
            return updated(text, first, now);
        }
        let kept =
            text.lines().filter(|line| !line.starts_with("changes") && *line != "[peers]" && peer_in(line).is_none());
        let kept: String = kept.flat_map(|line| [line, "\n"]).collect();
        updated(&format!("changes = {}\n{kept}", now.members.number), first, now)
    })
}

/// Replaces the addresses of these members in a file such as `cluster.toml`.
///
/// # Errors
///
/// If the file cannot be read or written.
pub fn update_addresses(file: &Path, addresses: &BTreeMap<NodeId, String>) -> anyhow::Result<()> {
    edit(file, |text| {
        let old: Written = toml::from_str(text)?;
        let moved = |line: &str| {
            let node = peer_in(line)?;
            let (_, before) = old.peers.iter().find(|(id, _)| node_id(id) == Ok(node))?;
            Some(line.replacen(before, addresses.get(&node)?, 1))
        };
        Ok(Some(text.lines().map(|line| moved(line).unwrap_or_else(|| line.into()) + "\n").collect()))
    })
}

/// The node whose address is in this line.
fn peer_in(line: &str) -> Option<NodeId> {
    node_id(line.split_once('=')?.0.trim().trim_matches('"')).ok()
}

/// Replaces the file atomically, if `change` returns a new text.
fn edit(file: &Path, change: impl FnOnce(&str) -> anyhow::Result<Option<String>>) -> anyhow::Result<()> {
    let update = || {
        let directory = file.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        // A command and the supervisor can update the file at the same time. Only Unix can lock a directory.
        let _lock = File::open(directory).and_then(|lock| lock.lock().map(|()| lock));
        let Some(text) = change(&text_of(file)?)? else { return Ok(()) };
        let new = file.with_extension("toml.new");
        let mut written = File::create(&new)?;
        fs::metadata(file).iter().try_for_each(|old| written.set_permissions(old.permissions()))?;
        written.write_all(text.as_bytes())?;
        written.sync_all()?;
        fs::rename(new, file)?;
        anyhow::Ok(sync_directory(directory)?)
    };
    update().with_context(|| format!("cannot write the new members to {}", file.display()))
}

/// The new text of a file, or `None` if it is up to date.
///
/// This edits lines, so that the comments of the user stay. `toml_edit` could do that too, but would add five packages
/// to the first build of `cargo paxos`. The result is parsed again, so a layout that this function cannot edit is an
/// error.
fn updated(text: &str, first: &Quorums, now: &Configuration) -> anyhow::Result<Option<String>> {
    let old: Written = toml::from_str(text)?;
    let removed = now.may_stop().union(old.removed.iter().copied().collect());
    let is_removed = |key: &str| node_id(key.trim().trim_matches('"')).is_ok_and(|node| removed.contains(node));
    let mut lines = String::new();
    let mut has_table = false;
    for line in text.lines().chain(old.peers.is_empty().then_some("[peers]")) {
        let key = line.split('=').next().unwrap_or_default();
        if line.trim_start().starts_with('[') {
            has_table = true;
            lines = lines.trim_end().to_owned() + "\n";
            if old.first_members.is_none() {
                _ = writeln!(lines, "{FIRST}\nfirst-members = {:?}", numbers(first.members()));
                lines += &old.quorums.as_ref().map_or(format!("quorums = \"{}\"\n", first.rule()), |_| String::new());
            }
            _ = writeln!(lines, "removed = {:?}\n", numbers(removed));
        }
        if key.trim() != "removed" && !is_removed(key) {
            _ = writeln!(lines, "{line}");
        }
    }
    let listed: NodeSet = old.peers.keys().filter_map(|id| node_id(id).ok()).collect();
    for node in now.nodes().difference(listed).difference(removed).iter().filter(|_| old.changes <= now.members.number)
    {
        now.members.addresses.get(&node).into_iter().for_each(|at| _ = writeln!(lines, "{} = {}", node.0, as_toml(at)));
    }
    let new =
        toml::from_str::<Written>(&lines).ok().filter(|new| has_table && !new.peers.keys().any(|id| is_removed(id)));
    ensure!(new.is_some() || now.members.number == 0, "the file must have a [peers] table with one line for each node");
    Ok((0 < now.members.number && new != Some(old)).then_some(lines))
}

/// A text as a string of TOML. A string of JSON is one, except for the sign DEL. But `{:?}` has other escapes.
pub(crate) fn as_toml(text: &str) -> String {
    serde_json::Value::from(text).to_string().replace('\u{7f}', "\\u007f")
}

fn numbers(nodes: NodeSet) -> Vec<u8> {
    nodes.iter().map(|node| node.0).collect()
}

/// A file that does not exist is empty.
fn text_of(file: &Path) -> std::io::Result<String> {
    match read_file(file, MAX_TEXT) {
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(String::new()),
        text => text,
    }
}

/// The file in the data directory of a node.
pub(crate) const MEMBERS: &str = "members.toml";
const FIRST: &str = "# The membership has changed: `paxos members` shows the current members. `first-members` and\n\
                     # `quorums` describe the cluster's initial membership and must not be edited.";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_stores_the_newest_addresses_and_a_move_edits_only_its_line() {
        let directory = tempfile::tempdir().unwrap();
        let first = Quorums::majority(NodeSet::first(2)).unwrap();
        let file = directory.path().join(MEMBERS);
        let (old, new) = ("members 1: n1 n2, n1 at a:1, n2 at b:1; since s1", "members 2: n1 n2, n1 at c:1; since s2");
        for now in [old, new, old] {
            update_members(&file, &first, &now.parse().unwrap()).unwrap();
        }
        assert_eq!(MembersFile::read(&file).unwrap().unwrap().peers, [(NodeId(1), "c:1".parse().unwrap())].into());
        fs::write(&file, "[peers]\nn1 = 'a:1' # near\n2 = 'a:11'\n").unwrap();
        update_addresses(&file, &[(NodeId(1), "c:1".into())].into()).unwrap();
        assert_eq!(text_of(&file).unwrap(), "[peers]\nn1 = 'c:1' # near\n2 = 'a:11'\n");
    }

    #[test]
    fn a_file_keeps_its_own_lines_and_an_outdated_update_does_nothing() {
        let first = Quorums::majority(NodeSet::first(3)).unwrap();
        let update = |text: &str, now: &str| updated(text, &first, &now.parse().unwrap());
        let mine = "# mine\nheartbeat = \"5ms\"\n[peers]\n1 = \"mine:1\" # near\n2 = \"b:1\"\nn3 = \"c:1\"\n";
        let learns = "members 1: n1 n2 n3, learners n4, n1 at a:1, n3 at c:1, n4 at d:1; since s1";
        let replaced = "members 2: n1 n2 n4, n1 at a:1, n3 at c:1, n4 at d:1; since s9; removed n3";
        assert_eq!(update(mine, "members 0: n1 n2 n3; since s0").unwrap(), None);
        let text = update(&update(mine, learns).unwrap().unwrap(), replaced).unwrap().unwrap();
        let added = "first-members = [1, 2, 3]\nquorums = \"majority\"\nremoved = [3]";
        let peers = "[peers]\n1 = \"mine:1\" # near\n2 = \"b:1\"\n4 = \"d:1\"";
        assert_eq!(text, format!("# mine\nheartbeat = \"5ms\"\n{FIRST}\n{added}\n\n{peers}\n"));
        assert_eq!([learns, replaced].map(|now| update(&text, now).unwrap()), [None, None]);
        assert!(update("peers = { 1 = \"a:1\" }", learns).is_err());
    }
}
