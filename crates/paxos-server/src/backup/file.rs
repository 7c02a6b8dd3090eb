//! Reads and writes backup files. A file has the following layout, with its values encoded by `paxos-codec`:
//!
//! ```text
//! "paxos-backup/1\n"
//! the summary, the first slot after the snapshot u64, the length of the snapshot u64
//! the snapshot
//! an entry for each slot after the snapshot, if the backup includes the log
//! the program (versions and types) of a custom state machine, if known
//! SHA-256 of everything above
//! ```

use std::{
    fmt,
    fs::File,
    io::{self, Read, Write},
    path::Path,
};

use paxos_codec::{decode_first, encode};
use paxos_kv::{Machine, State, Store};
use paxos_messages::{Bytes, Slot, multi::SnapshotAssembler};
use paxos_node::{Seed, StoreError};
use sha2::{Digest as _, Sha256};

use super::{
    content::Content,
    error::BackupError,
    summary::Summary,
    unfinished::{UnfinishedFile, sync_parent},
};

/// A backup, held in memory.
pub struct Backup {
    summary: Summary,
    pub(super) content: Content,
    /// The complete file, including its checksum.
    encoded: Bytes,
    /// Whether this backup was built by [`prepared`](Self::prepared), which makes a backup of the coordination service
    /// safe to restore.
    pub(super) is_prepared: bool,
    /// Whether the backup is a copy of a node's log, which may hold deleted and overwritten values. `None` if the file
    /// doesn't show this.
    pub(crate) has_log: Option<bool>,
}

