//! The targets, sorted by the source of the data: first the network, then the disk, then other files.

/// The seeds with these names in a folder of `corpus`. No code creates them, so the corpus has the only copy.
macro_rules! stored {
    ($folder:literal: $($name:literal),+) => {
        vec![$(($name, include_bytes!(concat!("../../corpus/", $folder, "/", $name)).to_vec())),+]
    };
}

mod certificates;
mod frames;
mod history;
mod http;
mod http2;
mod kv;
mod link;
mod parts;
mod runs;
mod values;
mod wal;

use std::fmt::Debug;

use paxos_kv::{Ask, Command, Request};

/// Code that reads external data, with the rules that must hold for it.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The name of the target. Its folder in `corpus` and its libFuzzer program have the same name.
    pub name: &'static str,
    /// A short description of the input.
    pub about: &'static str,
    /// The maximum length of the generated inputs in bytes. This is enough for all kinds of data that the target reads.
    pub longest: usize,
    /// The maximum memory that the target may use at a time, in bytes, without the input.
    pub memory: usize,
    run: fn(&[u8]),
    /// Creates the inputs to begin with: data that the program itself writes, and data with typical mistakes.
    pub seeds: fn() -> Vec<Seed>,
}

/// An input from which others are created, after the name of its file, which describes it.
pub type Seed = (&'static str, Vec<u8>);

impl Target {
    /// All targets.
    pub const ALL: [Self; 18] = [
        Self::new("frames", "a stream of frames", 4096, paxos_codec::MAX_FRAME + 64 * 1024, frames::run, frames::seeds),
        Self::new("hello", "both sides of a connection handshake", 4096, 2 * MIB, link::hello, link::hello_seeds),
        Self::new("requests", "client requests and peer messages", 4096, 4 * MIB, link::asks, link::ask_seeds),
        Self::new("answers", "responses from nodes to clients", 4096, 4 * MIB, link::answers, link::answer_seeds),
        Self::new("messages", "messages between nodes", 4096, 4 * MIB, values::messages, values::message_seeds),
        Self::new("parts", "parts of snapshots, in any order", 512, 8 * MIB, parts::run, parts::seeds),
        Self::new("http", "a request to the HTTP server", 2048, MIB, http::run, http::seeds),
        Self::new("http2", "HTTP/2 frames, passed through the header filter", 4096, 8 * MIB, http2::run, http2::seeds),
        Self::new(
            "certificates",
            "X.509 certificates and their chains",
            4096,
            MIB,
            certificates::run,
            certificates::seeds,
        ),
        Self::new("records", "records in a node's log", 4096, 4 * MIB, values::records, values::record_seeds),
        Self::new("wal_bytes", "a log file with arbitrary bytes", 4096, MIB, wal::bytes, wal::byte_seeds),
        Self::new("wal_damage", "a valid log, corrupted step by step", 128, MIB, wal::damage, wal::damage_seeds),
        Self::new(
            "snapshot",
            "a snapshot of the store, with a correct hash",
            4096,
            4 * MIB,
            kv::state,
            kv::state_seeds,
        ),
        // A command of a few dozen bytes can make a session reserve memory for a thousand answers.
        Self::new("commands", "a batch of commands, applied to the store", 4096, 8 * MIB, kv::batch, kv::batch_seeds),
        Self::new("script", "a script, parsed and replayed", 2048, 64 * MIB, runs::script, runs::script_seeds),
        Self::new("run", "a recorded run, parsed and replayed", 8192, 64 * MIB, runs::run, runs::run_seeds),
        Self::new("trace", "a trace, parsed and checked", 4096, 8 * MIB, runs::trace, runs::trace_seeds),
        Self::new("history", "a client history, parsed and checked", 4096, 8 * MIB, history::run, history::seeds),
    ];

    /// Creates a target, with the maximum length of its inputs, and the maximum memory that it may use, in bytes.
    #[must_use]
    pub const fn new(
        name: &'static str,
        about: &'static str,
        longest: usize,
        memory: usize,
        run: fn(&[u8]),
        seeds: fn() -> Vec<Seed>,
    ) -> Self {
        Self { name, about, longest, memory, run, seeds }
    }

    /// The target with this name, if there is one.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|target| target.name == name)
    }

    /// Runs the target on `bytes`, which can have any length and any content.
    ///
    /// # Panics
    ///
    /// If a rule does not hold.
    pub fn run(&self, bytes: &[u8]) {
        (self.run)(bytes);
    }
}

