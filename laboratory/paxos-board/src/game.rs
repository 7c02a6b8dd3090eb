//! [`Game`], the [`Board`] for a cluster. It applies script commands to the simulated cluster, checks the invariants
//! after each one, and builds the [`View`] that the page draws.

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
    clock::{Clock, Timestamp, without_timestamp},
    cluster::{Clients, Cluster, ExecutionHooks, Playable, TypedCluster, UntypedChoice},
    evidence::{
        chosen_question, chosen_values, describe_invariant, find_two_chosen_values, linearizability_evidence,
        violation_evidence,
    },
    kind::Kind,
    observer::{Decree, MessageTracker, Observer},
    phrases::{display_text, last_n, node_names, summarise_effects, unsynced_suffix},
};

/// A simulated cluster that a student controls, together with the history of its run.
#[derive(Clone)]
pub struct Game<V: Decree> {
    /// The script's header, without its `expect` line.
    script_header: String,
    protocol: String,
    kind: Kind,
    checked_invariants: Vec<Invariant>,
    /// Whether the votes are enough to determine which values are chosen.
    votes_reveal_chosen: bool,
    /// Whether the page offers membership changes, which the script enables with the `members` option.
    offers_membership_changes: bool,
    extra_button: Option<ExtraButton>,
    cluster: Box<dyn Cluster<V>>,
    observer: Observer<V>,
    /// The effects of the last command.
    effects: Vec<String>,
    /// The height of the space-time diagram after each command.
    diagram_heights: Vec<usize>,
    violations: Vec<Violation>,
    /// The clock, or `None` until a command has a timestamp.
    clock: Option<Clock>,
}

/// A request button that was added by [`Game::with_button`].
#[derive(Clone)]
struct ExtraButton {
    name: &'static str,
    description: &'static str,
    arguments: String,
}

/// A violated invariant.
#[derive(Clone)]
struct Violation {
    name: &'static str,
    /// The script position of the command that caused the violation.
    position: usize,
    /// Two facts that contradicted each other at the time. They are stored because the contradiction may disappear
    /// later. For example, a value that a node learned too early can still become chosen.
    facts: [Evidence; 2],
}

impl<V: Decree> Game<V> {
    /// Creates a board for `world`.
    ///
    /// `leader_ballot` returns the ballot in which a node believes that it is the leader. If `execution_hooks` is
    /// `None`, the board itself executes the values that the nodes deliver.
    pub fn new<P: Playable<Decree = V>>(
        header: Header,
        kind: Kind,
        world: World<P>,
        leader_ballot: fn(&P) -> Option<Ballot>,
        clients: Option<Box<dyn Clients<P>>>,
        execution_hooks: Option<ExecutionHooks<P>>,
    ) -> Self {
        let voters = SlotVoters::of(&world);
        let protocol = header.protocol.clone();
        let diagram = SpaceTime::with_voters(world.setting().quorums.members(), voters.clone(), kind.has_slots());

        let mut observer = Observer::new(world.setting(), voters, kind, P::HAS_OWNERS, P::PROMISES_EACH_SLOT);
        if let Some(narrator) = &mut observer.narrator {
            let is_enabled = |option: &str| header.options.get(option).is_some_and(|value| *value != 0);
            narrator.nodes_execute = execution_hooks.is_some();
            narrator.has_leases = is_enabled("leases");
            narrator.has_receipts = is_enabled("receipts");
        }

        let offers_membership_changes = header.options.contains_key("members");

        // `apply` runs each command as a separate script with this header. The `expect` line has to go, because most
        // commands don't cause the violation that the script as a whole expects.
        let script_header = write_path(&Header { expect: None, ..header }, "", world.clone(), &[]);
        let script = Script::parse(&script_header).expect("a generated header should parse");
        let checked_invariants: Vec<Invariant> = script.checkable(&kind.applicable_invariants()).collect();
        let votes_reveal_chosen = checked_invariants.contains(&Invariant::OnlyChosenIsLearned);

        Self {
            script_header,
            protocol,
            kind,
            checked_invariants,
            votes_reveal_chosen,
            offers_membership_changes,
            extra_button: None,
            cluster: Box::new(TypedCluster {
                world,
                leader_ballot,
                clients,
                execution_hooks,
                message_tracker: MessageTracker::new(diagram),
            }),
            observer,
            effects: Vec::new(),
            diagram_heights: Vec::new(),
            violations: Vec::new(),
            clock: None,
        }
    }
}

