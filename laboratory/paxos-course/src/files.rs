//! Paths, and files whose folder may not exist yet.

use std::{
    fs::{self, File},
    hash::{Hash as _, Hasher},
    io::Write as _,
    path::{Component, Path, PathBuf},
};

use anyhow::Context as _;

/// An absolute path without `..`.
pub(super) fn without_dots(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir {
            plain.pop();
        } else {
            plain.push(part);
        }
    }
    plain
}

/// The path without symbolic links. The end of the path may not exist yet.
pub(super) fn without_links(path: &Path) -> PathBuf {
    let parent = || Some(without_links(path.parent()?).join(path.file_name()?));
    fs::canonicalize(path).ok().or_else(parent).unwrap_or_else(|| path.to_owned())
}

/// The outermost cargo workspace or package that contains this path.
pub(super) fn workspace(path: &Path) -> Option<&Path> {
    path.ancestors().filter(|folder| folder.join("Cargo.toml").exists()).last()
}

/// Writes a file, and creates its folder first.
pub(super) fn write(path: &Path, text: impl AsRef<[u8]>) -> anyhow::Result<()> {
    let cannot = || format!("cannot write {}", path.display());
    fs::create_dir_all(path.parent().unwrap_or(path)).with_context(cannot)?;
    fs::write(path, text).with_context(cannot)
}

/// Writes a new file, and creates its folder first. Never replaces a file.
pub(super) fn create(path: &Path, text: impl AsRef<[u8]>) -> anyhow::Result<()> {
    let cannot = || format!("cannot create {}", path.display());
    fs::create_dir_all(path.parent().unwrap_or(path)).with_context(cannot)?;
    File::create_new(path).and_then(|mut file| file.write_all(text.as_ref())).with_context(cannot)
}

/// Writes a file only if its text changes, because cargo builds again what depends on a new file.
pub(super) fn write_new(path: &Path, text: &str) -> anyhow::Result<()> {
    if fs::read_to_string(path).ok().as_deref() == Some(text) { Ok(()) } else { write(path, text) }
}

/// Removes those of these files that exist.
pub(super) fn remove(files: &[PathBuf]) -> anyhow::Result<()> {
    let mut present = files.iter().filter(|file| file.exists());
    present.try_for_each(|file| fs::remove_file(file).with_context(|| format!("cannot remove {}", file.display())))
}

/// A path as a string of TOML. A string of JSON is one, except for the sign DEL. But `{:?}` has other escapes.
pub(super) fn as_toml(path: &Path) -> anyhow::Result<String> {
    let text = path.to_str().with_context(|| {
        format!("cannot pass {} to cargo: the path is not valid UTF-8\nhelp: rename the folder", path.display())
    })?;
    Ok(serde_json::to_string(text)?.replace('\u{7f}', "\\u007f"))
}

/// A hash of the files in a folder and below it, and of their names.
pub(super) fn hash_files(folder: &Path, hasher: &mut impl Hasher) {
    let mut paths: Vec<PathBuf> = fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path()).collect();
    paths.sort();
    for path in paths {
        (path.file_name(), fs::read(&path).ok()).hash(hasher);
        if !path.is_symlink() {
            hash_files(&path, hasher);
        }
    }
}
