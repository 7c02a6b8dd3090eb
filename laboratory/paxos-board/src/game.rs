//! The board of a cluster.

mod hint;
mod log;
mod members;
mod network;
mod requests;
mod time;

use paxos_messages::{Ballot, Slot};
use paxos_process::NodeId;
use paxos_sim::{Choice, Header, Invariant, Script, SlotVoters, World, write_path};
use paxos_trace::SpaceTime;

use crate::{
    Action, Board, Envelope, Evidence, Guide, Light, Member, Step, Timing, View,
    clock::{Clock, Stamp, without_stamp},
    cluster::{AnyChoice, Clients, Cluster, Executing, Nodes, Shown},
    evidence::{chosen, contradiction, question, says, two_are_chosen, unanswerable},
    kind::Kind,
    seen::{Decree, Messages, Seen},
    words::{last, names, shown, summary, until_synced},
};

/// A cluster, and what has happened in it.
#[derive(Clone)]
pub struct Game<V: Decree> {
    /// The head of the script, without the violation that it expects.
    head: String,
    protocol: String,
    kind: Kind,
    /// The invariants that are checked.
    judged: Vec<Invariant>,
    /// Whether the votes show which values are chosen.
    shows_chosen: bool,
    /// Whether the script has the option `members`. Then the page offers to change them.
    offers_changes: bool,
    /// See [`with_button`](Self::with_button).
    button: Option<(&'static str, &'static str, String)>,
    world: Box<dyn Cluster<V>>,
    seen: Seen<V>,
    /// The effects of the last command.
    effects: Vec<String>,
    /// For each command, the height of the drawing after it.
    ends: Vec<usize>,
    broken: Vec<Broken>,
    /// `None` until a command has a time.
    clock: Option<Clock>,
}

/// A violated invariant.
#[derive(Clone)]
struct Broken {
    name: &'static str,
    /// The position of the command that violated it.
    by: usize,
    /// Two facts that contradicted each other at that moment. Later, they may no longer do so: a value that a node has
    /// learned too early can still be chosen.
    facts: [Evidence; 2],
}

impl<V: Decree> Game<V> {
    /// Creates the board of `world`. `leads` returns the ballot in which a node believes that it leads. Without
    /// `executing`, the board executes the values that a node delivers.
    pub fn new<P: Shown<Decree = V>>(
        header: Header,
        kind: Kind,
        world: World<P>,
        leads: fn(&P) -> Option<Ballot>,
        clients: Option<Box<dyn Clients<P>>>,
        executing: Option<Executing<P>>,
    ) -> Self {
        let (voters, protocol) = (SlotVoters::of(&world), header.protocol.clone());
        let drawing = SpaceTime::with_voters(world.setting().quorums.members(), voters.clone(), kind.is_log());
        let mut seen = Seen::new(world.setting(), voters, kind, P::HAS_OWNERS, P::PROMISES_EACH_SLOT);
        if let Some(story) = &mut seen.story {
            story.nodes_execute = executing.is_some();
            story.has_leases = header.options.get("leases").is_some_and(|leases| *leases != 0);
        }
        let offers_changes = header.options.contains_key("members");
        // `apply` replays each command as a script of its own. Most commands do not violate the invariant that the
        // whole script expects to be violated.
        let head = write_path(&Header { expect: None, ..header }, "", world.clone(), &[]);
        let script = Script::parse(&head).expect("a generated header should parse");
        let judged: Vec<Invariant> = script.checkable(&kind.judged()).collect();
        let shows_chosen = judged.contains(&Invariant::OnlyChosenIsLearned);
        let (effects, ends, broken) = (Vec::new(), Vec::new(), Vec::new());
        Self {
            head,
            protocol,
            kind,
            judged,
            shows_chosen,
            offers_changes,
            button: None,
            world: Box::new(Nodes { world, leads, clients, executing, messages: Messages::new(drawing) }),
            seen,
            effects,
            ends,
            broken,
            clock: None,
        }
    }
}

