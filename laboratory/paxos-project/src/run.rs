//! One run. A `World` of `paxos-sim` has the nodes, their disks and the messages. This file gives each of its choices a
//! time.
//!
//! The module `timed` of `paxos-sim` draws all faults from one generator, and can leave out only whole kinds of them. A
//! student needs a run with two or three faults, so here each fault is a step of a [`Plan`], which the judge can
//! remove.
//!
//! - `steps.rs` carries out the steps of the plan, and checks the progress at the end.
//! - `network.rs` decides when a message arrives, and whether it is lost or repeated.
//! - `economy.rs` measures stage 5.
//! - `simulated.rs` is the process in the world.

mod economy;
mod network;
mod simulated;
mod steps;

use std::collections::BTreeMap;

use paxos_messages::{
    Bytes,
    multi::{Entry, Output, Request, Timer},
};
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Quorums;
use paxos_sim::{Choice, ChoiceOf, Happening, Packet, Setting, World};

use self::simulated::Simulated;
use crate::{
    Adapter, Design, Stage,
    bounds::{FLOOD, PENDING, RETRY, SYNC},
    clock::Clock,
    ledger::{Failure, Kind, Ledger, command},
    outcome::{self, Outcome},
    plan::Plan,
    pulse::Pulse,
    step::{Moment, random},
    story::{Story, What},
};

/// Carries out a plan of episodes.
pub(crate) fn run(design: Design, plan: &Plan, pulse: &Pulse, story: Story) -> Outcome {
    let mut run = Run::new(design, plan, pulse, story);
    let failure = run.finish().err();
    Outcome { nodes: run.nodes, failure, work: run.planned, hit: run.hit, story: run.story }
}

/// A run in progress. Times are milliseconds.
struct Run<'a> {
    plan: &'a Plan,
    pulse: &'a Pulse,
    world: World<Simulated>,
    nodes: NodeSet,
    ledger: Ledger,
    now: u64,
    /// The planned events, by their time and their number.
    agenda: BTreeMap<(u64, u64), Due>,
    /// The number of events that were planned. This is also a measure of the work.
    planned: u64,
    machines: BTreeMap<NodeId, Machine>,
    links: BTreeMap<(NodeId, NodeId), Link>,
    /// The node of each role, and the nodes that lead, with the latest one last.
    roles: Vec<NodeId>,
    leaders: Vec<NodeId>,
    /// The moments that the last event has reached.
    reached: Vec<Moment>,
    noise: [u64; 3],
    /// The numbers of the messages that the noise has hit.
    hit: Vec<u64>,
    /// The current second, and the number of effects in it.
    effects: (u64, u64),
    /// The messages between different nodes, and the bytes that were sent and stored.
    costs: (u64, u64),
    story: Story,
}

#[derive(Clone, Debug)]
enum Due {
    /// A message arrives. `cause` is the line of the story that has sent it.
    Arrive {
        packet: Packet<Bytes>,
        cause: Option<usize>,
        fate: Fate,
    },
    Fire(NodeId, Timer),
    Sync(NodeId),
    /// A client sends its command for the second, third or a later time.
    Retry {
        client: usize,
        attempt: usize,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Usual,
    Lost,
    Repeated,
    Late,
    /// The second arrival of a repeated message.
    Copy,
    /// It is lost with the crash of its sender.
    Crashed,
}

#[derive(Debug, Default)]
struct Machine {
    /// The place of each timer in the agenda, and the number of timers that were set.
    timers: BTreeMap<Timer, (u64, u64)>,
    set: u64,
    is_syncing: bool,
    /// The time of a sync, if the disk is slow.
    disk: Option<u64>,
    /// For each message that waits for the sync, the line of the story that has caused it.
    causes: BTreeMap<Bytes, Option<usize>>,
}

#[derive(Debug, Default)]
struct Link {
    sent: u64,
    /// The time at which the last message arrives, unless it has a fault.
    arrives: u64,
    is_cut: bool,
    /// The messages that wait, each with its number in the agenda. `None` if messages pass.
    held: Option<Vec<(u64, Due)>>,
}

/// What a choice has caused. A `Happening` only borrows its data.
enum Effect {
    Sent(Packet<Bytes>),
    Wrote(Bytes),
    Set(Timer),
    Told(Output<crate::Command>),
}

impl<'a> Run<'a> {
    fn new(design: Design, plan: &'a Plan, pulse: &'a Pulse, story: Story) -> Self {
        let (nodes, _) = plan.unfold();
        let setting = Setting::new(Quorums::majority(nodes).expect("a plan has nodes"));
        let mut roles: Vec<NodeId> = nodes.iter().collect();
        roles.sort_by_key(|node| random(&[plan.seed, node.0.into(), 0]));
        Self {
            plan,
            pulse,
            world: World::new(setting, |id| Simulated { adapter: Adapter::new(design, id, nodes), is_first: true }),
            nodes,
            ledger: Ledger::new(Clock::Milliseconds),
            now: 0,
            agenda: BTreeMap::new(),
            planned: 0,
            machines: BTreeMap::new(),
            links: BTreeMap::new(),
            roles,
            leaders: Vec::new(),
            reached: Vec::new(),
            noise: [0; 3],
            hit: Vec::new(),
            effects: (0, 0),
            costs: (0, 0),
            story,
        }
    }

