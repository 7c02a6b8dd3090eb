//! `paxos kv`: clients of a replicated store.
//!
//! `tools/target.rs` in `paxos-server` finds the nodes. This file has the operations on one
//! key, and `range.rs` reads many keys. `status.rs` shows the state of the nodes and changes the leader. `load.rs` runs
//! many clients at the same time.
//!
//! A client can send its request to any node. If this node is not the leader, it names the leader. A client may have to
//! send a request again, but each write is executed only once.

use std::{
    borrow::Cow,
    io::{self, Read},
    process::ExitCode,
};

use anyhow::Context;
use paxos_kv::{
    Found, MAX_VALUE, Operation, Outcome, Query, Written,
    client::{Client, Error},
};
use paxos_messages::Bytes;
use serde_json::{Value, json};

use crate::{
    judge, knowledge,
    output::{self, say},
};

mod stale;

mod range;

mod status;

mod load;

pub(crate) use paxos_server::tools::target::{Named, Purpose, Target, client};

/// Read and write a replicated key-value store
///
/// By default, these commands use the store that `paxos cluster` runs in the current directory. To use another store,
/// give its directory with --cluster or its nodes' addresses with --to. The address of one running node is enough. With
/// Multi-Paxos and Raft, that node tells the client about the others.
#[derive(clap::Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Kv {
    #[command(subcommand)]
    what: What,
}

#[derive(clap::Subcommand)]
enum What {
    /// Print the value of a key
    #[command(after_help = "Examples:
  cargo paxos kv get colour
  cargo paxos kv get --stale colour
  cargo paxos kv get --raw licence > licence.txt

Exit code: 0 the key has a value; 1 it has none; 2 invalid arguments; 4 the command failed: no reply.")]
    Get {
        /// The key
        key: String,
        /// Read from a single node, even if there is no leader. The value may be stale; a warning and --json report its
        /// age
        #[arg(long)]
        stale: bool,
        /// Print the exact bytes of the value, without a trailing newline
        #[arg(long, conflicts_with = "json")]
        raw: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Set the value of a key
    #[command(after_help = "Examples:
  cargo paxos kv put colour blue
  cargo paxos kv put --to 127.0.0.1:7001,127.0.0.1:7002 licence - < LICENSE-MIT

Exit code: 0 done; 2 invalid arguments; 3 the outcome is unknown; 4 the command failed: nothing was written.")]
    Put {
        /// The key
        key: String,
        /// New value; - reads it from stdin, byte for byte
        #[arg(allow_negative_numbers = true)]
        value: String,
        #[command(flatten)]
        target: Target,
    },
    /// Set a key only if it has the expected value (compare-and-swap)
    #[command(after_help = "Examples:
  cargo paxos kv cas colour green --expect blue
  cargo paxos kv cas lock me --absent

Exit code: 0 swapped; 1 not swapped: the key has another value, or none; 2 invalid arguments; 3 the outcome is \
unknown; 4 the command failed: nothing was written.")]
    #[command(group = clap::ArgGroup::new("now").required(true))]
    Cas {
        /// The key
        key: String,
        /// New value
        #[arg(allow_negative_numbers = true)]
        value: String,
        /// Value that the key must currently have
        #[arg(long, group = "now")]
        expect: Option<String>,
        /// Require that the key currently has no value
        #[arg(long, group = "now")]
        absent: bool,
        #[command(flatten)]
        target: Target,
    },
    /// Append text to the value of a key
    #[command(after_help = "Examples:
  cargo paxos kv append diary 'Monday: nothing. '

Exit code: 0 done; 2 invalid arguments; 3 the outcome is unknown; 4 the command failed: nothing was written.")]
    Append {
        /// The key. If it has no value, the text becomes its value
        key: String,
        /// Text to append; - reads it from stdin
        #[arg(allow_negative_numbers = true)]
        suffix: String,
        #[command(flatten)]
        target: Target,
    },
    /// Delete a key and its value
    #[command(after_help = "Examples:
  cargo paxos kv delete colour

Exit code: 0 the key now has no value, whether or not it had one before; 2 invalid arguments; 3 the outcome is \
unknown; 4 the command failed: nothing was deleted.")]
    Delete {
        /// The key
        key: String,
        #[command(flatten)]
        target: Target,
    },
    Range(range::RangeCommand),
    Status(status::StatusCommand),
    Transfer(status::Transfer),
    Load(load::LoadCommand),
    /// Check that a client history is linearizable, as `paxos judge` does
    Judge(judge::Judge),
}

const EXAMPLES: &str = "Examples:
  cargo paxos kv put colour blue
  cargo paxos kv get colour
  cargo paxos kv cas colour green --expect blue
  cargo paxos kv status
  cargo paxos kv load --clients 64 --seconds 5
  cargo paxos kv range --cluster here    for `cargo paxos cluster --cluster here`

Exit code: 0 done; 1 the answer is no: the key has no value or an unexpected one, or there is no leader; 2 invalid \
arguments; 3 the outcome is unknown: the write may have been applied, or may be applied later; 4 the command failed: \
nothing was written.";

impl Kv {
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        if matches!(self.what, What::Put { .. } | What::Cas { .. } | What::Append { .. } | What::Delete { .. }) {
            output::may_change_cluster();
        }
        match self.what {
            What::Range(command) => command.run(),
            What::Status(command) => command.run(),
            What::Transfer(command) => command.run(),
            What::Load(command) => command.run(),
            What::Judge(command) => command.run(),
            What::Get { key, stale: true, raw, target } => read_stale(&key, raw, &target),
            What::Get { key, stale: false, raw, target } => ask(&target, Purpose::Read, async |client: Client| {
                Ok(Told { raw, ..Told::value(&key, client.get(bytes(&key)).await?) })
            }),
            What::Put { key, value, target } => {
                let value = argument(value)?;
                ask(&target, Purpose::Write, async |client: Client| {
                    let existed = client.put(bytes(&key), value.clone()).await?;
                    Ok(Told::done("done", json!({ "done": true, "existed": existed })))
                })
            }
            What::Cas { key, value, expect, absent: _, target } => {
                ask(&target, Purpose::Write, async |client: Client| {
                    let expected = expect.as_deref().map(bytes);
                    let compare = Operation::CompareAndSwap { key: bytes(&key), expected, value: bytes(&value) };
                    match client.execute(compare).await? {
                        Outcome::Wrote(Written::Compared { swapped, existed }) => Ok(Told::compared(swapped, existed)),
                        _ => Err(Error::Unknown("the node sent an unexpected response".into())),
                    }
                })
            }
            What::Append { key, suffix, target } => {
                let suffix = argument(suffix)?;
                ask(&target, Purpose::Write, async |client: Client| {
                    let length = client.append(bytes(&key), suffix.clone()).await?;
                    Ok(Told::done(format!("{length} bytes now"), json!({ "length": length })))
                })
            }
            What::Delete { key, target } => ask(&target, Purpose::Write, async |client: Client| {
                let existed = client.delete(bytes(&key)).await?;
                let line = if existed { "deleted" } else { "the key had no value" };
                Ok(Told::done(line, json!({ "existed": existed })))
            }),
        }
    }
}

