//! The board for a *disk script*, in which a student controls a single node and injects faults into its disk.
//!
//! A disk script has `protocol store` in its header. The only invariant is that a restarted node remembers every
//! promise and vote that it has sent.

use paxos_board::{Action, Board, Evidence, Guide, Light, Member, Record, Step, View, unsynced_suffix};
use paxos_mutants::{DiskEvent, Mutant, WrongDisk, split_disk_script};
use paxos_sim::Invariant;

/// A board with a single node whose disk can fail.
#[derive(Clone)]
pub(crate) struct DiskBoard {
    mutant: Option<Mutant>,
    /// The node and its simulated disk.
    disk: WrongDisk,
    /// The number of commands applied so far.
    command_count: usize,
    /// The effects of the last command.
    effects: Vec<String>,
    /// The position, counted from 1, of the last command that made the node send a promise or a vote.
    last_sent_at: usize,
    /// The position of the first command after which the node had forgotten a promise or a vote.
    violated_at: Option<usize>,
}

impl DiskBoard {
    /// Creates a node with an empty disk. If the script's header names a mutant (a deliberate bug), the node has that
    /// bug.
    pub(crate) fn new(header_text: &str) -> Result<Self, String> {
        let (header_lines, _) = split_disk_script(header_text).unwrap_or_default();

        let mutant_name = header_lines.iter().find_map(|line| line.strip_prefix("mutant "));
        let mutant = mutant_name.map(|name| name.trim().parse::<Mutant>()).transpose()?;
        if let Some(mutant) = mutant.filter(|mutant| mutant.protocol() != "store") {
            return Err(format!("{mutant} is a mutant of protocol {}, not store", mutant.protocol()));
        }

        Ok(Self {
            mutant,
            disk: WrongDisk::new(mutant),
            command_count: 0,
            effects: Vec::new(),
            last_sent_at: 0,
            violated_at: None,
        })
    }

    /// Describes the node for the page: its acceptor's state, its records and the commands that it offers.
    fn node_view(&self) -> Member {
        // There is no acceptor while the node is down.
        let acceptor = self.disk.node().map(|node| node.acceptor());
        let vote = acceptor.and_then(|acceptor| acceptor.accepted());

        let records: Vec<_> = self.disk.records().into_iter().map(|(text, synced)| Record { text, synced }).collect();
        let accepted = vote.map(|vote| format!("{} in {}{}", vote.value, vote.ballot, unsynced_suffix(&records)));
        let promised = acceptor.and_then(|acceptor| acceptor.promised()).map(|ballot| ballot.to_string());

        // A node that is down offers only `restart`, and a running node offers all the other commands.
        let is_down = acceptor.is_none();
        let commands = COMMANDS.iter().filter(|command| (**command == "restart") == is_down);
        let to_action = |command: &&str| {
            let is_possible = command.parse().is_ok_and(|event: DiskEvent| self.disk.is_possible(event));
            let why_not = if is_possible { None } else { Some(IMPOSSIBLE_STEP_ERROR.to_owned()) };
            Action { command: (*command).to_owned(), why_not }
        };

        Member {
            name: "n1".to_owned(),
            up: !is_down,
            promised: promised.into_iter().collect(),
            accepted: accepted.into_iter().collect(),
            disk: records,
            actions: commands.map(to_action).collect(),
            ..Member::default()
        }
    }
}

impl Board for DiskBoard {
    fn apply(&mut self, command: &str) -> Result<(), String> {
        let event = command.parse::<DiskEvent>()?;
        if !self.disk.is_possible(event) {
            return Err(IMPOSSIBLE_STEP_ERROR.to_owned());
        }

        self.effects.clear();
        self.disk.apply(event, &mut |effect| self.effects.push(effect));
        self.command_count += 1;

        let is_promise_or_vote =
            |effect: &String| ["says Promise", "says Accepted"].iter().any(|prefix| effect.starts_with(prefix));
        if self.effects.iter().any(is_promise_or_vote) {
            self.last_sent_at = self.command_count;
        }

        if self.disk.has_lost_data() {
            self.violated_at.get_or_insert(self.command_count);
        }
        Ok(())
    }

    fn view(&self) -> View {
        let node = self.node_view();

        // A violation is explained by two facts that contradict each other.
        let evidence = |at, text: &str| Evidence { text: text.to_owned(), nodes: vec![node.name.clone()], at };
        let facts = match self.violated_at {
            Some(violated_at) => vec![
                evidence(self.last_sent_at, "n1 has sent a promise or a vote."),
                evidence(violated_at, "After restarting, n1 no longer remembers it."),
            ],
            None => Vec::new(),
        };

        View {
            protocol: "store".to_owned(),
            about: "One node and its disk".to_owned(),
            broken_rule: self.mutant.map(|mutant| mutant.rule().to_owned()),
            invariants: vec![Light {
                name: Invariant::DurableBeforeVote.name().to_owned(),
                says: "After each restart, a node remembers every promise and vote that it has sent.".to_owned(),
                broken_by: self.violated_at,
                facts,
            }],
            nodes: vec![node],
            effects: self.effects.iter().map(|effect| with_kind_prefix(effect)).collect(),
            // This board has no diagram, so every command's effects end at height 0.
            ends: vec![0; self.command_count],
            ..View::default()
        }
    }

    fn effects(&self) -> &[String] {
        &self.effects
    }

    fn next_pending(&self, _: &[String]) -> Option<String> {
        None
    }

    fn guide(&self, upcoming: Option<&str>, _: &[String]) -> Guide {
        let next = upcoming.map(|command| Step { command: command.to_owned(), text: "Next step".to_owned(), at: None });
        let hint = match &next {
            _ if self.command_count == 0 => {
                "The node must remember what it has promised, even though its disk can fail. You decide what happens."
                    .to_owned()
            }
            Some(Step { command, .. }) => format!("The next step is “{command}”. You can also do something else."),
            None => "Decide what happens next.".to_owned(),
        };
        Guide { next, hint }
    }

    fn clone_box(&self) -> Box<dyn Board> {
        Box::new(self.clone())
    }
}

/// Prefixes an effect with `disk`, because the page takes the first word of an effect as its kind. A violation already
/// starts with its kind, `violates`.
fn with_kind_prefix(effect: &str) -> String {
    if effect.starts_with("violates") { effect.to_owned() } else { format!("disk     {effect}") }
}

/// The commands that the page offers, in the syntax of [`DiskEvent`].
const COMMANDS: [&str; 10] = [
    "prepare 1",
    "prepare 2",
    "accept 1 a",
    "accept 2 b",
    "compact",
    "fail",
    "stop",
    "power-cut",
    "damage 0",
    "restart",
];

const IMPOSSIBLE_STEP_ERROR: &str = "the current state of the node and its disk doesn't allow this step";
