//! Output shared by all commands: printing, exit codes, history files and output directories.
//!
//! The printing functions are re-exported from `paxos-server`. The most common ones are:
//!
//! - [`say`] prints a line to stdout, and [`tell`] prints either JSON or text.
//! - [`invalid`] and [`failed`] print an error and return [`Reported`], which carries the exit code.
//! - [`called`] returns the command that starts this program: `paxos` or `cargo paxos`.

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

/// Writes a client history to `file` in the paxos-history/1 format.
///
/// # Errors
///
/// Returns an error if the file can't be written.
pub fn save_history(history: &[Call], file: &Path) -> anyhow::Result<()> {
    let error_context = || format!("cannot write {}", file.display());
    let mut writer = BufWriter::new(File::create(file).with_context(error_context)?);
    write_history(history, &mut writer).and_then(|()| writer.flush()).with_context(error_context)
}

/// The directory in which a command writes its files. A temporary directory is deleted when this value is dropped,
/// unless [`keep`](Self::keep) has been called.
pub struct OutputDirectory {
    path: PathBuf,
    /// Deletes the directory on drop. `None` if the directory is to be kept.
    cleanup_guard: Option<TempDir>,
}

impl OutputDirectory {
    /// Creates the directory at `path`, which must be new or empty. `option` names the flag that supplied the path, for
    /// use in error messages.
    ///
    /// If `path` is `None`, this creates a temporary directory whose name starts with `prefix`. It is deleted on drop
    /// unless `keep` is true.
    ///
    /// # Errors
    ///
    /// Returns an error if the directory isn't empty or can't be created.
    pub fn new(path: Option<&Path>, option: &str, prefix: &str, keep: bool) -> anyhow::Result<Self> {
        let Some(path) = path else {
            let temp_dir = TempDir::with_prefix(prefix).context("cannot create a temporary directory")?;
            let mut directory = Self { path: temp_dir.path().to_owned(), cleanup_guard: Some(temp_dir) };
            if keep {
                directory.keep();
            }
            return Ok(directory);
        };

        Self::check_empty(path, option)?;
        fs::create_dir_all(path).with_context(|| format!("cannot create {}", path.display()))?;
        Ok(Self { path: path.to_owned(), cleanup_guard: None })
    }

    /// Checks that `path` is an empty directory or doesn't exist. `option` names the flag that supplied the path. Call
    /// this before writing any files, so that a rejected command leaves nothing behind.
    ///
    /// # Errors
    ///
    /// Returns an error if `path` is a file or a non-empty directory.
    pub fn check_empty(path: &Path, option: &str) -> anyhow::Result<()> {
        let problem = if path.is_file() { "is a file, not a directory" } else { "is not empty" };
        ensure!(is_empty(path), "{} {problem}\nhelp: specify a new or empty directory with {option}", path.display());
        Ok(())
    }

    /// Returns the directory's path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the directory's path, or `None` if it will be deleted on drop.
    #[must_use]
    pub fn path_if_kept(&self) -> Option<&Path> {
        self.cleanup_guard.is_none().then_some(&self.path)
    }

    /// Prevents a temporary directory from being deleted, and returns the directory's path.
    pub fn keep(&mut self) -> &Path {
        let _ = self.cleanup_guard.take().map(TempDir::keep);
        &self.path
    }
}
