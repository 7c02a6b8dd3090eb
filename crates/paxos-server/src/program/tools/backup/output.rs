//! Where a backup is written to: a new file, a pipe, or standard output.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, IsTerminal as _},
    path::{Path, PathBuf},
};

use crate::{
    backup::{Backup, BackupError},
    program::tools::output::{Lines, print_lines},
};

/// A pipe, a device, or a file that the shell has opened.
pub(super) struct Stream {
    file: File,
    /// How messages name it.
    pub(super) name: PathBuf,
}

impl Stream {
    /// Opens `path`, and keeps the lines of this program out of it. `None` if `path` is free for a new file.
    ///
    /// Call this before all that can fail: the reader of a named pipe waits until a writer has opened and closed it.
    pub(super) fn open(path: &Path) -> Result<Option<Self>, BackupError> {
        let name = if path == "-" { Path::new("standard output") } else { path };
        let failed = |error| BackupError::Write(name.to_owned(), error);
        let refused = |why: &str| Err(failed(io::Error::other(why)));
        // `/dev/stdout` is not opened, because this fails for a socket, or for the pipe of another user.
        let is_stdout = path == "-" || path == "/dev/stdout";
        let opened = match fs::metadata(path) {
            _ if is_stdout => duplicate(&io::stdout()),
            Ok(found) if found.is_dir() => return refused("it is a directory\nhelp: specify a new file inside it"),
            Ok(found) if has_data(&found) && !(is_descriptor(path) && found.is_file()) => {
                return Err(BackupError::Exists(path.to_owned()));
            }
            Ok(_) => File::options().append(true).open(path),
            Err(_) if path.is_symlink() => {
                return refused("it is a broken symbolic link\nhelp: specify the new file directly");
            }
            Err(_) => return Ok(None),
        };
        let file = opened.map_err(failed)?;
        if file.is_terminal() {
            return refused("it is a terminal, and a backup is binary data\nhelp: specify a file, or use a pipe");
        }
        if is_stdout || is_same(&file, duplicate(&io::stdout())) {
            print_lines(if is_same(&file, duplicate(&io::stderr())) { Lines::Nowhere } else { Lines::Stderr });
        }
        Ok(Some(Self { file, name: name.to_owned() }))
    }

    /// Fails unless all bytes were taken.
    pub(super) fn write(&self, backup: &Backup) -> Result<(), BackupError> {
        let written = backup.write_to(&self.file).and_then(|()| match self.file.metadata() {
            Ok(found) if found.is_file() && cfg!(unix) => self.file.sync_all(), // a full disk may show only now
            _ => Ok(()),
        });
        written.map_err(|error| {
            let why = if error.kind() == ErrorKind::BrokenPipe {
                "the reader closed the pipe".into()
            } else {
                error.to_string()
            };
            BackupError::Write(self.name.clone(), io::Error::other(format!("{why}, so the backup there is incomplete")))
        })
    }
}

/// Whether `path` names a file that this process has open.
pub(super) fn is_descriptor(path: &Path) -> bool {
    path.starts_with("/dev/fd") || path.starts_with("/proc/self/fd")
}

/// Whether a write would change what is stored there.
fn has_data(found: &fs::Metadata) -> bool {
    #[cfg(unix)]
    if std::os::unix::fs::FileTypeExt::is_block_device(&found.file_type()) {
        return true;
    }
    found.is_file()
}

#[cfg(unix)]
fn duplicate(stream: &impl std::os::fd::AsFd) -> io::Result<File> {
    stream.as_fd().try_clone_to_owned().map(File::from)
}

#[cfg(windows)]
fn duplicate(stream: &impl std::os::windows::io::AsHandle) -> io::Result<File> {
    stream.as_handle().try_clone_to_owned().map(File::from)
}

/// Only Unix can tell.
fn is_same(file: &File, other: io::Result<File>) -> bool {
    #[cfg(unix)]
    let id = |file: &File| {
        use std::os::unix::fs::MetadataExt as _;
        file.metadata().ok().map(|found| (found.dev(), found.ino()))
    };
    #[cfg(not(unix))]
    let id = |_: &File| None::<()>;
    other.is_ok_and(|other| id(file).is_some() && id(file) == id(&other))
}
