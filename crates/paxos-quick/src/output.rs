//! Printing, exit codes, and the files that a command writes.

use std::{
    fs::{self, File},
    io::{BufWriter, Write as _},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, ensure};
use paxos_judge::{Call, write_history};
use paxos_server::cluster::is_empty;
pub use paxos_server::{
    args::{called, quoted},
    lines::on_stderr,
    tools::output::{
        FAILED, Reported, UNDECIDED, failed, grouped, invalid, may_change_cluster, say, say_bytes, tell, try_say, write,
    },
};
use tempfile::TempDir;

/// Writes a client history to a file, in the format paxos-history/1.
///
/// # Errors
///
/// If the file cannot be written.
pub fn save_history(history: &[Call], file: &Path) -> anyhow::Result<()> {
    let cannot = || format!("cannot write {}", file.display());
    let mut out = BufWriter::new(File::create(file).with_context(cannot)?);
    write_history(history, &mut out).and_then(|()| out.flush()).with_context(cannot)
}

/// The directory for the files of a command. A temporary directory is removed at the end, unless it is kept.
pub struct Directory {
    path: PathBuf,
    temporary: Option<TempDir>,
}

impl Directory {
    /// Creates the directory that the user has named with `option`, which must be empty. Without a name, creates a
    /// temporary directory, whose name begins with `prefix`.
    ///
    /// # Errors
    ///
    /// If the directory is not empty, or cannot be created.
    pub fn new(named: Option<&Path>, option: &str, prefix: &str, keep: bool) -> anyhow::Result<Self> {
        let Some(named) = named else {
            let temporary = TempDir::with_prefix(prefix).context("cannot create a temporary directory")?;
            let mut directory = Self { path: temporary.path().to_owned(), temporary: Some(temporary) };
            if keep {
                directory.keep();
            }
            return Ok(directory);
        };
        Self::check(named, option)?;
        fs::create_dir_all(named).with_context(|| format!("cannot create {}", named.display()))?;
        Ok(Self { path: named.to_owned(), temporary: None })
    }

    /// Checks that the directory that the user has named with `option` does not exist, or is empty. Call this before
    /// the command writes any file, so that a refused command leaves nothing behind.
    ///
    /// # Errors
    ///
    /// If the directory is not empty.
    pub fn check(named: &Path, option: &str) -> anyhow::Result<()> {
        let problem = if named.is_file() { "is a file, not a directory" } else { "is not empty" };
        ensure!(is_empty(named), "{} {problem}\nhelp: specify a new or empty directory with {option}", named.display());
        Ok(())
    }

    /// The path of the directory.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The path of the directory, if it is kept.
    #[must_use]
    pub fn kept(&self) -> Option<&Path> {
        self.temporary.is_none().then_some(&self.path)
    }

    /// Keeps the directory, even if it is a temporary one. Returns its path.
    pub fn keep(&mut self) -> &Path {
        let _ = self.temporary.take().map(TempDir::keep);
        &self.path
    }
}
