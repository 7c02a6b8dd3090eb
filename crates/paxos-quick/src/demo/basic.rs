//! `paxos demo basic`: a cluster of real processes chooses a value with Basic Paxos, loses a node, and still knows the
//! value after a restart.
//!
//! This file contains the steps of the demo. `cluster.rs` starts the nodes and clients, `tally.rs` checks the run, and
//! `screen.rs`, which is shared with the other demos, prints it.

use std::{
    collections::BTreeMap,
    io,
    path::PathBuf,
    process::ExitCode,
    sync::mpsc::{Receiver, channel},
    time::{Duration, Instant},
};

use anyhow::{Context, bail};
use paxos_node::free_addresses;
use paxos_process::NodeId;
use paxos_server::{
    Decree, args,
    cluster::{Cause, Event, Events, Supervisor},
};
use paxos_text::{lines, read};
use serde_json::Value;

use super::{Interrupted, OutputDirectory, RUN_AGAIN_HELP, has_started, screen::Screen, unexpected_exit};
use crate::{checks::counted, output::invalid};

mod cluster;
mod tally;

use cluster::{ClientResponse, Cluster, STEP_TIMEOUT, proposer_for, step_deadline};
use tally::{Progress, Tally, Verdict};

/// Show how three nodes choose one value even though one of them is killed
///
/// The demo starts three node processes that store their data on disk, and two clients propose different values
/// concurrently. One node is killed partway through and restarted, and at the end all nodes are restarted. Each message
/// is printed with its phase as it is sent.
///
/// The demo then checks that exactly one value was chosen and that every node knows it, even after the restart.
#[derive(clap::Args)]
#[command(after_help = include_str!("basic.txt"))]
pub(crate) struct Basic {
    /// Values to propose, one per client; - reads one per line from stdin [default: blue green]
    #[arg(value_name = "VALUES")]
    values: Vec<String>,
    /// Keep the nodes' data afterwards and print its location
    #[arg(long)]
    keep: bool,
    /// Keep the nodes' data in this new or empty directory
    #[arg(long, value_name = "DIR")]
    data: Option<PathBuf>,
    /// Delay for each message between nodes. A longer delay makes the messages easier to follow on screen
    #[arg(long, default_value = "120ms", value_name = "TIME", value_parser = args::duration)]
    delay: Duration,
    /// Print only the verdict, as one JSON object
    #[arg(long)]
    json: bool,
    /// Print only the verdict
    #[arg(long, short)]
    quiet: bool,
}

impl Basic {
    /// Sets up the cluster, runs the demo and prints the verdict.
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let values = self.proposals().map_err(invalid)?;
        if self.delay > MAX_MESSAGE_DELAY {
            return Err(invalid(format_args!("--delay must be at most {MAX_MESSAGE_DELAY:?}")).into());
        }

        let stop_with_stdin = false;
        let events = Events::with_signals(stop_with_stdin)?;
        let directory = OutputDirectory::new(self.data.as_deref(), "--data", "paxos-demo-", self.keep)?;
        let (sender, receiver) = channel();
        let cluster = Cluster {
            directory: directory.path().to_owned(),
            name: format!("demo-{}", std::process::id()),
            delay: self.delay,
            addresses: BTreeMap::new(),
            responses: sender,
        };
        let mut demo = BasicDemo {
            supervisor: Supervisor::new(cluster, events)?,
            responses: receiver,
            error_logs: BTreeMap::new(),
            tally: Tally::new(),
            screen: Screen::new(self.quiet || self.json),
        };

        let verdict = demo.run_steps(&values);
        drop(demo); // the processes must exit before their directory is removed
        let verdict = verdict?;

        let mut screen = Screen::new(false); // the verdict is printed even with `--quiet`
        if self.json {
            screen.print_line(&verdict.to_json().to_string())?;
        } else {
            verdict.show(&mut screen)?;
        }
        if let Some(path) = directory.path_if_kept()
            && !self.json
        {
            screen.print_line(&format!("The nodes' data is kept in {}", path.display()))?;
        }
        Ok(ExitCode::from(verdict.checks.exit_code()))
    }

    /// Returns the values for the clients to propose: the arguments, the lines of stdin, or the defaults.
    fn proposals(&self) -> Result<Vec<Decree>, String> {
        let stdin_text;
        let proposals: Vec<&str> = match &self.values[..] {
            [] => vec!["blue", "green"],
            [dash] if dash == "-" => {
                let text = read(io::stdin().lock(), MAX_STDIN_BYTES);
                stdin_text = text.map_err(|error| format!("cannot read values from stdin: {error}"))?;
                lines(&stdin_text).map(|(_, line)| line).filter(|line| !line.is_empty()).collect()
            }
            values => values.iter().map(String::as_str).collect(),
        };

        if proposals.is_empty() || proposals.len() > MAX_CLIENTS {
            return Err(format!("expected 1 to {MAX_CLIENTS} values to propose, but got {}", proposals.len()));
        }
        proposals.into_iter().map(str::parse).collect()
    }
}

