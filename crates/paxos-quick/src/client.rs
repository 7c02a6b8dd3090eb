//! `paxos propose` and `paxos learn`: each sends one request to one node, and waits for the answer until a timeout.

use std::{
    io,
    path::PathBuf,
    process::ExitCode,
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use paxos_messages::single::{Output, Request};
use paxos_node::{Address, ClientError, Key, Mismatch};
use paxos_server::{Decree, args, tls::ClientFlags};
use paxos_text::{MAX_TEXT, read};
use serde_json::json;

use crate::output::{self, Reported, invalid, tell};

/// A client of a node that decides a [`Decree`].
pub(crate) type Asker = paxos_node::Client<Request<Decree>, Output<Decree>>;

/// Every refusal that concerns the key contains these words.
const CLUSTER_KEY: &str = "cluster key";

/// Propose a value to a `node basic` cluster and print the chosen value
///
/// The cluster chooses exactly one value, which never changes. It may be your value or one that another client
/// proposed. The nodes started by `paxos cluster` run a key-value store instead, so use `paxos kv put` with them.
#[derive(clap::Args)]
#[command(after_help = PROPOSE_EXAMPLES)]
pub(crate) struct Propose {
    /// Address of the node to contact, as HOST:PORT
    #[arg(long, value_name = "ADDR")]
    to: Address,
    /// Value to propose, at most 64 KiB; - reads it from stdin
    value: String,
    #[command(flatten)]
    asking: Asking,
}

/// Print the value that a `node basic` cluster has chosen, without proposing one
///
/// If the node you contact doesn't know the chosen value, it asks the other nodes for their votes.
#[derive(clap::Args)]
#[command(after_help = LEARN_EXAMPLES)]
pub(crate) struct Learn {
    /// Address of the node to contact, as HOST:PORT
    #[arg(long = "to", alias = "from", value_name = "ADDR")]
    from: Address,
    #[command(flatten)]
    asking: Asking,
}

/// The options of both commands.
#[derive(clap::Args)]
struct Asking {
    /// How long to wait for a reply, such as 500ms, 5s or 2m
    #[arg(long = "deadline", alias = "timeout", default_value = "5s", value_name = "TIME", value_parser = args::duration)]
    timeout: Duration,
    /// Name of the cluster
    #[arg(long = "name", alias = "cluster", default_value = "paxos", value_name = "NAME")]
    cluster: String,
    /// File containing the cluster key, if the cluster has one
    #[arg(long, value_name = "FILE")]
    key: Option<PathBuf>,
    /// Print the reply as one JSON object
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    tls: ClientFlags,
}

const PROPOSE_EXAMPLES: &str = "Examples:
  cargo paxos node basic --help    shows how to start the nodes
  cargo paxos propose --to 127.0.0.1:7001 blue
  cargo paxos propose --to 127.0.0.1:7001 --deadline 500ms --json blue
  printf blue | cargo paxos propose --to 127.0.0.1:7001 -

Exit code: 0 a value was chosen, either yours or another; 2 invalid arguments; 3 no reply, so the outcome is unknown; \
4 the command failed and the request was not sent.";

const LEARN_EXAMPLES: &str = "Examples:
  cargo paxos node basic --help    shows how to start the nodes
  cargo paxos learn --to 127.0.0.1:7003
  cargo paxos learn --to 127.0.0.1:7003 --json

Exit code: 0 the node replied with a value, or reported that none has been chosen yet; 2 invalid arguments; 3 no \
reply, so it is unknown whether a value has been chosen; 4 the command failed and the request was not sent.";

impl Propose {
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let text = if self.value == "-" { from_stdin()? } else { self.value };
        let value: Decree = text.try_into().map_err(invalid)?;
        let unknown = format!(
            "the outcome is unknown\nnote: your value may have been chosen, or may still be chosen later\n\
             help: to find out which value was chosen, use `{} learn`",
            output::called()
        );
        output::may_change_cluster();
        let chosen = match self.asking.ask(&self.to, &Request::Propose(value.clone()), &unknown)? {
            Output::Learned(chosen) => chosen,
            other => bail!(output::failed(
                format!("the node sent the unexpected response `{other}`, so {unknown}"),
                true,
                self.asking.json
            )),
        };
        let ours = chosen == value;
        let whose = if ours {
            "That is the value you proposed."
        } else {
            "That is not the value you proposed. Yours was not chosen, and never will be."
        };
        let text = format!("chosen: {}\n{whose}", chosen.as_str());
        tell(self.asking.json, &json!({ "chosen": chosen, "ours": ours }), text);
        Ok(ExitCode::SUCCESS)
    }
}

