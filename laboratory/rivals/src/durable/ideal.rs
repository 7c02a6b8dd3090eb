//! The program `(ideal)`. It does only the work that no durable log can avoid: two messages and one sync.
//!
//! One node sends a request. The other node writes it to a file, syncs the file and answers. No other threads read from
//! the sockets, there are no checksums and no library, and no other node writes to the disk. The number of bytes is
//! about the same as in a log with the same commands.

use std::{
    fs::File,
    io::{Read, Write},
    path::Path,
    thread,
    time::Instant,
};

use super::wire::pair;
use crate::load::{Load, Outcome};

/// The size of the data that a protocol adds: the headers of a frame and a record, a ballot, a slot and some lengths.
const WORDS: usize = 64;

/// Repeats rounds until all commands of `load` were sent. Each latency in the result is the time of a round. The file
/// is created in `dir`.
///
/// # Panics
///
/// When the system refuses a socket, a thread or a file.
pub fn ideal(load: Load, dir: &Path) -> Outcome {
    // The request is about as long as all commands in flight, with the data that a protocol adds to them. The other
    // node writes all of it.
    let (_, payload, in_flight) = load.cell;
    let (asked, answered) = (in_flight * payload + WORDS, WORDS);
    let rounds = load.commands / in_flight;
    let (mut leader, mut follower) = pair().expect("loopback sockets should be available");
    let mut file = File::options()
        .append(true)
        .create_new(true)
        .open(dir.join("ideal"))
        .expect("creating the file should succeed");
    thread::scope(|scope| {
        scope.spawn(move || {
            let (mut bytes, answer) = (vec![0; asked], vec![0; answered]);
            while follower.read_exact(&mut bytes).is_ok() {
                file.write_all(&bytes).expect("writing to the disk should succeed");
                file.sync_data().expect("writing to the disk should succeed");
                follower.write_all(&answer).expect("the leader should still be connected");
            }
        });
        let (question, mut answer) = (vec![7; asked], vec![0; answered]);
        let mut round = || {
            let start = Instant::now();
            leader.write_all(&question).expect("the follower should still be connected");
            leader.read_exact(&mut answer).expect("the follower should still be connected");
            start.elapsed()
        };
        for _ in 0..load.warm_up() / in_flight {
            round();
        }
        let start = Instant::now();
        let mut latencies: Vec<u32> = (0..rounds).map(|_| round().as_nanos() as u32).collect();
        let elapsed = start.elapsed();
        latencies.sort_unstable();
        let counts = [1, asked, 2, 2].map(|each| (rounds * each) as u64);
        drop(leader);
        Outcome { verified: true, commands: (rounds * in_flight) as u64, elapsed, latencies, counts }
    })
}
