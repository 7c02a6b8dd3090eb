//! Measures the throughput of the write-ahead log in records per second. Each group of records is appended with
//! `Wal::append` and then synced with `Wal::sync`. As a baseline (`bare`), the same number of bytes is written to a
//! plain file, with one write and one sync per group.
//!
//! ```text
//! cargo bench -p benches --bench wal              # some seconds, more on a slow disk
//! cargo bench -p benches --bench wal -- --quick   # fewer rounds
//! ```
//!
//! Disk speed varies from one second to the next, so the benchmark alternates between the log and the plain file many
//! times for each group size. The table shows the medians.

use std::{
    fs::{self, File},
    io::Write,
    path::Path,
    time::{Duration, Instant},
};

use benches::report::{load_average, quantile};
use clap::Parser;
use paxos_wal::Wal;

#[derive(Parser)]
struct Options {
    /// Use fewer rounds and fewer syncs per round
    #[arg(long)]
    quick: bool,
    /// `cargo bench` adds this option, and `cargo test` does not
    #[arg(long, hide = true)]
    bench: bool,
}

fn main() {
    let options = Options::parse();
    let (rounds, syncs_per_round) = match options {
        Options { bench: true, quick: false } => (15, 100),
        Options { bench: true, quick: true } => (5, 30),
        Options { bench: false, .. } => (1, 2),
    };

    // Use the target directory, because the system's temporary directory may be held in memory.
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("cannot create a temporary directory");
    println!("directory: {}", dir.path().display());
    println!("rounds: {rounds}; syncs per round: {syncs_per_round}; load average: {}", load_average());
    println!("{:>6} {:>14} {:>14} {:>7}", "group", "wal records/s", "bare records/s", "ratio");

    for group_size in [1, 8, 64, 512] {
        let group_dir = dir.path().join(group_size.to_string());
        let [wal_rate, bare_rate, ratio] = compare_throughput(&group_dir, group_size, rounds, syncs_per_round);
        println!("{group_size:>6} {wal_rate:>14.0} {bare_rate:>14.0} {:>6.1}%", ratio * 100.0);
    }
    println!("load average: {}", load_average());
}

/// Returns the median throughput of the log and of the plain file in records per second, and the median of the
/// per-round ratios.
fn compare_throughput(dir: &Path, group_size: usize, rounds: usize, syncs_per_round: usize) -> [f64; 3] {
    // Append one record to find out how many bytes it takes up in the log, including its framing.
    let mut wal = Wal::create(dir.join("wal")).expect("cannot create the log");
    let empty_len = wal.len_bytes();
    wal.append(&RECORD).expect("cannot append a record");
    wal.sync().expect("cannot sync the log");
    let start_len = wal.len_bytes();
    let framed_record_len = usize::try_from(start_len - empty_len).expect("a record is short");

    let mut bare_file =
        File::options().append(true).create_new(true).open(dir.join("bare")).expect("cannot create the plain file");
    let group_bytes = vec![7; framed_record_len * group_size];

    let mut write_wal = || {
        for _ in 0..group_size {
            wal.append(&RECORD).expect("cannot append a record");
        }
        wal.sync().expect("cannot sync the log");
    };
    let mut write_bare = || {
        bare_file.write_all(&group_bytes).expect("cannot write to the plain file");
        bare_file.sync_data().expect("cannot sync the plain file");
    };

    let writers: [&mut dyn FnMut(); 2] = [&mut write_wal, &mut write_bare];
    let mut round_results = Vec::new();
    for round in 0..rounds {
        // Alternate between the two after each group, and also alternate which one starts a round.
        let mut times = [Duration::ZERO; 2];
        for turn in 0..2 * syncs_per_round {
            let writer_index = (round + turn) % 2;
            let start = Instant::now();
            writers[writer_index]();
            times[writer_index] += start.elapsed();
        }

        let [wal_rate, bare_rate] = times.map(|time| (group_size * syncs_per_round) as f64 / time.as_secs_f64());
        round_results.push([wal_rate, bare_rate, wal_rate / bare_rate]);
    }

    let bare_len = fs::metadata(dir.join("bare")).expect("cannot read the plain file's size").len();
    assert_eq!(
        wal.len_bytes() - start_len,
        bare_len,
        "the log and the plain file should grow by the same number of bytes"
    );

    [0, 1, 2].map(|column| quantile(round_results.iter().map(|round| round[column]).collect(), 0.5))
}

/// A record of about the same size as a vote.
const RECORD: [u8; 64] = [7; 64];
