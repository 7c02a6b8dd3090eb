//! `paxos kv`, the command-line client for the replicated key-value store.
//!
//! This file implements the single-key operations. `range.rs` reads a range of keys, `stale.rs` supports reads without
//! a leader, `status.rs` shows the nodes' status and transfers leadership, and `load.rs` runs many concurrent clients.
//! They all take a [`Target`], the flags that select the cluster and the output format.
//!
//! A client can send a request to any node, and a follower redirects it to the leader. The client may have to retry a
//! request, but each write is executed only once.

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

mod load;
mod range;
mod stale;
mod status;

pub(crate) use paxos_server::tools::target::{Named, Purpose, Target, client};

/// Read and write a replicated key-value store
///
/// By default, these commands use the store that `paxos cluster` runs in the current directory. To use another store,
/// give its directory with --cluster or its nodes' addresses with --to. The address of one running node is enough. With
/// Multi-Paxos and Raft, that node tells the client about the others.
#[derive(clap::Args)]
#[command(after_help = KV_HELP)]
pub(crate) struct Kv {
    #[command(subcommand)]
    command: KvCommand,
}

#[derive(clap::Subcommand)]
enum KvCommand {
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
        /// New value; - reads it from stdin, byte for byte
        #[arg(allow_negative_numbers = true)]
        value: String,
        /// Value that the key must currently have
        #[arg(long, group = "now", allow_negative_numbers = true)]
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
    Transfer(status::TransferCommand),
    Load(load::LoadCommand),
    /// Check that a client history is linearizable, as `paxos judge` does
    Judge(judge::Judge),
}

const KV_HELP: &str = "Examples:
  cargo paxos kv put colour blue
  cargo paxos kv get colour
  cargo paxos kv cas colour green --expect blue
  cargo paxos kv put -- offset -x        a key or value that starts with a hyphen goes after --
  cargo paxos kv status
  cargo paxos kv load --clients 64 --seconds 5
  cargo paxos kv range --cluster here    for `cargo paxos cluster --cluster here`

Exit code: 0 done; 1 the answer is no: the key has no value or an unexpected one, or there is no leader; 2 invalid \
arguments; 3 the outcome is unknown: the write may have been applied, or may be applied later; 4 the command failed: \
nothing was written.";

impl Kv {
    /// Runs the subcommand and prints its result.
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        // Once a write may have been sent, a failure to print must not exit with the code for "nothing was written".
        if matches!(
            self.command,
            KvCommand::Put { .. } | KvCommand::Cas { .. } | KvCommand::Append { .. } | KvCommand::Delete { .. }
        ) {
            output::may_change_cluster();
        }

        match self.command {
            KvCommand::Range(command) => command.run(),
            KvCommand::Status(command) => command.run(),
            KvCommand::Transfer(command) => command.run(),
            KvCommand::Load(command) => command.run(),
            KvCommand::Judge(command) => command.run(),
            KvCommand::Get { key, stale: true, raw, target } => read_stale(&key, raw, &target),
            KvCommand::Get { key, stale: false, raw, target } => {
                run_request(&target, Purpose::Read, async |client: Client| {
                    Ok(Response { raw, ..Response::for_read(&key, client.get(to_bytes(&key)).await?) })
                })
            }
            KvCommand::Put { key, value, target } => {
                let value = value_or_stdin(value)?;
                run_request(&target, Purpose::Write, async |client: Client| {
                    let existed = client.put(to_bytes(&key), value.clone()).await?;
                    Ok(Response::success("done", json!({ "done": true, "existed": existed })))
                })
            }
            KvCommand::Cas { key, value, expect, absent: _, target } => {
                let value = value_or_stdin(value)?;
                run_request(&target, Purpose::Write, async |client: Client| {
                    // With `--absent`, `expect` is `None`, which requires the key to have no value.
                    let expected = expect.as_deref().map(to_bytes);
                    let operation = Operation::CompareAndSwap { key: to_bytes(&key), expected, value: value.clone() };
                    match client.execute(operation).await? {
                        Outcome::Wrote(Written::Compared { swapped, existed }) => {
                            Ok(Response::for_compare_and_swap(swapped, existed))
                        }
                        _ => Err(Error::Unknown("the node sent an unexpected response".into())),
                    }
                })
            }
            KvCommand::Append { key, suffix, target } => {
                let suffix = value_or_stdin(suffix)?;
                run_request(&target, Purpose::Write, async |client: Client| {
                    let length = client.append(to_bytes(&key), suffix.clone()).await?;
                    Ok(Response::success(format!("{length} bytes now"), json!({ "length": length })))
                })
            }
            KvCommand::Delete { key, target } => run_request(&target, Purpose::Write, async |client: Client| {
                let existed = client.delete(to_bytes(&key)).await?;
                let message = if existed { "deleted" } else { "the key had no value" };
                Ok(Response::success(message, json!({ "existed": existed })))
            }),
        }
    }
}

