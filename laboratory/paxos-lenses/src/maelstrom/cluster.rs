//! The node processes of `paxos maelstrom --drive`, and the unreliable network between them.
//!
//! As in Maelstrom, each node reads messages from stdin and writes them to stdout, one [`Line`] of JSON each. This
//! module routes the messages, and uses a seeded generator to lose, duplicate and delay them, partition the network and
//! kill nodes.

use std::{
    collections::VecDeque,
    env,
    fs::File,
    io::{BufRead as _, BufReader, Write as _},
    path::PathBuf,
    process::{ChildStdin, Command, Stdio},
    sync::mpsc::{self, Receiver, Sender},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use paxos_quick::flags::names::Mutant;
use paxos_server::cluster::ChildProcess;
use paxos_torture::maelstrom::Line;
use rand::RngExt as _;
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng as _};
use serde_json::json;

/// A node of the cluster, which may be running or down.
#[derive(Default)]
struct Node {
    /// The running process and its stdin. The process is killed when dropped, and also exits if its stdin is closed.
    process: Option<(ChildProcess, ChildStdin)>,
    /// How often the node has been started, which is also the message ID of its latest `init` request.
    start_count: u64,
    /// Whether the node has replied to its latest `init` request.
    is_ready: bool,
    /// The node's side of the partition. Two nodes can communicate only if their values are equal.
    partition_side: bool,
}

/// The node processes and the network that connects them to each other and to the clients.
pub(super) struct Cluster {
    /// The generator for message faults, client requests and the intervals between faults.
    pub(super) rng: ChaCha8Rng,
    /// A separate generator for kills and partitions. It keeps them independent of the number of messages, which varies
    /// from run to run.
    fault_rng: ChaCha8Rng,
    /// The directory for the nodes' data and logs.
    directory: PathBuf,
    /// The deliberately broken version of the service that the nodes run, if any.
    mutant: Option<Mutant>,
    nodes: Vec<Node>,
    /// A thread for each process forwards its stdout through this channel, line by line.
    output_sender: Sender<String>,
    output_receiver: Receiver<String>,
    /// The messages in flight and their delivery times, earliest first.
    in_flight: VecDeque<(Instant, Line)>,
    /// Whether messages are currently being lost, duplicated and delayed.
    is_unreliable: bool,
    pub(super) fault_counts: FaultCounts,
}

/// The number of injected faults of each kind.
#[derive(Clone, Copy, Default)]
pub(super) struct FaultCounts {
    pub(super) lost: usize,
    pub(super) duplicated: usize,
    pub(super) kills: usize,
    pub(super) partitions: usize,
}

impl Cluster {
    /// Creates a cluster and starts all its nodes.
    pub(super) fn new(node_count: u8, seed: u64, directory: PathBuf, mutant: Option<Mutant>) -> anyhow::Result<Self> {
        let (output_sender, output_receiver) = mpsc::channel();
        let rng = ChaCha8Rng::seed_from_u64(seed);
        let fault_rng = ChaCha8Rng::seed_from_u64(seed);
        let nodes = (0..node_count).map(|_| Node::default()).collect();
        let in_flight = VecDeque::new();
        let fault_counts = FaultCounts::default();

        let mut cluster = Self {
            rng,
            fault_rng,
            directory,
            mutant,
            nodes,
            output_sender,
            output_receiver,
            in_flight,
            is_unreliable: true,
            fault_counts,
        };
        cluster.start_all()?;
        Ok(cluster)
    }

    /// Starts every node that isn't running.
    pub(super) fn start_all(&mut self) -> anyhow::Result<()> {
        for index in 0..self.nodes.len() {
            if self.nodes[index].process.is_none() {
                self.start(index)?;
            }
        }
        Ok(())
    }

