//! Builds and runs an optimised `paxos-quick`, the program behind `cargo paxos`, for benchmarks that use it as users
//! do.

use std::{
    env,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The program and its working directory.
pub struct Program {
    path: PathBuf,
    work_dir: PathBuf,
}

impl Program {
    /// Builds the program, unless the `PAXOS` environment variable holds the absolute path of an existing binary.
    /// `target_dir` is cargo's build directory, and the program will run in `work_dir`.
    ///
    /// # Panics
    ///
    /// If the build fails.
    pub fn new(target_dir: &Path, work_dir: &Path) -> Self {
        let path = env::var_os("PAXOS").map(PathBuf::from).unwrap_or_else(|| {
            let status = Command::new(env!("CARGO")).args(["build", "--release", "--package", "paxos-quick"]).status();
            assert!(status.expect("cannot run cargo").success(), "cannot build paxos-quick");
            target_dir.join("release/paxos-quick")
        });
        Self { path, work_dir: work_dir.to_owned() }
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

    /// Starts a new cluster with `cluster_options`, runs `kv load` against it with `load_options`, and returns the JSON
    /// output.
    ///
    /// # Panics
    ///
    /// If either command fails.
    pub fn load(&self, cluster_options: &str, load_options: &str) -> String {
        let mut command = self.command(&format!("cluster --stop-with-stdin --json --cluster store {cluster_options}"));
        let mut cluster =
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("cannot start the cluster");

        let mut output_lines = BufReader::new(cluster.stdout.take().expect("stdout is piped")).lines();
        assert!(output_lines.next().is_some(), "the cluster exited before it was ready");

        // A first write makes sure that the cluster has elected a leader before the load starts.
        self.run("kv put leader elected --cluster store");
        let json = self.run(&format!("kv load --json --cluster store {load_options}"));

        // Closing its standard input stops the cluster. Read its remaining output until it exits.
        drop(cluster.stdin.take());
        output_lines.for_each(drop);
        assert!(cluster.wait().expect("cannot wait for the cluster").success(), "the cluster exited with an error");

        std::fs::remove_dir_all(self.work_dir.join("store")).expect("cannot remove the cluster's data");
        json
    }

    /// Prepares a command that runs the program in its working directory, with `arguments` split at whitespace.
    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(&self.path);
        command.args(arguments.split_whitespace()).current_dir(&self.work_dir);
        command
    }
}
