//! The experiment of the paper of OmniPaxos, with its library. `UPDATE_GOLDEN=1` draws the figure of the book again.

use std::{env, fs, path::Path, process::Command};

/// The command below the figure.
const ARGUMENTS: &str = "connectivity --protocols multi,raft,stubborn --runs 3";

#[test]
fn omnipaxos_recovers_within_four_timeouts_in_all_cases() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_omnipaxos"));
    let output = command.args(ARGUMENTS.split(' ')).arg("--out").arg(directory.path()).output().unwrap();
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{table}{}", String::from_utf8_lossy(&output.stderr));
    println!("{table}");

    // The gap is the last column. A round takes 200 ms, and a client may need two attempts of 50 ms to find the leader.
    let rows = table.lines().filter(|line| line.starts_with("OmniPaxos"));
    let gaps: Vec<f64> = rows.map(|row| row.rsplit(' ').next().unwrap().parse().unwrap()).collect();
    assert!(gaps.len() == 3 && gaps.iter().all(|gap| *gap < 4.0 * 200.0 + 100.0), "{gaps:?}");

    let drawn = fs::read_to_string(directory.path().join("figures/connectivity.svg")).unwrap();
    let book = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/src/figures/connectivity.svg");
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&book, &drawn).unwrap();
    }
    assert!(fs::read_to_string(book).unwrap() == drawn, "the figure in the book is different");
}
