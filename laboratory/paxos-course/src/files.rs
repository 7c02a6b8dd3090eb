//! File system utilities for resolving and quoting paths, writing and removing files, and hashing a directory tree.

use std::{
    fs::{self, File},
    hash::{Hash as _, Hasher},
    io::Write as _,
    path::{Component, Path, PathBuf},
};

use anyhow::Context as _;

/// Removes the `..` components from an absolute path, without accessing the file system.
pub(super) fn normalise_path(path: &Path) -> PathBuf {
    let mut normalised = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir {
            normalised.pop();
        } else {
            normalised.push(component);
        }
    }
    normalised
}

/// Resolves the symbolic links in a path whose last components may not exist yet.
pub(super) fn resolve_links(path: &Path) -> PathBuf {
    let resolve_parent = || Some(resolve_links(path.parent()?).join(path.file_name()?));
    fs::canonicalize(path).ok().or_else(resolve_parent).unwrap_or_else(|| path.to_owned())
}

/// Returns the outermost cargo workspace or package that contains `path`.
pub(super) fn enclosing_workspace(path: &Path) -> Option<&Path> {
    path.ancestors().filter(|folder| folder.join("Cargo.toml").exists()).last()
}

/// Writes a file, creating its parent directories if necessary.
pub(super) fn write_file(path: &Path, contents: impl AsRef<[u8]>) -> anyhow::Result<()> {
    let context = || format!("cannot write {}", path.display());
    fs::create_dir_all(path.parent().unwrap_or(path)).with_context(context)?;
    fs::write(path, contents).with_context(context)
}

/// Like [`write_file`], but fails if the file already exists.
pub(super) fn create_file(path: &Path, contents: impl AsRef<[u8]>) -> anyhow::Result<()> {
    let context = || format!("cannot create {}", path.display());
    fs::create_dir_all(path.parent().unwrap_or(path)).with_context(context)?;

    let result = File::create_new(path).with_context(context)?.write_all(contents.as_ref());
    if result.is_err() {
        _ = fs::remove_file(path); // a retry would mistake the incomplete file for the student's work
    }
    result.with_context(context)
}

/// Writes a file only if its contents differ, because a new modification time would make cargo rebuild.
pub(super) fn write_if_changed(path: &Path, text: &str) -> anyhow::Result<()> {
    let is_unchanged = fs::read_to_string(path).is_ok_and(|existing| existing == text);
    if is_unchanged { Ok(()) } else { write_file(path, text) }
}

/// Removes the files, ignoring any that don't exist.
pub(super) fn remove_files(files: &[PathBuf]) -> anyhow::Result<()> {
    for file in files.iter().filter(|file| file.exists()) {
        fs::remove_file(file).with_context(|| format!("cannot remove {}", file.display()))?;
    }
    Ok(())
}

/// Quotes a path as a TOML string.
///
/// A JSON string is valid TOML once the DEL character is escaped. `{:?}` wouldn't work, because Rust's escapes differ.
pub(super) fn to_toml_string(path: &Path) -> anyhow::Result<String> {
    let text = path.to_str().with_context(|| {
        format!("cannot pass {} to cargo: the path is not valid UTF-8\nhelp: rename the folder", path.display())
    })?;
    Ok(serde_json::to_string(text)?.replace('\u{7f}', "\\u007f"))
}

/// Feeds the names and contents of all files under `folder` into `hasher`.
pub(super) fn hash_files(folder: &Path, hasher: &mut impl Hasher) {
    let readable_entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut paths: Vec<PathBuf> = readable_entries.map(|entry| entry.path()).collect();
    paths.sort();

    for path in paths {
        (path.file_name(), fs::read(&path).ok()).hash(hasher);
        if !path.is_symlink() {
            hash_files(&path, hasher);
        }
    }
}
