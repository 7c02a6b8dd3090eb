//! Node processes, and a network between them. A seed selects which lines it loses, repeats, delays or cuts off.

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

#[derive(Default)]
struct Node {
    /// Its process, which is killed when it is dropped. It also ends by itself when its stdin is closed.
    process: Option<(ChildProcess, ChildStdin)>,
    starts: u64,
    is_ready: bool,
    /// The side of the network partition on which the node is.
    side: bool,
}

/// All nodes and their network.
pub(super) struct Rig {
    pub(super) rng: ChaCha8Rng,
    /// Selects the kills and the partitions. The number of messages differs from run to run, so these have their own
    /// random numbers.
    faults: ChaCha8Rng,
    /// The directory for data and logs.
    directory: PathBuf,
    mutant: Option<Mutant>,
    nodes: Vec<Node>,
    sender: Sender<String>,
    lines: Receiver<String>,
    /// The lines on their way, in the order of the times at which they are due.
    in_flight: VecDeque<(Instant, Line)>,
    /// Whether lines are lost, repeated and delayed.
    unreliable: bool,
    pub(super) counts: Counts,
}

/// The number of faults of each kind.
#[derive(Clone, Copy, Default)]
pub(super) struct Counts {
    pub(super) lost: usize,
    pub(super) repeated: usize,
    pub(super) kills: usize,
    pub(super) cuts: usize,
}

impl Rig {
    pub(super) fn new(count: u8, seed: u64, directory: PathBuf, mutant: Option<Mutant>) -> anyhow::Result<Self> {
        let (sender, lines) = mpsc::channel();
        let [rng, faults] = [(); 2].map(|()| ChaCha8Rng::seed_from_u64(seed));
        let nodes = (0..count).map(|_| Node::default()).collect();
        let (in_flight, counts) = (VecDeque::new(), Counts::default());
        let mut rig =
            Self { rng, faults, directory, mutant, nodes, sender, lines, in_flight, unreliable: true, counts };
        rig.start_all()?;
        Ok(rig)
    }

    /// Starts every node that does not run.
    pub(super) fn start_all(&mut self) -> anyhow::Result<()> {
        let down = |node: &usize| self.nodes[*node].process.is_none();
        (0..self.nodes.len()).filter(down).collect::<Vec<_>>().into_iter().try_for_each(|node| self.start(node))
    }

    fn start(&mut self, node: usize) -> anyhow::Result<()> {
        let log = self.directory.join(format!("{}.log", name(node)));
        let log = File::options().create(true).append(true).open(log).context("cannot create a log file")?;
        let mut command = Command::new(env::current_exe().context("cannot find the path of this program")?);
        command.args(["maelstrom", "--data"]).arg(&self.directory);
        command.args(self.mutant.iter().flat_map(|mutant| ["--mutant", mutant.name()]));
        let mut child = ChildProcess::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(log))?;
        let (stdin, stdout) = (child.take_stdin(), BufReader::new(child.take_output()));
        let sender = self.sender.clone();
        thread::spawn(move || stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        // The new process does not know which lines of clients the old one has received, so it would execute a repeated
        // request again.
        self.in_flight.retain(|(_, line)| line.dest != name(node) || index(&line.src).is_some());
        let names: Vec<_> = (0..self.nodes.len()).map(name).collect();
        let Node { side, starts, .. } = self.nodes[node];
        self.nodes[node] = Node { process: Some((child, stdin)), starts: starts + 1, is_ready: false, side };
        let body = json!({ "type": "init", "msg_id": starts + 1, "node_id": names[node], "node_ids": names });
        self.deliver(&Line { src: STARTER.into(), dest: name(node), body });
        Ok(())
    }

    pub(super) fn is_ready(&self) -> bool {
        self.nodes.iter().all(|node| node.is_ready)
    }

    /// Kills a random node with SIGKILL.
    pub(super) fn kill(&mut self) {
        let node = self.faults.random_range(0..self.nodes.len());
        self.counts.kills += usize::from(self.nodes[node].process.take().is_some());
    }

