//! The board of one node and its disk. A script is about a disk if its protocol is `store`.

use paxos_board::{Action, Board, Evidence, Guide, Light, Member, Record, Step, View, unsynced_suffix};
use paxos_mutants::{DiskEvent, Mutant, WrongDisk, split_disk_script};
use paxos_sim::Invariant;

/// A node whose disk can fail.
#[derive(Clone)]
pub(crate) struct OneDisk {
    mutant: Option<Mutant>,
    store: WrongDisk,
    /// The number of commands.
    steps: usize,
    effects: Vec<String>,
    /// The position of the last command after which the node has sent a promise or a vote.
    sent: usize,
    /// The position of the command after which the node had lost a promise or a vote.
    broken_by: Option<usize>,
}

impl OneDisk {
    /// Creates a node with an empty disk from the head of a script.
    pub(crate) fn new(head: &str) -> Result<Self, String> {
        let (lines, _) = split_disk_script(head).unwrap_or_default();
        let mutant = lines.iter().find_map(|line| line.strip_prefix("mutant "));
        let mutant = mutant.map(|name| name.trim().parse::<Mutant>()).transpose()?;
        if let Some(mutant) = mutant.filter(|mutant| mutant.protocol() != "store") {
            return Err(format!("{mutant} is a mutant of protocol {}, not store", mutant.protocol()));
        }
        Ok(Self { mutant, store: WrongDisk::new(mutant), steps: 0, effects: Vec::new(), sent: 0, broken_by: None })
    }

    fn member(&self) -> Member {
        let acceptor = self.store.node().map(|node| node.acceptor());
        let accepted = acceptor.and_then(|acceptor| acceptor.accepted());
        let disk: Vec<_> = self.store.records().into_iter().map(|(text, synced)| Record { text, synced }).collect();
        let accepted = accepted.map(|vote| format!("{} in {}{}", vote.value, vote.ballot, unsynced_suffix(&disk)));
        let promised = acceptor.and_then(|acceptor| acceptor.promised()).map(|ballot| ballot.to_string());
        let offered = COMMANDS.iter().filter(|command| (**command == "restart") == acceptor.is_none());
        let action = |command: &&str| {
            let is_possible = command.parse().is_ok_and(|happens: DiskEvent| self.store.is_possible(happens));
            Action { command: (*command).to_owned(), why_not: (!is_possible).then(|| NOT_NOW.to_owned()) }
        };
        Member {
            name: "n1".to_owned(),
            up: acceptor.is_some(),
            promised: promised.into_iter().collect(),
            accepted: accepted.into_iter().collect(),
            disk,
            actions: offered.map(action).collect(),
            ..Member::default()
        }
    }
}

impl Board for OneDisk {
    fn apply(&mut self, command: &str) -> Result<(), String> {
        let happens = command.parse::<DiskEvent>()?;
        if !self.store.is_possible(happens) {
            return Err(NOT_NOW.to_owned());
        }
        self.effects.clear();
        self.store.apply(happens, &mut |effect| self.effects.push(effect));
        self.steps += 1;
        if self
            .effects
            .iter()
            .any(|effect| ["says Promise", "says Accepted"].iter().any(|sent| effect.starts_with(sent)))
        {
            self.sent = self.steps;
        }
        if self.store.has_lost_data() {
            self.broken_by.get_or_insert(self.steps);
        }
        Ok(())
    }

    fn view(&self) -> View {
        let node = self.member();
        let fact = |at, text: &str| Evidence { text: text.to_owned(), nodes: vec![node.name.clone()], at };
        let facts = self.broken_by.map(|at| {
            [
                fact(self.sent, "n1 has sent a promise or a vote."),
                fact(at, "After restarting, n1 no longer remembers it."),
            ]
        });
        View {
            protocol: "store".to_owned(),
            about: "One node and its disk".to_owned(),
            broken_rule: self.mutant.map(|mutant| mutant.rule().to_owned()),
            invariants: vec![Light {
                name: Invariant::DurableBeforeVote.name().to_owned(),
                says: "After each restart, a node remembers every promise and vote that it has sent.".to_owned(),
                broken_by: self.broken_by,
                facts: facts.into_iter().flatten().collect(),
            }],
            nodes: vec![node],
            // The first word of an effect is its kind.
            effects: self.effects.iter().map(|effect| labelled(effect)).collect(),
            ends: vec![0; self.steps],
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
            _ if self.steps == 0 => {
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

fn labelled(effect: &str) -> String {
    if effect.starts_with("violates") { effect.to_owned() } else { format!("disk     {effect}") }
}

/// The commands that the page offers.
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
const NOT_NOW: &str = "the current state of the node and its disk doesn't allow this step";
