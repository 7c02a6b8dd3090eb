//! An optimised build of the program behind `cargo paxos`, for benchmarks that run it the way users do.

use std::{
    env,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The program and its working directory.
pub struct Program {
    path: PathBuf,
    folder: PathBuf,
}

impl Program {
    /// Builds the program, unless the `PAXOS` environment variable holds the absolute path of an existing binary.
    /// `target` is cargo's build directory.
    ///
    /// # Panics
    ///
    /// If the build fails.
    pub fn new(target: &Path, folder: &Path) -> Self {
        let path = env::var_os("PAXOS").map(PathBuf::from).unwrap_or_else(|| {
            let built = Command::new(env!("CARGO")).args(["build", "--release", "--package", "paxos-quick"]).status();
            assert!(built.expect("cannot run cargo").success(), "cannot build paxos-quick");
            target.join("release/paxos-quick")
        });
        Self { path, folder: folder.to_owned() }
    }

    /// Runs the program and returns its output. An individual argument can't contain spaces.
    ///
    /// # Panics
    ///
    /// If the program fails.
    pub fn run(&self, arguments: &str) -> String {
        let output = self.command(arguments).output().expect("cannot run the paxos binary");
        assert!(output.status.success(), "`paxos {arguments}` failed: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Starts a new cluster with the options in `cluster`, runs `kv load` with the options in `load`, and returns its
    /// JSON output.
    ///
    /// # Panics
    ///
    /// If either command fails.
    pub fn load(&self, cluster: &str, load: &str) -> String {
        let mut nodes = self.command(&format!("cluster --stop-with-stdin --json --data store {cluster}"));
        let mut nodes = nodes.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("cannot start the cluster");
        let mut lines = BufReader::new(nodes.stdout.take().expect("stdout is piped")).lines();
        assert!(lines.next().is_some(), "the cluster exited before it was ready");
        self.run("kv put leader elected --cluster store");
        let result = self.run(&format!("kv load --json --cluster store {load}"));
        drop(nodes.stdin.take());
        lines.for_each(drop);
        assert!(nodes.wait().expect("cannot wait for the cluster").success(), "the cluster exited with an error");
        std::fs::remove_dir_all(self.folder.join("store")).expect("cannot remove the cluster's data");
        result
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(&self.path);
        command.args(arguments.split_whitespace()).current_dir(&self.folder);
        command
    }
}
