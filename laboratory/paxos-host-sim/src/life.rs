//! The process of a node from its start to its exit, as in `paxos-server/src/start`.

use std::{collections::BTreeMap, convert::Infallible, rc::Rc, time::Duration};

use paxos_host::{
    change_gate::ChangeGate,
    membership::MembershipTracker,
    peers::{Files, Known, Pasts},
    readiness::ReadinessMeter,
    routes::Roster,
    start::{
        self, ANSWER_TIMEOUT, Answers, Guide, LeaderAnswer, Next, Opened, Options, Plan, Question, REPLACEMENT_TIMEOUT,
        RETRY_PAUSE, Refusal, Round, Run, Sighting, Step, Verdict, WATCH_INTERVAL, Watch, after_run,
        data::{self, Change, KnownFile},
        first_members, is_replaced, membership,
    },
};
use paxos_kv::{Ask, Command, Reply};
use paxos_messages::Timeouts;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;

use crate::{
    answers,
    client::Client,
    driver,
    judge::Limit,
    node::{Addresses, Connections, Evidence, Exit, Flags, Input, Memory, Node, Server},
    replica::{Log, Recipe},
    world::World,
};

/// Starts the process of a node that does not run.
pub(crate) fn launch(world: &Rc<World>, node: &Rc<Node>, flags: Flags) {
    let earlier = node.life.replace(Some(world.clock.spawn(live(Rc::clone(world), Rc::clone(node), flags))));
    assert_eq!(earlier, None, "a node was started while it was already running");
    node.exit.take();
}

/// Kills the process of a node, if it has one.
pub(crate) fn kill(world: &World, node: &Rc<Node>) {
    node.life.take().into_iter().for_each(|task| world.clock.cancel(task));
    world.server_of(node).iter().for_each(|server| driver::close(world, server));
}

async fn live(world: Rc<World>, node: Rc<Node>, flags: Flags) {
    let Err(exit) = async { Life::new(&world, &node, flags)?.run().await }.await;
    world.judge.tell(format_args!("  {node} exits because {exit}"));
    world.judge.count("exits of nodes");
    if exit == refused(Refusal::Removed) && !world.judge.members(node.cluster).may_stop().contains(node.id) {
        world.judge.complain(format!("{node} exited as a removed node before its cluster allowed it to stop"));
    }
    node.life.take();
    node.exit.replace(Some(exit));
}

struct Life<'a> {
    world: &'a Rc<World>,
    node: &'a Rc<Node>,
    peers: Addresses,
    options: Options,
    disk: start::Disk,
    answers: Answers,
    leader: Option<Client>,
    /// The members that answer the leader, if the node has asked it.
    alive: NodeSet,
}

impl<'a> Life<'a> {
    fn new(world: &'a Rc<World>, node: &'a Rc<Node>, flags: Flags) -> Result<Self, Exit> {
        let Flags { intent, peers, rule, expects_data } = flags;
        let files = node.disk.borrow();
        let members = files.members.as_ref().map(|file| file.stored);
        let rule = start::quorum_rule(intent, Some(rule), Rule::Majority);
        let options = Options {
            node: node.id,
            address: peers[&node.id].clone(),
            knows_peers: 1 < peers.len() || files.members.as_ref().is_some_and(|file| 1 < file.peers.len()),
            first: first_members(rule, peers.keys().copied().collect(), members).map_err(|_| Exit::InvalidOptions)?,
            intent,
            expects_data,
            protocol: String::new(),
            has_leader: true,
            recovers: world.setup.protocol.recalls(),
        };
        let disk = start::Disk {
            is_empty: files.identity.is_none() && members.is_none() && files.files == Files::default(),
            log: files.identity.clone().map_or(start::Log::Absent, start::Log::Of),
            members,
            disagreement: None,
            second_cluster: files.second_cluster.clone(),
        };
        Ok(Self { world, node, peers, options, disk, answers: Answers::default(), leader: None, alive: NodeSet::EMPTY })
    }

