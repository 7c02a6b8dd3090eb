//! Takes a cluster of this service through its life cycle while a guest keeps reserving seats, one after another.
#![cfg(unix)]

use std::{
    collections::BTreeMap,
    fs,
    io::{Read as _, Write as _},
    net::TcpStream,
    path::PathBuf,
    process::{Child, Command},
    sync::mpsc::{Receiver, channel},
    thread,
    time::{Duration, Instant},
};

use paxos_server::{Config, backup::Backup};
use tempfile::TempDir;

const OLD: &str = env!("CARGO_BIN_EXE_seats-v1");
const NEW: &str = env!("CARGO_BIN_EXE_seats");

#[test]
fn no_acknowledged_seat_is_lost() {
    let mut cluster = Cluster::new();
    (1..=3).for_each(|id| cluster.start(OLD, id, &["--new-cluster"]));
    cluster.check("the start");

    let leader = until("a leader", || cluster.ask(1, "GET /leader", "")?.parse().ok());
    cluster.kill(leader);
    cluster.check("the end of the leader");
    cluster.start(OLD, leader, &[]);
    cluster.check("its restart");

    cluster.wipe(2);
    cluster.start(OLD, 2, &[]);
    cluster.check("a lost disk");

    cluster.start(OLD, 4, &["--join"]);
    until("the replacement", || cluster.ask(1, "POST /replace/3/4", &cluster.peers[&4]));
    assert_eq!(cluster.exit_code(3), Some(1), "the service decides what follows from its removal");
    cluster.check("a replacement");

    for id in [1, 2, 4] {
        cluster.interrupt(id);
        cluster.start(NEW, id, &[]);
        cluster.check("an update");
    }
    until("the new field", || {
        assert_eq!(cluster.ask(1, &format!("POST /seats/{}/bob", cluster.taken[0]), "")?, "false");
        cluster.ask(4, "GET /seats", "").filter(|seats| seats.contains(r#""waiting":["bob""#))
    });

    // The third disk may be missing the newest seats, but it holds every seat that its node has shown.
    cluster.wipe(1);
    cluster.wipe(2);
    cluster.interrupt(4);
    let file = cluster.place.path().join("backup");
    Backup::of_directory(cluster.data(4)).unwrap().save(&file).unwrap();
    fs::remove_dir_all(cluster.data(3)).unwrap();
    cluster.answers = guest(&cluster.http, 1 << 30);
    (1..=3).for_each(|id| cluster.start(NEW, id, &["--name=second", "--from-backup", file.to_str().unwrap()]));
    cluster.check("the restore");
    assert!(until("the seats", || cluster.ask(3, "GET /seats", "")).contains("bob"));
}

#[test]
fn the_service_has_at_most_80_lines() {
    assert!(concat!(include_str!("../src/main.rs"), include_str!("../src/service.rs")).lines().count() <= 80);
}

type Addresses = BTreeMap<u8, String>;

struct Cluster {
    place: TempDir,
    peers: Addresses,
    http: Addresses,
    running: BTreeMap<u8, Child>,
    answers: Receiver<(u32, Option<String>)>,
    /// The acknowledged seats.
    taken: Vec<u32>,
}

impl Cluster {
    fn new() -> Self {
        let place = tempfile::tempdir().unwrap();
        let free = || Config::on_loopback(&place, 4).unwrap()[0].peers().map(|(id, at)| (id.0, at.into())).collect();
        let (peers, http) = (free(), free());
        Self { answers: guest(&http, 0), place, peers, http, running: BTreeMap::new(), taken: Vec::new() }
    }

    fn data(&self, id: u8) -> PathBuf {
        self.place.path().join(id.to_string())
    }

    fn start(&mut self, program: &str, id: u8, flags: &[&str]) {
        let peers = self.peers.range(..=id.max(3)).map(|(id, address)| format!("{id}={address}"));
        let mut command = Command::new(program);
        command.arg(id.to_string()).arg(self.data(id)).arg(&self.http[&id]).args(peers).args(flags);
        self.running.insert(id, command.spawn().unwrap());
    }

    fn kill(&mut self, id: u8) {
        self.running.get_mut(&id).unwrap().kill().unwrap();
        assert_eq!(self.exit_code(id), None);
    }

    fn wipe(&mut self, id: u8) {
        self.kill(id);
        fs::remove_dir_all(self.data(id)).unwrap();
    }

    fn interrupt(&mut self, id: u8) {
        Command::new("sh").args(["-c", &format!("kill -INT {}", self.running[&id].id())]).status().unwrap();
        assert_eq!(self.exit_code(id), Some(0), "the signal reaches the handler of the service");
    }

    fn exit_code(&mut self, id: u8) -> Option<i32> {
        let status = until("the end of a node", || self.running.get_mut(&id)?.try_wait().unwrap());
        self.running.remove(&id);
        status.code()
    }

    fn ask(&self, id: u8, request: &str, body: &str) -> Option<String> {
        ask(&self.http[&id], request, body)
    }

    /// Waits for ten more reservations, and then checks that every running node shows all the acknowledged ones.
    fn check(&mut self, step: &str) {
        let goal = self.collect() + 10;
        until(&format!("seats after {step}"), || (goal <= self.collect()).then_some(()));
        for id in self.running.keys() {
            let seats = until(&format!("n{id} after {step}"), || self.ask(*id, "GET /seats", ""));
            let lost = self.taken.iter().find(|seat| !seats.contains(&format!(r#""{seat}":"ann""#)));
            assert_eq!(lost, None, "n{id} after {step}");
        }
    }

    /// Collects the responses that the guest has received, and returns the total number of acknowledged seats.
    fn collect(&mut self) -> usize {
        for (seat, answer) in self.answers.try_iter().filter_map(|(seat, answer)| Some((seat, answer?))) {
            assert_eq!(answer, "true", "the command for seat {seat} was executed twice");
            self.taken.push(seat);
        }
        self.taken.len()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.running.values_mut().for_each(|node| drop((node.kill(), node.wait())));
    }
}

/// Requests each seat once, starting at `first` and rotating through the nodes, until the returned receiver is dropped.
fn guest(nodes: &Addresses, first: u32) -> Receiver<(u32, Option<String>)> {
    let (nodes, (sender, answers)) = (nodes.clone(), channel());
    thread::spawn(move || {
        (first..).zip(nodes.values().cycle()).try_for_each(|(seat, node)| {
            thread::sleep(Duration::from_millis(1)); // leaves CPU time for nodes that are starting
            sender.send((seat, ask(node, &format!("POST /seats/{seat}/ann"), "")))
        })
    });
    answers
}

/// Returns the body of a successful response.
fn ask(address: &str, request: &str, body: &str) -> Option<String> {
    let (mut connection, mut response) = (TcpStream::connect(address).ok()?, String::new());
    connection.set_read_timeout(Some(WAIT_LIMIT)).ok()?;
    connection
        .write_all(format!("{request} HTTP/1.0\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes())
        .ok()?;
    connection.read_to_string(&mut response).ok()?;
    Some(response.strip_prefix("HTTP/1.0 200")?.split_once("\r\n\r\n")?.1.to_owned())
}

fn until<T>(what: &str, mut attempt: impl FnMut() -> Option<T>) -> T {
    let begin = Instant::now();
    loop {
        if let Some(result) = attempt() {
            return result;
        }
        assert!(begin.elapsed() < WAIT_LIMIT, "the test still waits for {what}");
        thread::sleep(Duration::from_millis(10));
    }
}

const WAIT_LIMIT: Duration = Duration::from_secs(60);