impl<V: Decree> Board for Game<V> {
    fn apply(&mut self, command: &str) -> Result<(), String> {
        let script = Script::parse(&format!("{}\n{command}", self.head)).map_err(|error| error.what)?;
        if script.texts().1.len() != 1 {
            return Err("expected exactly one script command".to_owned());
        }
        let new_clock = Stamp::of(command).filter(|_| self.clock.is_none()).map(|_| self.clock().into_owned());
        self.seen.begin_command(self.ends.len() + 1);
        let (text, violated) = self.world.replay(&script, &self.judged, &mut self.seen)?;
        if let Some(story) = &mut self.seen.story {
            let leaders = self.seen.nodes.keys().filter(|node| self.world.leads(**node).is_some());
            story.end(leaders.copied().collect(), &self.seen.voters, self.seen.steps);
        }
        let below = text.lines().skip_while(|line| *line != command.trim()).skip(1);
        let is_known = |line: &&str| self.broken.iter().any(|it| **line == format!("    violates {}", it.name));
        self.effects = below.filter(|line| !is_known(line)).map(|line| line.trim().to_owned()).collect();
        self.ends.push(self.world.height_of_drawing());
        for invariant in violated {
            self.breaks(invariant.name(), |game| contradiction(game.world.history(), invariant, &game.seen));
        }
        // A vote counts as soon as it is on the disk, even if the node crashes before it sends the vote.
        if self.judged.contains(&Invariant::Agreement)
            && let Some(facts) = two_are_chosen(&self.seen)
        {
            self.breaks(Invariant::Agreement.name(), |_| facts.clone());
        }
        if let Some(why) = self.world.misfit() {
            self.breaks(LINEARIZABLE, |game| unanswerable(&why, &game.seen));
        }
        if let Some(clock) = self.clock.take().or(new_clock) {
            self.keep_time(clock, command);
        }
        Ok(())
    }

    fn view(&self) -> View {
        let chosen = self.shows_chosen.then(|| chosen(&self.seen, usize::MAX));
        let violated: Vec<&str> = self.broken.iter().map(|broken| broken.name).collect();
        // The clock soon makes more steps than a student can read, or a browser can draw quickly.
        let is_long = self.clock.is_some() && LONG < self.ends.len();
        View {
            question: chosen.as_ref().map(|chosen| question(&self.seen, chosen)),
            chosen,
            refused: self.seen.attempts.refused.iter().cloned().collect(),
            time: self.clock.as_ref().map(Clock::view),
            drawing: if is_long { String::new() } else { self.world.drawing(&violated) },
            ends: self.ends.clone(),
            ..self.present(if is_long { 4 * GLANCE } else { usize::MAX })
        }
    }

    fn glance(&self) -> View {
        let chosen = self.shows_chosen.then(|| chosen(&self.seen, GLANCE));
        View { chosen, time: Some(self.clock().view()), ..self.present(GLANCE) }
    }

    fn due(&self, timing: Timing, held: &[String]) -> Option<(u32, String)> {
        self.next_due(timing, held).map(|(command, stamp)| (stamp.at, format!("{command}{stamp}")))
    }

    fn effects(&self) -> &[String] {
        &self.effects
    }

    fn pending(&self, held: &[String]) -> Option<String> {
        let members = self.world.setting().quorums.members();
        let sync = members.iter().find(|node| self.world.obstacle(&Choice::Sync(*node)).is_none());
        sync.map(|node| format!("sync {node}")).or_else(|| {
            let is_free = |message: &Envelope| message.why_not.is_none() && !held.contains(&message.words());
            self.envelopes().into_iter().find(is_free).map(|message| format!("deliver {}", message.name))
        })
    }

    fn guide(&self, upcoming: Option<&str>, held: &[String]) -> Guide {
        let step = |command: &str, at| Step { command: self.named(command), text: "Next step".to_owned(), at };
        let next = match (upcoming, &self.clock) {
            (Some(command), _) => Some(step(without_stamp(command), None)),
            (None, Some(clock)) => self.next_due(clock.timing, held).map(|(due, stamp)| step(&due, Some(stamp.at))),
            (None, None) => self.pending(held).map(|command| step(&command, None)).or_else(|| self.idea()),
        };
        Guide { hint: self.hint(next.as_ref().map(|next| next.command.as_str()), held), next }
    }

    fn copy(&self) -> Box<dyn Board> {
        Box::new(self.clone())
    }
}

impl<V: Decree> Game<V> {
    /// The cluster as it is now, with at most the last `most` slots, records and calls.
    fn present(&self, most: usize) -> View {
        // If the acceptors can change, the votes do not show what is chosen.
        let sizes = if self.shows_chosen { format!(". {}", self.quorums()) } else { String::new() };
        View {
            protocol: self.protocol.clone(),
            about: self.kind.about() + &sizes,
            broken_rule: self.kind.broken_rule.map(str::to_owned),
            nodes: self.seen.nodes.keys().map(|node| self.member(*node, most)).collect(),
            table: Some(self.table(most)),
            client: self.client(most),
            reasons: self.seen.story.as_ref().map(|story| story.reasons.clone()).unwrap_or_default(),
            summary: summary(&self.effects),
            messages: self.envelopes(),
            links: self.links(),
            sides: self.sides(),
            invariants: self.lights(),
            cost: Some(self.seen.cost),
            cost_until_chosen: self.seen.cost_until_chosen,
            cost_until_learned: self.seen.cost_until_learned,
            moved: self.seen.moved.clone(),
            effects: self.effects.clone(),
            ..View::default()
        }
    }