    async fn run(mut self) -> Result<Infallible, Exit> {
        loop {
            match start::start(&self.options, &self.disk, &self.answers) {
                Step::Found(run) => {
                    self.judge_founder(run);
                    self.serve(run, false, "as a founding member").await?;
                }
                Step::Resume(run) => self.serve(run, false, "with its existing data").await?,
                Step::Join(run) => self.serve(run, false, "as a new learner").await?,
                Step::Recover(run) => {
                    let history = self.node.disk.borrow().history;
                    if !history.replaces_lost && !history.met.is_empty() {
                        self.world
                            .judge
                            .complain(format!("{} treated its data as lost although it was intact", self.node));
                    }
                    self.serve(run, true, "in recovery mode").await?;
                }
                Step::Refuse(refusal) => {
                    self.judge_refusal(&refusal);
                    return Err(refused(refusal));
                }
                Step::Wait(_) => {
                    self.world.clock.sleep(RETRY_PAUSE).await;
                    self.answers.leader.clear();
                }
                Step::Restore => unreachable!("the simulated operator never restores a backup"),
                Step::AskPeers(limit) => {
                    self.answers.peers = self.look(limit).await;
                    self.answers.has_all_peers = true;
                }
                Step::AskLeader(question, guide) => {
                    let answer = self.ask_leader(question, guide).await;
                    self.answers.leader.push(answer.unwrap_or(LeaderAnswer::Failed(String::new())));
                }
                Step::Open(_) if self.world.servers.borrow().contains_key(&self.options.address) => {
                    let peers = self.look(REPLACEMENT_TIMEOUT).await;
                    return Err(if is_replaced(&self.options, || peers) {
                        refused(Refusal::Removed)
                    } else {
                        Exit::AddressInUse
                    });
                }
                Step::Open(plan) => self.answers.opened = Some(self.open(plan)?),
            }
        }
    }

    fn judge_founder(&self, run: Run) {
        let history = &mut self.node.disk.borrow_mut().history;
        history.has_founded = true;
        if run.founds_alone && (history.replaces_lost || run.first != self.world.judge.first(self.node.cluster)) {
            self.world.judge.end_at(Limit::FalseFounders);
        }
    }

    /// A first member without votes cannot tell a stranger that it has never met from its own cluster.
    fn judge_refusal(&self, refusal: &Refusal) {
        let Refusal::OtherFirstMembers(peer, _) = refusal else { return };
        let is_stranger =
            self.world.servers.borrow().get(&peer.address).is_some_and(|it| it.node.cluster != self.node.cluster);
        if is_stranger
            && self.options.first == self.world.judge.first(self.node.cluster)
            && !self.node.disk.borrow().history.met.contains(peer.node)
        {
            self.world.judge.end_at(Limit::NodeMeetsStranger);
        }
    }

    fn roster(&self) -> Roster<String> {
        let mut roster = Roster::new(self.node.id, self.peers.clone(), self.world.random());
        if let Some(file) = &self.node.disk.borrow().members {
            roster.apply_change(file.peers.clone(), file.stored.removed);
        }
        roster
    }

    async fn look(&self, limit: Duration) -> Vec<Sighting> {
        look(self.world, self.node, &self.options.address, &addresses(&self.roster()), limit).await
    }

    async fn ask_leader(&mut self, question: Question, guide: Option<Guide>) -> Option<LeaderAnswer> {
        self.peers.extend(guide);
        let mut others = addresses(&self.roster());
        others.remove(&self.node.id);
        let client = self.leader.get_or_insert_with(|| Client::new(self.world, &self.options.address, others));
        let answer = match question {
            Question::Members => client.ask_about_members(Ask::Members).await?,
            Question::Founding => client.ask_about_members(Ask::Founding).await?,
            Question::Command => client.ask(Ask::Execute(Command::Open { nonce: self.world.random() }), None).await?,
        };
        if answer.server.node.cluster != self.node.cluster {
            self.world.judge.end_at(Limit::NodeMeetsStranger);
        }
        Some(match answer.reply {
            Reply::Members(report) => LeaderAnswer::Members(*report),
            Reply::Founding { members, protocol } => LeaderAnswer::Founding(members.quorums, protocol),
            _ => LeaderAnswer::Chosen,
        })
    }