/// What a node has logged that would explain an unexpected exit.
#[derive(Default)]
struct ErrorLog {
    cause: Cause,
    /// The log lines that aren't events.
    text: String,
}

/// The state of a running demo.
struct BasicDemo {
    supervisor: Supervisor<Cluster>,
    responses: Receiver<ClientResponse>,
    error_logs: BTreeMap<NodeId, ErrorLog>,
    tally: Tally,
    screen: Screen,
}

impl BasicDemo {
    /// Runs the demo from start to finish, with one client for each of the `values`.
    fn run_steps(&mut self, values: &[Decree]) -> anyhow::Result<Verdict> {
        let client_count = values.len();
        self.screen.print_heading(
            "Three nodes start",
            "Each node is a separate process with its own data directory. None of them has a special role.",
        )?;
        self.start_nodes(&NODES)?;

        let title =
            if client_count == 1 { "A client proposes a value" } else { "Clients propose values at the same time" };
        self.screen.print_heading(
            title,
            "A proposer first asks for promises, and retries with a higher ballot if it is refused. If the\n   \
             promises report votes, it must propose the value of the highest-ballot vote instead of its own.\n   \
             Each message is shown with its phase, sender and receiver. b1.2 is n2's ballot in round 1.",
        )?;
        for (client_index, value) in values.iter().enumerate() {
            let client_number = client_index + 1;
            let node = proposer_for(client_index);
            self.screen
                .print_line(&format!("  client {client_number} asks {node} to propose {:?}", value.to_string()))?;
        }
        self.supervisor.cluster.propose(values);

        // Wait until another node has received n3's promise and may count it towards a quorum. From then on, n3 must
        // keep the promise, even though it is about to be killed.
        self.wait_for("a promise from n3", |progress| progress.promised_by.contains(&N3))?;

        self.screen.print_heading(
            "n3 is killed after making a promise",
            "The demo sends it SIGKILL. The other two nodes are a majority, so they can still choose a value.",
        )?;
        self.supervisor.kill(N3);
        self.wait_for("the clients to get their responses", |progress| progress.responses.len() == client_count)?;
        self.wait_for("n1 and n2 to learn the chosen value", |progress| {
            [N1, N2].iter().all(|node| progress.learn_counts.contains_key(node))
        })?;
        for (client_index, output) in &self.tally.progress.responses {
            let client_number = client_index + 1;
            let node = proposer_for(*client_index);
            self.screen.print_line(&format!("  client {client_number} gets a response from {node}: {output}"))?;
        }

        self.screen.print_heading(
            "n3 is restarted from its disk",
            "n3 wrote its promise to disk before sending it, so it still keeps that promise. A client now\n   \
             asks each node which value is chosen.",
        )?;
        self.start_nodes(&[N3])?;
        let learned_before_restart = self.learn_from([N1, N2, N3])?;

        self.screen.print_heading(
            "All nodes are stopped and restarted from disk",
            "No node has stored which value was chosen, but a majority of them have stored their votes. Any\n   \
             node can therefore recover the value by asking a majority. n3 goes first.",
        )?;
        // `stop` returns the nodes that didn't stop in time.
        if let Some(node) = self.supervisor.stop().killed.first() {
            bail!("timed out waiting for {node} to stop");
        }
        self.start_nodes(&NODES)?;
        let learned_after_restart = self.learn_from([N3, N1, N2])?;
        Ok(self.tally.check(values, &learned_before_restart, &learned_after_restart))
    }

    /// Starts `nodes` and waits until they are ready, retrying if one of their ports is taken. If all nodes are
    /// starting, each attempt uses new ports. A single node must keep its address, because the others expect it there.
    fn start_nodes(&mut self, nodes: &[NodeId]) -> anyhow::Result<()> {
        for _ in 0..MAX_START_ATTEMPTS {
            if nodes == NODES {
                self.supervisor.cluster.addresses = free_addresses(NODES.into_iter().collect())?;
            }
            for &node in nodes {
                let process = self.supervisor.start(node)?;
                self.error_logs.remove(&node);
                self.tally.record_start(node, process);
            }

            if has_started(self.wait_until_ready(nodes))? {
                return Ok(());
            }
            for &node in nodes {
                self.supervisor.kill(node);
            }
        }

        match nodes {
            [node] => bail!("cannot restart {node}: another program is using its port\n{RUN_AGAIN_HELP}"),
            _ => bail!(
                "cannot start the nodes: a port on 127.0.0.1 was already in use in all {MAX_START_ATTEMPTS} attempts"
            ),
        }
    }

