//! Runs a single acceptor in your own program, with a socket, a file and a driver. The program has only one dependency.
//!
//! ```text
//! cargo run -p import_one_role
//! ```
//!
//! Start with this package's `Cargo.toml`. `cargo tree -p import_one_role` shows that the acceptor itself depends on
//! just two small crates: one for its messages, and one for the trait that connects a role to its driver.
//!
//! Then read `answer`, which is the driver. It is only about a dozen lines long, but their order matters: it writes and
//! syncs the records first, and only then sends the replies that depend on them.
//!
//! Messages travel over the connection as lines of text, in a format made up for this program. The acceptor doesn't
//! depend on that format.
//!
//! To see why the order matters, remove the `sync_data` call and imagine a power failure right after that line. The
//! book's "Crash recovery" chapter explains what can go wrong.
//!
//! A copy of this file needs this crate. `URL` is this repository, and `COMMIT` is the hash of a commit.
//!
//! ```toml
//! [dependencies]
//! paxos-acceptor = { git = "URL", rev = "COMMIT" }
//! ```

use std::{
    error::Error,
    fs::{File, OpenOptions},
    io::{self, BufRead as _, BufReader, Write as _},
    net::{Shutdown, TcpListener, TcpStream},
    path::Path,
    thread,
};

use paxos_acceptor::{
    messages::{
        Ballot, Vote,
        single::{Effects, Event, Message, Record},
    },
    process::{NodeId, Process as _},
    single::Acceptor,
};

fn main() -> Result<(), Box<dyn Error>> {
    let path = std::env::temp_dir().join(format!("import_one_role-{}", std::process::id()));
    println!("This program runs one acceptor and talks to it over a socket, as a client in any language could.");
    println!("Each line shows a request and its reply. `1 2` is the ballot of node 2 in round 1.\n");
    talk(
        &path,
        &[
            ("prepare 1 2", "promise 1 2 nothing"),
            ("accept 1 2 blue", "accepted 1 2 blue"),
            ("prepare 1 1", "refused 1 1 for 1 2"),
        ],
    )?;
    println!("\nThe acceptor stops and restarts with nothing but its file:\n");
    talk(&path, &[("accept 1 1 green", "refused 1 1 for 1 2"), ("prepare 2 1", "promise 2 1 blue of 1 2")])?;
    std::fs::remove_file(&path)?;
    println!("\nEvery promise and vote was on disk before it was sent, so the acceptor still remembers them.");
    Ok(())
}

/// Serves one loopback connection with the acceptor stored in the file `path`, and sends it `lines`.
fn talk(path: &Path, lines: &[(&str, &str)]) -> Result<(), Box<dyn Error>> {
    let listener = TcpListener::bind(("127.0.0.1", 0))?;
    let address = listener.local_addr()?;
    thread::scope(|scope| {
        let server = scope.spawn(|| serve(&listener.accept()?.0, path));
        let stream = TcpStream::connect(address)?;
        let mut answers = BufReader::new(&stream).lines();
        for (line, expected) in lines {
            writeln!(&stream, "{line}")?;
            let answer = answers.next().ok_or("the acceptor closed the connection")??;
            println!("    {line:<18} → {answer}");
            assert_eq!(answer, *expected);
        }
        stream.shutdown(Shutdown::Both)?;
        server.join().map_err(|_| "the acceptor panicked")??;
        Ok(())
    })
}

/// The driver. Each line from the client is an event, each record is a line in the file, and each message is a line to
/// the client.
fn serve(stream: &TcpStream, path: &Path) -> io::Result<()> {
    let mut acceptor = Acceptor::<String>::new();
    let mut log = OpenOptions::new().create(true).append(true).read(true).open(path)?;
    for line in BufReader::new(&log).lines() {
        acceptor.replay(record(&line?).ok_or(io::ErrorKind::InvalidData)?);
    }
    for line in BufReader::new(stream).lines() {
        let Some(question) = question(&line?) else { continue };
        answer(&mut acceptor, question, &mut log, stream)?;
    }
    Ok(())
}

/// Runs one step of the acceptor. The messages in `sends_after_sync` are sent only once the records are on disk.
fn answer(
    acceptor: &mut Acceptor<String>,
    message: Message<String>,
    log: &mut File,
    mut to: &TcpStream,
) -> io::Result<()> {
    let mut out = Effects::new();
    acceptor.step(Event::Receive { from: NodeId(1), message }, &mut out);
    for sent in &out.sends {
        writeln!(to, "{}", words(&sent.message))?;
    }
    for record in &out.records {
        writeln!(log, "{}", line(record))?;
    }
    log.sync_data()?;
    for sent in &out.sends_after_sync {
        writeln!(to, "{}", words(&sent.message))?;
    }
    Ok(())
}

fn question(line: &str) -> Option<Message<String>> {
    match *line.split(' ').collect::<Vec<_>>() {
        ["prepare", round, node] => Some(Message::Prepare { ballot: ballot(round, node)? }),
        ["accept", round, node, value] => {
            Some(Message::Accept { ballot: ballot(round, node)?, value: value.to_owned() })
        }
        _ => None,
    }
}

fn words(message: &Message<String>) -> String {
    let say = |ballot: &Ballot| format!("{} {}", ballot.round, ballot.node.0);
    match message {
        Message::Promise { ballot, accepted: None } => format!("promise {} nothing", say(ballot)),
        Message::Promise { ballot, accepted: Some(vote) } => {
            format!("promise {} {} of {}", say(ballot), vote.value, say(&vote.ballot))
        }
        Message::Accepted { ballot, value } => format!("accepted {} {value}", say(ballot)),
        Message::Refused { ballot, promised, .. } => format!("refused {} for {}", say(ballot), say(promised)),
        Message::Prepare { .. } | Message::Accept { .. } | Message::Learn { .. } => {
            unreachable!("an acceptor never sends these messages")
        }
    }
}

fn line(record: &Record<String>) -> String {
    match record {
        Record::Promised(ballot) => format!("promised {} {}", ballot.round, ballot.node.0),
        Record::Accepted(vote) => format!("accepted {} {} {}", vote.ballot.round, vote.ballot.node.0, vote.value),
        Record::Round(_) => unreachable!("an acceptor never starts a ballot"),
    }
}

fn record(line: &str) -> Option<Record<String>> {
    match *line.split(' ').collect::<Vec<_>>() {
        ["promised", round, node] => Some(Record::Promised(ballot(round, node)?)),
        ["accepted", round, node, value] => {
            Some(Record::Accepted(Vote { ballot: ballot(round, node)?, value: value.to_owned() }))
        }
        _ => None,
    }
}

fn ballot(round: &str, node: &str) -> Option<Ballot> {
    let node = NodeId::try_from(node.parse::<u8>().ok()?).ok()?;
    Some(Ballot { round: round.parse().ok()?, node })
}
