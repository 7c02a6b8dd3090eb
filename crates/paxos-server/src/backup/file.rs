//! The file of a backup. Its values are encoded by `paxos-codec`:
//!
//! ```text
//! "paxos-backup/1\n"
//! the summary, the first slot after the snapshot u64, the length of the snapshot u64
//! the snapshot
//! an entry for each further slot
//! the program of an own state machine, if it is known
//! SHA-256 of everything above
//! ```

use std::{
    fmt,
    fs::{self, File},
    hash::{BuildHasher, RandomState},
    io::{self, Read, Write},
    path::Path,
};

use paxos_codec::{decode_first, encode};
use paxos_kv::{Machine, State, Store};
use paxos_messages::{Bytes, Slot, multi::Incoming};
use paxos_node::{Seed, StoreError, private_file, sync_directory};
use sha2::{Digest as _, Sha256};

use super::{content::Content, error::BackupError, summary::Summary};

/// A backup in memory.
pub struct Backup {
    summary: Summary,
    pub(super) content: Content,
    file: Bytes,
    /// Whether it comes from [`prepared`](Self::prepared).
    pub(super) is_prepared: bool,
}

impl Backup {
    /// Reads a backup, and checks its checksum and its structure.
    ///
    /// # Errors
    ///
    /// If the file cannot be read, is not a backup, or is damaged.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, BackupError> {
        let bytes = File::open(&path).and_then(Self::bytes_of);
        Self::from_bytes(bytes.map_err(|error| BackupError::Read(path.as_ref().to_owned(), error))?)
    }

    /// Reads `source` to its end if it begins like a backup, and otherwise only its beginning.
    pub(crate) fn bytes_of(mut source: impl Read) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        source.by_ref().take(MAGIC.len().max(Self::ETCDCTL_MAGIC.len()) as u64).read_to_end(&mut bytes)?;
        if bytes.starts_with(MAGIC) || bytes.starts_with(Self::ETCDCTL_MAGIC) {
            source.read_to_end(&mut bytes)?;
        }
        Ok(bytes)
    }

    /// The same as [`read`](Self::read), for the content of a file.
    #[doc(hidden)]
    pub fn from_bytes(bytes: Vec<u8>) -> Result<Self, BackupError> {
        if !bytes.starts_with(MAGIC) && !MAGIC.starts_with(&bytes) {
            let compressed = COMPRESSED.iter().find(|(magic, _)| bytes.starts_with(magic));
            return Err(compressed.map_or(BackupError::Format, |(_, command)| BackupError::Compressed(command)));
        }
        match bytes.split_last_chunk::<CHECKSUM>() {
            Some((body, checksum)) if Sha256::digest(body)[..] == checksum[..] => Self::parse(bytes.into()),
            _ => None,
        }
        .ok_or(BackupError::Damaged)
    }

    /// Writes the backup to a new file, which only its owner can read. The file gets its name when it is complete and
    /// synced.
    ///
    /// # Errors
    ///
    /// If the file exists, or cannot be written.
    pub fn save(&self, path: impl AsRef<Path>) -> Result<(), BackupError> {
        let path = path.as_ref();
        let mut unfinished = path.as_os_str().to_owned();
        unfinished.push(format!(".unfinished-{:x}", RandomState::new().hash_one(0)));
        let saved = private_file().write(true).create_new(true).open(&unfinished).and_then(|file| {
            self.write_to(&file)?;
            file.sync_all()?;
            // Unlike a rename, a link never replaces a file. But some file systems have no links.
            fs::hard_link(&unfinished, path).or_else(|_| match path.symlink_metadata() {
                Ok(_) => Err(io::ErrorKind::AlreadyExists.into()),
                Err(_) => fs::rename(&unfinished, path),
            })
        });
        let _ = fs::remove_file(&unfinished); // it may not exist
        let directory = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
        saved.and_then(|()| sync_directory(directory)).map_err(|error| BackupError::writing(path, error))
    }

    pub(crate) fn write_to(&self, mut sink: impl Write) -> io::Result<()> {
        sink.write_all(self.file.as_slice())
    }

    /// Where the backup comes from, and what it may lack.
    #[must_use]
    pub const fn summary(&self) -> &Summary {
        &self.summary
    }

    /// The checksum at the end of the file, in hexadecimal digits.
    #[must_use]
    pub fn checksum(&self) -> String {
        self.hash().iter().map(|byte| format!("{byte:02x}")).collect()
    }

    /// Builds the key-value store in memory, and returns the number of its keys. `None` for another state machine.
    ///
    /// # Errors
    ///
    /// If the snapshot is not valid.
    pub fn keys(&self) -> Result<Option<usize>, BackupError> {
        self.summary.machine.is_none().then(|| Ok(self.machine::<Store>()?.keys())).transpose()
    }

    /// Builds the state in memory.
    #[doc(hidden)]
    pub fn machine<S: State + Default>(&self) -> Result<Machine<S>, BackupError> {
        let Content { upto, snapshot, entries, .. } = &self.content;
        let machine = if *upto == 0 { Some(Machine::with(S::default())) } else { Machine::of_snapshot(snapshot).ok() };
        let mut machine = machine.filter(|machine| machine.applied().0 == *upto).ok_or(BackupError::Damaged)?;
        entries.iter().for_each(|entry| machine.apply(machine.applied(), entry, drop));
        Ok(machine)
    }

    /// Encodes a backup, and decodes it again. So only a backup that can be read is ever saved.
    pub(super) fn new(summary: &Summary, content: Content) -> Result<Self, BackupError> {
        let mut file = MAGIC.to_vec();
        encode(&(summary, content.upto, content.snapshot.len()), &mut file).map_err(StoreError::from)?;
        file.extend_from_slice(content.snapshot.as_slice());
        content.entries.into_iter().try_for_each(|entry| encode(&entry, &mut file)).map_err(StoreError::from)?;
        content.program.iter().try_for_each(|program| encode(program, &mut file)).map_err(StoreError::from)?;
        file.extend(Sha256::digest(&file));
        Self::parse(file.into()).ok_or(BackupError::Damaged)
    }

    pub(crate) fn seed(&self) -> Seed {
        Seed::new(*self.hash().first_chunk().expect("a checksum is longer than a seed"))
    }

    fn hash(&self) -> &[u8] {
        &self.file.as_slice()[self.file.len() - CHECKSUM..]
    }

    fn parse(file: Bytes) -> Option<Self> {
        let end = file.len().checked_sub(CHECKSUM)?;
        let mut unread = file.as_slice().get(MAGIC.len()..end)?;
        let (summary, upto, length): (Summary, u64, usize) = decode_first(&mut unread).ok()?;
        let start = end - unread.len();
        unread = unread.get(length..)?;
        let snapshot = file.slice(start..start + length);
        let entries = (upto..summary.slots).map(|_| decode_first(&mut unread).ok()).collect::<Option<_>>()?;
        let program = if unread.is_empty() { None } else { Some(decode_first(&mut unread).ok()?) };
        let has_valid_slots = upto <= summary.slots && summary.slots < Slot::END.0;
        let has_valid_snapshot = (upto == 0) == snapshot.is_empty() && Incoming::may_travel(&snapshot);
        let is_valid = has_valid_slots && has_valid_snapshot && unread.is_empty();
        is_valid.then_some(Self {
            summary,
            content: Content { upto, snapshot, entries, program },
            file,
            is_prepared: false,
        })
    }
}

impl fmt::Debug for Backup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Backup").field("summary", &self.summary).finish_non_exhaustive()
    }
}

pub(super) const MAGIC: &[u8] = b"paxos-backup/1\n";
/// How compressed files begin, and the commands that unpack them.
const COMPRESSED: [(&[u8], &str); 6] = [
    (b"\x1f\x8b", "gzip -dc"),
    (b"\x28\xb5\x2f\xfd", "zstd -dc"),
    (b"\xfd7zXZ", "xz -dc"),
    (b"BZh", "bzip2 -dc"),
    (b"\x04\x22\x4d\x18", "lz4 -dc"),
    (b"PK\x03\x04", "unzip -p"),
];
/// The length of the checksum in bytes.
const CHECKSUM: usize = 32;
