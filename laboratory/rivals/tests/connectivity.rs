//! Repeats the partial-connectivity experiment from the OmniPaxos paper with the real library, and checks that the
//! book's figure matches the result. Run with `UPDATE_GOLDEN=1` to redraw the figure.

use std::{env, fs, path::Path, process::Command};

/// The arguments of the command that is printed below the figure.
const ARGUMENTS: &str = "connectivity --protocols multi,raft,stubborn --runs 20";

#[test]
fn omnipaxos_recovers_within_four_timeouts_in_all_cases() {
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_omnipaxos"));
    let output = command.args(ARGUMENTS.split(' ')).arg("--out").arg(directory.path()).output().unwrap();
    let table = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{table}{}", String::from_utf8_lossy(&output.stderr));
    println!("{table}");

    // There is one row for each of the three patterns of broken links. The last column is the downtime (the longest
    // time without a reply) in milliseconds. An election round takes 200 ms, and a client may need two attempts of
    // 50 ms each to find the leader.
    let rows = table.lines().filter(|line| line.starts_with("OmniPaxos"));
    let downtimes: Vec<f64> = rows.map(|row| row.rsplit(' ').next().unwrap().parse().unwrap()).collect();
    assert!(downtimes.len() == 3 && downtimes.iter().all(|downtime| *downtime < 4.0 * 200.0 + 100.0), "{downtimes:?}");

    let figure = fs::read_to_string(directory.path().join("figures/connectivity.svg")).unwrap();
    let book_figure_path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/src/figures/connectivity.svg");
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&book_figure_path, &figure).unwrap();
    }
    assert!(fs::read_to_string(book_figure_path).unwrap() == figure, "the figure in the book is different");
}
