//! Runs the bank the way a user would, with a cluster of processes and a separate process for each request.

use std::{
    fs::{self, File},
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
};

/// The process that runs `bank cluster`. Its nodes exit when it does.
struct Cluster {
    process: Child,
    dir: PathBuf,
}

impl Cluster {
    /// Starts the cluster and waits until all three nodes are ready.
    fn start(dir: &Path) -> Self {
        let mut child = bank_command("cluster", dir).stderr(Stdio::piped()).spawn().unwrap();
        let lines = BufReader::new(child.stderr.take().unwrap()).lines().map(Result::unwrap);
        assert_eq!(lines.filter(|line| line.contains("is ready")).take(3).count(), 3);
        Self { process: child, dir: dir.to_owned() }
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();

        // The nodes still write to their directories while they stop. Each holds a lock until it has finished.
        for node in ["n1", "n2", "n3"] {
            File::open(self.dir.join(node).join("lock")).unwrap().lock().unwrap();
        }
    }
}

fn bank_command(subcommand: &str, dir: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_bank"));
    command.arg(subcommand).arg(dir);
    command
}

/// Runs `command_line`, a subcommand and its arguments, against the cluster in `dir`. Returns stdout followed by
/// stderr.
fn run_bank(dir: &Path, command_line: &str) -> String {
    let (subcommand, arguments) = command_line.split_once(' ').unwrap();
    let Output { stdout, stderr, .. } = bank_command(subcommand, dir).args(arguments.split(' ')).output().unwrap();
    String::from_utf8([stdout, stderr].concat()).unwrap()
}

/// A node that has lost its disk must not vote as if it were new, because an acknowledged transfer could be lost.
#[test]
fn no_transfer_is_lost_when_all_nodes_stop_and_one_loses_its_disk() {
    let temp_dir = tempfile::tempdir().unwrap();
    let dir = temp_dir.path().join("bank");

    let cluster = Cluster::start(&dir);
    assert_eq!(run_bank(&dir, "deposit ann 100"), "100\n");
    assert_eq!(run_bank(&dir, "transfer ann bob 30"), "30\n");
    assert!(run_bank(&dir, "transfer ann bob 300").contains("ann has only 70"));
    drop(cluster);

    fs::remove_dir_all(dir.join("n1")).unwrap();
    let _cluster = Cluster::start(&dir);
    assert_eq!(run_bank(&dir, "balance ann"), "70\n");
    assert_eq!(run_bank(&dir, "deposit ann 1"), "71\n");
}

/// clap alone would print the help and exit with 0, as if the money had been deposited.
#[test]
fn an_account_that_starts_like_the_help_option_is_rejected() {
    let output = bank_command("deposit", Path::new("here")).args(["-hanna", "100"]).output().unwrap();

    assert_eq!(output.status.code(), Some(2));
    assert!(String::from_utf8_lossy(&output.stderr).contains("use '-- -hanna'"));
}