const MIB: usize = 1 << 20;

fn seed(name: &'static str, bytes: impl Into<Vec<u8>>) -> Seed {
    (name, bytes.into())
}

/// The bytes of a value, as in a message or in a log.
fn encoded<T: serde::Serialize>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::new();
    paxos_codec::encode(value, &mut bytes).expect("the value is short");
    bytes
}

/// Reads a value, and checks that writing it gives the same bytes: every value has only one encoding.
fn reads_back<T: serde::Serialize + serde::de::DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let value = paxos_codec::decode(bytes).ok()?;
    assert_eq!(encoded(&value), bytes, "re-encoding the decoded value produced different bytes");
    assert_eq!(
        paxos_codec::encoded_len(&value),
        Ok(bytes.len()),
        "the calculated length differs from the encoded length"
    );
    Some(value)
}

/// The same as [`reads_back`], but also formats the value as text. This must never panic.
fn shows<T: std::fmt::Display + serde::Serialize + serde::de::DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let value = reads_back::<T>(bytes)?;
    assert!(!value.to_string().is_empty());
    Some(value)
}

/// The encoded values as seeds.
fn encoded_seeds<T: serde::Serialize>(values: &[(&'static str, T)]) -> Vec<Seed> {
    values.iter().map(|(name, value)| (*name, encoded(value))).collect()
}

/// The request of a client, without its token, in the form in which scripts contain it: see `Request` in `paxos-kv`.
fn ask(text: &str) -> Ask {
    let Ok(Request::Client { ask, .. }) = format!("1 {text}").parse() else {
        panic!("{text:?} is not a valid request")
    };
    ask
}

/// The commands in these requests.
fn commands_of(texts: &[&str]) -> Vec<Command> {
    let command = |text: &&str| if let Ask::Execute(command) = ask(text) { Some(command) } else { None };
    texts.iter().filter_map(command).collect()
}

/// Reads a stream at once, and in pieces of this length. The result must be the same.
fn read_in_pieces<T: PartialEq + Debug>(piece: usize, read: impl Fn(usize) -> T) -> T {
    let whole = read(usize::MAX);
    assert_eq!(read(piece), whole, "the result depends on how the stream is split into pieces");
    whole
}

/// Creates frames with correct checksums, because a fuzzer would hardly ever create one by chance. `input` consists of
/// pieces: each has a length, which is a `u16`, and this many bytes. Each piece becomes the payload of a frame.
fn framed(mut input: &[u8]) -> Vec<u8> {
    let mut stream = Vec::new();
    while let Some((length, rest)) = input.split_first_chunk() {
        let (payload, rest) = rest.split_at(rest.len().min(u16::from_le_bytes(*length).into()));
        stream.extend(frame(payload));
        input = rest;
    }
    stream
}

/// A frame with this payload.
fn frame(payload: &[u8]) -> Vec<u8> {
    let mut frame = [&[0; paxos_codec::FRAME_HEADER], payload].concat();
    paxos_codec::close_frame(&mut frame);
    frame
}

/// The input from which [`framed`] creates frames with these payloads.
fn pieces(payloads: &[Vec<u8>]) -> Vec<u8> {
    let piece = |payload: &Vec<u8>| {
        let length = u16::try_from(payload.len()).expect("a seed is short");
        [&length.to_le_bytes()[..], payload].concat()
    };
    payloads.iter().flat_map(piece).collect()
}
