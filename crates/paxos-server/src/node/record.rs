//! Records the run of a node in a file, in the format `paxos-run/1`.

use std::{
    collections::BTreeMap,
    fmt::Display,
    fs::File,
    io::{Read as _, Seek as _, SeekFrom, Write as _},
    path::Path,
};

use anyhow::{Context as _, ensure};
use paxos_messages::Observed;
use paxos_node::{Observer, private_file};
use paxos_process::{EventOf, NodeId, NodeSet, TimerOp};
use paxos_quorums::Quorums;
use paxos_run::{Header, Recorder};
use serde::Serialize;
use tracing::error;

/// Records the events of a node, and passes them to another observer.
pub(crate) struct Recording<O> {
    node: NodeId,
    recorder: Option<Recorder<File>>,
    then: O,
}

impl<O> Recording<O> {
    /// Records nothing.
    pub(crate) const fn off(node: NodeId, then: O) -> Self {
        Self { node, recorder: None, then }
    }

    /// Records a run of the node at the end of `file`. The node has recovered this many `records` from its earlier
    /// runs.
    ///
    /// # Errors
    ///
    /// If the file cannot be written.
    pub(crate) fn to(
        file: &Path,
        (protocol, quorums, options): (&str, Quorums, BTreeMap<String, u64>),
        node: NodeId,
        records: usize,
        then: O,
    ) -> anyhow::Result<Self> {
        let opened = open(file).with_context(|| format!("cannot write {}", file.display()))?;
        let header: Header = Header { quorums, options, ..Header::new(protocol, count(&quorums))? };
        Ok(Self { node, recorder: Some(Recorder::of_node(opened, &header, node, records)), then })
    }

    /// Records an event. If the file cannot be written, the node continues without recording, so that its clients do
    /// not notice the error.
    fn record(&mut self, what: impl FnOnce(&mut Recorder<File>, NodeId)) {
        let Some(recorder) = &mut self.recorder else { return };
        what(recorder, self.node);
        if let Some(error) = recorder.take_error() {
            error!(target: "paxos::node", node = %self.node, "cannot write the recording, so it ends here: {error}");
            self.recorder = None;
        }
    }
}

/// Checks that a node of this cluster can record its run in `file`. Call this before the node writes anything, so that
/// a refused command leaves nothing behind. `data` is the data directory of the node, which it creates itself.
///
/// # Errors
///
/// If the members are not numbered from 1, or if the directory of the file does not exist.
pub(crate) fn check(file: &Path, data: &Path, quorums: &Quorums) -> anyhow::Result<()> {
    let count = count(quorums);
    let members = quorums.members();
    ensure!(
        members == NodeSet::first(count),
        "cannot record this node: the members must be numbered consecutively from n1, but they are {members}"
    );
    let directory = file.parent().filter(|directory| !directory.as_os_str().is_empty());
    let exists = directory.is_none_or(|directory| directory.is_dir() || directory == data);
    ensure!(exists, "cannot write {}: its directory does not exist", file.display());
    Ok(())
}

fn count(quorums: &Quorums) -> u8 {
    u8::try_from(quorums.members().len()).unwrap_or(0)
}

/// Opens a file at its end. If a crash has left an incomplete line there, ends this line.
fn open(path: &Path) -> std::io::Result<File> {
    let mut file = private_file().create(true).read(true).append(true).open(path)?; // it contains values
    let length = file.seek(SeekFrom::End(0))?;
    if 0 < length {
        let mut last = [0];
        file.seek(SeekFrom::Start(length - 1))?;
        file.read_exact(&mut last)?;
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
    }
    Ok(file)
}

impl<P, O> Observer<P> for Recording<O>
where
    P: Observed<Message: Display + Serialize, Record: Display, Timer: Display, Request: Display, Output: Display>,
    O: Observer<P>,
{
    fn is_replayed(&self) -> bool {
        self.recorder.is_some()
    }

    fn stepping(&mut self, event: &EventOf<P>) {
        self.record(|recorder, node| recorder.input::<P>(node, event));
        self.then.stepping(event);
    }

    fn stepped(&mut self, process: &P) -> bool {
        self.then.stepped(process)
    }

    fn sending(&mut self, to: NodeSet, message: &P::Message) {
        self.then.sending(to, message);
    }

    fn appended(&mut self, record: &P::Record) {
        self.record(|recorder, node| recorder.wrote(node, record));
        self.then.appended(record);
    }

    fn syncing(&mut self) {
        self.record(Recorder::syncing);
        self.then.syncing();
    }

    fn synced(&mut self) {
        self.record(Recorder::synced);
        self.then.synced();
    }

    fn checkpointing(&mut self, records: usize) {
        self.record(|recorder, node| recorder.checkpointing(node, records));
        self.then.checkpointing(records);
    }

    fn checkpointed(&mut self, records: usize) {
        self.record(|recorder, node| recorder.checkpoint(node, records));
        self.then.checkpointed(records);
    }

    fn timing(&mut self, operation: TimerOp<P::Timer>) {
        self.then.timing(operation);
    }

    fn telling(&mut self, output: &P::Output) {
        self.record(|recorder, node| recorder.told(node, output));
        self.then.telling(output);
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn an_incomplete_line_is_ended() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("n1.run");
        for (before, after) in [("", "x"), ("whole\n", "whole\nx"), ("torn", "torn\nx")] {
            fs::write(&file, before).unwrap();
            open(&file).unwrap().write_all(b"x").unwrap();
            assert_eq!(fs::read_to_string(&file).unwrap(), after);
        }
    }
}
