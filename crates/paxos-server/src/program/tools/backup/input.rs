//! Reads a backup from a file, a pipe or standard input.

use std::{
    env,
    fs::File,
    io::{self, IsTerminal, Read},
    path::Path,
    sync::OnceLock,
};

use crate::backup::{Backup, BackupError};

/// Caches a backup's bytes. They have to be read early, because they determine which binary runs the command, and a
/// pipe can't be read twice.
#[derive(Default)]
pub(super) struct Input {
    cached_bytes: OnceLock<Result<Vec<u8>, BackupError>>,
}

/// The environment variable that tells `paxos-etcd` to read the backup from standard input. A program sets it when it
/// has already consumed the pipe and is forwarding the bytes.
pub const PASSED_ON: &str = "PAXOS_BACKUP_ON_STDIN";

impl Input {
    /// Whether `path` contains a backup of the coordination service. This reads the backup and caches its bytes.
    pub(super) fn is_for_coordination(&self, path: &Path) -> bool {
        self.cached_bytes.get_or_init(|| read(path)).as_deref().is_ok_and(Backup::is_coordination_backup)
    }

    /// Takes the cached bytes, or reads `path` if there are none.
    pub(super) fn take(&mut self, path: &Path) -> Result<Vec<u8>, BackupError> {
        self.cached_bytes.take().unwrap_or_else(|| read(path))
    }

    /// Takes the cached bytes, unless another program could read them again from `path`.
    pub(super) fn take_if_piped(&mut self, path: &Path) -> Option<Vec<u8>> {
        let is_regular_file = path.is_file() && !is_stdin(path) && !super::output::is_descriptor(path);
        self.cached_bytes.take()?.ok().filter(|_| !is_regular_file)
    }
}

/// Returns the name to use for `path` in messages.
pub(super) fn display_name(path: &Path) -> &Path {
    if path == "-" { Path::new("standard input") } else { path }
}

/// Reads all of the backup at `path`. Empty input is an error.
fn read(path: &Path) -> Result<Vec<u8>, BackupError> {
    let bytes = if is_stdin(path) { read_from(io::stdin()) } else { File::open(path).and_then(read_from) };
    let bytes = bytes.map_err(|error| BackupError::Read(display_name(path).to_owned(), error))?;
    if bytes.is_empty() { Err(BackupError::NoBytes(display_name(path).to_owned())) } else { Ok(bytes) }
}

/// Reads a backup from `source`, which must not be a terminal.
fn read_from(source: impl Read + IsTerminal) -> io::Result<Vec<u8>> {
    if source.is_terminal() {
        return Err(io::Error::other("it is a terminal\nhelp: specify a file, or use a pipe"));
    }
    Backup::read_bytes(source)
}

/// Whether to read from standard input instead of opening `path`. Opening `/dev/stdin` would fail for a socket or for
/// another user's pipe.
fn is_stdin(path: &Path) -> bool {
    path == "-" || path == "/dev/stdin" || env::var_os(PASSED_ON).is_some()
}
