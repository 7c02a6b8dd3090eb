//! `paxos propose` and `paxos learn`, the clients of a single-decree Paxos cluster. Each command sends one request to
//! one node and waits for the response until a timeout expires.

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

/// A client of a single-decree node, whose cluster chooses one text value, the [`Decree`].
pub(crate) type DecreeClient = paxos_node::Client<Request<Decree>, Output<Decree>>;

/// This text appears in the reason whenever a node rejects a connection because of the cluster key.
const KEY_REJECTION_TEXT: &str = "cluster key";

/// Propose a value to a `node basic` cluster and print the chosen value
///
/// The cluster chooses exactly one value, which never changes. It may be your value or one that another client
/// proposed. The nodes started by `paxos cluster` run a key-value store instead, so use `paxos kv put` with them.
#[derive(clap::Args)]
#[command(after_help = PROPOSE_HELP)]
pub(crate) struct Propose {
    /// Address of the node to contact, as HOST:PORT
    #[arg(long, value_name = "ADDR")]
    to: Address,
    /// Value to propose, at most 64 KiB; - reads it from stdin
    value: String,
    #[command(flatten)]
    options: RequestOptions,
}

/// Print the value that a `node basic` cluster has chosen, without proposing one
///
/// If the node you contact doesn't know the chosen value, it asks the other nodes for their votes. That requires a new
/// ballot, so running this command in a tight loop can keep `propose` at another node from ever finishing. Pause
/// between reads for long enough that a proposal can finish.
#[derive(clap::Args)]
#[command(after_help = LEARN_HELP)]
pub(crate) struct Learn {
    /// Address of the node to contact, as HOST:PORT
    #[arg(long = "to", value_name = "ADDR")]
    from: Address, // set with `--to`
    #[command(flatten)]
    options: RequestOptions,
}

/// The options of both commands.
#[derive(clap::Args)]
struct RequestOptions {
    /// How long to wait for a reply, such as 500ms, 5s or 2m
    #[arg(long = "deadline", default_value = "5s", value_name = "TIME", value_parser = args::duration)]
    timeout: Duration,
    /// Name of the cluster
    #[arg(long = "name", default_value = "paxos", value_name = "NAME")]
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

const PROPOSE_HELP: &str = "Examples:
  cargo paxos node basic --help    shows how to start the nodes
  cargo paxos propose --to 127.0.0.1:7001 blue
  cargo paxos propose --to 127.0.0.1:7001 --deadline 500ms --json blue
  printf blue | cargo paxos propose --to 127.0.0.1:7001 -

Exit code: 0 a value was chosen, either yours or another; 2 invalid arguments; 3 no reply, so the outcome is unknown; \
4 the command failed and the request was not sent.";

const LEARN_HELP: &str = "Examples:
  cargo paxos node basic --help    shows how to start the nodes
  cargo paxos learn --to 127.0.0.1:7003
  cargo paxos learn --to 127.0.0.1:7003 --json

Exit code: 0 the node replied with a value, or reported that none has been chosen yet; 2 invalid arguments; 3 no \
reply, so it is unknown whether a value has been chosen; 4 the command failed and the request was not sent.";

impl Propose {
    /// Sends the proposal and prints the chosen value, which may be another client's.
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let text = if self.value == "-" { read_value_from_stdin()? } else { self.value };
        let value: Decree = text.try_into().map_err(invalid)?;

        let unknown_outcome = format!(
            "the outcome is unknown\nnote: your value may have been chosen, or may still be chosen later\n\
             help: to find out which value was chosen, use `{} learn`",
            output::called()
        );
        output::may_change_cluster();
        let chosen = match self.options.send(&self.to, &Request::Propose(value.clone()), &unknown_outcome)? {
            Output::Learned(chosen) => chosen,
            other => bail!(output::failed(
                format!("the node sent the unexpected response `{other}`, so {unknown_outcome}"),
                true, // the outcome is unknown
                self.options.json
            )),
        };

        let is_ours = chosen == value;
        let explanation = if is_ours {
            "That is the value you proposed."
        } else {
            "That is not the value you proposed. Yours was not chosen, and never will be."
        };
        let text = format!("chosen: {}\n{explanation}", chosen.as_str());
        tell(self.options.json, &json!({ "chosen": chosen, "ours": is_ours }), text);
        Ok(ExitCode::SUCCESS)
    }
}