impl<V: Decree> Board for Game<V> {
    fn apply(&mut self, command: &str) -> Result<(), String> {
        let script = Script::parse(&format!("{}\n{command}", self.script_header)).map_err(|error| error.what)?;
        let (_, commands) = script.texts();
        if commands.len() != 1 {
            return Err("expected exactly one script command".to_owned());
        }

        // The first command with a timestamp starts the clock, from the state before that command.
        let starts_clock = self.clock.is_none() && Timestamp::parse(command).is_some();
        let new_clock = starts_clock.then(|| self.clock_or_new().into_owned());

        self.observer.start_command(self.position() + 1);
        let (transcript, violated) = self.cluster.replay(&script, &self.checked_invariants, &mut self.observer)?;
        for node in self.cluster.setting().quorums.members() {
            if let Some(ballot) = self.cluster.leader_ballot(node) {
                self.observer.note_leader(node, ballot);
            }
        }
        if let Some(narrator) = &mut self.observer.narrator {
            let leaders = self.observer.nodes.keys().filter(|node| self.cluster.leader_ballot(**node).is_some());
            narrator.finish_command(leaders.copied().collect(), &self.observer.voters, self.observer.position);
        }

        // The transcript lists the command's effects below it. Leave out the violations that were reported earlier.
        let effect_lines = transcript.lines().skip_while(|line| *line != command.trim()).skip(1);
        let is_old_violation =
            |line: &&str| self.violations.iter().any(|violation| **line == format!("    violates {}", violation.name));
        self.effects = effect_lines.filter(|line| !is_old_violation(line)).map(|line| line.trim().to_owned()).collect();
        self.diagram_heights.push(self.cluster.diagram_height());

        self.record_violations(violated);

        if let Some(clock) = self.clock.take().or(new_clock) {
            self.update_clock(clock, command);
        }
        Ok(())
    }

    fn view(&self) -> View {
        let chosen = self.votes_reveal_chosen.then(|| chosen_values(&self.observer, usize::MAX));
        let violated: Vec<&str> = self.violations.iter().map(|violation| violation.name).collect();

        // A running clock soon produces more steps than a student can read, and the browser would be slow to draw them.
        let is_long = self.clock.is_some() && self.position() > MAX_DIAGRAM_COMMANDS;
        let limit = if is_long { 4 * MAX_GLANCE_SLOTS } else { usize::MAX };

        View {
            question: chosen.as_ref().map(|chosen| chosen_question(&self.observer, chosen)),
            chosen,
            events: self.observer.journal.events.clone(),
            time: self.clock.as_ref().map(Clock::view),
            drawing: if is_long { String::new() } else { self.cluster.diagram(&violated) },
            ends: self.diagram_heights.clone(),
            ..self.current_view(limit)
        }
    }

    fn glance(&self) -> View {
        let chosen = self.votes_reveal_chosen.then(|| chosen_values(&self.observer, MAX_GLANCE_SLOTS));
        View { chosen, time: Some(self.clock_or_new().view()), ..self.current_view(MAX_GLANCE_SLOTS) }
    }

    fn next_due(&self, timing: Timing, held: &[String]) -> Option<(u32, String)> {
        self.next_timed_command(timing, held)
            .map(|(command, timestamp)| (timestamp.time, format!("{command}{timestamp}")))
    }

    fn effects(&self) -> &[String] {
        &self.effects
    }

    fn next_pending(&self, held: &[String]) -> Option<String> {
        let members = self.cluster.setting().quorums.members();
        if let Some(node) = members.iter().find(|node| self.cluster.obstacle(&Choice::Sync(*node)).is_none()) {
            return Some(format!("sync {node}"));
        }

        let is_deliverable = |message: &Envelope| message.why_not.is_none() && !held.contains(&message.hold_key());
        self.envelopes().into_iter().find(is_deliverable).map(|message| format!("deliver {}", message.name))
    }

    fn guide(&self, upcoming: Option<&str>, held: &[String]) -> Guide {
        let step = |command: &str, time| Step {
            command: self.normalise_command(command),
            text: "Next step".to_owned(),
            at: time,
        };
        let next = match (upcoming, &self.clock) {
            (Some(command), _) => Some(step(without_timestamp(command), None)),
            (None, Some(clock)) => {
                let timed_command = self.next_timed_command(clock.timing, held);
                timed_command.map(|(command, timestamp)| step(&command, Some(timestamp.time)))
            }
            (None, None) => match self.next_pending(held) {
                Some(command) => Some(step(&command, None)),
                None => self.suggested_request(),
            },
        };

        let hint = self.hint(next.as_ref().map(|next| next.command.as_str()), held);
        Guide { next, hint }
    }

