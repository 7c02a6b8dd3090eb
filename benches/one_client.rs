//! Compares the writes of one client with bare programs, which do only the work that no durable store can avoid.
//!
//! ```text
//! cargo bench -p benches --bench one_client
//! ```
//!
//! In both bare programs, a client sends its request to a leader, which passes it on and waits for an answer. With *one
//! sync*, only one follower appends the request to a file and syncs it. This is the limit if each node has a disk of its own.
//! With *three syncs*, all three nodes do so, and the leader waits for its own sync and the first follower. This is the limit
//! on one machine, where the three syncs wait for each other.

use std::{
    env,
    fs::File,
    io::{self, BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use benches::report::{load_average, quantile};
use serde_json::Value;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    runtime::Builder,
};

fn main() {
    let scratch = Path::new(env!("CARGO_TARGET_TMPDIR"));
    let program = env::var_os("PAXOS").unwrap_or_else(|| {
        let built = Command::new(env!("CARGO")).args(["build", "--release", "--package", "paxos-quick"]).status();
        assert!(built.expect("cargo starts").success(), "the program cannot be built");
        scratch.join("../release/paxos-quick").into()
    });
    let mut rounds = Vec::new();
    println!("writes per second: store, one sync, three syncs");
    for _ in 0..ROUNDS {
        let folder = tempfile::tempdir_in(scratch).expect("a folder");
        let rates = [store(program.as_ref(), folder.path()), bare(false, folder.path()), bare(true, folder.path())];
        println!("{rates:6.0?}");
        rounds.push(rates);
    }
    let [one, three] =
        [1, 2].map(|bare| quantile(rounds.iter().map(|rates| 100.0 * rates[0] / rates[bare]).collect(), 0.5));
    println!("the store has {one:.0} % of one sync, and {three:.0} % of three syncs; load {}", load_average());
}

/// The writes per second of a new cluster with the default options.
fn store(program: &Path, folder: &Path) -> f64 {
    let mut cluster = Command::new(program);
    cluster.args(["cluster", "--stop-with-stdin", "--json", "--data"]).arg(folder.join("store"));
    let mut cluster = cluster.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("the cluster starts");
    let mut lines = BufReader::new(cluster.stdout.take().expect("a pipe")).lines();
    assert!(lines.next().is_some(), "the cluster has ended");
    let kv = |arguments: &str| {
        let mut kv = Command::new(program);
        kv.args(arguments.split(' ')).arg("--cluster").arg(folder.join("store")).output().expect("the client starts")
    };
    assert!(kv("kv put leader elected").status.success(), "the cluster does not answer");
    let load = kv(&format!("kv load --clients 1 --puts --value-size 256 --seconds {SECONDS} --json"));
    drop(cluster.stdin.take());
    lines.for_each(drop);
    assert!(cluster.wait().expect("the cluster ends").success() && load.status.success(), "{load:?}");
    let result: Value = serde_json::from_slice(&load.stdout).expect("JSON");
    result["operations_per_second"].as_f64().expect("a number")
}

/// The requests per second of a bare program. Each node is a thread.
fn bare(all_sync: bool, folder: &Path) -> f64 {
    let file = |name: &str| File::create(folder.join(format!("{name}-{all_sync}"))).expect("a file");
    let ((mut client, at_leader), (first, at_first), (second, at_second)) = (pair(), pair(), pair());
    thread::scope(|scope| {
        // Each node ends with an error when the connection to it is closed.
        scope.spawn(|| follow(at_first, file("first")));
        scope.spawn(|| follow(at_second, file("second")));
        scope.spawn(|| lead(at_leader, [first, second], all_sync.then(|| file("leader"))));
        let (start, mut requests) = (Instant::now(), 0);
        while start.elapsed() < Duration::from_secs(SECONDS) {
            client.write_all(&[7; REQUEST]).and_then(|()| client.read_exact(&mut [0])).expect("the leader answers");
            requests += 1;
        }
        drop(client);
        f64::from(requests) / start.elapsed().as_secs_f64()
    })
}

/// Without a file, the leader asks only the first follower.
fn lead(client: TcpStream, followers: [TcpStream; 2], mut file: Option<File>) -> io::Result<()> {
    Builder::new_current_thread().enable_io().build()?.block_on(async {
        let of_tokio = |stream: TcpStream| stream.set_nonblocking(true).and_then(|()| stream.try_into());
        let [first, second] = followers.map(of_tokio);
        let (mut client, mut first, mut second): (tokio::net::TcpStream, _, _) = (of_tokio(client)?, first?, second?);
        let (mut request, mut votes) = ([0; REQUEST], [0_u64; 2]);
        for slot in 1.. {
            client.read_exact(&mut request).await?;
            first.write_all(&request).await?;
            if let Some(file) = &mut file {
                second.write_all(&request).await?;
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

/// A follower that is behind syncs all requests that have arrived together, as a node does.
fn follow(mut leader: TcpStream, mut file: File) -> io::Result<()> {
    let (mut requests, mut bytes) = (vec![0; 64 * REQUEST], 0);
    while let length @ 1.. = leader.read(&mut requests)? {
        file.write_all(&requests[..length]).and_then(|()| file.sync_data())?;
        leader.write_all(&[1; 65][..(bytes + length) / REQUEST])?;
        bytes = (bytes + length) % REQUEST;
    }
    Ok(())
}

/// Both ends of a connection on loopback.
fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let one = listener.local_addr().and_then(TcpStream::connect).expect("a connection");
    let (other, _) = listener.accept().expect("a connection");
    one.set_nodelay(true).and_then(|()| other.set_nodelay(true)).expect("an open connection");
    (one, other)
}

/// The bytes of a request: a value of 256 bytes, with about as much as the store adds to it.
const REQUEST: usize = 384;
const ROUNDS: usize = 7;
const SECONDS: u64 = 1;
