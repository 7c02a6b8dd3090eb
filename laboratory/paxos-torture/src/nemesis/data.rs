//! Faults of stored data: a damaged log, a lost directory, and an old copy.

use std::{fs, io, path::Path, process::ExitStatus, time::Instant};

use anyhow::Context;
use paxos_process::NodeId;
use paxos_server::cluster::Cause;

use super::Nemesis;
use crate::combination::survives_a_lost_disk;

impl Nemesis {
    /// Kills a node, and changes a byte of its log. Returns whether this was possible.
    pub(super) fn damage(&mut self, node: NodeId, part: f64, pattern: u8, until: Instant) -> anyhow::Result<bool> {
        if !self.may_lose_data(node) {
            return Ok(false);
        }
        self.kill(node, until);
        let at = damage(&self.supervisor.cluster.data(node), part, pattern)
            .with_context(|| format!("cannot corrupt {node}'s log"))?;
        self.damaged.insert(node, at);
        self.record.damaged += 1;
        Ok(true)
    }

    /// Kills a node, and takes its directory away. Returns whether this was possible.
    pub(super) fn wipe(&mut self, node: NodeId, until: Instant) -> anyhow::Result<bool> {
        if !self.may_lose_data(node) {
            return Ok(false);
        }
        self.kill(node, until);
        self.replace_disk(node).map(|()| true)
    }

    /// Starts a node whose directory was replaced by an old copy.
    pub(crate) fn start_with_old_copy(&mut self, node: NodeId) -> anyhow::Result<()> {
        *self.record.counts.entry("old copy").or_default() += 1;
        self.old_copy = Some(node);
        self.start(node, None)
    }

    /// Handles the end of a node whose data this program has changed. Returns whether it is such a node.
    pub(super) fn refuses_data(&mut self, node: NodeId, status: ExitStatus, words: &str) -> anyhow::Result<bool> {
        let failed = status.code() == Some(4);
        if self.old_copy.take_if(|copied| *copied == node).is_some() {
            self.down.remove(&node);
            if !(failed && self.supervisor.cluster.cause(node) == Cause::OldCopy) {
                self.record
                    .wrong
                    .push(format!("{node} exited without reporting that its data is an old copy ({status}): {words}"));
            }
            return Ok(true);
        }
        let Some(at) = self.damaged.remove(&node) else { return Ok(false) };
        if failed && names_file_and_offset(words, &self.supervisor.cluster.data(node).join("wal"), at) {
            self.record.refused += 1;
        } else {
            let how =
                format!("{node} exited without reporting the corruption at byte {at} of its log ({status}): {words}");
            self.record.wrong.push(how);
        }
        self.replace_disk(node).map(|()| true)
    }

    /// Checks whether the node that has lost its data votes again.
    pub(super) fn check_recovery(&mut self) {
        if let Some((node, before)) = self.recovering {
            let votes = self.ready.contains(&node)
                && self.logged(node).get(before..).is_some_and(|logged| logged.contains("it votes again"));
            if votes {
                self.recovering = None;
                *self.record.counts.entry("disk replaced, votes again").or_default() += 1;
            }
        }
    }

    /// A node without data votes only after all other nodes have answered. So two such nodes would wait for each other
    /// without end. If the protocol has no recovery rule, not even one node may return without its data.
    fn may_lose_data(&self, node: NodeId) -> bool {
        let cluster = &self.supervisor.cluster;
        let first = cluster.rule.of(self.first.iter().copied().collect());
        let can_recover = cluster.protocol.recalls() && first.is_ok_and(|first| survives_a_lost_disk(&first));
        // A learner without data starts as a new node, and so does not report that it votes again.
        let may_learn = self.goal.iter().flat_map(|goal| &goal.joins).any(|(new, _)| *new == node);
        can_recover && !may_learn && !self.is_recorded() && self.recovering.is_none() && self.damaged.is_empty()
    }

    /// Replaces a disk as an operator would do: renames the data directory, so that the node starts with an
    /// empty one. The node then knows that it has lost its data.
    fn replace_disk(&mut self, node: NodeId) -> anyhow::Result<()> {
        self.replaced += 1;
        let data = self.supervisor.cluster.data(node);
        let aside = data.with_extension(format!("lost-{}", self.replaced));
        fs::rename(&data, &aside).with_context(|| format!("cannot rename {}", data.display()))?;
        self.recovering = Some((node, self.logged(node).len()));
        Ok(())
    }
}

/// Changes a byte in the first half of a log that no process has open. A crash may have left incomplete writes at the
/// end of the log. A node may drop these, so damage there would not always be reported.
fn damage(directory: &Path, part: f64, pattern: u8) -> io::Result<usize> {
    let file = directory.join("wal");
    let mut bytes = fs::read(&file)?;
    let at = (bytes.len() as f64 / 2.0 * part) as usize;
    bytes[at] ^= pattern;
    fs::write(&file, bytes)?;
    Ok(at)
}

/// Whether the error message of a node names the log file, and a position that is not after the damage.
fn names_file_and_offset(words: &str, log: &Path, at: usize) -> bool {
    let Some((before, after)) = words.split_once(" is corrupt at byte ") else { return false };
    let offset = after.split(':').next().and_then(|number| number.parse::<usize>().ok());
    before.contains(&log.display().to_string()) && offset.is_some_and(|offset| offset <= at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_names_the_file_and_a_position_before_the_damage() {
        let check = |words: &str, expected: bool| {
            assert_eq!(names_file_and_offset(words, Path::new("/d/n1/wal"), 30), expected, "{words}");
        };
        check("error: /d/n1/wal is corrupt at byte 24: the header of a record does not match", true);
        check("error: /d/n1/wal is corrupt at byte 30: x", true);
        check("error: /d/n1/wal is corrupt at byte 31: x", false);
        check("error: /d/n2/wal is corrupt at byte 24: x", false);
        check("error: /d/n1/wal is corrupt", false);
    }

    #[test]
    fn one_byte_is_damaged_in_the_first_half() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("wal"), [0; 100]).unwrap();
        assert_eq!(damage(directory.path(), 0.5, 0x81).unwrap(), 25);
        let bytes = fs::read(directory.path().join("wal")).unwrap();
        assert!(bytes.len() == 100 && bytes[25] == 0x81 && bytes.iter().filter(|byte| **byte != 0).count() == 1);
    }
}