impl Learn {
    /// Asks the node for the chosen value and prints it, or reports that there is none yet.
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let unknown_outcome = "it is unknown whether a value has been chosen";
        let (fields, text) = match self.options.send(&self.from, &Request::Learn, unknown_outcome)? {
            Output::Learned(chosen) => (json!({ "chosen": chosen }), format!("chosen: {}", chosen.as_str())),
            Output::NothingChosen { below } => {
                let text = format!(
                    "Nothing is chosen yet: no value was chosen in any ballot below {below}, and those ballots can no \
                     longer choose one."
                );
                (json!({ "chosen": null, "below": below.to_string() }), text)
            }
        };

        tell(self.options.json, &fields, text);
        Ok(ExitCode::SUCCESS)
    }
}

impl RequestOptions {
    /// Sends a request to `node` and waits for the response. If the request fails but may still have taken effect, the
    /// error message includes `unknown_outcome`.
    ///
    /// # Errors
    ///
    /// Returns an error, which has already been printed, if the key or the TLS files can't be loaded or no response
    /// arrives.
    fn send(
        &self,
        node: &Address,
        request: &Request<Decree>,
        unknown_outcome: &str,
    ) -> Result<Output<Decree>, Reported> {
        let report_not_executed = |message: String| output::failed(message, false, self.json);
        let report_unknown = |message: String| output::failed(message, true, self.json);

        let key =
            self.key.as_ref().map(Key::read).transpose().map_err(|error| report_not_executed(error.to_string()))?;
        let key = self.tls.added_to(key).map_err(|error| report_not_executed(error.to_string()))?;

        // Connect. If this fails, the request has certainly not been executed.
        let deadline = Instant::now() + self.timeout;
        let wrong_command_note = format!(
            "\nnote: this command works only with `{0} node basic`. For a key-value store, use `{0} kv`",
            output::called()
        );
        let connection = node.reach(deadline, |address, attempt_deadline| {
            DecreeClient::connect(address, &self.cluster, key.as_ref(), attempt_deadline)
        });
        let mut client = connection.map_err(|error| {
            let help = match &error {
                ClientError::Unreachable(_) | ClientError::TimedOut => format!(
                    "\nhelp: check that a node is running at this address; `{} node basic --help` shows how to start \
                     one",
                    output::called()
                ),
                _ if error.mismatch() == Some(Mismatch::Name) => {
                    format!("\nhelp: specify the cluster's name with --name{wrong_command_note}")
                }
                ClientError::Refused(reason) if reason.contains(KEY_REJECTION_TEXT) => match self.key {
                    Some(_) => "\nhelp: pass --key with the node's key file, or omit it if the node has none".into(),
                    None => format!(
                        "\nhelp: if this is a key-value store, use `{0} kv` with --key instead\n\
                         help: if the node runs `{0} node basic`, pass --key with its key file",
                        output::called()
                    ),
                },
                _ => wrong_command_note.clone(),
            };
            let cause = match &error {
                ClientError::Refused(reason) if reason.contains(KEY_REJECTION_TEXT) && self.key.is_none() => {
                    "the node requires a cluster key".into()
                }
                ClientError::Refused(reason) => format!("the handshake failed: {reason}"),
                _ => error.to_string(),
            };
            report_not_executed(format!("the request was not sent to {node}: {cause}{help}"))
        })?;

        // Send the request. From here on, most errors leave its outcome unknown.
        let id = client.node();
        client.ask(request, deadline).map_err(|error| match error {
            ClientError::TimedOut => {
                let mut help =
                    format!("help: check that enough nodes for a quorum are running and that {id} can reach them");
                if matches!(request, Request::Propose(_)) {
                    help += "\nhelp: if you run `learn` in a loop, pause between reads, because each one interrupts \
                             proposals at other nodes";
                }
                report_unknown(format!("{id} did not respond within {:?}, so {unknown_outcome}\n{help}", self.timeout))
            }
            ClientError::ClosedByNode(_) => {
                report_unknown(format!("{id}: {error}, so {unknown_outcome}{wrong_command_note}"))
            }
            error if error.is_unknown() => report_unknown(format!("{id}: {error}, so {unknown_outcome}")),
            error => report_not_executed(format!("the request was not executed: {id}: {error}")),
        })
    }
}

/// Reads a value from stdin and strips one trailing newline.
fn read_value_from_stdin() -> anyhow::Result<String> {
    let text = read(io::stdin().lock(), MAX_TEXT).context("cannot read the value from stdin")?;
    let without_newline = text.strip_suffix('\n').map(|rest| rest.strip_suffix('\r').unwrap_or(rest));
    Ok(without_newline.unwrap_or(&text).to_owned())
}
