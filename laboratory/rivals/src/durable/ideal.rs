//! The `(ideal)` baseline of the durable benchmark. It does only the work that no durable log can avoid: two messages
//! and one sync for each group of commands.
//!
//! The leader sends a request, and the follower writes it to a file, syncs the file and replies. There are no reader
//! threads, checksums or libraries, and no other node writes to the disk. The number of bytes is about the same as for
//! a real log with the same commands.

use std::{
    fs::File,
    io::{Read, Write},
    path::Path,
    thread,
    time::Instant,
};

use super::wire::socket_pair;
use crate::settings::{Outcome, RunSettings};

/// The bytes that a protocol adds to its commands: the frame and record headers, a ballot, a slot and some lengths.
const PROTOCOL_OVERHEAD_BYTES: usize = 64;

/// Runs the baseline, making one round trip for each group of commands. The latencies in the result are those of whole
/// round trips. The follower's file is created in `dir`.
///
/// # Panics
///
/// If a socket, a thread or a file can't be created.
pub fn run_ideal(settings: RunSettings, dir: &Path) -> Outcome {
    // A request is about as long as all the commands in flight plus the protocol's overhead. The follower writes all of
    // it.
    let (_, command_bytes, in_flight) = settings.workload;
    let request_bytes = in_flight * command_bytes + PROTOCOL_OVERHEAD_BYTES;
    let reply_bytes = PROTOCOL_OVERHEAD_BYTES;
    let round_trips = settings.measured_commands / in_flight;

    let (mut leader, mut follower) = socket_pair().expect("loopback sockets should be available");
    let mut file = File::options()
        .append(true)
        .create_new(true)
        .open(dir.join("ideal"))
        .expect("creating the file should succeed");

    thread::scope(|scope| {
        scope.spawn(move || {
            let mut request = vec![0; request_bytes];
            let reply = vec![0; reply_bytes];
            while follower.read_exact(&mut request).is_ok() {
                file.write_all(&request).expect("writing to the disk should succeed");
                file.sync_data().expect("writing to the disk should succeed");
                follower.write_all(&reply).expect("the leader should still be connected");
            }
        });

        let request = vec![7; request_bytes];
        let mut reply = vec![0; reply_bytes];
        let mut round_trip = || {
            let start = Instant::now();
            leader.write_all(&request).expect("the follower should still be connected");
            leader.read_exact(&mut reply).expect("the follower should still be connected");
            start.elapsed()
        };

        // Warm up.
        for _ in 0..settings.warm_up_commands() / in_flight {
            round_trip();
        }

        let start = Instant::now();
        let mut latencies: Vec<u32> = (0..round_trips).map(|_| round_trip().as_nanos() as u32).collect();
        let elapsed = start.elapsed();
        latencies.sort_unstable();

        // Each round trip takes one sync of the request's bytes, two messages and two socket writes.
        let counts = [1, request_bytes, 2, 2].map(|per_round_trip| (round_trips * per_round_trip) as u64);
        drop(leader); // closing the connection ends the follower's loop
        Outcome { verified: true, commands: (round_trips * in_flight) as u64, elapsed, latencies, counts }
    })
}
