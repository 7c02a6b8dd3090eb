//! Where a backup is read from: a file, a pipe, or standard input.

use std::{
    env,
    fs::File,
    io::{self, IsTerminal, Read},
    path::Path,
    sync::OnceLock,
};

use crate::backup::{Backup, BackupError};

/// The bytes of a backup. They decide which program runs the command, and a pipe cannot be read twice. So they are
/// kept.
#[derive(Default)]
pub(super) struct Input(OnceLock<Result<Vec<u8>, BackupError>>);

/// A program that has read a pipe sets this variable for `paxos-etcd`, and passes the bytes on as its standard input.
pub const PASSED_ON: &str = "PAXOS_BACKUP_ON_STDIN";

impl Input {
    /// Whether `path` has a backup of the coordination service.
    pub(super) fn is_for_coordination(&self, path: &Path) -> bool {
        self.0.get_or_init(|| read(path)).as_deref().is_ok_and(Backup::is_for_coordination)
    }

    /// Reads `path`, unless this was done before.
    pub(super) fn take(&mut self, path: &Path) -> Result<Vec<u8>, BackupError> {
        self.0.take().unwrap_or_else(|| read(path))
    }

    /// The bytes that were read, if another program would not find them at `path`.
    pub(super) fn consumed(&mut self, path: &Path) -> Option<Vec<u8>> {
        let is_file = path.is_file() && !is_stdin(path) && !super::output::is_descriptor(path);
        self.0.take()?.ok().filter(|_| !is_file)
    }
}

/// How messages name `path`.
pub(super) fn name(path: &Path) -> &Path {
    if path == "-" { Path::new("standard input") } else { path }
}

fn read(path: &Path) -> Result<Vec<u8>, BackupError> {
    let bytes = if is_stdin(path) { read_from(io::stdin()) } else { File::open(path).and_then(read_from) };
    let bytes = bytes.map_err(|error| BackupError::Read(name(path).to_owned(), error))?;
    if bytes.is_empty() { Err(BackupError::NoBytes(name(path).to_owned())) } else { Ok(bytes) }
}

fn read_from(source: impl Read + IsTerminal) -> io::Result<Vec<u8>> {
    if source.is_terminal() {
        return Err(io::Error::other("it is a terminal\nhelp: specify a file, or use a pipe"));
    }
    Backup::bytes_of(source)
}

/// `/dev/stdin` is not opened, because this fails for a socket, or for the pipe of another user.
fn is_stdin(path: &Path) -> bool {
    path == "-" || path == "/dev/stdin" || env::var_os(PASSED_ON).is_some()
}
