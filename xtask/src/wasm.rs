//! Compiles the engine of the page to WebAssembly.

use std::{
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};

use crate::{ci::cargo, execute, systems::has_target};

/// Compiles the crate `paxos-page`. Returns the path of the WebAssembly. Returns `None` if there is no standard library
/// for WebAssembly, neither from rustup nor from Debian.
pub(crate) fn build(root: &Path) -> Result<Option<PathBuf>> {
    let has_target = has_target(Path::new("rustc"), TARGET)
        || execute(Command::new("rustup").args(["target", "add", TARGET])).is_ok();
    let mut build = if has_target {
        cargo()
    } else if let Some(system) = debian(&root.join("target/tools/rust-web"))?
        && let Some(cargo) = of_debian(&system)?
    {
        cargo
    } else {
        return Ok(None);
    };
    build.args(["rustc", "--package", "paxos-page", "--profile", "page", "--target", TARGET]);
    // The page uses no random numbers.
    build.args(["--target-dir", "target/wasm"]).env("RUSTFLAGS", "--cfg getrandom_backend=\"unsupported\"");
    // Otherwise the linker leaves five bytes for the number of each called function.
    build.args(["--", "-C", "link-arg=--compress-relocations"]);
    let failed = "the engine of the page does not compile to WebAssembly: see the messages above";
    execute(build.current_dir(root)).context(failed)?;
    Ok(Some(root.join("target/wasm").join(TARGET).join("page/paxos_page.wasm")))
}

/// Unpacks Debian's Rust compiler into `folder`, with the sources of the standard library. Nothing is installed. Returns
/// `None` if this system has no such packages.
fn debian(folder: &Path) -> Result<Option<PathBuf>> {
    let (packages, system) = (folder.join("packages"), folder.join("system"));
    if system.exists() {
        return Ok(Some(system));
    }
    std::fs::create_dir_all(packages.join("partial")).context("cannot create the folder for the packages")?;
    println!("rustup has no target for WebAssembly: unpacking Debian's Rust compiler into {}.", folder.display());
    _ = execute(Command::new("apt-get").args(["update", "-qq"]));
    let archives = format!("Dir::Cache::archives={}", packages.display());
    let fetched = execute(
        Command::new("apt-get")
            .args([
                "install",
                "--download-only",
                "--yes",
                "-qq",
                "--reinstall",
                "--no-install-recommends",
                "-o",
                &archives,
            ])
            .args(["rustc-web", "cargo-web", "rust-web-src", "lld-19"]),
    );
    if fetched.is_err() {
        return Ok(None);
    }
    let unpacked = folder.join("unpacked");
    for package in std::fs::read_dir(&packages)? {
        let package = package?.path();
        if package.extension().is_some_and(|extension| extension == "deb") {
            execute(Command::new("dpkg").arg("-x").args([&package, &unpacked]))?;
        }
    }
    std::fs::rename(unpacked, &system)?; // only a complete system has this name
    Ok(Some(system))
}

/// Debian's cargo. It compiles the standard library too, because Debian has none for this target. `None` if the compiler is
/// too old for the workspace.
fn of_debian(system: &Path) -> Result<Option<Command>> {
    let below = |path: &str| system.join(path).display().to_string();
    let sources = std::fs::read_dir(system.join("usr/src"))?.find_map(|entry| {
        let library = entry.ok()?.path().join("library");
        library.exists().then_some(library)
    });
    let libraries = [below(&format!("usr/lib/{}-linux-gnu", std::env::consts::ARCH)), below("usr/lib/llvm-19/lib")];
    let mut rustc = Command::new(system.join("usr/bin/rustc"));
    let version = rustc.arg("--version").env("LD_LIBRARY_PATH", libraries.join(":")).output()?;
    let minor = |version: &str| version.split('.').nth(1).and_then(|minor| minor.parse::<u32>().ok());
    if minor(&String::from_utf8_lossy(&version.stdout)) < minor(env!("CARGO_PKG_RUST_VERSION")) {
        return Ok(None);
    }
    let mut cargo = Command::new(system.join("usr/bin/cargo"));
    cargo
        .env("LD_LIBRARY_PATH", libraries.join(":"))
        .env("RUSTC", system.join("usr/bin/rustc"))
        .env("RUSTC_BOOTSTRAP", "1")
        .env("CARGO_TARGET_WASM32_UNKNOWN_UNKNOWN_LINKER", system.join("usr/lib/llvm-19/bin/wasm-ld"))
        .env("__CARGO_TESTS_ONLY_SRC_ROOT", sources.context("the package has no sources of the standard library")?)
        .args(["-Zbuild-std=std,panic_abort"]);
    Ok(Some(cargo))
}

const TARGET: &str = "wasm32-unknown-unknown";
