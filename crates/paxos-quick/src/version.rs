//! The version and the commit of this program, for `--version` and for reports.
//!
//! A program that users install contains its commit. The programs of `cargo paxos` do not, because cargo would then
//! build them again after each commit. They ask git when they need it.

use std::{env, sync::OnceLock};

mod git;

/// Sets the commit that the build script has found.
pub fn set_commit(commit: &'static str) {
    BUILT_FROM.get_or_init(|| commit);
}

/// The commit from which this program was built, if it is known. It ends with `-dirty` if the sources had further
/// changes.
#[must_use]
pub fn commit() -> Option<String> {
    if let Some(&commit) = BUILT_FROM.get() {
        return Some(commit.to_owned());
    }
    // Only a program that cargo has just built and started is known to match the checkout.
    env::var_os("CARGO")?;
    git::commit(&crate::workspace::root()?, &git::SOURCES)
}

/// The version, with the commit if it is known.
pub(crate) fn with_commit() -> String {
    commit().map_or(VERSION.to_owned(), |commit| format!("{VERSION} ({commit})"))
}

pub(crate) const VERSION: &str = env!("CARGO_PKG_VERSION");

static BUILT_FROM: OnceLock<&str> = OnceLock::new();

#[cfg(test)]
mod tests {
    use std::fs;

    use super::git::{SOURCES, commit, git};

    #[paxos_testbed::needs("git")]
    #[test]
    fn a_checkout_has_a_commit_and_a_copy_inside_it_has_none() {
        let place = tempfile::tempdir().unwrap();
        let root = place.path();
        let write = |path: &str, text: &str| {
            fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
            fs::write(root.join(path), text).unwrap();
        };
        let files = ["README.md", "crates/a/tests/a.rs", "crates/a/tests/scripts/a.script"];
        files.iter().for_each(|path| write(path, "old"));
        assert_eq!(commit(root, &SOURCES), None);

        let save = "-c user.name=a -c user.email=a -c commit.gpgsign=false commit --no-verify --message=first";
        for command in ["init", "add --force .", save] {
            git(root, &command.split(' ').collect::<Vec<_>>()).expect(command);
        }
        let hash = git(root, &["rev-parse", "HEAD"]).unwrap();
        let clean = &hash[..8];
        assert_eq!(commit(&root.join("crates"), &SOURCES), None);
        for (path, expected) in files.iter().zip([clean, clean, &format!("{clean}-dirty")]) {
            write(path, "changed");
            assert_eq!(commit(root, &SOURCES).as_deref(), Some(expected), "{path}");
        }
    }
}