impl Backup {
    /// Reads a backup file and verifies its checksum and structure.
    ///
    /// # Errors
    ///
    /// Fails if the file can't be read, isn't a backup, is compressed, or is damaged.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, BackupError> {
        let bytes = File::open(&path).and_then(Self::read_bytes);
        Self::from_bytes(bytes.map_err(|error| BackupError::Read(path.as_ref().to_owned(), error))?)
    }

    /// Reads all of `source` if it starts like a backup. Otherwise, reads only its first few bytes.
    pub(crate) fn read_bytes(mut source: impl Read) -> io::Result<Vec<u8>> {
        let magic_len = MAGIC.len().max(Self::ETCDCTL_MAGIC.len());
        let mut bytes = Vec::new();
        source.by_ref().take(magic_len as u64).read_to_end(&mut bytes)?;
        if bytes.starts_with(MAGIC) || bytes.starts_with(Self::ETCDCTL_MAGIC) {
            source.read_to_end(&mut bytes)?;
        }
        Ok(bytes)
    }

    /// Like [`read`](Self::read), but takes the contents of a file.
    #[doc(hidden)]
    pub fn from_bytes(bytes: Vec<u8>) -> Result<Self, BackupError> {
        // A file that ends partway through the magic bytes counts as a damaged backup.
        if !bytes.starts_with(MAGIC) && !MAGIC.starts_with(&bytes) {
            let compression = COMPRESSION_FORMATS.iter().find(|(magic, _)| bytes.starts_with(magic));
            return Err(compression.map_or(BackupError::Format, |(_, command)| BackupError::Compressed(command)));
        }

        match bytes.split_last_chunk::<CHECKSUM_BYTES>() {
            Some((body, checksum)) if Sha256::digest(body)[..] == checksum[..] => {
                Self::parse(bytes.into()).ok_or(BackupError::Damaged)
            }
            _ => Err(BackupError::Damaged),
        }
    }

    /// Writes the backup to a new file that only its owner can read. The file appears under its name only once it is
    /// complete and synced.
    ///
    /// # Errors
    ///
    /// Fails if the file already exists or can't be written.
    pub fn save(&self, path: impl AsRef<Path>) -> Result<(), BackupError> {
        let file = self.write_unfinished(path.as_ref())?.publish()?;
        sync_parent(path.as_ref())?;
        file.keep();
        Ok(())
    }

    /// Takes the first step of [`save`](Self::save).
    pub(crate) fn write_unfinished(&self, path: &Path) -> Result<UnfinishedFile, BackupError> {
        UnfinishedFile::write(self.encoded.as_slice(), path)
    }

    /// Writes the complete file, including its checksum, to `sink`.
    pub(crate) fn write_to(&self, mut sink: impl Write) -> io::Result<()> {
        sink.write_all(self.encoded.as_slice())
    }

    /// Describes where the backup comes from and what may be missing from it.
    #[must_use]
    pub const fn summary(&self) -> &Summary {
        &self.summary
    }

    /// The checksum at the end of the file, in hexadecimal.
    #[must_use]
    pub fn checksum(&self) -> String {
        hex::encode(self.checksum_bytes())
    }

    /// Rebuilds the key-value store in memory and counts its keys. Returns `None` if the backup is for another state
    /// machine.
    ///
    /// # Errors
    ///
    /// Fails if the snapshot is invalid.
    pub fn keys(&self) -> Result<Option<usize>, BackupError> {
        if self.summary.machine.is_some() {
            return Ok(None);
        }
        Ok(Some(self.machine::<Store>()?.keys()))
    }

    /// Rebuilds the state machine in memory by loading the snapshot and applying the entries.
    #[doc(hidden)]
    pub fn machine<S: State + Default>(&self) -> Result<Machine<S>, BackupError> {
        self.content.machine()
    }

    /// Encodes a backup and then parses the result, which ensures that only a readable backup is ever saved.
    pub(super) fn new(summary: &Summary, content: Content) -> Result<Self, BackupError> {
        let mut encoded = MAGIC.to_vec();
        encode(&(summary, content.snapshot_end, content.snapshot.len()), &mut encoded).map_err(StoreError::from)?;
        encoded.extend_from_slice(content.snapshot.as_slice());
        for entry in content.entries {
            encode(&entry, &mut encoded).map_err(StoreError::from)?;
        }
        if let Some(program) = &content.program {
            encode(program, &mut encoded).map_err(StoreError::from)?;
        }
        encoded.extend(Sha256::digest(&encoded));

        let parsed = Self::parse(encoded.into()).ok_or(BackupError::Damaged)?;
        Ok(Self { summary: summary.clone(), ..parsed }) // the file doesn't store all fields of the summary
    }

    /// The seed that determines the ID of a restored cluster. It is taken from the checksum.
    pub(crate) fn seed(&self) -> Seed {
        Seed::new(*self.checksum_bytes().first_chunk().expect("a checksum is longer than a seed"))
    }

    fn checksum_bytes(&self) -> &[u8] {
        &self.encoded.as_slice()[self.encoded.len() - CHECKSUM_BYTES..]
    }

    /// Parses a complete file, or returns `None` if it is malformed. Doesn't verify the checksum.
    fn parse(encoded: Bytes) -> Option<Self> {
        let body_end = encoded.len().checked_sub(CHECKSUM_BYTES)?;
        let mut unread = encoded.as_slice().get(MAGIC.len()..body_end)?;
        let (summary, snapshot_end, snapshot_len): (Summary, u64, usize) = decode_first(&mut unread).ok()?;

        let snapshot_offset = body_end - unread.len();
        unread = unread.get(snapshot_len..)?;
        let snapshot = encoded.slice(snapshot_offset..snapshot_offset + snapshot_len);

        let entries = (snapshot_end..summary.slots).map(|_| decode_first(&mut unread).ok()).collect::<Option<_>>()?;
        let program = if unread.is_empty() { None } else { Some(decode_first(&mut unread).ok()?) };

        let end = summary.slots;
        let has_valid_slots = snapshot_end <= end && end < Slot::END.0;
        let fits_size_limit = SnapshotAssembler::fits_size_limit(&snapshot);
        let has_valid_snapshot = (snapshot_end == 0) == snapshot.is_empty() && fits_size_limit;
        let is_valid = has_valid_slots && has_valid_snapshot && unread.is_empty();

        // A log may consist only of a snapshot. Unlike the key-value store's, another machine's snapshot can hold old
        // values, such as the coordination service's history.
        let has_entries = snapshot_end < end;
        let has_log = (has_entries || summary.machine.is_none()).then_some(has_entries);

        is_valid.then_some(Self {
            summary,
            has_log,
            content: Content { snapshot_end, snapshot, entries, program },
            encoded,
            is_prepared: false,
        })
    }
}

impl fmt::Debug for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backup").field("summary", &self.summary).finish_non_exhaustive()
    }
}

/// The first bytes of every backup file. They include the version of the format.
pub(super) const MAGIC: &[u8] = b"paxos-backup/1\n";
/// The magic bytes of common compression formats, each with the command that decompresses it.
const COMPRESSION_FORMATS: [(&[u8], &str); 6] = [
    (b"\x1f\x8b", "gzip -dc"),
    (b"\x28\xb5\x2f\xfd", "zstd -dc"),
    (b"\xfd7zXZ", "xz -dc"),
    (b"BZh", "bzip2 -dc"),
    (b"\x04\x22\x4d\x18", "lz4 -dc"),
    (b"PK\x03\x04", "unzip -p"),
];
/// The length of a SHA-256 digest.
const CHECKSUM_BYTES: usize = 32;
