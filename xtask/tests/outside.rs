//! Programs outside this checkout, as engineers write them who import one role, the client or a whole node.
//!
//! Each program is checked with this repository as a git dependency, and runs with the packages that would be
//! published. Its dependencies are the lines that the README and the book show, and so is its code. The test also runs
//! the first example of every published crate, with the lines in front of the example, and a copy of every example
//! that readers are invited to copy, with the dependencies in its opening comment.
//!
//! That long test uses the last commit, not the files of the work tree. Cargo must already have downloaded the packages
//! of other projects that the workspace needs. It downloads those of the web service and the copied examples itself.

use std::{
    collections::BTreeSet,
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
    for example in examples_to_copy(&repository) {
        from_git.run_copy(&example);
    }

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

/// Only the long test finds a wrong version or a missing feature, but a missing crate can be found without a build.
#[test]
fn each_example_to_copy_lists_the_crates_that_it_uses() {
    let manifest = fs::read_to_string(Path::new(ROOT).join("Cargo.toml")).unwrap();
    let mut known = dependency_names(manifest.split_once("[workspace.dependencies]").unwrap().1);
    known.insert("examples"); // a copy can't import the examples' own library

    for example in examples_to_copy(Path::new(ROOT)) {
        let listed = dependency_names(example.dependencies.strip_prefix("[dependencies]").unwrap());
        let is_used = |krate: &&str| example.files.iter().any(|(_, source)| uses_crate(source, krate));
        let missing: Vec<_> = known.difference(&listed).copied().filter(is_used).collect();
        assert!(
            missing.is_empty(),
            "the `{}` example uses crates that it doesn't list\n\
             help: add {} to the `[dependencies]` block in its opening comment",
            example.name,
            missing.join(", ")
        );
    }
}

/// An example as a reader would copy it into a new package.
struct Example {
    name: String,
    dependencies: String,
    /// The path in the new package and the content of each source file.
    files: Vec<(&'static str, String)>,
}

/// The starting points in `examples/README.md` and the two nodes that are built from roles. Standalone packages are
/// left out, because readers copy their manifests too.
fn examples_to_copy(repository: &Path) -> Vec<Example> {
    let read = |path: &str| fs::read_to_string(repository.join("examples").join(path));
    let readme = read("README.md").unwrap();
    let (_, section) = readme.split_once("## Starting points for your own program").unwrap();
    let rows = section.lines().filter_map(|line| line.strip_prefix("| [`")?.split_once('`'));
    let mut names: Vec<_> = rows.map(|(name, _)| name).collect();
    assert!(!names.is_empty(), "examples/README.md has no table of starting points");
    names.retain(|name| !read(&format!("{name}/Cargo.toml")).is_ok_and(|manifest| manifest.contains("[workspace]")));
    names.extend(["basic_from_roles", "multi_from_roles"]);

    let copy = |name: &str| {
        let paths = [format!("{name}.rs"), format!("{name}/main.rs"), format!("{name}/src/main.rs")];
        let source = paths.iter().find_map(|path| read(path).ok()).expect(name);
        let comment = opening_comment(&source);
        let (_, dependencies) = blocks(&comment)
            .find(|(kind, code)| *kind == "toml" && code.starts_with("[dependencies]"))
            .unwrap_or_else(|| panic!("the opening comment of {name} needs a `[dependencies]` block"));

        // This follows the instructions in the opening comment of `roles_apart`.
        let main = source.replace("\nuse examples::Network;", "\nmod network; use network::Network;");
        let network = (main != source).then(|| ("src/network.rs", read("src/network.rs").unwrap()));
        let files = [("src/main.rs", main)].into_iter().chain(network).collect();
        Example { name: name.to_owned(), dependencies: dependencies.to_owned(), files }
    };
    names.into_iter().map(copy).collect()
}

/// The keys of a manifest's table, given the text after its heading.
fn dependency_names(table: &str) -> BTreeSet<&str> {
    let lines = table.lines().take_while(|line| !line.starts_with('[')).filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| Some(line.split_once(" = ")?.0)).collect()
}

/// Whether a path starts with the crate's name, outside comments and the tests at the end of the file.
fn uses_crate(source: &str, krate: &str) -> bool {
    let prefix = format!("{}::", krate.replace('-', "_"));
    let lines = source.lines().take_while(|line| *line != "#[cfg(test)]");
    let code = lines.map(|line| line.split_once("//").map_or(line, |(code, _)| code));
    let mut paths = code.flat_map(|code| code.split(|c: char| !c.is_alphanumeric() && c != '_' && c != ':'));
    paths.any(|path| path.starts_with(&prefix))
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

    /// Runs the copy of an example. One that needs arguments is only type-checked.
    fn run_copy(&self, example: &Example) {
        let name = format!("copy-of-{}", example.name);
        let files: Vec<_> = example.files.iter().map(|(path, text)| (*path, text.as_str())).collect();
        self.create(&name, &example.dependencies, &files);
        let has_arguments = example.dependencies.contains("\nclap = ");
        run(&mut self.cargo(&name, if has_arguments { "check" } else { "run" }));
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
        assert_eq!(node.status(), None, "the node exited before it accepted a connection");
        TcpStream::connect(address)
    });
    node
}

/// The documentation of a crate, which is the beginning of its `lib.rs`.
fn documentation(krate: &Path) -> String {
    opening_comment(&fs::read_to_string(krate.join("src/lib.rs")).unwrap())
}

fn opening_comment(source: &str) -> String {
    let lines = source.lines().map_while(|line| line.strip_prefix("//!"));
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
