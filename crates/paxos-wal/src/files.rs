//! Directories and files that only their owner can read, and names that are still there after a power failure.
//!
//! A log contains the values of its users. Other users of the machine must not read them, whatever the `umask` is.
//!
//! On POSIX, syncing a file makes its content stable, but not its name. The name is an entry in the directory, which
//! needs its own sync (Pillai et al., *All File Systems Are Not Created Equal*, OSDI 2014).

use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

/// Creates a directory that only its owner can open, if it does not exist. Missing directories above it get the usual
/// permissions. The permissions of an existing directory do not change.
///
/// # Errors
///
/// If the operating system reports an error. If the path contains a link to a missing directory, the error names it.
pub fn create_directory(path: &Path) -> io::Result<()> {
    let mut private = DirBuilder::new();
    private.recursive(true); // so an existing directory is not an error
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut private, 0o700);
    let above = path.parent().filter(|above| !above.as_os_str().is_empty());
    let created = above.map_or(Ok(()), fs::create_dir_all).and_then(|()| private.create(path));
    created.map_err(|error| match dangling_link(path) {
        Some(explanation) => io::Error::new(error.kind(), explanation),
        None if path.is_file() => io::Error::new(error.kind(), "this path must be a directory, but it is a file"),
        None => error,
    })
}

/// An explanation if the path contains a symbolic link whose target does not exist. This is often a disk that is not
/// mounted.
#[must_use]
pub fn dangling_link(path: &Path) -> Option<String> {
    let path: PathBuf = path.components().collect(); // without a `/` at the end, which would follow the link
    let link = path.ancestors().find(|above| above.is_symlink() && !above.exists())?;
    let (link, target) = (link.display(), fs::read_link(link).ok()?);
    let target = target.display();
    Some(format!("{link} is a link to {target}, which does not exist. If {target} is on another disk, mount that disk"))
}

/// Options to create a file that only its owner can read. The permissions of an existing file do not change.
#[must_use]
pub fn private_file() -> OpenOptions {
    #[cfg_attr(not(unix), expect(unused_mut, reason = "only Unix has modes"))]
    let mut options = File::options();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options
}

/// Writes a file that only its owner can read. It replaces an earlier one: after a crash, the file has the old content
/// or the new one.
///
/// # Errors
///
/// If the operating system reports an error.
pub fn replace_file(path: &Path, content: &str) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut file = private_file().write(true).create(true).truncate(true).open(&new)?;
    file.write_all(content.as_bytes())?;
    file.sync_all()?;
    fs::rename(&new, path)?;
    sync_directory(path.parent().expect("the file is in a directory"))
}

/// Makes the names in a directory stable: those of new, renamed and removed files.
///
/// # Errors
///
/// If the operating system reports an error. It is no error if the file system cannot sync directories, as in a folder
/// that VirtualBox shares: nothing more can be done there.
#[cfg(unix)]
pub fn sync_directory(path: &Path) -> io::Result<()> {
    match File::open(path)?.sync_all() {
        Err(error) if matches!(error.kind(), io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported) => Ok(()),
        synced => synced,
    }
}

/// On other systems, a directory cannot be opened as a file, and there is nothing to sync.
///
/// # Errors
///
/// None.
#[cfg(not(unix))]
pub fn sync_directory(_path: &Path) -> io::Result<()> {
    Ok(())
}

// These tests need the file modes and links of Unix.
#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::{PermissionsExt, symlink};

    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn new_directories_and_files_belong_to_their_owner_and_existing_ones_keep_their_modes() {
        let place = tempfile::tempdir().unwrap();
        let (above, directory) = (place.path().join("above"), place.path().join("above/data"));
        create_directory(&directory).unwrap();
        let usual = place.path().join("usual");
        fs::create_dir(&usual).unwrap();
        assert_eq!((mode(&directory), mode(&above)), (0o700, mode(&usual)), "other programs may use the one above");
        let file = directory.join("file");
        private_file().write(true).create(true).truncate(false).open(&file).unwrap();
        assert_eq!(mode(&file), 0o600);
        for path in [&directory, &file] {
            fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
        }
        create_directory(&directory).unwrap();
        private_file().write(true).open(&file).unwrap();
        assert_eq!((mode(&directory), mode(&file)), (0o755, 0o755));
    }

    #[test]
    fn a_link_to_a_missing_directory_is_named() {
        let place = tempfile::tempdir().unwrap();
        let (link, target) = (place.path().join("link"), place.path().join("unmounted/disk"));
        symlink(&target, &link).unwrap();
        for path in [link.clone(), link.join("n1"), link.join("")] {
            let error = create_directory(&path).unwrap_err().to_string();
            assert!(error.contains(&format!("{} is a link to {}", link.display(), target.display())), "{error}");
        }
        fs::create_dir_all(&target).unwrap();
        create_directory(&link.join("n1")).unwrap();
        assert!(target.join("n1").is_dir());
    }

    /// No directory of `/proc` can be synced, as in a shared folder of VirtualBox.
    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "needs Linux: /proc")]
    fn a_file_system_that_cannot_sync_directories_is_no_error() {
        assert_eq!(File::open("/proc").unwrap().sync_all().unwrap_err().kind(), io::ErrorKind::InvalidInput);
        sync_directory(Path::new("/proc")).unwrap();
        assert_eq!(sync_directory(Path::new("/no such directory")).unwrap_err().kind(), io::ErrorKind::NotFound);
    }
}
