//! `cargo xtask archive`: packages the `paxos` binary for this platform, so that users don't have to compile it.
//!
//! The command writes the archive and its checksum to `target/archive`. It then unpacks the archive outside the
//! checkout and runs a smoke test on the binary.

mod licences;

use std::env::consts::EXE_SUFFIX;
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use sha2::{Digest as _, Sha256};

use crate::{capture_stdout, ci::cargo, execute, files};

/// Builds, packages and tests the binary. If a git `tag` is given, it must match the binary's version.
pub(crate) fn run(root: &Path, tag: Option<&str>) -> Result<()> {
    let package_id = capture_stdout(cargo().args(["pkgid", "--package", "paxos-cli"]).current_dir(root))?;
    let version = package_id.trim().rsplit(['#', '@']).next().unwrap_or_default();
    if let Some(tag) = tag {
        check_tag(tag, version)?;
    }

    let host_tuple = capture_stdout(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let archive_name = format!("paxos-{version}-{}", host_tuple.trim());

    let mut build = cargo();
    build.args(["build", "--release", "--locked", "--package", "paxos-cli", "--target-dir", "target"]);
    // Link the C runtime statically, because not every Windows installation has the Visual C++ library.
    build.env("CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS", "-C target-feature=+crt-static");
    execute(build.current_dir(root))?;

    let archive = write_archive(root, &archive_name)?;

    let unpack_dir = tempfile::tempdir()?;
    // Pass the archive on stdin, because GNU tar would mistake the drive letter in a Windows path for a host name.
    execute(Command::new("tar").args(["-xzf", "-"]).stdin(fs::File::open(&archive)?).current_dir(&unpack_dir))?;

    let is_release = tag.is_some();
    smoke_test(&unpack_dir.path().join(&archive_name), is_release).context("the packaged program failed its test")?;

    println!("Created and tested {}.", archive.display());
    Ok(())
}

/// Checks that `version` is a release version and that `tag` matches it.
fn check_tag(tag: &str, version: &str) -> Result<()> {
    ensure!(
        !version.ends_with("-dev"),
        "cannot release the development version {version}\nhelp: follow the steps under \"Release\" in RELEASING.md"
    );
    ensure!(tag == format!("v{version}"), "the tag {tag} doesn't match the program's version: expected v{version}");
    Ok(())
}

/// Writes the archive and its checksum to `target/archive`, and returns the archive's path.
fn write_archive(root: &Path, name: &str) -> Result<PathBuf> {
    let staging_dir = tempfile::tempdir()?;
    let package_dir = staging_dir.path().join(name);
    fs::create_dir(&package_dir)?;

    let binary_name = format!("paxos{EXE_SUFFIX}");
    fs::copy(root.join("target/release").join(&binary_name), package_dir.join(&binary_name))
        .context("cannot copy the `paxos` binary")?;

    let is_document = |path: &str| DOCUMENT_PREFIXES.iter().any(|prefix| path.starts_with(prefix));
    for file in files::read_all(root)?.iter().filter(|file| is_document(&file.path)) {
        let destination = package_dir.join(&file.path);
        fs::create_dir_all(destination.parent().unwrap_or(&package_dir))?;
        fs::copy(root.join(&file.path), destination).with_context(|| format!("cannot copy {}", file.path))?;
    }
    fs::write(package_dir.join("LICENSES-OF-DEPENDENCIES.txt"), licences::collect(root)?)?;

    let file_name = format!("{name}.tar.gz");
    // Without `COPYFILE_DISABLE`, tar on macOS adds an extra file with the attributes of each file.
    let mut tar = Command::new("tar");
    tar.args(["-czf", &file_name, name]).env("COPYFILE_DISABLE", "1").current_dir(&staging_dir);
    execute(&mut tar)?;

    let bytes = fs::read(staging_dir.path().join(&file_name))?;
    let output_dir = root.join("target/archive");
    if output_dir.exists() {
        fs::remove_dir_all(&output_dir)?; // a release uploads every file in this directory
    }
    fs::create_dir_all(&output_dir)?;

    // `sha256sum --check` reads this format.
    let checksum_line = format!("{}  {file_name}\n", hex::encode(Sha256::digest(&bytes)));
    fs::write(output_dir.join(format!("{file_name}.sha256")), checksum_line)?;
    fs::write(output_dir.join(&file_name), bytes)?;
    Ok(output_dir.join(file_name))
}

/// Runs the demo and backs up a one-node coordination service, using the binary that was unpacked into `dir`. The
/// binary has no access to cargo.
fn smoke_test(dir: &Path, is_release: bool) -> Result<()> {
    let paxos = |arguments: &str| {
        println!("$ paxos {arguments}");
        let mut command = Command::new(dir.join(format!("paxos{EXE_SUFFIX}")));
        command.args(arguments.split(' ')).current_dir(dir).env("PATH", "").env_remove("CARGO");
        command.env_remove("CARGO_PKG_NAME");
        command
    };

    let version = capture_stdout(&mut paxos("--version"))?;
    print!("{version}");
    let names_clean_commit = version.contains('(') && !version.contains("-dirty");
    ensure!(
        !is_release || names_clean_commit,
        "`paxos --version` reports uncommitted changes or no commit at all\n\
         help: build a release from a clean git checkout"
    );

    ensure!(wait_for_success(paxos("demo").spawn()?)?, "`paxos demo` failed or timed out");

    let mut cluster_command = paxos(&format!("etcd --nodes 1 --port {} --stop-with-stdin", find_free_port()?));
    let mut cluster = cluster_command.stdin(Stdio::piped()).spawn()?;

    // Retry the backup, which fails until the cluster has created its files and elected a leader. Give up if the
    // cluster exits.
    let backup_finished =
        poll_until(|| Ok(cluster.try_wait()?.is_some() || wait_for_success(paxos("etcd backup saved").spawn()?)?));
    drop(cluster.stdin.take()); // stops the cluster

    ensure!(
        wait_for_success(cluster)? && backup_finished? && dir.join("saved").exists(),
        "`paxos etcd` or `paxos etcd backup` failed or timed out"
    );
    Ok(())
}

/// Waits for a child process to exit and returns whether it succeeded. Kills the process if it hangs.
fn wait_for_success(mut child: Child) -> Result<bool> {
    if !poll_until(|| Ok(child.try_wait()?.is_some()))? {
        child.kill()?;
    }
    Ok(child.wait()?.success())
}

/// Polls `condition` once a second, and returns whether it became true within two minutes.
fn poll_until(mut condition: impl FnMut() -> Result<bool>) -> Result<bool> {
    let start = Instant::now();
    while start.elapsed() < Duration::from_mins(2) {
        thread::sleep(Duration::from_secs(1));
        if condition()? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Finds a free port in a fixed range, because some systems assign ports that are too high for `--port`.
fn find_free_port() -> Result<u16> {
    (24_000..25_000)
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        .context("cannot find a free port between 24000 and 24999")
}

/// The path prefixes of the documents that are packaged with the binary. `docs` contains the manual and the essay.
const DOCUMENT_PREFIXES: [&str; 4] = ["README.md", "CHANGELOG.md", "LICENSE-", "docs/"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_must_match_a_release_version() {
        assert!(check_tag("v0.6.0", "0.6.0").is_ok());
        assert!(check_tag("v0.6.1", "0.6.0").is_err());
        assert!(check_tag("v0.6.0-dev", "0.6.0-dev").is_err());
    }
}
