//! A simulated file system with one directory, which contains one log file.

use paxos_messages::single::Record;

/// What a file contains at the position of one record.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Frame {
    Intact(Record<char>),
    /// Zeros, left where a record was never written although a later one was.
    Hole,
    Damaged,
}

/// A file's contents, both as a reader sees them and as they would be after a power failure.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct File {
    cached: Vec<Frame>,
    durable: Vec<Frame>,
    /// The number of cached frames that the file system considers written.
    clean_len: usize,
}

/// The directory with the log file. A power failure undoes all changes to the directory since its last sync.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct FileSystem {
    log: File,
    /// The file that was the log when the directory was last synced, and that a power failure would bring back. `None`
    /// if the log hasn't been replaced since then.
    previous_log: Option<File>,
}

impl FileSystem {
    pub(super) fn append(&mut self, record: Record<char>) {
        self.log.cached.push(Frame::Intact(record));
    }

    /// Writes the cache to disk. If the sync fails, the pages are still marked as clean, so the next sync won't write
    /// them.
    pub(super) fn sync(&mut self, fails: bool) {
        let File { cached, durable, clean_len } = &mut self.log;
        if !fails && *clean_len < cached.len() {
            durable.resize(*clean_len, Frame::Hole); // frames that a failed sync skipped become holes
            durable.extend_from_slice(&cached[*clean_len..]);
        }
        *clean_len = cached.len();
    }

    /// Writes and syncs a new file, and renames it over the log.
    pub(super) fn replace(&mut self, records: Vec<Record<char>>) {
        let cached: Vec<Frame> = records.into_iter().map(Frame::Intact).collect();
        let new_log = File { durable: cached.clone(), clean_len: cached.len(), cached };
        let old_log = std::mem::replace(&mut self.log, new_log);
        self.previous_log.get_or_insert(old_log);
    }

    pub(super) fn sync_directory(&mut self) {
        self.previous_log = None;
    }

    pub(super) fn power_cut(&mut self) {
        if let Some(previous_log) = self.previous_log.take() {
            self.log = previous_log;
        }
        self.log.cached.clone_from(&self.log.durable);
        self.log.clean_len = self.log.cached.len();
    }

    /// The number of durable frames.
    pub(super) const fn durable_len(&self) -> usize {
        self.log.durable.len()
    }

    pub(super) fn damage(&mut self, position: usize) {
        let File { cached, durable, .. } = &mut self.log;
        durable[position] = Frame::Damaged;
        cached[position] = Frame::Damaged;
    }

    pub(super) fn read(&self) -> &[Frame] {
        &self.log.cached
    }

    /// The frames as text, each with a flag that says whether it would survive a power failure.
    pub(super) fn records(&self) -> Vec<(String, bool)> {
        let File { cached, durable, .. } = &self.log;
        let describe = |frame: &Frame| match frame {
            Frame::Intact(record) => record.to_string(),
            Frame::Hole => "never written".to_owned(),
            Frame::Damaged => "damaged".to_owned(),
        };
        let is_durable = |position, frame| match &self.previous_log {
            None => durable.get(position) == Some(frame),
            Some(previous_log) => previous_log.durable.contains(frame),
        };

        cached.iter().enumerate().map(|(position, frame)| (describe(frame), is_durable(position, frame))).collect()
    }
}
