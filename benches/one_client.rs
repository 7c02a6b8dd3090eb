//! Compares a single client's write performance with bare-bones programs that do only the work that no durable store
//! can avoid.
//!
//! ```text
//! cargo bench -p benches --bench one_client
//! ```
//!
//! In each of these programs, a client sends its request to a leader, which forwards it and waits for a reply.
//!
//! - With *one sync*, a single follower appends the request to a file and syncs it. This is the best possible result
//!   when each node has its own disk.
//! - With *two syncs*, the leader does the same. This is the best possible result for a majority that shares one disk,
//!   where the syncs wait for each other. It matches what the store does with `--thrifty`.
//! - With *three syncs*, every node syncs, and the leader waits for its own sync and for the first follower. It matches
//!   what the store does by default.

use std::{
    fs::File,
    io::{self, Read, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    thread,
    time::{Duration, Instant},
};

use benches::{
    program::Program,
    report::{load_average, quantile},
};
use serde_json::Value;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    runtime::Builder,
};

fn main() {
    let target_tmpdir = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let work_dir = tempfile::tempdir_in(target_tmpdir).expect("cannot create a temporary directory");
    let program = Program::new(&target_tmpdir.join(".."), work_dir.path());

    let store_throughput = |cluster_options| {
        let load_options = format!("--clients 1 --puts --value-size 256 --seconds {SECONDS_PER_MEASUREMENT}");
        let json = program.load(cluster_options, &load_options);
        let result: Value = serde_json::from_str(&json).expect("`kv load` should print JSON");
        result["operations_per_second"].as_f64().expect("the result should include the throughput")
    };

    let measure_round = |_| {
        let [one_sync, two_syncs, three_syncs] = [1, 2, 3].map(|syncs| bare_throughput(syncs, work_dir.path()));
        [one_sync, two_syncs, three_syncs, store_throughput(""), store_throughput("--thrifty")]
    };
    let rounds: Vec<_> = (0..ROUNDS).map(measure_round).collect();

    println!("{:20} {:>8}   relative to one, two and three syncs", "", "writes/s");
    for (row, name) in ["one sync", "two syncs", "three syncs", "the store", "with --thrifty"].iter().enumerate() {
        let median = |statistic: &dyn Fn(&[f64; 5]) -> f64| quantile(rounds.iter().map(statistic).collect(), 0.5);
        let writes_per_second = median(&|rates| rates[row]);

        // The first three rows are the bare-bones programs. Express this row's rate as a percentage of each.
        let [of_one_sync, of_two_syncs, of_three_syncs] =
            [0, 1, 2].map(|baseline| median(&|rates| 100.0 * rates[row] / rates[baseline]));
        println!("{name:20} {writes_per_second:8.0}   {of_one_sync:3.0}%  {of_two_syncs:3.0}%  {of_three_syncs:3.0}%");
    }
    println!("medians of {ROUNDS} rounds; load average: {}", load_average());
}

/// Measures the throughput, in requests per second, of the bare-bones program in which `syncs` nodes sync each request.
/// Each node is a thread.
fn bare_throughput(syncs: u8, directory: &Path) -> f64 {
    let create_file = |name: &str| File::create(directory.join(name)).expect("cannot create a file");
    let (mut client, from_client) = connected_pair();
    let (to_first_follower, first_follower_end) = connected_pair();
    let (to_second_follower, second_follower_end) = connected_pair();

    thread::scope(|scope| {
        // Each node exits with an error when its incoming connection is closed.
        scope.spawn(|| run_follower(first_follower_end, create_file("first")));
        scope.spawn(|| run_follower(second_follower_end, create_file("second")));
        scope.spawn(|| {
            let leader_file = (syncs > 1).then(|| create_file("leader"));
            let sends_to_both = syncs > 2;
            run_leader(from_client, [to_first_follower, to_second_follower], leader_file, sends_to_both)
        });

        let start = Instant::now();
        let mut requests = 0;
        while start.elapsed() < Duration::from_secs(SECONDS_PER_MEASUREMENT) {
            client
                .write_all(&[7; REQUEST_BYTES])
                .and_then(|()| client.read_exact(&mut [0]))
                .expect("the leader did not respond");
            requests += 1;
        }

        drop(client);
        f64::from(requests) / start.elapsed().as_secs_f64()
    })
}

/// Forwards each request to the first follower, or to both, and responds to the client once a follower has acknowledged
/// it. If the leader has a `file`, it also appends the request to that file and syncs it.
fn run_leader(
    client: TcpStream,
    followers: [TcpStream; 2],
    mut file: Option<File>,
    sends_to_both: bool,
) -> io::Result<()> {
    Builder::new_current_thread().enable_io().build()?.block_on(async {
        let into_async = |stream: TcpStream| stream.set_nonblocking(true).and_then(|()| stream.try_into());
        let [first, second] = followers.map(into_async);
        let mut client: tokio::net::TcpStream = into_async(client)?;
        let mut first_follower = first?;
        let mut second_follower = second?;

        let mut request = [0; REQUEST_BYTES];
        // The number of requests that each follower has acknowledged.
        let mut acknowledged = [0_u64; 2];
        for request_count in 1.. {
            client.read_exact(&mut request).await?;
            first_follower.write_all(&request).await?;
            if sends_to_both {
                second_follower.write_all(&request).await?;
            }

            if let Some(file) = &mut file {
                file.write_all(&request).and_then(|()| file.sync_data())?;
            }

            while !acknowledged.contains(&request_count) {
                tokio::select! {
                    ack = first_follower.read_u8() => acknowledged[0] += u64::from(ack?),
                    ack = second_follower.read_u8() => acknowledged[1] += u64::from(ack?),
                }
            }
            client.write_u8(1).await?;
        }
        Ok(())
    })
}

/// Appends the leader's requests to `file`, syncs it, and acknowledges each complete request with the byte 1. Like a
/// real node, a follower that has fallen behind covers all the requests that have arrived with a single sync.
fn run_follower(mut leader: TcpStream, mut file: File) -> io::Result<()> {
    let mut buffer = vec![0; MAX_REQUESTS_PER_SYNC * REQUEST_BYTES];
    // The bytes received so far of a request that is still incomplete.
    let mut partial_bytes = 0;

    while let length @ 1.. = leader.read(&mut buffer)? {
        file.write_all(&buffer[..length]).and_then(|()| file.sync_data())?;

        let complete_requests = (partial_bytes + length) / REQUEST_BYTES;
        leader.write_all(&[1; MAX_REQUESTS_PER_SYNC + 1][..complete_requests])?;
        partial_bytes = (partial_bytes + length) % REQUEST_BYTES;
    }
    Ok(())
}

/// Returns both ends of a loopback connection.
fn connected_pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("cannot listen on 127.0.0.1");
    let client_end = listener.local_addr().and_then(TcpStream::connect).expect("cannot connect to the listener");
    let (server_end, _) = listener.accept().expect("cannot accept the connection");

    client_end.set_nodelay(true).and_then(|()| server_end.set_nodelay(true)).expect("cannot set TCP_NODELAY");
    (client_end, server_end)
}

/// The size of a request: a 256-byte value plus roughly the overhead that the store adds.
const REQUEST_BYTES: usize = 384;
const MAX_REQUESTS_PER_SYNC: usize = 64;
/// How many times each program is measured.
const ROUNDS: usize = 11;
const SECONDS_PER_MEASUREMENT: u64 = 1;