    /// Continues until `is_done`, but at most for this time. Returns whether it is done.
    fn until(&mut self, time: u64, is_done: impl Fn(&Self) -> bool) -> Result<bool, Failure> {
        let end = self.now + time;
        while !is_done(self) {
            let Some(next) = self.agenda.first_entry().filter(|next| next.key().0 <= end) else {
                self.now = end;
                return Ok(false);
            };
            let ((at, number), due) = next.remove_entry();
            self.now = at;
            self.reached.clear();
            self.happen(number, due)?;
        }
        Ok(true)
    }

    fn happen(&mut self, number: u64, due: Due) -> Result<(), Failure> {
        match due {
            Due::Arrive { packet, cause, fate } => self.arrive(number, packet, cause, fate),
            Due::Fire(node, timer) => self.fire(node, timer),
            Due::Sync(node) => {
                self.machine(node).is_syncing = false;
                let line = self.story.add(self.now, node, None, || What::Synced);
                self.choose(node, &Choice::Sync(node), line)
            }
            Due::Retry { client, .. } if self.ledger.clients[client].answer.is_some() => Ok(()),
            Due::Retry { client, attempt } => {
                // A leader without a majority gives each copy a slot, so the client waits longer and longer.
                self.enter(RETRY << (attempt + 1).min(3), Due::Retry { client, attempt: attempt + 1 });
                // An old leader may not know that it is replaced, so the client tries each node that leads.
                let leader = self.leaders.iter().rev().cycle().nth(attempt);
                leader.copied().map_or(Ok(()), |leader| self.ask(leader, client))
            }
        }
    }

    /// Fires a timer, unless the node has cancelled it.
    fn fire(&mut self, node: NodeId, timer: Timer) -> Result<(), Failure> {
        if !self.world.timers(node).contains(&timer) {
            return Ok(());
        }
        let line = self.story.add(self.now, node, None, || What::Fired(self.world.process(node).adapter.name(timer)));
        self.choose(node, &Choice::Fire(node, timer), line)
    }

    /// A new client sends its command.
    fn begin_client(&mut self, node: NodeId) -> Result<(), Failure> {
        let client = self.ledger.clients.len();
        self.ledger.clients.push(Default::default());
        self.enter(RETRY, Due::Retry { client, attempt: 0 });
        self.ask(node, client)
    }

    fn ask(&mut self, node: NodeId, client: usize) -> Result<(), Failure> {
        if !self.world.is_up(node) || !self.ledger.ask(node, client, self.now) {
            return Ok(());
        }
        let line = self.story.add(self.now, node, None, || What::Asked(command(client)));
        self.choose(node, &Choice::Request(node, Request::Propose(command(client))), line)
    }

