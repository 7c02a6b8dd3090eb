//! Faults that affect a node's stored data: a corrupted write-ahead log, a lost data directory, and a restart from an
//! old copy of that directory.

use std::{fs, io, path::Path, process::ExitStatus, time::Instant};

use anyhow::Context;
use paxos_process::NodeId;
use paxos_server::cluster::Cause;

use super::{ERROR_EXIT_CODE, Nemesis, Recovery};
use crate::combination::survives_disk_loss;

impl Nemesis {
    /// Kills a node and corrupts one byte of its log (see [`corrupt_byte`]). Returns whether that was possible.
    pub(super) fn corrupt_log(
        &mut self,
        node: NodeId,
        position: f64,
        bit_mask: u8,
        restart_at: Instant,
    ) -> anyhow::Result<bool> {
        if !self.may_lose_data(node) {
            return Ok(false);
        }

        self.kill(node, restart_at);
        let offset = corrupt_byte(&self.supervisor.cluster.data(node), position, bit_mask)
            .with_context(|| format!("cannot corrupt {node}'s log"))?;
        self.corrupted_offsets.insert(node, offset);
        self.observations.corrupted_logs += 1;
        Ok(true)
    }

    /// Kills a node and takes away its data directory. Returns whether that was possible.
    pub(super) fn wipe(&mut self, node: NodeId, restart_at: Instant) -> anyhow::Result<bool> {
        if !self.may_lose_data(node) {
            return Ok(false);
        }

        self.kill(node, restart_at);
        self.replace_disk(node)?;
        Ok(true)
    }

    /// Starts a node whose data directory has been replaced with an old copy.
    pub(crate) fn start_with_old_copy(&mut self, node: NodeId) -> anyhow::Result<()> {
        *self.observations.counts.entry("old copy").or_default() += 1;
        self.node_on_old_copy = Some(node);
        self.start_node(node, None)
    }

    /// Handles the exit of a node that was given an old copy or a corrupted log, and records a violation unless the
    /// node reported the problem correctly. Returns `false` if the node's data hadn't been tampered with.
    pub(super) fn handle_exit_on_bad_data(
        &mut self,
        node: NodeId,
        status: ExitStatus,
        last_message: &str,
    ) -> anyhow::Result<bool> {
        let exited_with_error = status.code() == Some(ERROR_EXIT_CODE);

        if self.node_on_old_copy.take_if(|copied_node| *copied_node == node).is_some() {
            self.down_until.remove(&node);
            let reports_old_copy = exited_with_error && self.supervisor.cluster.cause(node) == Cause::OldCopy;
            if !reports_old_copy {
                self.observations.violations.push(format!(
                    "{node} exited without reporting that its data is an old copy ({status}): {last_message}"
                ));
            }
            return Ok(true);
        }

        let Some(offset) = self.corrupted_offsets.remove(&node) else { return Ok(false) };
        let log_path = self.supervisor.cluster.data(node).join("wal");
        if exited_with_error && reports_corruption(last_message, &log_path, offset) {
            self.observations.rejected_logs += 1;
        } else {
            let violation = format!(
                "{node} exited without reporting the corruption at byte {offset} of its log ({status}): {last_message}"
            );
            self.observations.violations.push(violation);
        }

        self.replace_disk(node)?;
        Ok(true)
    }

    /// Ends the current recovery once the node that lost its data logs that it is voting again.
    pub(super) fn check_recovery(&mut self) {
        let Some(Recovery { node, output_offset }) = self.recovery else { return };
        let is_voting = self.ready_nodes.contains(&node)
            && self.read_output(node).get(output_offset..).is_some_and(|output| output.contains("it votes again"));
        if is_voting {
            self.recovery = None;
            *self.observations.counts.entry("disk replaced, votes again").or_default() += 1;
        }
    }

    /// Whether the cluster can tolerate `node` losing its data now.
    ///
    /// A node that has lost its data votes only after all other nodes have replied to it, so two such nodes would wait
    /// for each other forever. If the protocol doesn't support recovery, no node may return without its data.
    fn may_lose_data(&self, node: NodeId) -> bool {
        let cluster = &self.supervisor.cluster;
        let initial_quorums = cluster.rule.of(self.initial_members.iter().copied().collect());
        let can_recover =
            cluster.protocol.recovers_lost_disk() && initial_quorums.is_ok_and(|quorums| survives_disk_loss(&quorums));

        // A joining node may still be a learner. Without its data, it starts as a new node and never logs that it is
        // voting again.
        let is_joining = self.goal.iter().flat_map(|goal| &goal.joins).any(|(new_node, _)| *new_node == node);
        can_recover
            && !is_joining
            && !self.is_recording()
            && self.recovery.is_none()
            && self.corrupted_offsets.is_empty()
    }

    /// Simulates an operator replacing a disk, by moving the data directory aside. The node then starts with an empty
    /// directory and knows that it has lost its data.
    fn replace_disk(&mut self, node: NodeId) -> anyhow::Result<()> {
        self.replaced_disk_count += 1;
        let data_dir = self.supervisor.cluster.data(node);
        let lost_dir = data_dir.with_extension(format!("lost-{}", self.replaced_disk_count));
        fs::rename(&data_dir, &lost_dir).with_context(|| format!("cannot rename {}", data_dir.display()))?;

        self.recovery = Some(Recovery { node, output_offset: self.read_output(node).len() });
        Ok(())
    }
}

/// Flips the bits in `bit_mask` in one byte of the log in `directory`, and returns that byte's offset. No process may
/// have the log open.
///
/// `position` is a fraction of the log's first half. The second half is avoided because a crash can leave incomplete
/// writes at the end of the log. A node may discard those, so it wouldn't always report corruption there.
fn corrupt_byte(directory: &Path, position: f64, bit_mask: u8) -> io::Result<usize> {
    let log_path = directory.join("wal");
    let mut bytes = fs::read(&log_path)?;
    let offset = (bytes.len() as f64 / 2.0 * position) as usize;
    bytes[offset] ^= bit_mask;
    fs::write(&log_path, bytes)?;
    Ok(offset)
}

/// Whether a node's error message names the log file and an offset at or before the corrupted byte.
fn reports_corruption(message: &str, log_path: &Path, corrupted_offset: usize) -> bool {
    let Some((before, after)) = message.split_once(" is corrupt at byte ") else { return false };
    let reported_offset = after.split(':').next().and_then(|number| number.parse::<usize>().ok());
    before.contains(&log_path.display().to_string()) && reported_offset.is_some_and(|offset| offset <= corrupted_offset)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_must_name_the_file_and_an_offset_up_to_the_corruption() {
        let check = |message: &str, expected: bool| {
            assert_eq!(reports_corruption(message, Path::new("/d/n1/wal"), 30), expected, "{message}");
        };

        check("error: /d/n1/wal is corrupt at byte 24: the header of a record does not match", true);
        check("error: /d/n1/wal is corrupt at byte 30: x", true);
        check("error: /d/n1/wal is corrupt at byte 31: x", false);
        check("error: /d/n2/wal is corrupt at byte 24: x", false);
        check("error: /d/n1/wal is corrupt", false);
    }

    #[test]
    fn exactly_one_byte_in_the_first_half_is_corrupted() {
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("wal"), [0; 100]).unwrap();

        assert_eq!(corrupt_byte(directory.path(), 0.5, 0x81).unwrap(), 25);

        let bytes = fs::read(directory.path().join("wal")).unwrap();
        assert_eq!(bytes.len(), 100);
        assert_eq!(bytes[25], 0x81);
        assert_eq!(bytes.iter().filter(|byte| **byte != 0).count(), 1);
    }
}
