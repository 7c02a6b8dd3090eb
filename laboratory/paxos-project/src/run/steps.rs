//! The steps of a plan, and the end of a run.

use paxos_process::{NodeId, NodeSet};
use paxos_sim::Choice;

use super::{Due, Fate, Link, Run};
use crate::{
    Stage,
    bounds::{PROGRESS, SYNC},
    faults,
    ledger::{Failure, Kind, command, names},
    plan::Method,
    step::{Lost, Moment, Role, Roles, Step, random},
    story::What,
};

impl Run<'_> {
    /// Starts the nodes, and runs the whole plan.
    pub(super) fn finish(&mut self) -> Result<(), Failure> {
        for node in self.nodes {
            self.world.apply(&Choice::Crash(node), &mut ());
        }
        for node in self.nodes {
            let line = self.story.add(0, node, None, || What::Started(false));
            self.choose(node, &Choice::Restart(node), line)?;
        }
        if self.plan.stage == Stage::Economy {
            return self.measure();
        }
        self.plan.unfold().1.into_iter().try_for_each(|step| self.take(step))?;
        // With all nodes, one that has the best log can hide that the others would never elect a leader.
        let down =
            if self.plan.method == Method::BareMajority { faults::staying_down(self.nodes) } else { NodeSet::EMPTY };
        let returning = if self.plan.stage == Stage::Restart { self.nodes.difference(down) } else { NodeSet::EMPTY };
        let crashes = down.iter().map(|role| Step::Crash(role, Lost::All));
        crashes
            .chain([Step::Heal, Step::Release, Step::Noise([0; 3]), Step::Disk(self.nodes, SYNC)])
            .chain(returning.iter().map(Step::Restart))
            .try_for_each(|step| self.take(step))?;
        self.settle()
    }

    /// Without faults, a last command and all earlier ones must be answered, and reach all running nodes.
    pub(super) fn settle(&mut self) -> Result<(), Failure> {
        let (since, running) = (self.now, self.nodes.iter().filter(|node| self.world.is_up(*node)).collect());
        self.begin_client(self.leaders.last().copied().unwrap_or(self.roles[0]))?;
        let waiting = |run: &Self| run.ledger.clients.iter().position(|client| client.answer.is_none());
        if self.until(PROGRESS, |run| waiting(run).is_none() && run.ledger.behind(running).is_none())? {
            return Ok(());
        }
        let calm = format!("Since {since} ms, {} have been running on a healthy network", names(running));
        if let Some(client) = waiting(self) {
            let why = if self.leaders.is_empty() { ", and there is no leader" } else { "" };
            let mistake = format!(
                "the client that sent {:?} has no response after {PROGRESS} ms without faults{why}",
                command(client)
            );
            let failure = Failure::new(Kind::Stalled, mistake, format!("{calm}, so every client must get a response."));
            return Err(Failure { about: Some(client), ..failure });
        }
        let (node, position) = self.ledger.behind(running).expect("the run is not done");
        let (client, promise, promised_in) = self.ledger.promise(position);
        let mistake = format!("{node} has not delivered {:?} after {PROGRESS} ms without faults", command(client));
        Err(Failure {
            kind: Kind::Stalled,
            mistake,
            promise: format!("{promise}\n{calm}, so each of them must deliver the whole log."),
            promised_in,
            about: Some(client),
        })
    }

    pub(super) fn take(&mut self, step: Step) -> Result<(), Failure> {
        match step {
            Step::Wait(time) => _ = self.until(time, |_| false)?,
            Step::Until(Moment::Led) => self.until_elected(|run| !run.leaders.is_empty())?,
            Step::Until(Moment::Answered) => {
                self.until(REACTION, |run| run.ledger.clients.last().is_none_or(|client| client.answer.is_some()))?;
            }
            Step::Until(moment) => {
                let is_done = |run: &Self| run.reached.contains(&moment);
                match moment {
                    Moment::Elected => self.until_elected(is_done)?,
                    _ => _ = self.until(REACTION, is_done)?,
                }
                self.reached.clear();
            }
            Step::Aim(role) => {
                let leader = self.roles.iter().position(|node| self.leaders.last() == Some(node));
                leader.inspect(|leader| self.roles.swap(*leader, usize::from(role.0 - 1)));
            }
            Step::Command(role) => {
                self.reached.clear();
                self.begin_client(self.node(role))?;
            }
            Step::Crash(role, lost) => self.crash(self.node(role), lost),
            Step::Restart(role) if self.world.is_up(self.node(role)) => {}
            Step::Restart(role) => {
                let node = self.node(role);
                let line = self.story.add(self.now, node, None, || What::Started(true));
                self.choose(node, &Choice::Restart(node), line)?;
            }
            Step::Hurry(role) => {
                let (node, timers) = (self.node(role), self.world.timers(self.node(role)).to_vec());
                self.tell(!timers.is_empty(), format!("the timers of {node} fire early"));
                timers.into_iter().try_for_each(|timer| self.fire(node, timer))?;
            }
            Step::Disk(roles, time) => {
                let (nodes, disk) = (self.all(roles), Some(time).filter(|time| *time != SYNC));
                nodes.iter().for_each(|node| self.machine(node).disk = disk);
                self.tell(disk.is_some(), format!("the disks of {nodes} become slow: a sync takes {time} ms"));
            }
            Step::Noise(rates) => self.noise = rates,
            Step::Cut(..) | Step::Mute(..) | Step::Hold(..) | Step::Heal | Step::Release => self.change_links(step),
        }
        Ok(())
    }

    /// While a connected majority has no leader, a design may take all its time. Otherwise, a long election timeout
    /// would let the faults pass before there is a leader that they can hit.
    fn until_elected(&mut self, is_done: impl Fn(&Self) -> bool) -> Result<(), Failure> {
        let works = |from, to| {
            self.world.is_up(to) && self.links.get(&(from, to)).is_none_or(|link| !link.is_cut && link.held.is_none())
        };
        let peers = |node| self.nodes.iter().filter(|other| works(node, *other) && works(*other, node)).count();
        let able: NodeSet = self.nodes.iter().filter(|node| self.nodes.len() / 2 < peers(*node)).collect();
        if !self.until(ELECTION, &is_done)? && !able.is_empty() {
            self.until(PROGRESS - ELECTION, |run| is_done(run) || run.leaders.iter().any(|it| able.contains(*it)))?;
        }
        Ok(())
    }

    fn change_links(&mut self, step: Step) {
        let cut = |link: &mut Link| !std::mem::replace(&mut link.is_cut, true);
        match step {
            Step::Cut(one, other) => {
                let changes = self.each_link(one, other, cut) | self.each_link(other, one, cut);
                self.tell(changes, format!("the links between {} and {} are cut", self.all(one), self.all(other)));
            }
            Step::Mute(from, to) => {
                let changes = self.each_link(from, to, cut);
                self.tell(changes, format!("the links from {} to {} are cut", self.all(from), self.all(to)));
            }
            Step::Hold(from, to) => {
                let changes =
                    self.each_link(from, to, |link| link.held.is_none() && link.held.replace(Vec::new()).is_none());
                self.tell(changes, format!("the messages from {} to {} are delayed", self.all(from), self.all(to)));
            }
            Step::Heal => {
                let changes = self.each_link(self.nodes, self.nodes, |link| std::mem::take(&mut link.is_cut));
                self.tell(changes, "the cut links work again".to_owned());
            }
            _ => {
                let held: Vec<_> = self.links.values_mut().filter_map(|link| link.held.take()).collect();
                self.tell(!held.is_empty(), "the delay ends".to_owned());
                // With their old numbers, the messages keep their order.
                self.agenda.extend(held.into_iter().flatten().map(|(number, due)| ((self.now, number), due)));
            }
        }
    }

    /// Calls `change` for each link between different nodes of these roles. Returns whether it has changed one.
    fn each_link(&mut self, from: Roles, to: Roles, change: impl Fn(&mut Link) -> bool) -> bool {
        let (from, to) = (self.all(from), self.all(to));
        let links = from.iter().flat_map(|from| to.without(from).iter().map(move |to| (from, to)));
        0 < links.filter(|link| change(self.links.entry(*link).or_default())).count()
    }

    fn crash(&mut self, node: NodeId, lost: Lost) {
        if !self.world.is_up(node) {
            return;
        }
        // A write can reach the disk before its sync. The draw does not depend on the time, so a shorter run has it
        // too.
        let (unsynced, draw) = (self.world.unsynced(node), random(&[self.plan.seed, node.0.into(), 0, 0]));
        let kept = if draw.is_multiple_of(4) && 0 < unsynced { 1 + (draw / 4 % unsynced as u64) as usize } else { 0 };
        self.story.add(self.now, node, None, || What::Crashed(unsynced - kept));
        self.world.apply(&Choice::CrashKeeping(node, kept), &mut ());
        self.ledger.crash(node);
        self.leaders.retain(|leader| *leader != node);
        let machine = self.machine(node);
        (machine.is_syncing, machine.causes) = Default::default();
        self.agenda.retain(|_, due| !matches!(due, Due::Sync(own) if *own == node));
        let (mut agenda, mut links) = (std::mem::take(&mut self.agenda), std::mem::take(&mut self.links));
        let held = links.values_mut().flat_map(|link| link.held.iter_mut().flatten().map(|(_, due)| due));
        for due in agenda.values_mut().chain(held) {
            let Due::Arrive { packet, fate, .. } = due else { continue };
            let is_lost = packet.to == node || lost == Lost::All || lost == Lost::Earlier && !self.has_latest(packet);
            if packet.from == node && is_lost {
                *fate = Fate::Crashed;
            }
        }
        (self.agenda, self.links) = (agenda, links);
    }

    /// Adds a fault to the story, if it has changed something.
    fn tell(&mut self, changes: bool, fault: String) {
        if changes {
            self.story.add(self.now, NodeId(1), None, || What::Fault(fault));
        }
    }

    fn node(&self, role: Role) -> NodeId {
        self.roles[usize::from(role.0 - 1)]
    }

    fn all(&self, roles: Roles) -> NodeSet {
        roles.iter().map(|role| self.node(role)).collect()
    }
}

/// How long a step waits for an election that need not come, and for other moments.
const ELECTION: u64 = 2_000;
const REACTION: u64 = 300;