    fn open(&mut self, plan: Plan) -> Result<Opened, Exit> {
        let disk = &mut *self.node.disk.borrow_mut();
        self.leader = None;
        if let Some(report) = plan.report {
            disk.store_members(plan.first, &report.configuration);
            self.alive = report.alive;
        }
        if data::before_log(disk.has_founding_mark, disk.identity.is_some()) == Some(Change::RemoveMark) {
            disk.has_founding_mark = false;
        }
        if *disk.identity.get_or_insert_with(|| membership(&plan.first)) != membership(&plan.first) {
            return Err(Exit::LogOfOtherMembers);
        }
        let known = match &disk.files.data_ids {
            None => KnownFile::Absent,
            Some(ids) if ids.is_loss_unproved() => KnownFile::WithoutProof,
            Some(_) => KnownFile::Present,
        };
        let (changes, origin) = data::open(
            plan.beginning,
            data::Files { records: disk.log.content(), has_mark: disk.has_founding_mark, known },
        );
        for change in changes {
            match change {
                Change::RemoveKnownFile => disk.files.data_ids = None,
                Change::ClearLog => disk.log = Log::default(),
                Change::RemoveMark => disk.has_founding_mark = false,
                Change::WriteMark => disk.has_founding_mark = true,
            }
        }
        Ok(Opened { origin, records: disk.log.content() })
    }

    /// Runs the node, and returns if it must start again.
    async fn serve(&mut self, run: Run, is_lost: bool, how: &str) -> Result<(), Exit> {
        let Self { world, node, .. } = *self;
        let server = Rc::new(Server {
            node: Rc::clone(node),
            address: self.options.address.clone(),
            identity: membership(&run.first),
            started: world.now(),
            inbox: world.clock.mailbox(),
            memory: self.memory(run, is_lost)?.into(),
            tasks: Vec::new().into(),
            has_ended: false.into(),
        });
        world.judge.tell(format_args!("  {node} is running {how}"));
        let watch = watch(Rc::clone(world), Rc::clone(&server), Watch::new(self.options.clone(), run));
        server.tasks.borrow_mut().push(world.clock.spawn(watch));
        let end = driver::run(world, &server).await?;
        let disk = &mut *node.disk.borrow_mut();
        match after_run(&self.options, &run, end) {
            Next::Exit => unreachable!("simulated nodes are killed rather than shut down"),
            Next::Refuse(refusal) => return Err(refused(refusal)),
            Next::MarkSecondCluster(why) => {
                return Err(refused(Refusal::SecondCluster(disk.second_cluster.insert(why).clone())));
            }
            Next::Recover(_) => {
                disk.history.has_founded = false;
                self.answers.note_loss();
            }
            Next::RemoveLog(peer) => {
                let is_unused = disk.log.content().are_unused();
                if is_unused {
                    disk.lose_log();
                    disk.has_founding_mark = false;
                    disk.files = Files { old_copy: disk.files.old_copy.take(), ..Files::default() };
                }
                self.answers.note_contradiction(peer, is_unused);
            }
        }
        Ok(())
    }

