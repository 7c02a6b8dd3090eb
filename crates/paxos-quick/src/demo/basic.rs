//! `paxos demo basic`: a cluster of real processes chooses a value, loses a node, and still knows the value after a
//! restart.
//!
//! This file has the steps of the demonstration. `cluster.rs` has the nodes and the clients, and `tally.rs` checks the
//! run. `screen.rs` prints it, and other demonstrations use that file too.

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

use super::{Interrupted, OutputDirectory, RUN_AGAIN, ended, is_started, screen::Screen};
use crate::{checks::counted, output::invalid};

mod cluster;
mod tally;

use cluster::{Answer, Cluster, STEP_TIMEOUT, asked_by, deadline};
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
    pub(crate) fn run(self) -> anyhow::Result<ExitCode> {
        let values = self.proposals().map_err(invalid)?;
        if SLOWEST < self.delay {
            return Err(invalid(format_args!("--delay must be at most {SLOWEST:?}")).into());
        }
        let events = Events::with_signals(false)?;
        let directory = OutputDirectory::new(self.data.as_deref(), "--data", "paxos-demo-", self.keep)?;
        let (answers, received) = channel();
        let cluster = Cluster {
            directory: directory.path().to_owned(),
            name: format!("demo-{}", std::process::id()),
            delay: self.delay,
            addresses: BTreeMap::new(),
            answers,
        };
        let mut run = Run {
            nodes: Supervisor::new(cluster, events)?,
            answers: received,
            errors: BTreeMap::new(),
            tally: Tally::new(),
            screen: Screen::new(self.quiet || self.json),
        };
        let verdict = run.all_steps(&values);
        drop(run); // all processes must have ended before their directory is removed
        let verdict = verdict?;
        let mut screen = Screen::new(false);
        if self.json {
            screen.line(&verdict.to_json().to_string())?;
        } else {
            verdict.show(&mut screen)?;
        }
        if let Some(kept) = directory.path_if_kept()
            && !self.json
        {
            screen.line(&format!("The nodes' data is kept in {}", kept.display()))?;
        }
        Ok(ExitCode::from(verdict.checks.code()))
    }

    /// The values that the clients propose.
    fn proposals(&self) -> Result<Vec<Decree>, String> {
        let stdin;
        let words: Vec<&str> = match &self.values[..] {
            [] => vec!["blue", "green"],
            [dash] if dash == "-" => {
                let text = read(io::stdin().lock(), STDIN);
                stdin = text.map_err(|error| format!("cannot read values from stdin: {error}"))?;
                lines(&stdin).map(|(_, line)| line).filter(|line| !line.is_empty()).collect()
            }
            values => values.iter().map(String::as_str).collect(),
        };
        if words.is_empty() || CLIENTS < words.len() {
            return Err(format!("expected 1 to {CLIENTS} values to propose, but got {}", words.len()));
        }
        words.into_iter().map(str::parse).collect()
    }
}

/// The running demonstration.
struct Run {
    nodes: Supervisor<Cluster>,
    answers: Receiver<Answer>,
    /// The lines of each node's log that are not events. If the node ends by itself, they contain the reason.
    errors: BTreeMap<NodeId, (Cause, String)>,
    tally: Tally,
    screen: Screen,
}

impl Run {
    fn all_steps(&mut self, values: &[Decree]) -> anyhow::Result<Verdict> {
        let clients = values.len();
        self.screen.heading(
            "Three nodes start",
            "Each node is a separate process with its own data directory. None of them has a special role.",
        )?;
        self.start(&NODES)?;

        let all_at_once =
            if clients == 1 { "A client proposes a value" } else { "Clients propose values at the same time" };
        self.screen.heading(
            all_at_once,
            "A proposer first asks for promises, and retries with a higher ballot if it is refused. If the\n   \
             promises report votes, it must propose the value of the highest-ballot vote instead of its own.\n   \
             Each message is shown with its phase, sender and receiver. b1.2 is n2's ballot in round 1.",
        )?;
        for (client, value) in values.iter().enumerate() {
            let (name, node) = (client + 1, asked_by(client));
            self.screen.line(&format!("  client {name} asks {node} to propose {:?}", value.to_string()))?;
        }
        self.nodes.cluster.propose(values);
        // After this, another node has received the promise of n3, and can count it in its quorum. So n3 must keep this
        // promise, although it is killed now.
        self.watch("a promise from n3", |progress| progress.promised_by.contains(&N3))?;

        self.screen.heading(
            "n3 is killed after making a promise",
            "The demo sends it SIGKILL. The other two nodes are a majority, so they can still choose a value.",
        )?;
        self.nodes.kill(N3);
        self.watch("the clients to get their responses", |progress| progress.answers.len() == clients)?;
        self.watch("n1 and n2 to learn the chosen value", |progress| {
            [N1, N2].iter().all(|node| progress.reports.contains_key(node))
        })?;
        for (client, output) in &self.tally.progress.answers {
            let (name, node) = (client + 1, asked_by(*client));
            self.screen.line(&format!("  client {name} gets a response from {node}: {output}"))?;
        }

        self.screen.heading(
            "n3 is restarted from its disk",
            "n3 wrote its promise to disk before sending it, so it still keeps that promise. A client now\n   \
             asks each node which value is chosen.",
        )?;
        self.start(&[N3])?;
        let learned = self.learn([N1, N2, N3])?;

        self.screen.heading(
            "All nodes are stopped and restarted from disk",
            "No node has stored which value was chosen, but a majority of them have stored their votes. Any\n   \
             node can therefore recover the value by asking a majority. n3 goes first.",
        )?;
        if let Some(node) = self.nodes.stop().first() {
            bail!("timed out waiting for {node} to stop");
        }
        self.start(&NODES)?;
        let relearned = self.learn([N3, N1, N2])?;
        Ok(self.tally.judge(values, &learned, &relearned))
    }

