//! Programs outside this checkout, as engineers write them who import one role, the client or a whole node.
//!
//! Each program is checked with this repository as a git dependency, and runs with the packages that would be
//! published. Its dependencies are the lines that the README and the book show, and so is its code. The test also runs
//! the first example of every published crate, with the lines in front of the example.
//!
//! The test uses the last commit, not the files of the work tree. Cargo must already have downloaded the packages of
//! other projects that the workspace needs. It downloads those of the web service itself.

use std::{
    env,
    fmt::Write as _,
    fs,
    net::TcpStream,
    path::{Path, PathBuf},
    process::Command,
};

use paxos_testbed::{Guard, poll, reserve_address};
use serde_json::Value;

#[test]
#[ignore = "long"]
fn others_can_import_these_crates() {
    let place = tempfile::tempdir().unwrap();
    // Cargo keeps a copy of each repository that it has used. With the same address in each run, it keeps only one.
    let repository = Path::new(env!("CARGO_TARGET_TMPDIR")).join("repository");
    if repository.exists() {
        fs::remove_dir_all(&repository).unwrap();
    }
    run(Command::new("git").args(["clone", "--quiet", ROOT]).arg(&repository));
    let commit = run(Command::new("git").arg("-C").arg(&repository).args(["rev-parse", "HEAD"]));
    let git = format!("git = \"file://{}\", rev = \"{}\"", repository.display(), commit.trim());
    let from_git = Outside { folder: place.path().join("git"), repository: &repository, source: git, options: &[] };
    from_git.create_programs();
    for name in ["role", "front", "client"] {
        run(&mut from_git.cargo(name, "check"));
    }
    run(from_git.cargo("seats", "clippy").args(["--all-targets", "--", "-D", "warnings"]));

    let folder = place.path().join("published");
    let crates = publish(&repository, &folder);
    let source = format!("version = {VERSION:?}");
    let published = Outside { folder, repository: &repository, source, options: &["--offline"] };
    published.create_programs();
    published.run_programs();
    for name in crates {
        published.run_first_example(&name);
    }
}

/// Makes the packages that would be published, and lets cargo find them for all programs in `folder`. Returns their
/// names.
fn publish(repository: &Path, folder: &Path) -> Vec<String> {
    let cargo = || cargo(repository);
    let metadata = run(cargo().args(["metadata", "--no-deps", "--offline", "--format-version", "1"]));
    let metadata: Value = serde_json::from_str(&metadata).unwrap();
    let all = metadata["packages"].as_array().unwrap().iter();
    let published = all.filter(|krate| krate["publish"].is_null());
    let names: Vec<String> = published.map(|krate| krate["name"].as_str().unwrap().to_owned()).collect();
    let selected = names.iter().flat_map(|name| ["--package", name]);
    run(cargo().args(["package", "--no-verify", "--offline", "--target-dir"]).arg(folder).args(selected));

    let mut patches = "[patch.crates-io]\n".to_owned();
    for name in &names {
        run(Command::new("tar").current_dir(folder).arg("-xzf").arg(format!("package/{name}-{VERSION}.crate")));
        writeln!(patches, "{name} = {{ path = {:?} }}", folder.join(format!("{name}-{VERSION}"))).unwrap();
    }
    write(&folder.join(".cargo/config.toml"), &patches);
    names
}

/// A folder with programs that take the crates of this workspace from one source.
struct Outside<'a> {
    folder: PathBuf,
    repository: &'a Path,
    /// How the lines of the dependencies name the source.
    source: String,
    /// The options for cargo.
    options: &'a [&'a str],
}

