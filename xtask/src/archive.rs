//! `cargo xtask archive`: packs the program `paxos` for this system, so that users need not compile it.
//!
//! The archive and its checksum are in `target/archive`. The command then unpacks the archive outside the checkout, and
//! tries the program there.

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

use crate::{ci::cargo, execute, files, output};

/// With a `tag` of git, the program must have this version.
pub(crate) fn run(root: &Path, tag: Option<&str>) -> Result<()> {
    let package = output(cargo().args(["pkgid", "--package", "paxos-cli"]).current_dir(root))?;
    let version = package.trim().rsplit(['#', '@']).next().unwrap_or_default();
    if let Some(tag) = tag {
        check_tag(tag, version)?;
    }
    let system = output(Command::new("rustc").args(["--print", "host-tuple"]))?;
    let name = format!("paxos-{version}-{}", system.trim());

    let mut build = cargo();
    build.args(["build", "--release", "--locked", "--package", "paxos-cli", "--target-dir", "target"]);
    // Otherwise the program would need a library of Visual C++, which not every Windows has.
    build.env("CARGO_TARGET_X86_64_PC_WINDOWS_MSVC_RUSTFLAGS", "-C target-feature=+crt-static");
    execute(build.current_dir(root))?;

    let archive = pack(root, &name)?;
    let outside = tempfile::tempdir()?;
    // GNU tar would take the drive in a path of Windows for a host, so it gets the archive on stdin.
    execute(Command::new("tar").args(["-xzf", "-"]).stdin(fs::File::open(&archive)?).current_dir(&outside))?;
    try_program(&outside.path().join(&name), tag.is_some()).context("the packaged program failed its test")?;
    println!("Created and tested {}.", archive.display());
    Ok(())
}

fn check_tag(tag: &str, version: &str) -> Result<()> {
    ensure!(
        !version.ends_with("-dev"),
        "cannot release the development version {version}\nhelp: follow the steps under \"Release\" in CONTRIBUTING.md"
    );
    ensure!(tag == format!("v{version}"), "the tag {tag} doesn't match the program's version: expected v{version}");
    Ok(())
}

/// Writes the archive and its checksum. Returns the path of the archive.
fn pack(root: &Path, name: &str) -> Result<PathBuf> {
    let content = tempfile::tempdir()?;
    let folder = content.path().join(name);
    fs::create_dir(&folder)?;
    let program = format!("paxos{EXE_SUFFIX}");
    fs::copy(root.join("target/release").join(&program), folder.join(&program))
        .context("cannot copy the `paxos` binary")?;
    for file in files::read(root)?.iter().filter(|file| TEXTS.iter().any(|start| file.path.starts_with(start))) {
        let copy = folder.join(&file.path);
        fs::create_dir_all(copy.parent().unwrap_or(&folder))?;
        fs::copy(root.join(&file.path), copy).with_context(|| format!("cannot copy {}", file.path))?;
    }
    fs::write(folder.join("LICENSES-OF-DEPENDENCIES.txt"), licences::of_dependencies(root)?)?;
    let file = format!("{name}.tar.gz");
    // Without the variable, the tar of macOS adds a file with the attributes of each file.
    execute(Command::new("tar").args(["-czf", &file, name]).env("COPYFILE_DISABLE", "1").current_dir(&content))?;

    let (bytes, out) = (fs::read(content.path().join(&file))?, root.join("target/archive"));
    if out.exists() {
        fs::remove_dir_all(&out)?; // a release takes all files of this folder
    }
    fs::create_dir_all(&out)?;
    // `sha256sum --check` reads this format.
    fs::write(out.join(format!("{file}.sha256")), format!("{:x}  {file}\n", Sha256::digest(&bytes)))?;
    fs::write(out.join(&file), bytes)?;
    Ok(out.join(file))
}

/// Runs the demo and a coordination service in the unpacked `folder`. The program finds no cargo there.
fn try_program(folder: &Path, is_release: bool) -> Result<()> {
    let paxos = |arguments: &str| {
        println!("$ paxos {arguments}");
        let mut paxos = Command::new(folder.join(format!("paxos{EXE_SUFFIX}")));
        paxos.args(arguments.split(' ')).current_dir(folder).env("PATH", "").env_remove("CARGO");
        paxos.env_remove("CARGO_PKG_NAME");
        paxos
    };
    let version = output(&mut paxos("--version"))?;
    print!("{version}");
    ensure!(
        !is_release || version.contains('(') && !version.contains("-dirty"),
        "`paxos --version` reports uncommitted changes or no commit at all\n\
         help: build a release from a clean git checkout"
    );
    ensure!(succeeds(paxos("demo").spawn()?)?, "`paxos demo` failed or timed out");

    let mut cluster = paxos(&format!("etcd --nodes 1 --port {} --stop-with-stdin", free_port()?));
    let mut cluster = cluster.stdin(Stdio::piped()).spawn()?;
    // A backup needs the files of the cluster, and a leader.
    let is_saved = soon(|| Ok(cluster.try_wait()?.is_some() || succeeds(paxos("etcd backup saved").spawn()?)?));
    drop(cluster.stdin.take());
    ensure!(
        succeeds(cluster)? && is_saved? && folder.join("saved").exists(),
        "`paxos etcd` or `paxos etcd backup` failed or timed out"
    );
    Ok(())
}

/// Waits for the end of a program. It is killed if it hangs.
fn succeeds(mut program: Child) -> Result<bool> {
    if !soon(|| Ok(program.try_wait()?.is_some()))? {
        program.kill()?;
    }
    Ok(program.wait()?.success())
}

/// Whether the condition becomes true within two minutes.
fn soon(mut condition: impl FnMut() -> Result<bool>) -> Result<bool> {
    let start = Instant::now();
    while start.elapsed() < Duration::from_mins(2) {
        thread::sleep(Duration::from_secs(1));
        if condition()? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A free port that `--port` accepts. Some systems give out higher ones.
fn free_port() -> Result<u16> {
    (24_000..25_000)
        .find(|port| TcpListener::bind(("127.0.0.1", *port)).is_ok())
        .context("cannot find a free port between 24000 and 24999")
}

/// The beginnings of the paths that the archive has beside the program. `docs` has the manual and the essay.
const TEXTS: [&str; 4] = ["README.md", "CHANGELOG.md", "LICENSE-", "docs/"];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tag_must_name_the_version_of_a_release() {
        assert!(check_tag("v0.6.0", "0.6.0").is_ok());
        assert!(check_tag("v0.6.1", "0.6.0").is_err());
        assert!(check_tag("v0.6.0-dev", "0.6.0-dev").is_err());
    }
}
