//! The mark of a data directory that has turned out to be an old copy.
//!
//! At the next start, the peer that has shown this may be down, or the node may have written new records in the place
//! of the missing ones. So the node stores the explanation in the file [`FILE`], and does not start while it is there.

use std::{error::Error, fmt, fs, io, path::Path};

use paxos_wal::{replace_file, sync_directory};

/// The error of a node whose peers know that it has stored more than its data contain.
///
/// The node stops with it in [`NodeError::Disk`](crate::NodeError::Disk). With the same directory,
/// [`KnownNodes::open`](crate::KnownNodes::open) then fails with it too. Unless you have the newer directory, treat the
/// node like one that has lost its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct OldCopy(String);

impl OldCopy {
    pub(crate) fn new(why: &str) -> Self {
        Self(why.into())
    }

    /// Checks that `directory` is not marked as an old copy.
    ///
    /// # Errors
    ///
    /// If it has the mark, or if the mark cannot be read.
    pub fn check(directory: &Path) -> io::Result<()> {
        match fs::read(directory.join(FILE)) {
            Ok(bytes) => {
                let text = String::from_utf8_lossy(&bytes);
                let text = format!("an earlier start left the file `{FILE}`, which says that {}", text.trim_end());
                Err(io::Error::new(io::ErrorKind::InvalidData, Self(text)))
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            Err(error) => Err(io::Error::new(io::ErrorKind::InvalidData, format!("cannot read `{FILE}`: {error}"))),
        }
    }

    pub(super) fn store(&self, directory: &Path) -> io::Result<()> {
        replace_file(&directory.join(FILE), &format!("{self}\n"))
    }

    pub(super) fn remove(directory: &Path) -> io::Result<()> {
        match fs::remove_file(directory.join(FILE)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed.and_then(|()| sync_directory(directory)),
        }
    }
}

impl fmt::Display for OldCopy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for OldCopy {}

/// The name of the file in the data directory.
const FILE: &str = "old-copy";