impl Learn {
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let unknown = "it is unknown whether a value has been chosen";
        let (fields, text) = match self.asking.ask(&self.from, &Request::Learn, unknown)? {
            Output::Learned(chosen) => (json!({ "chosen": chosen }), format!("chosen: {}", chosen.as_str())),
            Output::NothingChosen { below } => {
                let text = format!(
                    "Nothing is chosen yet: no value was chosen in any ballot below {below}, and those ballots can no \
                     longer choose one."
                );
                (json!({ "chosen": null, "below": below.to_string() }), text)
            }
        };
        tell(self.asking.json, &fields, text);
        Ok(ExitCode::SUCCESS)
    }
}

impl Asking {
    /// Sends a request and waits for the answer. If the request may have had an effect, the error includes the text in
    /// `unknown`.
    ///
    /// # Errors
    ///
    /// If there is no answer.
    fn ask(&self, node: &Address, request: &Request<Decree>, unknown: &str) -> Result<Output<Decree>, Reported> {
        let failed = |why: String, is_unknown| output::failed(why, is_unknown, self.json);
        let key = self.key.as_ref().map(Key::read).transpose().map_err(|error| failed(error.to_string(), false))?;
        let key = self.tls.added_to(key).map_err(|error| failed(error.to_string(), false))?;
        let deadline = Instant::now() + self.timeout;
        let store = format!(
            "\nnote: this command works only with `{0} node basic`. For a key-value store, use `{0} kv`",
            output::called()
        );
        let connected =
            node.reach(deadline, |address, until| Asker::connect(address, &self.cluster, key.as_ref(), until));
        let mut client = connected.map_err(|error| {
            let help = match &error {
                ClientError::Unreachable(_) | ClientError::TimedOut => format!(
                    "\nhelp: check that a node is running at this address; `{} node basic --help` shows how to start \
                     one",
                    output::called()
                ),
                _ if error.mismatch() == Some(Mismatch::Name) => {
                    format!("\nhelp: specify the cluster's name with --name{store}")
                }
                ClientError::Refused(reason) if reason.contains(CLUSTER_KEY) => match self.key {
                    Some(_) => "\nhelp: pass --key with the node's key file, or omit it if the node has none".into(),
                    None => format!(
                        "\nhelp: if this is a key-value store, use `{0} kv` with --key instead\n\
                         help: if the node runs `{0} node basic`, pass --key with its key file",
                        output::called()
                    ),
                },
                _ => store.clone(),
            };
            let why = match &error {
                ClientError::Refused(reason) if reason.contains(CLUSTER_KEY) && self.key.is_none() => {
                    "the node requires a cluster key".into()
                }
                ClientError::Refused(reason) => format!("the handshake failed: {reason}"),
                _ => error.to_string(),
            };
            failed(format!("the request was not sent to {node}: {why}{help}"), false)
        })?;
        let id = client.node();
        client.ask(request, deadline).map_err(|error| match error {
            ClientError::TimedOut => {
                let help =
                    format!("help: check that enough nodes for a quorum are running and that {id} can reach them");
                failed(format!("{id} did not respond within {:?}, so {unknown}\n{help}", self.timeout), true)
            }
            ClientError::Dismissed(_) => failed(format!("{id}: {error}, so {unknown}{store}"), true),
            error if error.is_unknown() => failed(format!("{id}: {error}, so {unknown}"), true),
            error => failed(format!("the request was not executed: {id}: {error}"), false),
        })
    }
}

/// The text on stdin, without the newline at its end.
fn from_stdin() -> anyhow::Result<String> {
    let text = read(io::stdin().lock(), MAX_TEXT).context("cannot read the value from stdin")?;
    let line = text.strip_suffix('\n').map(|line| line.strip_suffix('\r').unwrap_or(line));
    Ok(line.unwrap_or(&text).to_owned())
}
