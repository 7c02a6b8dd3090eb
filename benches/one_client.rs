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
    let scratch = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let folder = tempfile::tempdir_in(scratch).expect("cannot create a temporary directory");
    let program = Program::new(&scratch.join(".."), folder.path());
    let store = |options| {
        let load = program.load(options, &format!("--clients 1 --puts --value-size 256 --seconds {SECONDS}"));
        let result: Value = serde_json::from_str(&load).expect("`kv load` should print JSON");
        result["operations_per_second"].as_f64().expect("the result should include the throughput")
    };
    let round = |_| {
        let [one, two, three] = [1, 2, 3].map(|syncs| bare(syncs, folder.path()));
        [one, two, three, store(""), store("--thrifty")]
    };
    let rounds: Vec<_> = (0..ROUNDS).map(round).collect();
    println!("{:20} {:>8}   relative to one, two and three syncs", "", "writes/s");
    for (row, name) in ["one sync", "two syncs", "three syncs", "the store", "with --thrifty"].iter().enumerate() {
        let median = |of: &dyn Fn(&[f64; 5]) -> f64| quantile(rounds.iter().map(of).collect(), 0.5);
        let [one, two, three] = [0, 1, 2].map(|bare| median(&|rates| 100.0 * rates[row] / rates[bare]));
        println!("{name:20} {:8.0}   {one:3.0}%  {two:3.0}%  {three:3.0}%", median(&|rates| rates[row]));
    }
    println!("medians of {ROUNDS} rounds; load average: {}", load_average());
}

/// Measures the throughput of a bare-bones program in requests per second. Each node is a thread.
fn bare(syncs: u8, folder: &Path) -> f64 {
    let file = |name: &str| File::create(folder.join(name)).expect("cannot create a file");
    let ((mut client, at_leader), (first, at_first), (second, at_second)) = (pair(), pair(), pair());
    thread::scope(|scope| {
        // Each node exits with an error when its incoming connection is closed.
        scope.spawn(|| follow(at_first, file("first")));
        scope.spawn(|| follow(at_second, file("second")));
        scope.spawn(|| lead(at_leader, [first, second], (1 < syncs).then(|| file("leader")), 2 < syncs));
        let (start, mut requests) = (Instant::now(), 0);
        while start.elapsed() < Duration::from_secs(SECONDS) {
            client
                .write_all(&[7; REQUEST])
                .and_then(|()| client.read_exact(&mut [0]))
                .expect("the leader did not respond");
            requests += 1;
        }
        drop(client);
        f64::from(requests) / start.elapsed().as_secs_f64()
    })
}

/// Without a file, the leader does not sync.
fn lead(client: TcpStream, followers: [TcpStream; 2], mut file: Option<File>, asks_both: bool) -> io::Result<()> {
    Builder::new_current_thread().enable_io().build()?.block_on(async {
        let of_tokio = |stream: TcpStream| stream.set_nonblocking(true).and_then(|()| stream.try_into());
        let [first, second] = followers.map(of_tokio);
        let (mut client, mut first, mut second): (tokio::net::TcpStream, _, _) = (of_tokio(client)?, first?, second?);
        let (mut request, mut votes) = ([0; REQUEST], [0_u64; 2]);
        for slot in 1.. {
            client.read_exact(&mut request).await?;
            first.write_all(&request).await?;
            if asks_both {
                second.write_all(&request).await?;
            }
            if let Some(file) = &mut file {
                file.write_all(&request).and_then(|()| file.sync_data())?;
            }
            while !votes.contains(&slot) {
                tokio::select! {
                    vote = first.read_u8() => votes[0] += u64::from(vote?),
                    vote = second.read_u8() => votes[1] += u64::from(vote?),
                }
            }
            client.write_u8(1).await?;
        }
        Ok(())
    })
}

/// Like a real node, a follower that has fallen behind covers all the requests that have arrived with a single sync.
fn follow(mut leader: TcpStream, mut file: File) -> io::Result<()> {
    let (mut requests, mut bytes) = (vec![0; 64 * REQUEST], 0);
    while let length @ 1.. = leader.read(&mut requests)? {
        file.write_all(&requests[..length]).and_then(|()| file.sync_data())?;
        leader.write_all(&[1; 65][..(bytes + length) / REQUEST])?;
        bytes = (bytes + length) % REQUEST;
    }
    Ok(())
}

/// Returns both ends of a loopback connection.
fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("cannot listen on 127.0.0.1");
    let one = listener.local_addr().and_then(TcpStream::connect).expect("cannot connect to the listener");
    let (other, _) = listener.accept().expect("cannot accept the connection");
    one.set_nodelay(true).and_then(|()| other.set_nodelay(true)).expect("cannot set TCP_NODELAY");
    (one, other)
}

/// The size of a request in bytes: a 256-byte value plus roughly the overhead that the store adds.
const REQUEST: usize = 384;
const ROUNDS: usize = 11;
const SECONDS: u64 = 1;
