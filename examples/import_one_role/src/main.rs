//! Runs a single acceptor in your own program, with a socket, a file and a driver. The program has only one dependency.
//!
//! ```text
//! cargo run -p import_one_role
//! ```
//!
//! Start with this package's `Cargo.toml`. `cargo tree -p import_one_role` shows that the acceptor itself depends on
//! just two small crates: one for its messages, and one for the trait that connects a role to its driver.
//!
//! Then read `handle_request`, which is the core of the driver. It is only about a dozen lines long, but their order
//! matters: it writes and syncs the records first, and only then sends the replies that depend on them.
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
    run_session(
        &path,
        &[
            ("prepare 1 2", "promise 1 2 nothing"),
            ("accept 1 2 blue", "accepted 1 2 blue"),
            ("prepare 1 1", "refused 1 1 for 1 2"),
        ],
    )?;

    println!("\nThe acceptor stops and restarts with nothing but its file:\n");
    run_session(&path, &[("accept 1 1 green", "refused 1 1 for 1 2"), ("prepare 2 1", "promise 2 1 blue of 1 2")])?;

    std::fs::remove_file(&path)?;
    println!("\nEvery promise and vote was on disk before it was sent, so the acceptor still remembers them.");
    Ok(())
}

/// Starts an acceptor whose records are in the file `path`, and connects to it over loopback. Sends each request in
/// `exchanges` and checks that it gets the expected reply.
fn run_session(path: &Path, exchanges: &[(&str, &str)]) -> Result<(), Box<dyn Error>> {
    let listener = TcpListener::bind(("127.0.0.1", 0))?;
    let address = listener.local_addr()?;

    thread::scope(|scope| {
        let server = scope.spawn(|| serve(&listener.accept()?.0, path));

        let stream = TcpStream::connect(address)?;
        let mut replies = BufReader::new(&stream).lines();
        for (request, expected) in exchanges {
            writeln!(&stream, "{request}")?;
            let reply = replies.next().ok_or("the acceptor closed the connection")??;
            println!("    {request:<18} → {reply}");
            assert_eq!(reply, *expected);
        }

        stream.shutdown(Shutdown::Both)?;
        server.join().map_err(|_| "the acceptor panicked")??;
        Ok(())
    })
}

/// The driver. It recovers the acceptor from its file and then serves one connection. Each line from the client is an
/// event, each record is a line in the file, and each message is a line to the client.
fn serve(stream: &TcpStream, path: &Path) -> io::Result<()> {
    let mut acceptor = Acceptor::<String>::new();
    let mut log = OpenOptions::new().create(true).append(true).read(true).open(path)?;
    for line in BufReader::new(&log).lines() {
        acceptor.replay(parse_record(&line?).ok_or(io::ErrorKind::InvalidData)?);
    }

    for line in BufReader::new(stream).lines() {
        let Some(request) = parse_request(&line?) else { continue };
        handle_request(&mut acceptor, request, &mut log, stream)?;
    }
    Ok(())
}

/// Runs one step of the acceptor. The messages in `sends_after_sync` are sent only once the records are on disk.
fn handle_request(
    acceptor: &mut Acceptor<String>,
    message: Message<String>,
    log: &mut File,
    mut client: &TcpStream,
) -> io::Result<()> {
    let mut out = Effects::new();
    acceptor.step(Event::Receive { from: NodeId(1), message }, &mut out);

    for outgoing in &out.sends {
        writeln!(client, "{}", format_reply(&outgoing.message))?;
    }

    for record in &out.records {
        writeln!(log, "{}", format_record(record))?;
    }
    log.sync_data()?;

    for outgoing in &out.sends_after_sync {
        writeln!(client, "{}", format_reply(&outgoing.message))?;
    }
    Ok(())
}

fn parse_request(line: &str) -> Option<Message<String>> {
    match *line.split(' ').collect::<Vec<_>>() {
        ["prepare", round, node] => Some(Message::Prepare { ballot: parse_ballot(round, node)? }),
        ["accept", round, node, value] => {
            Some(Message::Accept { ballot: parse_ballot(round, node)?, value: value.to_owned() })
        }
        _ => None,
    }
}

fn format_reply(message: &Message<String>) -> String {
    let format_ballot = |ballot: &Ballot| format!("{} {}", ballot.round, ballot.node.0);
    match message {
        Message::Promise { ballot, accepted: None } => format!("promise {} nothing", format_ballot(ballot)),
        Message::Promise { ballot, accepted: Some(vote) } => {
            format!("promise {} {} of {}", format_ballot(ballot), vote.value, format_ballot(&vote.ballot))
        }
        Message::Accepted { ballot, value } => format!("accepted {} {value}", format_ballot(ballot)),
        Message::Refused { ballot, promised, .. } => {
            format!("refused {} for {}", format_ballot(ballot), format_ballot(promised))
        }
        Message::Prepare { .. } | Message::Accept { .. } | Message::Learn { .. } => {
            unreachable!("an acceptor never sends these messages")
        }
    }
}

fn format_record(record: &Record<String>) -> String {
    match record {
        Record::Promised(ballot) => format!("promised {} {}", ballot.round, ballot.node.0),
        Record::Accepted(vote) => format!("accepted {} {} {}", vote.ballot.round, vote.ballot.node.0, vote.value),
        Record::Round(_) => unreachable!("an acceptor never starts a ballot"),
    }
}

fn parse_record(line: &str) -> Option<Record<String>> {
    match *line.split(' ').collect::<Vec<_>>() {
        ["promised", round, node] => Some(Record::Promised(parse_ballot(round, node)?)),
        ["accepted", round, node, value] => {
            Some(Record::Accepted(Vote { ballot: parse_ballot(round, node)?, value: value.to_owned() }))
        }
        _ => None,
    }
}

fn parse_ballot(round: &str, node: &str) -> Option<Ballot> {
    let node = NodeId::try_from(node.parse::<u8>().ok()?).ok()?;
    Some(Ballot { round: round.parse().ok()?, node })
}