    /// Applies a choice that runs `node`, and plans what follows from it. `line` tells the choice.
    fn choose(&mut self, node: NodeId, choice: &ChoiceOf<Simulated>, line: Option<usize>) -> Result<(), Failure> {
        let mut effects = Vec::new();
        let mut watch = |happening: Happening<'_, Simulated>| match happening {
            Happening::Sent(packet) => effects.push(Effect::Sent(packet.clone())),
            Happening::Wrote(_, record) => effects.push(Effect::Wrote(record.clone())),
            Happening::TimerSet(_, timer) => effects.push(Effect::Set(timer)),
            Happening::Told(_, output) => effects.push(Effect::Told(output.clone())),
            _ => {}
        };
        let waited = if self.story.is_recorded() { self.world.waiting(node).count() } else { usize::MAX };
        outcome::of_step(self.pulse, node, || self.world.apply(choice, &mut watch))?;
        let second = self.now / 1_000;
        self.effects = (second, effects.len() as u64 + if self.effects.0 == second { self.effects.1 } else { 0 });
        if FLOOD < self.effects.1 {
            let mistake = format!("the nodes produced more than {FLOOD} messages, records and timers in one second");
            return Err(Failure::new(Kind::Flood, mistake, NO_TIME));
        }
        if PENDING < self.agenda.len() as u64 {
            let mistake = format!("more than {PENDING} messages and timers are pending at once");
            return Err(Failure::new(Kind::Flood, mistake, NO_TIME));
        }
        effects.into_iter().try_for_each(|effect| self.follow(node, effect, line))?;
        let waiting: Vec<_> = self.world.waiting(node).skip(waited).map(|sent| (sent.message.clone(), line)).collect();
        if self.world.has_unsynced(node) {
            self.machine(node).causes.extend(waiting);
        } else {
            self.machine(node).causes.clear();
        }
        Ok(())
    }

    fn follow(&mut self, node: NodeId, effect: Effect, line: Option<usize>) -> Result<(), Failure> {
        match effect {
            Effect::Sent(packet) => self.send(packet, line),
            Effect::Wrote(record) => {
                self.costs.1 += record.len() as u64;
                self.reached.push(Moment::Written);
                self.story.add(self.now, node, line, || What::Wrote(record));
                let machine = self.machine(node);
                if !std::mem::replace(&mut machine.is_syncing, true) {
                    let time = machine.disk.unwrap_or(SYNC);
                    self.enter(time, Due::Sync(node));
                }
            }
            Effect::Set(timer) => {
                let length = Adapter::length(timer).expect("a timer of the adapter");
                let [shortest, longest] = [length.start(), length.end()].map(|time| time.as_millis() as u64);
                self.machine(node).set += 1;
                let more = random(&[self.plan.seed, node.0.into(), self.machine(node).set]) % (longest - shortest + 1);
                // Stage 1 needs no fail-over, so one node gets a head start in the first election.
                let is_first = self.plan.stage == Stage::Agree && self.now == 0;
                let first = is_first.then(|| if node == self.roles[0] { shortest } else { longest });
                let place = self.enter(first.unwrap_or(shortest + more), Due::Fire(node, timer));
                self.machine(node).timers.insert(timer, place).map(|earlier| self.agenda.remove(&earlier));
            }
            Effect::Told(Output::Chosen { value: Entry::Command(command), .. }) => {
                let line = self.story.add(self.now, node, line, || What::Delivered(command.clone()));
                self.ledger.deliver((node, self.nodes), &command, (self.now, line))?;
            }
            Effect::Told(output) => {
                let leads = matches!(output, Output::Leads { .. });
                self.story.add(self.now, node, line, || What::Leads(leads));
                self.leaders.retain(|leader| *leader != node);
                self.leaders.extend(leads.then_some(node));
                self.reached.extend(leads.then_some(Moment::Elected));
            }
        }
        Ok(())
    }

    /// Plans an event after this time, and returns its place in the agenda.
    fn enter(&mut self, time: u64, due: Due) -> (u64, u64) {
        self.planned += 1;
        self.agenda.insert((self.now + time, self.planned), due);
        (self.now + time, self.planned)
    }

    fn machine(&mut self, node: NodeId) -> &mut Machine {
        self.machines.entry(node).or_default()
    }
}

const NO_TIME: &str = "The nodes must not flood the cluster, or no time is left for clients' commands.";