/// Lets a client send requests, and prints the answer.
fn ask(
    target: &Target,
    purpose: Purpose,
    asking: impl AsyncFnOnce(Client) -> Result<Told, Error>,
) -> anyhow::Result<ExitCode> {
    let client = client(target.unbound_config()?);
    let told = crate::load::runtime()?.block_on(asking(client.clone()));
    let told = told.map_err(|error| target.unanswered_for(purpose, &error, client.mismatch()))?;
    Ok(told.print(target.json()))
}

fn read_stale(key: &str, raw: bool, target: &Target) -> anyhow::Result<ExitCode> {
    let (config, knows) = stale::one_node(target)?;
    let client = client(config);
    let found = crate::load::runtime()?.block_on(client.read_stale(Query::Get { key: bytes(key) }));
    let found = found.map_err(|error| target.unanswered_at(&client, &error))?;
    let value = if let Found::Value(value) = found { value } else { None };
    let mut told = Told { raw, ..Told::value(key, value) };
    told.json["knows"] = knowledge::to_json(&knows);
    stale::warning(&knows, target).into_iter().for_each(output::on_stderr);
    Ok(told.print(target.json()))
}

/// An answer as it is printed, and the exit code.
pub(crate) struct Told {
    line: Vec<u8>,
    /// Whether to print the line without a newline at its end.
    raw: bool,
    json: Value,
    code: u8,
}

impl Told {
    fn done(line: impl Into<Vec<u8>>, json: Value) -> Self {
        Self { line: line.into(), raw: false, json, code: 0 }
    }

    fn compared(swapped: bool, existed: bool) -> Self {
        let (line, code) = match (swapped, existed) {
            (true, _) => ("swapped", 0),
            (false, true) => ("not swapped: the key has another value", 1),
            (false, false) => ("not swapped: the key has no value", 1),
        };
        Self { code, ..Self::done(line, json!({ "swapped": swapped, "existed": existed })) }
    }

    fn value(key: &str, value: Option<Bytes>) -> Self {
        let mut json = json!({ "key": key, "value": null });
        if let Some(value) = &value {
            insert(&mut json, "value", value);
        }
        let code = u8::from(value.is_none());
        Self { code, ..Self::done(value.unwrap_or_default().as_slice(), json) }
    }

    /// Prints the bytes without changes, or as JSON. Without JSON, a missing value is reported on stderr.
    fn print(self, json: bool) -> ExitCode {
        if json {
            say(self.json);
        } else if self.code == 1 && self.line.is_empty() {
            output::on_stderr("absent: the key has no value");
        } else if !self.line.is_empty() {
            output::say_bytes(&[&self.line[..], if self.raw { b"" } else { b"\n" }].concat());
        }
        ExitCode::from(self.code)
    }
}

fn bytes(text: &str) -> Bytes {
    text.as_bytes().into()
}

/// Inserts bytes into a JSON object as text. JSON has no type for bytes, so bytes that are not valid text are replaced.
/// Then another field, whose name ends with `_hex`, has all bytes.
fn insert(object: &mut Value, name: &str, bytes: &Bytes) {
    let text = String::from_utf8_lossy(bytes.as_slice());
    if matches!(text, Cow::Owned(_)) {
        let hex: String = bytes.as_slice().iter().map(|byte| format!("{byte:02x}")).collect();
        object[format!("{name}_hex")] = hex.into();
    }
    object[name] = text.into();
}

/// An argument, or the contents of stdin if the argument is `-`. From stdin, this reads at most one byte more than a
/// value may have. So the store refuses a value that is too long, and the value is not cut off.
fn argument(value: String) -> anyhow::Result<Bytes> {
    if value != "-" {
        return Ok(bytes(&value));
    }
    let mut read = Vec::new();
    io::stdin().take(MAX_VALUE as u64 + 1).read_to_end(&mut read).context("cannot read the value from stdin")?;
    Ok(read.into())
}