    fn action(&self, command: String, choice: &AnyChoice) -> Action {
        Action { command, why_not: self.world.obstacle(choice) }
    }

    fn member(&self, id: NodeId, most: usize) -> Member {
        let (memory, known) = (self.world.memory(id), &self.seen.nodes[&id]);
        let within = |slot: &Slot| {
            if self.kind.is_log() { format!("{}: ", self.seen.voters.name(*slot)) } else { String::new() }
        };
        let promised = memory.promised.iter().map(|ballot| self.kind.ballot(*ballot));
        let promises = memory.promises.iter().map(|(at, ballot)| within(at) + &self.kind.ballot(*ballot));
        // When a slot is learned, a node no longer needs its promise and its vote for this slot.
        let is_over = |is_empty: bool| is_empty && self.kind.is_log() && !known.learned.is_empty();
        let old_promises =
            (self.seen.promises_each_slot && is_over(memory.promises.is_empty())).then_some("only in learned slots");
        let old_votes = is_over(memory.votes.is_empty()).then_some("only in learned slots");
        let end = if self.kind.is_log() { "" } else { until_synced(&known.disk) };
        let accepted = last(&memory.votes, most)
            .iter()
            .map(|(at, vote)| format!("{}{} in {}{end}", within(at), vote.value, self.kind.ballot(vote.ballot)));
        let installed = known.installed.iter().map(|upto| format!("below {upto}: a snapshot"));
        let learned = known.learned.iter().rev().take(most).rev().map(|(at, learned)| within(at) + learned);
        let action = |verb: &str, choice| self.action(format!("{verb} {id}"), &choice);
        let actions = if self.world.is_up(id) {
            let timers = self.world.timers(id).into_iter().enumerate();
            let fire = timers.map(|(nth, timer)| self.action(format!("fire {id} {timer}"), &Choice::Fire(id, nth)));
            // A write can reach the disk before the sync returns.
            let unsynced = self.world.unsynced(id);
            let keeping = self.action(format!("crash {id} keeping {unsynced}"), &Choice::CrashKeeping(id, unsynced));
            let keeping = (0 < unsynced).then_some(keeping);
            let usual = [action("sync", Choice::Sync(id)), action("crash", Choice::Crash(id))];
            usual.into_iter().chain(keeping).chain(fire).collect()
        } else {
            vec![action("restart", Choice::Restart(id)), action("lose", Choice::Lose(id))]
        };
        let text = self.text(id);
        Member {
            name: id.to_string(),
            up: self.world.is_up(id),
            leads: self.world.leads(id).map(|ballot| self.kind.ballot(ballot)),
            is_taking_over: self.world.leads(id).is_some()
                && self.seen.story.as_ref().is_some_and(|story| !story.serves(id)),
            is_text_wrong: self.seen.story.iter().zip(&text).any(|(story, text)| story.application.is_wrong(text)),
            text,
            role: self.role(id),
            promised: promised.chain(promises).chain(old_promises.map(str::to_owned)).collect(),
            accepted: accepted.chain(old_votes.map(str::to_owned)).collect(),
            learned: installed.chain(learned).collect(),
            disk: last(&known.disk, most).to_vec(),
            waiting: self
                .world
                .waiting(id)
                .iter()
                .map(|sent| format!("{} → {}", shown(&sent.message), names(sent.to).join(" ")))
                .collect(),
            requests: self.requests(id),
            actions,
        }
    }

    /// Records that an invariant is violated. `facts` are two facts that contradict each other.
    fn breaks(&mut self, name: &'static str, facts: impl Fn(&Self) -> [Evidence; 2]) {
        if self.broken.iter().all(|known| known.name != name) {
            self.broken.push(Broken { name, by: self.ends.len(), facts: facts(self) });
        }
    }

    fn lights(&self) -> Vec<Light> {
        let invariants =
            self.judged.iter().map(|it| (it.name(), says(*it, self.kind.is_log(), self.seen.promises_each_slot)));
        let answers = "Clients get the same responses as from a single store that executes one request at a time.";
        let answers = self.world.has_clients().then(|| (LINEARIZABLE, answers.to_owned()));
        invariants.chain(answers).map(|(name, says)| self.light(name, says)).collect()
    }

    fn light(&self, name: &str, says: String) -> Light {
        let broken = self.broken.iter().find(|broken| broken.name == name);
        Light {
            name: name.to_owned(),
            says,
            broken_by: broken.map(|broken| broken.by),
            facts: broken.map_or_else(Vec::new, |broken| broken.facts.to_vec()),
        }
    }
}

/// While the clock runs, the page shows this many slots.
const GLANCE: usize = 16;
/// A run with a clock and more commands than this has no drawing.
const LONG: usize = 1_000;

/// The name of the rule for the answers to clients.
pub const LINEARIZABLE: &str = "Linearizable";