    /// Runs this program as the given node's process, and sends it Maelstrom's `init` request.
    fn start(&mut self, index: usize) -> anyhow::Result<()> {
        let log_path = self.directory.join(format!("{}.log", node_name(index)));
        let log_file = File::options().create(true).append(true).open(log_path).context("cannot create a log file")?;

        let mut command = Command::new(env::current_exe().context("cannot find the path of this program")?);
        command.args(["maelstrom", "--data"]).arg(&self.directory);
        if self.nodes[index].start_count == 0 {
            command.arg("--new-cluster");
        }
        command.args(self.mutant.iter().flat_map(|mutant| ["--mutant", mutant.name()]));
        let mut child = ChildProcess::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log_file))?;

        let stdin = child.take_stdin();
        let stdout = BufReader::new(child.take_output());
        let sender = self.output_sender.clone();
        thread::spawn(move || stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));

        // Discard the client requests in flight to this node. The new process doesn't know which ones its predecessor
        // received, so it would execute a duplicate a second time.
        self.in_flight.retain(|(_, line)| {
            let is_from_client = node_index(&line.src).is_none();
            !(is_from_client && line.dest == node_name(index))
        });

        let partition_side = self.nodes[index].partition_side;
        let start_count = self.nodes[index].start_count + 1;
        self.nodes[index] = Node { process: Some((child, stdin)), start_count, is_ready: false, partition_side };

        let names: Vec<_> = (0..self.nodes.len()).map(node_name).collect();
        let body = json!({ "type": "init", "msg_id": start_count, "node_id": names[index], "node_ids": names });
        self.deliver(&Line { src: INIT_CLIENT.into(), dest: node_name(index), body });
        Ok(())
    }

    /// Whether every node has replied to its latest `init` request.
    pub(super) fn is_ready(&self) -> bool {
        self.nodes.iter().all(|node| node.is_ready)
    }

    /// Kills a random node with SIGKILL.
    pub(super) fn kill_random_node(&mut self) {
        let index = self.fault_rng.random_range(0..self.nodes.len());
        if self.nodes[index].process.take().is_some() {
            self.fault_counts.kills += 1;
        }
    }

    /// Partitions the network by assigning each node to a random side. Sometimes all nodes end up on the same side.
    pub(super) fn partition(&mut self) {
        for node in &mut self.nodes {
            node.partition_side = self.fault_rng.random();
        }
        let is_split = self.nodes.iter().any(|node| node.partition_side != self.nodes[0].partition_side);
        self.fault_counts.partitions += usize::from(is_split);
    }

    /// Ends all faults and restarts the nodes that are down. Returns an error message for each node that exited
    /// unexpectedly.
    pub(super) fn heal(&mut self) -> anyhow::Result<Vec<String>> {
        for node in &mut self.nodes {
            node.partition_side = false;
        }
        self.is_unreliable = false;

        let exits = self.collect_unexpected_exits();
        self.start_all()?;
        Ok(exits)
    }

    /// Marks the nodes that have exited without being killed as down, and returns an error message for each.
    pub(super) fn collect_unexpected_exits(&mut self) -> Vec<String> {
        let mut exits = Vec::new();
        for (index, node) in self.nodes.iter_mut().enumerate() {
            if let Some(status) = node.process.as_mut().and_then(|(child, _)| child.wait_until(Instant::now())) {
                node.process = None;
                exits.push(format!("{} exited unexpectedly: {status}", node_name(index)));
            }
        }
        exits
    }

    /// Sends a message through the network, which may lose, duplicate or delay it. Messages to and from clients are
    /// never lost.
    pub(super) fn send(&mut self, line: Line) {
        let node_pair = node_index(&line.src).zip(node_index(&line.dest));
        let is_partitioned =
            node_pair.is_some_and(|(from, to)| self.nodes[from].partition_side != self.nodes[to].partition_side);
        if is_partitioned || (node_pair.is_some() && self.should_inject_fault()) {
            self.fault_counts.lost += 1;
            return;
        }

        let duplicates = usize::from(self.should_inject_fault());
        self.fault_counts.duplicated += duplicates;
        for _ in 0..=duplicates {
            let max_delay_ms = if self.should_inject_fault() { MAX_FAULTY_DELAY_MS } else { MAX_NORMAL_DELAY_MS };
            let deliver_at = Instant::now() + Duration::from_millis(self.rng.random_range(0..=max_delay_ms));
            let index = self.in_flight.partition_point(|(other_time, _)| *other_time <= deliver_at);
            self.in_flight.insert(index, (deliver_at, line.clone()));
        }
    }

    /// Decides whether to inject a message fault, with a probability of 5% while the network is unreliable.
    fn should_inject_fault(&mut self) -> bool {
        self.is_unreliable && self.rng.random_ratio(1, 20)
    }

    /// Delivers the messages that are due, then waits briefly for the nodes' output and sends it through the network.
    /// Returns the due messages that are addressed to clients.
    pub(super) fn poll(&mut self) -> Vec<Line> {
        let now = Instant::now();
        let mut client_responses = Vec::new();
        while let Some((_, line)) = self.in_flight.pop_front_if(|(deliver_at, _)| *deliver_at <= now) {
            if node_index(&line.dest).is_some() {
                self.deliver(&line);
            } else {
                client_responses.push(line);
            }
        }

        let until_next_delivery =
            self.in_flight.front().map_or(POLL_TIMEOUT, |(deliver_at, _)| deliver_at.saturating_duration_since(now));
        let first_line = self.output_receiver.recv_timeout(until_next_delivery.min(POLL_TIMEOUT));
        let output: Vec<String> = first_line.into_iter().chain(self.output_receiver.try_iter()).collect();

        // Skip lines that don't parse, because a killed node can leave an incomplete one.
        for line in output.iter().filter_map(|text| serde_json::from_str::<Line>(text).ok()) {
            match node_index(&line.src) {
                Some(index) if line.dest == INIT_CLIENT => {
                    self.nodes[index].is_ready |= line.body["in_reply_to"] == self.nodes[index].start_count;
                }
                _ => self.send(line),
            }
        }
        client_responses
    }

    /// Writes a message to its recipient's stdin.
    fn deliver(&mut self, line: &Line) {
        let recipient = node_index(&line.dest).and_then(|index| self.nodes.get_mut(index));
        if let Some(Node { process: Some((_, stdin)), .. }) = recipient {
            let _ = writeln!(stdin, "{}", json!(line)); // messages to a dead node are lost
        }
    }

    pub(super) fn random_node_name(&mut self) -> String {
        node_name(self.rng.random_range(0..self.nodes.len()))
    }
}

fn node_name(index: usize) -> String {
    format!("n{index}")
}

/// Returns the index of the node with this name, or `None` if the name is a client's.
fn node_index(name: &str) -> Option<usize> {
    name.strip_prefix('n')?.parse().ok()
}

/// The client name from which `init` requests are sent.
const INIT_CLIENT: &str = "c0";
/// The longest that [`Cluster::poll`] waits for output.
const POLL_TIMEOUT: Duration = Duration::from_millis(5);
const MAX_NORMAL_DELAY_MS: u64 = 8;
const MAX_FAULTY_DELAY_MS: u64 = 300;