    /// Creates a random network partition. Sometimes all nodes are on one side.
    pub(super) fn cut(&mut self) {
        self.nodes.iter_mut().for_each(|node| node.side = self.faults.random());
        self.counts.cuts += usize::from(self.nodes.iter().any(|node| node.side != self.nodes[0].side));
    }

    /// Ends all faults, and starts all nodes. Returns the nodes that had ended by themselves.
    pub(super) fn heal(&mut self) -> anyhow::Result<Vec<String>> {
        self.nodes.iter_mut().for_each(|node| node.side = false);
        self.unreliable = false;
        let ended = self.ended();
        self.start_all()?;
        Ok(ended)
    }

    /// The nodes that have ended and were not killed.
    pub(super) fn ended(&mut self) -> Vec<String> {
        let mut ended = Vec::new();
        for (position, node) in self.nodes.iter_mut().enumerate() {
            if let Some(status) = node.process.as_mut().and_then(|(child, _)| child.ends_by(Instant::now())) {
                node.process = None;
                ended.push(format!("{} exited unexpectedly: {status}", name(position)));
            }
        }
        ended
    }

    /// Sends a line through the network, which can lose, repeat or delay it. It does not lose the lines of clients.
    pub(super) fn send(&mut self, line: Line) {
        let between = index(&line.src).zip(index(&line.dest));
        let is_cut = between.is_some_and(|(from, to)| self.nodes[from].side != self.nodes[to].side);
        if is_cut || (between.is_some() && self.strikes()) {
            self.counts.lost += 1;
            return;
        }
        let repeated = usize::from(self.strikes());
        self.counts.repeated += repeated;
        for _ in 0..=repeated {
            let most = if self.strikes() { 300 } else { 8 };
            let due = Instant::now() + Duration::from_millis(self.rng.random_range(0..=most));
            self.in_flight.insert(self.in_flight.partition_point(|(other, _)| *other <= due), (due, line.clone()));
        }
    }

    /// Whether the network does something wrong now.
    fn strikes(&mut self) -> bool {
        self.unreliable && self.rng.random_ratio(1, 20)
    }

    /// Lets the network deliver lines for a moment. Returns the lines for clients.
    pub(super) fn work(&mut self) -> Vec<Line> {
        let (now, mut for_clients) = (Instant::now(), Vec::new());
        while let Some((_, line)) = self.in_flight.pop_front_if(|(due, _)| *due <= now) {
            if index(&line.dest).is_some() { self.deliver(&line) } else { for_clients.push(line) }
        }
        let due = self.in_flight.front().map_or(TICK, |(due, _)| due.saturating_duration_since(now));
        let first = self.lines.recv_timeout(due.min(TICK));
        let texts: Vec<String> = first.into_iter().chain(self.lines.try_iter()).collect();
        // A killed node can leave an incomplete line.
        for line in texts.iter().filter_map(|text| serde_json::from_str::<Line>(text).ok()) {
            match index(&line.src) {
                Some(node) if line.dest == STARTER => {
                    self.nodes[node].is_ready |= line.body["in_reply_to"] == self.nodes[node].starts;
                }
                _ => self.send(line),
            }
        }
        for_clients
    }

    fn deliver(&mut self, line: &Line) {
        let node = index(&line.dest).and_then(|node| self.nodes.get_mut(node));
        if let Some((_, stdin)) = node.and_then(|node| node.process.as_mut()) {
            let _ = writeln!(stdin, "{}", json!(line)); // lines to a dead node are lost
        }
    }

    /// The name of a random node.
    pub(super) fn any(&mut self) -> String {
        name(self.rng.random_range(0..self.nodes.len()))
    }
}

fn name(node: usize) -> String {
    format!("n{node}")
}

/// The node with this name. `None` for a client.
fn index(name: &str) -> Option<usize> {
    name.strip_prefix('n')?.parse().ok()
}

/// The sender of `init`.
const STARTER: &str = "c0";
/// The maximum time that the network waits for an event.
const TICK: Duration = Duration::from_millis(5);
