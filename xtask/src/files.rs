//! The text files of the workspace.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, Result};

#[derive(Debug)]
pub(crate) struct TextFile {
    /// The path from the root of the workspace, with `/` on every platform.
    pub(crate) path: String,
    pub(crate) text: String,
}

impl TextFile {
    pub(crate) fn is_rust(&self) -> bool {
        self.path.ends_with(".rs")
    }

    /// Whether the file is a page of the book.
    pub(crate) fn is_page(&self) -> bool {
        self.path.starts_with("docs/src/") && self.path.ends_with(".md")
    }

    pub(crate) fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    /// Whether the file contains only tests: it is below a `tests/` folder, or it is the `tests.rs` beside a module.
    pub(crate) fn is_test(&self) -> bool {
        self.name() == "tests.rs" || self.path.split('/').any(|folder| folder == "tests")
    }
}

pub(crate) fn find<'a>(files: &'a [TextFile], path: &str) -> Option<&'a TextFile> {
    files.iter().find(|file| file.path == path)
}

pub(crate) fn read(root: &Path) -> Result<Vec<TextFile>> {
    let mut files = Vec::new();
    read_folder(root, root, &mut files)?;
    Ok(files)
}

/// Reads the text files in `folder` and below. It skips hidden folders and generated files: the book, and every folder
/// that cargo marks with `CACHEDIR.TAG`.
fn read_folder(root: &Path, folder: &Path, files: &mut Vec<TextFile>) -> Result<()> {
    let cannot_read = || format!("cannot read {}", folder.display());
    let mut entries = fs::read_dir(folder).with_context(cannot_read)?.collect::<Result<Vec<_>, _>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    for entry in entries {
        let path = entry.path();
        let name = entry.file_name();
        if entry.file_type()?.is_dir() {
            let hidden = name.to_string_lossy().starts_with('.');
            let built = name == "target" || path.join("CACHEDIR.TAG").exists() || relative(root, &path) == "docs/book";
            if !hidden && !built {
                read_folder(root, &path, files)?;
            }
            continue;
        }
        match fs::read_to_string(&path) {
            Ok(text) => files.push(TextFile { path: relative(root, &path), text }),
            // A page can link to a picture.
            Err(_) if path.extension().is_some_and(|it| it == "png" || it == "gif") => {
                files.push(TextFile { path: relative(root, &path), text: String::new() });
            }
            // Other files are skipped if they are not text. The lock file of an editor is skipped too: it can
            // disappear, or it can be a link to a file that does not exist.
            Err(error) if matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::NotFound) => {}
            Err(error) => return Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }
    Ok(())
}

pub(crate) fn relative(root: &Path, path: &Path) -> String {
    let path = path.strip_prefix(root).unwrap_or(path);
    path.components().map(|part| part.as_os_str().to_string_lossy()).collect::<Vec<_>>().join("/")
}
