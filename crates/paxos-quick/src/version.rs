//! This program's version and git commit, for `--version` and for reports.
//!
//! An installed program has its commit compiled in. The programs that `cargo paxos` runs don't, because cargo would
//! then rebuild them after every commit. They ask git at run time instead.

use std::{env, sync::OnceLock};

mod git;

/// Records the commit that the build script found, for [`commit`] to return. Only the first call has any effect.
pub fn set_commit(commit: &'static str) {
    BUILD_COMMIT.get_or_init(|| commit);
}

/// Returns the commit that this program was built from, if it is known. The commit ends in `-dirty` if the sources had
/// uncommitted changes.
#[must_use]
pub fn commit() -> Option<String> {
    if let Some(&commit) = BUILD_COMMIT.get() {
        return Some(commit.to_owned());
    }

    // Only a program that cargo has just built and started is known to match the checkout. Cargo sets this variable.
    env::var_os("CARGO")?;
    git::commit(&crate::workspace::root()?, &git::SOURCES)
}

/// Returns the version, followed by the commit if it is known.
pub(crate) fn with_commit() -> String {
    commit().map_or(VERSION.to_owned(), |commit| format!("{VERSION} ({commit})"))
}

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The commit that was compiled into this program, if any.
static BUILD_COMMIT: OnceLock<&str> = OnceLock::new();

#[cfg(test)]
mod tests {
    use std::fs;

    use super::git::{SOURCES, commit, git};

    #[paxos_testbed::needs("git")]
    #[test]
    fn the_commit_is_found_only_at_the_root_and_marked_if_sources_change() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        let write = |path: &str, text: &str| {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        };

        // The directory isn't a checkout yet.
        let files = ["README.md", "crates/a/tests/a.rs", "crates/a/tests/scripts/a.script"];
        for path in files {
            write(path, "old");
        }
        assert_eq!(commit(root, &SOURCES), None);

        // Commit the files. A subdirectory still doesn't count as a checkout.
        let commit_command =
            "-c user.name=a -c user.email=a -c commit.gpgsign=false commit --no-verify --message=first";
        for command in ["init", "add --force .", commit_command] {
            git(root, &command.split(' ').collect::<Vec<_>>()).expect(command);
        }
        let hash = git(root, &["rev-parse", "HEAD"]).unwrap();
        let short_hash = &hash[..8];
        assert_eq!(commit(&root.join("crates"), &SOURCES), None);

        // Only the last file is compiled into the programs, so only it makes the commit dirty.
        for (path, expected) in files.iter().zip([short_hash, short_hash, &format!("{short_hash}-dirty")]) {
            write(path, "changed");
            assert_eq!(commit(root, &SOURCES).as_deref(), Some(expected), "{path}");
        }
    }
}