    fn clone_box(&self) -> Box<dyn Board> {
        Box::new(self.clone())
    }
}

impl<V: Decree> Game<V> {
    /// Returns the position in the script, which is the number of commands applied so far.
    const fn position(&self) -> usize {
        self.diagram_heights.len()
    }

    /// Builds the parts of the view that describe the current state, with at most the last `limit` slots, records and
    /// calls.
    fn current_view(&self, limit: usize) -> View {
        // If the acceptors can change, the votes don't reveal what is chosen, so don't describe the quorums either.
        let quorum_note =
            if self.votes_reveal_chosen { format!(". {}", self.describe_quorums()) } else { String::new() };

        View {
            protocol: self.protocol.clone(),
            about: self.kind.description() + &quorum_note,
            broken_rule: self.kind.broken_rule.map(str::to_owned),
            nodes: self.observer.nodes.keys().map(|node| self.member_view(*node, limit)).collect(),
            table: Some(self.table_view(limit)),
            client: self.client_view(limit),
            reasons: self.observer.narrator.as_ref().map(|narrator| narrator.reasons.clone()).unwrap_or_default(),
            summary: summarise_effects(&self.effects, &self.kind),
            messages: self.envelopes(),
            links: self.link_actions(),
            sides: self.side_views(),
            invariants: self.invariant_lights(),
            cost: Some(self.observer.cost),
            cost_until_chosen: self.observer.cost_until_chosen,
            cost_until_learned: self.observer.cost_until_learned,
            moved: self.observer.moved_messages.clone(),
            effects: self.effects.clone(),
            ..View::default()
        }
    }

    /// Pairs `command` with the reason, if any, why the corresponding `choice` is impossible now.
    fn action(&self, command: String, choice: &UntypedChoice) -> Action {
        Action { command, why_not: self.cluster.obstacle(choice) }
    }

    /// Describes one node for the page, with at most its last `limit` votes, learned values and records.
    fn member_view(&self, id: NodeId, limit: usize) -> Member {
        let memory = self.cluster.memory(id);
        let history = &self.observer.nodes[&id];
        let slot_prefix = |slot: &Slot| {
            if self.kind.has_slots() { format!("{}: ", self.observer.voters.name(*slot)) } else { String::new() }
        };

        let promised = memory.promised.iter().map(|ballot| self.kind.format_ballot(*ballot));
        let promises =
            memory.promises.iter().map(|(slot, ballot)| slot_prefix(slot) + &self.kind.format_ballot(*ballot));

        // Once a slot is learned, a node no longer needs to keep its promise or vote for that slot.
        let has_learned_slots = self.kind.has_slots() && !history.learned.is_empty();
        let has_dropped_promises = has_learned_slots && self.observer.promises_each_slot && memory.promises.is_empty();
        let has_dropped_votes = has_learned_slots && memory.votes.is_empty();
        let old_promises = has_dropped_promises.then_some("only in learned slots");
        let old_votes = has_dropped_votes.then_some("only in learned slots");

        let suffix = if self.kind.has_slots() { "" } else { unsynced_suffix(&history.disk) };
        let accepted = last_n(&memory.votes, limit).iter().map(|(slot, vote)| {
            format!("{}{} in {}{suffix}", slot_prefix(slot), vote.value, self.kind.format_ballot(vote.ballot))
        });
        let snapshot = history.snapshot_end.iter().map(|end_slot| format!("below {end_slot}: a snapshot"));
        let learned = history.learned.iter().rev().take(limit).rev().map(|(slot, value)| slot_prefix(slot) + value);

        let narrator = self.observer.narrator.as_ref();
        let leader_ballot = self.cluster.leader_ballot(id);
        let text = self.application_text(id);
        let is_text_wrong =
            narrator.zip(text.as_ref()).is_some_and(|(narrator, text)| narrator.application.is_incorrect(text));

        Member {
            name: id.to_string(),
            up: self.cluster.is_up(id),
            leads: leader_ballot.map(|ballot| self.kind.format_ballot(ballot)),
            is_taking_over: leader_ballot.is_some() && narrator.is_some_and(|narrator| !narrator.is_serving(id)),
            is_text_wrong,
            text,
            role: self.role(id),
            promised: promised.chain(promises).chain(old_promises.map(str::to_owned)).collect(),
            accepted: accepted.chain(old_votes.map(str::to_owned)).collect(),
            learned: snapshot.chain(learned).collect(),
            disk: last_n(&history.disk, limit).to_vec(),
            waiting: self.describe_unsent_messages(id),
            requests: self.requests(id),
            actions: self.node_actions(id),
        }
    }

