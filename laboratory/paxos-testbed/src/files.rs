//! Writes the key files that tests give to nodes and clients.

use std::{fs, path::Path};

/// Creates or overwrites a file, and makes it accessible only to its owner, as a key file must be.
pub fn write_private(file: impl AsRef<Path>, contents: impl AsRef<[u8]>) {
    fs::write(&file, contents).unwrap();
    #[cfg(unix)]
    fs::set_permissions(file, std::os::unix::fs::PermissionsExt::from_mode(0o600)).unwrap();
}