impl Outside<'_> {
    fn create_programs(&self) {
        let read = |path: &str| fs::read_to_string(self.repository.join(path)).unwrap();
        let (readme, page) = (read("crates/README.md"), read("docs/src/own-state-machine.md"));

        // One role.
        let role = read("examples/import_one_role/src/main.rs");
        self.create("role", block(&readme, "paxos-acceptor ="), &[("src/main.rs", &role)]);

        // The program on the front page.
        let front = read("README.md");
        self.create("front", block(&front, "paxos-acceptor ="), &[("src/main.rs", block(&front, "fn main"))]);

        // A state machine on whole nodes, with the test that runs a cluster.
        let (dependencies, _) = block(&page, "paxos-server =").split_once("[dev-dependencies]").unwrap();
        let dependencies = format!("{dependencies}[dev-dependencies]\ntempfile = \"3\"\n");
        let (bank, test) = (read("examples/bank/src/main.rs"), read("examples/bank/tests/cluster.rs"));
        self.create("bank", &dependencies, &[("src/main.rs", &bank), ("tests/cluster.rs", &test)]);

        // A node inside a program that has no flags.
        let main = "#![allow(dead_code)]\nmod jobs;\n#[tokio::main(flavor = \"current_thread\")]\nasync fn main() {}\n";
        let (page, jobs) = (read("docs/src/embedding.md"), read("crates/paxos-server/tests/embedded/jobs.rs"));
        self.create("jobs", block(&page, "paxos-server ="), &[("src/main.rs", main), ("src/jobs.rs", &jobs)]);

        // A web service with a node inside, and the test of its life.
        let manifest = read("examples/seats/Cargo.toml").replace("path = \"../../crates/paxos-server\"", &self.source);
        self.create("seats", &manifest[manifest.find("[dependencies]").unwrap()..], &[]);
        for file in ["src/main.rs", "src/service.rs", "src/v1.rs", "src/v2.rs", "src/bin/seats-v1.rs", "tests/life.rs"]
        {
            write(&self.folder.join("seats").join(file), &read(&format!("examples/seats/{file}")));
        }

        // The store's client, and a node for it to talk to: the first example of `paxos-server`.
        let client = block(&readme, "async fn main");
        self.create("client", block(&readme, "paxos-kv ="), &[("src/main.rs", client)]);
        let server = documentation(&self.repository.join("crates/paxos-server"));
        self.create("store", block(&server, "paxos-server ="), &[("src/main.rs", block(&server, "fn main"))]);
    }

    fn run_programs(&self) {
        run(&mut self.cargo("role", "run"));
        run(&mut self.cargo("front", "run"));
        run(self.cargo("bank", "test").args(["--test", "cluster"]));
        run(&mut self.cargo("jobs", "build"));
        run(self.cargo("seats", "test").args(["--test", "life"]));
        run(&mut self.cargo("store", "build"));
        let _node = start_store(&self.folder.join("client/paxos-cluster"));
        run(&mut self.cargo("client", "run"));
    }

    /// Compiles and runs the first example of a crate, as rustdoc does.
    fn run_first_example(&self, krate: &str) {
        let text = documentation(&self.folder.join(format!("{krate}-{VERSION}")));
        let (kind, code) = blocks(&text).find(|(kind, _)| ["", "no_run"].contains(kind)).expect(krate);
        let name = format!("example-of-{krate}");
        let example = format!("```{kind}\n{code}\n```\n");
        let files = [("src/lib.rs", "#![doc = include_str!(\"example.md\")]"), ("src/example.md", &example)];
        self.create(&name, block(&text, "[dependencies]"), &files);
        run(self.cargo(&name, "test").arg("--doc"));
    }

    /// Creates a package with these dependencies, which are written as in the documentation.
    fn create(&self, name: &str, dependencies: &str, files: &[(&str, &str)]) {
        let dependencies = dependencies.replace("git = \"URL\", rev = \"COMMIT\"", &self.source);
        let manifest = format!("[package]\nname = {name:?}\nedition = \"2024\"\n\n{dependencies}\n");
        let folder = self.folder.join(name);
        write(&folder.join("Cargo.toml"), &manifest);
        // The versions of other packages are those of the workspace, so they are compiled only once.
        fs::copy(self.repository.join("Cargo.lock"), folder.join("Cargo.lock")).unwrap();
        for (path, text) in files {
            write(&folder.join(path), text);
        }
    }

    fn cargo(&self, name: &str, command: &str) -> Command {
        let mut cargo = cargo(&self.folder.join(name));
        cargo.arg(command).args(self.options).args(["--target-dir", TARGET]);
        cargo
    }
}

/// Starts the program `store` as a cluster of one node, and waits until it accepts connections.
fn start_store(cluster: &Path) -> Guard {
    let address = reserve_address();
    let description = cluster.join("cluster.toml");
    write(&description, &format!("[peers]\n1 = \"{address}\"\n"));
    let mut command = Command::new(Path::new(TARGET).join("debug/store"));
    command.args(["--new-cluster", "--id", "1", "--config"]).arg(description).arg("--data").arg(cluster.join("n1"));
    let mut node = Guard::spawn(&mut command);
    poll(|| {
        assert_eq!(node.status(), None, "the node has ended");
        TcpStream::connect(address)
    });
    node
}

/// The documentation of a crate, which is the beginning of its `lib.rs`.
fn documentation(krate: &Path) -> String {
    let text = fs::read_to_string(krate.join("src/lib.rs")).unwrap();
    let lines = text.lines().map_while(|line| line.strip_prefix("//!"));
    lines.map(|line| format!("{}\n", line.strip_prefix(' ').unwrap_or(line))).collect()
}

/// The blocks of code in a text. Each has its kind, such as `toml`, and its content.
fn blocks(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split("\n```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'))
}

/// The content of the first block of code that contains these words.
fn block<'a>(text: &'a str, words: &str) -> &'a str {
    blocks(text).find(|(_, code)| code.contains(words)).unwrap_or_else(|| panic!("no block contains {words}")).1
}

fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

fn cargo(folder: &Path) -> Command {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // The profile of this workspace, so that the packages of other projects are already compiled.
    let profile = [("DEBUG", "false"), ("LTO", "off"), ("DEBUG_ASSERTIONS", "false"), ("OVERFLOW_CHECKS", "true")];
    cargo.current_dir(folder).envs(profile.map(|(name, value)| (format!("CARGO_PROFILE_DEV_{name}"), value)));
    cargo.env("CARGO_PROFILE_DEV_BUILD_OVERRIDE_CODEGEN_UNITS", "16");
    cargo
}

/// Runs a command, and returns its output.
fn run(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let (text, errors) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(output.status.success(), "{command:?}\n{text}{errors}");
    text.into_owned()
}

/// The version of all crates of this workspace.
const VERSION: &str = env!("CARGO_PKG_VERSION");
const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
const TARGET: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/..");