    /// Returns the commands that the page offers for a node, other than requests.
    fn node_actions(&self, id: NodeId) -> Vec<Action> {
        let action = |verb: &str, choice| self.action(format!("{verb} {id}"), &choice);
        if !self.cluster.is_up(id) {
            return vec![action("restart", Choice::Restart(id)), action("lose", Choice::Lose(id))];
        }

        let mut actions = vec![action("sync", Choice::Sync(id)), action("crash", Choice::Crash(id))];

        // A write can reach the disk before the sync returns, so also offer a crash that keeps the unsynced records.
        let count = self.cluster.unsynced_count(id);
        if count > 0 {
            actions.push(self.action(format!("crash {id} keeping {count}"), &Choice::CrashKeeping(id, count)));
        }

        for (index, timer) in self.cluster.timers(id).iter().enumerate() {
            actions.push(self.action(format!("fire {id} {timer}"), &Choice::Fire(id, index)));
        }
        actions
    }

    fn describe_unsent_messages(&self, id: NodeId) -> Vec<String> {
        let unsent = self.cluster.awaiting_sync(id).into_iter();
        unsent
            .map(|outgoing| format!("{} → {}", display_text(&outgoing.message), node_names(outgoing.to).join(" ")))
            .collect()
    }

    /// Records the `violated` invariants that the simulator reported, and any violations that only the board detects.
    fn record_violations(&mut self, violated: Vec<Invariant>) {
        for invariant in violated {
            self.record_violation(invariant.name(), |game| {
                violation_evidence(game.cluster.history(), invariant, &game.observer)
            });
        }

        // Check agreement against the observer's votes too. A vote counts as soon as it is on disk, even if the node
        // crashes before sending it.
        if self.checked_invariants.contains(&Invariant::Agreement)
            && let Some(facts) = find_two_chosen_values(&self.observer)
        {
            self.record_violation(Invariant::Agreement.name(), |_| facts.clone());
        }

        if let Some(explanation) = self.cluster.linearizability_violation() {
            self.record_violation(LINEARIZABLE, |game| linearizability_evidence(&explanation, &game.observer));
        }
    }

    /// Records that the invariant called `name` is violated, unless that is already known. `find_facts` returns the two
    /// facts that contradict each other.
    fn record_violation(&mut self, name: &'static str, find_facts: impl Fn(&Self) -> [Evidence; 2]) {
        if self.violations.iter().all(|violation| violation.name != name) {
            self.violations.push(Violation { name, position: self.position(), facts: find_facts(self) });
        }
    }

    /// Returns the status light of each checked invariant, and one for linearizability if the cluster has clients.
    fn invariant_lights(&self) -> Vec<Light> {
        let invariants = self.checked_invariants.iter().map(|invariant| {
            (invariant.name(), describe_invariant(*invariant, &self.kind, self.observer.promises_each_slot))
        });
        let definition = "Clients get the same responses as from a single store that executes one request at a time.";
        let linearizability = self.cluster.has_clients().then(|| (LINEARIZABLE, definition.to_owned()));

        invariants.chain(linearizability).map(|(name, description)| self.invariant_light(name, description)).collect()
    }

    fn invariant_light(&self, name: &str, description: String) -> Light {
        let violation = self.violations.iter().find(|violation| violation.name == name);
        Light {
            name: name.to_owned(),
            says: description,
            broken_by: violation.map(|violation| violation.position),
            facts: violation.map_or_else(Vec::new, |violation| violation.facts.to_vec()),
        }
    }
}

/// The number of slots that the page shows while the clock is running (see [`Board::glance`]).
const MAX_GLANCE_SLOTS: usize = 16;
/// A timed run with more commands than this isn't drawn as a diagram.
const MAX_DIAGRAM_COMMANDS: usize = 1_000;

/// The name of the invariant that the clients' responses are linearizable.
pub const LINEARIZABLE: &str = "Linearizable";