    fn memory(&self, run: Run, is_lost: bool) -> Result<Memory, Exit> {
        let Self { world, node, .. } = self;
        let mut roster = self.roster();
        roster.call_first(self.alive);
        let disk = &mut *node.disk.borrow_mut();
        let data_id = u128::from(world.random()).to_le_bytes();
        let mut known = Known::open(disk.files.clone(), node.id, run.origin, data_id).map_err(|_| Exit::OldCopy)?;
        if run.founds_alone {
            known.founds_alone();
        }
        let create = |log| {
            Recipe {
                node: node.id,
                first: run.first,
                is_lost,
                log,
                seed: world.random(),
                has_slow_disk: world.setup.has_slow_disks,
            }
            .create(&world.setup)
        };
        let mut empty = Log::default();
        let membership = MembershipTracker::new(
            create(&mut empty).configuration(),
            disk.members.as_ref().map_or(0, |file| file.changes),
        );
        let replica = create(&mut disk.log);
        let mut pasts = Pasts::new(node.id, world.random());
        pasts.replayed(&|peer| replica.past(peer), (0..NodeId::LIMIT).map(NodeId).collect());
        Ok(Memory {
            replica,
            known,
            roster,
            pasts,
            membership,
            meter: ReadinessMeter::new(node.id, None, Some(Timeouts::default().heartbeat), world.now()),
            gate: ChangeGate::default(),
            last_change: None,
            strays: BTreeMap::new(),
            contradiction: None,
            connections: Connections::default(),
            farewells: BTreeMap::new(),
            callers: BTreeMap::new(),
            next_token: 0,
            evidence: Evidence { given: self.peers.clone(), ..Evidence::default() },
        })
    }
}

/// Asks the peers whenever the node has been without a leader for a while.
async fn watch(world: Rc<World>, server: Rc<Server>, mut watch: Watch) {
    loop {
        world.clock.sleep(WATCH_INTERVAL).await;
        answers::update_strays(&world, &server);
        if !watch.tick(server.memory.borrow().replica.knows_leader()) {
            continue;
        }
        let has_applied = 0 < server.memory.borrow().replica.report().learned.0;
        let mut others = addresses(&server.memory.borrow().roster);
        others.remove(&server.node.id);
        let peers = look(&world, &server.node, &server.address, &others, ANSWER_TIMEOUT).await;
        let memory = &mut *server.memory.borrow_mut();
        let round = Round {
            has_applied,
            is_removed: memory.roster.is_removed(),
            met: memory.known.data_ids().met(),
            asked: others.len(),
            peers,
            ..Round::default()
        };
        match watch.judge(&round) {
            Verdict::Continue | Verdict::Warn(_) => {}
            Verdict::Removed => memory.roster.apply_change([], NodeSet::only(server.node.id)),
            Verdict::Contradiction(peer) => memory.contradiction = Some(peer),
        }
        world.clock.post(&server.inbox, world.now(), Input::News);
    }
}

/// Lets `node` ask all `addresses` for their members.
async fn look(world: &World, node: &Rc<Node>, from: &str, addresses: &Addresses, limit: Duration) -> Vec<Sighting> {
    let stored = || node.disk.borrow().files.cluster_id.clone();
    let own = world.server_of(node).map_or_else(stored, |server| server.claim().0).unwrap_or_default();
    let sighting = |server: Rc<Server>| {
        let memory = server.memory.borrow();
        let mut report = memory.replica.report();
        memory.membership.publish_addresses(&mut report.configuration, &memory.roster, &memory.strays);
        Sighting {
            node: report.node,
            address: server.address.clone(),
            protocol: String::new(),
            first: memory.membership.founding_members().quorums,
            now: report.configuration,
            has_begun: 0 < report.learned.0,
            is_same_cluster: own.is_same(memory.known.cluster_id()),
        }
    };
    let sightings = addresses.values().flat_map(|to| world.reach(from, to)).map(sighting).collect();
    let waits = addresses.values().any(|to| world.is_silent(from, to));
    world.clock.sleep(if waits { limit } else { 8 * world.delay() }).await;
    sightings
}

fn addresses(roster: &Roster<String>) -> Addresses {
    (0..NodeId::LIMIT).map(NodeId).filter_map(|node| Some((node, roster.address(node)?))).collect()
}

fn refused(refusal: Refusal) -> Exit {
    Exit::Refused(Box::new(refusal))
}
