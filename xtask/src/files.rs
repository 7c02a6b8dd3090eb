//! Reads the workspace's text files into memory, for the commands that check or copy them.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, Result};

/// A file's path and contents. An image is represented with empty text.
#[derive(Debug)]
pub(crate) struct TextFile {
    /// The path relative to the workspace root, with `/` as the separator on every platform.
    pub(crate) path: String,
    pub(crate) text: String,
}

impl TextFile {
    pub(crate) fn is_rust(&self) -> bool {
        self.path.ends_with(".rs")
    }

    /// Whether the file is a page of the book.
    pub(crate) fn is_book_page(&self) -> bool {
        self.path.starts_with("docs/src/") && self.path.ends_with(".md")
    }

    pub(crate) fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    /// Whether the file contains only tests, because it is in a `tests/` directory or is a module's `tests.rs`.
    pub(crate) fn is_test(&self) -> bool {
        self.name() == "tests.rs" || self.path.split('/').any(|component| component == "tests")
    }
}

pub(crate) fn find<'a>(files: &'a [TextFile], path: &str) -> Option<&'a TextFile> {
    files.iter().find(|file| file.path == path)
}

/// Reads all the text files under `root`.
pub(crate) fn read_all(root: &Path) -> Result<Vec<TextFile>> {
    let mut files = Vec::new();
    read_recursively(root, root, &mut files)?;
    Ok(files)
}

/// Appends the text files in `dir` and its subdirectories to `files`. Skips hidden directories and build output: the
/// built book, each package's `target` and every directory that cargo marks with `CACHEDIR.TAG`.
fn read_recursively(root: &Path, dir: &Path, files: &mut Vec<TextFile>) -> Result<()> {
    let error_context = || format!("cannot read {}", dir.display());
    let mut entries = fs::read_dir(dir).with_context(error_context)?.collect::<Result<Vec<_>, _>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);

    for entry in entries {
        let path = entry.path();
        let name = entry.file_name();

        if entry.file_type()?.is_dir() {
            let is_hidden = name.to_string_lossy().starts_with('.');
            // Elsewhere, a directory named `target` may be a module.
            let is_target_dir = name == "target" && dir.join("Cargo.toml").exists();
            let is_build_output =
                is_target_dir || path.join("CACHEDIR.TAG").exists() || relative_path(root, &path) == "docs/book";
            if !is_hidden && !is_build_output {
                read_recursively(root, &path, files)?;
            }
            continue;
        }

        let is_image = path.extension().is_some_and(|extension| extension == "png" || extension == "gif");
        match fs::read_to_string(&path) {
            Ok(text) => files.push(TextFile { path: relative_path(root, &path), text }),
            // Images are included without their contents, because pages can link to them.
            Err(_) if is_image => {
                files.push(TextFile { path: relative_path(root, &path), text: String::new() });
            }
            // Skip other binary files. Also skip editors' lock files, which may disappear or be dangling links.
            Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::NotFound) => {}
            Err(error) => return Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }
    Ok(())
}

/// Returns `path` relative to `root`, with `/` as the separator on every platform.
pub(crate) fn relative_path(root: &Path, path: &Path) -> String {
    let path = path.strip_prefix(root).unwrap_or(path);
    path.components().map(|part| part.as_os_str().to_string_lossy()).collect::<Vec<_>>().join("/")
}