/// Creates a client for `target`, runs `request` with it and prints the response. `purpose` selects the advice to print
/// if the request fails.
fn run_request(
    target: &Target,
    purpose: Purpose,
    request: impl AsyncFnOnce(Client) -> Result<Response, Error>,
) -> anyhow::Result<ExitCode> {
    let client = client(target.unbound_config()?);
    let result = crate::load::client_runtime()?.block_on(request(client.clone()));
    let response = result.map_err(|error| target.unanswered_for(purpose, &error, client.mismatch()))?;
    Ok(response.print(target.json()))
}

/// Runs `kv get --stale`, which reads the key from a single node without involving the leader. The node's `readiness`
/// report says how out of date it may be.
fn read_stale(key: &str, raw: bool, target: &Target) -> anyhow::Result<ExitCode> {
    let (config, readiness) = stale::pick_node(target)?;
    let client = client(config);
    let result = crate::load::client_runtime()?.block_on(client.read_stale(Query::Get { key: to_bytes(key) }));
    let found = result.map_err(|error| target.unanswered_for(Purpose::Other, &error, client.mismatch()))?;
    let value = if let Found::Value(value) = found { value } else { None };

    let mut response = Response { raw, ..Response::for_read(key, value) };
    response.json["knows"] = knowledge::to_json(&readiness);
    if let Some(warning) = stale::staleness_warning(&readiness, target) {
        output::on_stderr(warning);
    }
    Ok(response.print(target.json()))
}

/// A response that is ready to print as plain text or JSON, with the command's exit code.
pub(crate) struct Response {
    /// The plain-text output. It is stored as bytes because a value need not be valid UTF-8.
    text: Vec<u8>,
    /// Whether to omit the trailing newline.
    raw: bool,
    json: Value,
    exit_code: u8,
}

impl Response {
    /// Builds a response with exit code 0 and a trailing newline.
    fn success(text: impl Into<Vec<u8>>, json: Value) -> Self {
        Self { text: text.into(), raw: false, json, exit_code: 0 }
    }

    /// Builds the response to a compare-and-swap. The exit code is 1 if the value wasn't swapped.
    fn for_compare_and_swap(swapped: bool, existed: bool) -> Self {
        let (text, exit_code) = match (swapped, existed) {
            (true, _) => ("swapped", 0),
            (false, true) => ("not swapped: the key has another value", 1),
            (false, false) => ("not swapped: the key has no value", 1),
        };
        Self { exit_code, ..Self::success(text, json!({ "swapped": swapped, "existed": existed })) }
    }

    /// Builds the response to a read. The exit code is 1 if the key has no value.
    fn for_read(key: &str, value: Option<Bytes>) -> Self {
        let mut json = json!({ "key": key, "value": null });
        if let Some(value) = &value {
            insert_bytes(&mut json, "value", value);
        }
        let exit_code = u8::from(value.is_none());
        Self { exit_code, ..Self::success(value.unwrap_or_default().as_slice(), json) }
    }

    /// Prints the response, either verbatim or as JSON, and returns the exit code. In plain-text mode, a missing value
    /// is reported on stderr.
    fn print(self, as_json: bool) -> ExitCode {
        let is_value_missing = self.exit_code == 1 && self.text.is_empty();
        if as_json {
            say(self.json);
        } else if is_value_missing {
            output::on_stderr("absent: the key has no value");
        } else if !self.text.is_empty() {
            let terminator: &[u8] = if self.raw { b"" } else { b"\n" };
            output::say_bytes(&[&self.text[..], terminator].concat());
        }
        ExitCode::from(self.exit_code)
    }
}

fn to_bytes(text: &str) -> Bytes {
    text.as_bytes().into()
}

/// Stores `bytes` as a string in the field `name` of a JSON object. JSON has no binary type, so invalid UTF-8 is
/// replaced. In that case, an additional field with the suffix `_hex` holds the exact bytes.
fn insert_bytes(object: &mut Value, name: &str, bytes: &Bytes) {
    let text = String::from_utf8_lossy(bytes.as_slice());
    let is_lossy = matches!(text, Cow::Owned(_)); // the text is copied only if bytes had to be replaced
    if is_lossy {
        object[format!("{name}_hex")] = hex::encode(bytes.as_slice()).into();
    }
    object[name] = text.into();
}

/// Returns the argument's bytes, or the contents of stdin if the argument is `-`.
///
/// This reads up to one byte more than the maximum value size, so that the store rejects an oversized value instead of
/// storing a truncated one.
fn value_or_stdin(argument: String) -> anyhow::Result<Bytes> {
    if argument != "-" {
        return Ok(to_bytes(&argument));
    }

    let mut input = Vec::new();
    io::stdin().take(MAX_VALUE as u64 + 1).read_to_end(&mut input).context("cannot read the value from stdin")?;
    Ok(input.into())
}