    /// Waits until `nodes` have replayed their records from disk and all nodes are connected to each other.
    fn wait_until_ready(&mut self, nodes: &[NodeId]) -> anyhow::Result<()> {
        for &node in nodes {
            self.wait_for(&format!("{node} to be ready"), |progress| progress.ready.contains_key(&node))?;
            let address = self.supervisor.cluster.addresses[&node];
            let recovery_note = match self.tally.progress.ready[&node] {
                0 => "no records on disk yet".into(),
                records => format!("{} replayed from disk", counted(records, "record")),
            };
            self.screen.print_line(&format!("  {node} at {address}, {recovery_note}"))?;
        }

        // Each node opens a connection to every other node.
        let expected_links = NODES.len() * (NODES.len() - 1);
        self.wait_for("the nodes to connect to each other", |progress| progress.links.len() == expected_links)
    }

    /// Asks each node in turn which value is chosen, and returns their responses.
    fn learn_from(&mut self, nodes: [NodeId; 3]) -> anyhow::Result<Vec<Decree>> {
        let mut learned = Vec::new();
        for node in nodes {
            let report_count = |progress: &Progress| progress.learn_counts.get(&node).copied().unwrap_or(0);
            let earlier_reports = report_count(&self.tally.progress);
            self.supervisor.cluster.learn(node);

            // The node's response and its log message arrive separately. Wait for both, so that the log message, which
            // is the cause, appears on screen before the response.
            self.wait_for(&format!("{node} to report the chosen value"), |progress| {
                progress.learned.is_some() && report_count(progress) > earlier_reports
            })?;

            let value = self.tally.progress.learned.take().context("the node's response is missing")?;
            self.screen.print_line(&format!("  {node} reports that {:?} is chosen", value.to_string()))?;
            learned.push(value);
        }
        Ok(learned)
    }

    /// Prints and tallies events until `is_done` returns true. Fails on a timeout, on Ctrl-C, if a node exits
    /// unexpectedly, or if a client's request fails.
    fn wait_for(&mut self, description: &str, is_done: impl Fn(&Progress) -> bool) -> anyhow::Result<()> {
        let deadline = step_deadline();
        while !is_done(&self.tally.progress) {
            if Instant::now() >= deadline {
                bail!("timed out after {STEP_TIMEOUT:?} waiting for {description}");
            }
            self.poll().with_context(|| format!("the demo stopped while waiting for {description}"))?;
        }
        Ok(())
    }

    /// Handles all pending client responses and at most one node event.
    fn poll(&mut self) -> anyhow::Result<()> {
        for (client, response) in self.responses.try_iter() {
            self.tally.record_response(client, response.context("a client's request failed")?);
        }

        match self.supervisor.next_event(Instant::now() + POLL_INTERVAL)? {
            None | Some(Event::Ready { .. }) => {}
            Some(Event::Interrupted) => return Err(Interrupted.into()),
            // A line that isn't JSON.
            Some(Event::Printed { node, line: Value::String(line), .. }) => {
                let error_log = self.error_logs.entry(node).or_default();
                error_log.text += &(line + "\n");
            }
            // An error that states why the node has failed.
            Some(Event::Printed { node, line, .. }) if line.get("cause").is_some() => {
                let error_log = self.error_logs.entry(node).or_default();
                error_log.cause = Cause::in_line(&line);
                error_log.text.extend([line["message"].as_str().unwrap_or_default(), "\n"]);
            }
            // An ordinary event, such as a message that the node has sent.
            Some(Event::Printed { node, process, line }) => {
                self.screen.print_event(node, &line)?;
                self.tally.record_log_line(node, process, &line);
            }
            Some(Event::Ended { node, status }) => {
                let error_log = self.error_logs.remove(&node).unwrap_or_default();
                return Err(unexpected_exit(node, status, error_log.cause, &error_log.text));
            }
        }
        Ok(())
    }
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
const NODES: [NodeId; 3] = [N1, N2, N3];

const MAX_CLIENTS: usize = 16;
/// Enough input for one value of the maximum size, and a newline, for each client.
const MAX_STDIN_BYTES: u64 = (MAX_CLIENTS * (Decree::LIMIT + 1)) as u64;
/// The longest message delay that still lets every step meet its deadline.
const MAX_MESSAGE_DELAY: Duration = Duration::from_secs(2);
/// How many times to try starting nodes whose ports are taken.
const MAX_START_ATTEMPTS: usize = 10;
/// How often to check for client responses while no node events arrive.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