    /// Starts these nodes, and waits until they are ready. If another program uses one of their ports, tries again. All
    /// nodes together can use other ports, but a single node must keep its address, because the others expect it there.
    fn start(&mut self, nodes: &[NodeId]) -> anyhow::Result<()> {
        for _ in 0..ATTEMPTS {
            if nodes == NODES {
                self.nodes.cluster.addresses = free_addresses(NODES.into_iter().collect())?;
            }
            for &node in nodes {
                let process = self.nodes.start(node)?;
                self.errors.remove(&node);
                self.tally.started(node, process);
            }
            if is_started(self.ready(nodes))? {
                return Ok(());
            }
            nodes.iter().for_each(|node| self.nodes.kill(*node));
        }
        match nodes {
            [node] => bail!("cannot restart {node}: another program is using its port\n{RUN_AGAIN}"),
            _ => bail!("cannot start the nodes: a port on 127.0.0.1 was already in use in all {ATTEMPTS} attempts"),
        }
    }

    /// Waits until `nodes` have read their disks, and all nodes are connected with each other.
    fn ready(&mut self, nodes: &[NodeId]) -> anyhow::Result<()> {
        for &node in nodes {
            self.watch(&format!("{node} to be ready"), |progress| progress.ready.contains_key(&node))?;
            let address = self.nodes.cluster.addresses[&node];
            let memory = match self.tally.progress.ready[&node] {
                0 => "no records on disk yet".into(),
                records => format!("{} replayed from disk", counted(records, "record")),
            };
            self.screen.line(&format!("  {node} at {address}, {memory}"))?;
        }
        let links = NODES.len() * (NODES.len() - 1);
        self.watch("the nodes to connect to each other", |progress| progress.links.len() == links)
    }

    /// Asks the nodes what is chosen, one after the other.
    fn learn(&mut self, nodes: [NodeId; 3]) -> anyhow::Result<Vec<Decree>> {
        let mut learned = Vec::new();
        for node in nodes {
            let reports = |progress: &Progress| progress.reports.get(&node).copied().unwrap_or(0);
            let before = reports(&self.tally.progress);
            self.nodes.cluster.learn(node);
            // The answer of the node and its log message arrive separately. Wait for both, so that the screen shows the
            // log message, which is the cause, before the answer.
            self.watch(&format!("{node} to report the chosen value"), |progress| {
                progress.learned.is_some() && before < reports(progress)
            })?;
            let value = self.tally.progress.learned.take().context("the node's response is missing")?;
            self.screen.line(&format!("  {node} reports that {:?} is chosen", value.to_string()))?;
            learned.push(value);
        }
        Ok(learned)
    }

    /// Prints and counts all events until `enough` returns true. If the demonstration cannot continue, this is an
    /// error: a timeout, Ctrl-C, a node that ends by itself, or a client without an answer.
    fn watch(&mut self, what: &str, enough: impl Fn(&Progress) -> bool) -> anyhow::Result<()> {
        let deadline = deadline();
        while !enough(&self.tally.progress) {
            if deadline <= Instant::now() {
                bail!("timed out after {STEP_TIMEOUT:?} waiting for {what}");
            }
            self.next_event().with_context(|| format!("the demo stopped while waiting for {what}"))?;
        }
        Ok(())
    }

    /// Handles the answers to clients, and at most one event of the nodes.
    fn next_event(&mut self) -> anyhow::Result<()> {
        for (client, answer) in self.answers.try_iter() {
            self.tally.answered(client, answer.context("a client's request failed")?);
        }
        match self.nodes.next_event(Instant::now() + BETWEEN_LOOKS)? {
            None | Some(Event::Ready { .. }) => {}
            Some(Event::Interrupted) => return Err(Interrupted.into()),
            Some(Event::Printed { node, line: Value::String(line), .. }) => {
                self.errors.entry(node).or_default().1 += &(line + "\n");
            }
            Some(Event::Printed { node, line, .. }) if line.get("cause").is_some() => {
                let (cause, words) = self.errors.entry(node).or_default();
                *cause = Cause::in_line(&line);
                words.extend([line["message"].as_str().unwrap_or_default(), "\n"]);
            }
            Some(Event::Printed { node, process, line }) => {
                self.screen.event(node, &line)?;
                self.tally.logged(node, process, &line);
            }
            Some(Event::Ended { node, status }) => {
                let (cause, words) = self.errors.remove(&node).unwrap_or_default();
                return Err(ended(node, status, cause, &words));
            }
        }
        Ok(())
    }
}

const N1: NodeId = NodeId(1);
const N2: NodeId = NodeId(2);
const N3: NodeId = NodeId(3);
/// The nodes of the demonstration.
const NODES: [NodeId; 3] = [N1, N2, N3];
/// The maximum number of clients.
const CLIENTS: usize = 16;
/// The maximum number of bytes that are read from stdin.
const STDIN: u64 = (CLIENTS * (Decree::LIMIT + 1)) as u64;
/// The longest message delay with which every step can meet its deadline.
const SLOWEST: Duration = Duration::from_secs(2);
/// How many times to try a start if ports are taken.
const ATTEMPTS: usize = 10;
/// The longest pause between two checks for answers to clients.
const BETWEEN_LOOKS: Duration = Duration::from_millis(20);
