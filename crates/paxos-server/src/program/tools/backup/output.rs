//! Decides whether a backup goes to a new file or to a stream such as a pipe or standard output, and writes it to the
//! stream.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, IsTerminal as _},
    path::{Path, PathBuf},
};

use crate::{
    backup::{Backup, BackupError},
    program::tools::output::{MessageDestination, redirect_messages},
};

/// A backup destination that already exists: a pipe, a device, or a file that the shell has opened.
pub(super) struct Stream {
    file: File,
    /// The stream's name in messages.
    pub(super) name: PathBuf,
}

impl Stream {
    /// Opens `path` as a stream, redirecting this program's own output if it would end up there too. Returns `None` if
    /// `path` doesn't exist, in which case the backup should be saved as a new file.
    ///
    /// Call this before anything else that can fail, because the reader of a named pipe blocks until a writer has
    /// opened and closed it.
    pub(super) fn open(path: &Path) -> Result<Option<Self>, BackupError> {
        let name = if path == "-" { Path::new("standard output") } else { path };
        let write_error = |error| BackupError::Write(name.to_owned(), error);
        let reject = |reason: &str| Err(write_error(io::Error::other(reason)));

        // Opening `/dev/stdout` would fail for a socket or for another user's pipe.
        let is_stdout = path == "-" || path == "/dev/stdout";
        let opened = match fs::metadata(path) {
            _ if is_stdout => duplicate(&io::stdout()),
            Ok(metadata) if metadata.is_dir() => {
                return reject("it is a directory\nhelp: specify a new file inside it");
            }
            // Never overwrite stored data, except in a file that the shell has opened for this purpose.
            Ok(metadata) if stores_data(&metadata) && !(is_descriptor(path) && metadata.is_file()) => {
                return Err(BackupError::Exists(path.to_owned()));
            }
            Ok(_) => File::options().append(true).open(path),
            Err(_) if path.is_symlink() => {
                return reject("it is a broken symbolic link\nhelp: specify the new file directly");
            }
            Err(_) => return Ok(None),
        };

        let file = opened.map_err(write_error)?;
        if file.is_terminal() {
            return reject("it is a terminal, and a backup is binary data\nhelp: specify a file, or use a pipe");
        }

        // Keep this program's messages out of the backup.
        if is_stdout || is_same_file(&file, duplicate(&io::stdout())) {
            let is_also_stderr = is_same_file(&file, duplicate(&io::stderr()));
            redirect_messages(if is_also_stderr { MessageDestination::Discard } else { MessageDestination::Stderr });
        }
        Ok(Some(Self { file, name: name.to_owned() }))
    }

    /// Writes the backup, and fails unless the stream accepts all of it.
    pub(super) fn write(&self, backup: &Backup) -> Result<(), BackupError> {
        let result = backup.write_to(&self.file).and_then(|()| match self.file.metadata() {
            // A full disk may not be reported until the sync.
            Ok(metadata) if metadata.is_file() && cfg!(unix) => self.file.sync_all(),
            _ => Ok(()),
        });

        result.map_err(|error| {
            let reason = if error.kind() == ErrorKind::BrokenPipe {
                "the reader closed the pipe".into()
            } else {
                error.to_string()
            };
            BackupError::Write(
                self.name.clone(),
                io::Error::other(format!("{reason}, so the backup there is incomplete")),
            )
        })
    }
}

/// Whether `path` refers to one of this process's open file descriptors.
pub(super) fn is_descriptor(path: &Path) -> bool {
    path.starts_with("/dev/fd") || path.starts_with("/proc/self/fd")
}

/// Whether this is a regular file or a block device, where a write would modify stored data.
fn stores_data(metadata: &fs::Metadata) -> bool {
    #[cfg(unix)]
    if std::os::unix::fs::FileTypeExt::is_block_device(&metadata.file_type()) {
        return true;
    }
    metadata.is_file()
}

/// Returns a new handle to a standard stream, as a `File`.
#[cfg(unix)]
fn duplicate(stream: &impl std::os::fd::AsFd) -> io::Result<File> {
    stream.as_fd().try_clone_to_owned().map(File::from)
}

#[cfg(windows)]
fn duplicate(stream: &impl std::os::windows::io::AsHandle) -> io::Result<File> {
    stream.as_handle().try_clone_to_owned().map(File::from)
}

/// Whether both handles refer to the same file. Always false on platforms other than Unix, where this can't be
/// determined.
fn is_same_file(file: &File, other: io::Result<File>) -> bool {
    #[cfg(unix)]
    let id = |file: &File| {
        use std::os::unix::fs::MetadataExt as _;
        file.metadata().ok().map(|metadata| (metadata.dev(), metadata.ino()))
    };
    #[cfg(not(unix))]
    let id = |_: &File| None::<()>;
    other.is_ok_and(|other| id(file).is_some() && id(file) == id(&other))
}
