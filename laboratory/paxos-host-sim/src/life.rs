//! The process of a node from its start to its exit, as in `paxos-server/src/start`.

use std::{collections::BTreeMap, convert::Infallible, rc::Rc, time::Duration};

use paxos_host::{
    change_gate::ChangeGate,
    membership::MembershipTracker,
    peers::{InMemoryDirectory, KnownIds, PastTracker},
    readiness::ReadinessMeter,
    routes::Roster,
    start::{
        self, DiscoveredPeer, LeaderRequest, LeaderResponse, LeaderWatchdog, NextAction, OpenPlan, OpenedData, Options,
        PeerStatus, QueryRound, REPLACEMENT_CHECK_TIMEOUT, RESPONSE_TIMEOUT, RETRY_DELAY, Refusal, RunPlan, Step,
        StepResults, Verdict, WATCHDOG_INTERVAL, after_run, assumed_initial_members,
        data::{self, Change, KnownFile},
        is_replaced, membership_text,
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
    disk: start::DiskState,
    answers: StepResults,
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
            initial_members: assumed_initial_members(rule, peers.keys().copied().collect(), members)
                .map_err(|_| Exit::InvalidOptions)?,
            intent,
            expects_data,
            protocol: String::new(),
            has_leader: true,
            can_recover: world.setup.protocol.recalls(),
        };
        let disk = start::DiskState {
            is_empty: files.identity.is_none() && members.is_none() && files.files == InMemoryDirectory::default(),
            log: files.identity.clone().map_or(start::LogState::Absent, start::LogState::Present),
            members,
            disagreement: None,
            second_cluster: files.second_cluster.clone(),
        };
        Ok(Self {
            world,
            node,
            peers,
            options,
            disk,
            answers: StepResults::default(),
            leader: None,
            alive: NodeSet::EMPTY,
        })
    }

    async fn run(mut self) -> Result<Infallible, Exit> {
        loop {
            match start::next_step(&self.options, &self.disk, &self.answers) {
                Step::FoundCluster(run) => {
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
                    self.world.clock.sleep(RETRY_DELAY).await;
                    self.answers.leader_responses.clear();
                }
                Step::Restore => unreachable!("the simulated operator never restores a backup"),
                Step::QueryPeers(limit) => {
                    self.answers.peers = self.look(limit).await;
                    self.answers.is_peer_query_done = true;
                }
                Step::QueryLeader(question, guide) => {
                    let answer = self.ask_leader(question, guide).await;
                    self.answers.leader_responses.push(answer.unwrap_or(LeaderResponse::Failed(String::new())));
                }
                Step::Open(_) if self.world.servers.borrow().contains_key(&self.options.address) => {
                    let peers = self.look(REPLACEMENT_CHECK_TIMEOUT).await;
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

    fn judge_founder(&self, run: RunPlan) {
        let history = &mut self.node.disk.borrow_mut().history;
        history.has_founded = true;
        if run.founds_alone
            && (history.replaces_lost || run.initial_members != self.world.judge.first(self.node.cluster))
        {
            self.world.judge.end_at(Limit::FalseFounders);
        }
    }

    /// A first member without votes cannot tell a stranger that it has never met from its own cluster.
    fn judge_refusal(&self, refusal: &Refusal) {
        let Refusal::OtherInitialMembers(peer, _) = refusal else { return };
        let is_stranger =
            self.world.servers.borrow().get(&peer.address).is_some_and(|it| it.node.cluster != self.node.cluster);
        if is_stranger
            && self.options.initial_members == self.world.judge.first(self.node.cluster)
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

    async fn look(&self, limit: Duration) -> Vec<PeerStatus> {
        look(self.world, self.node, &self.options.address, &addresses(&self.roster()), limit).await
    }

    async fn ask_leader(&mut self, question: LeaderRequest, guide: Option<DiscoveredPeer>) -> Option<LeaderResponse> {
        self.peers.extend(guide);
        let mut others = addresses(&self.roster());
        others.remove(&self.node.id);
        let client = self.leader.get_or_insert_with(|| Client::new(self.world, &self.options.address, others));
        let answer = match question {
            LeaderRequest::Members => client.ask_about_members(Ask::Members).await?,
            LeaderRequest::InitialMembers => client.ask_about_members(Ask::Founding).await?,
            LeaderRequest::AnyCommand => {
                client.ask(Ask::Execute(Command::Open { nonce: self.world.random() }), None).await?
            }
        };
        if answer.server.node.cluster != self.node.cluster {
            self.world.judge.end_at(Limit::NodeMeetsStranger);
        }
        Some(match answer.reply {
            Reply::Members(report) => LeaderResponse::Members(*report),
            Reply::Founding { members, protocol } => LeaderResponse::InitialMembers(members.quorums, protocol),
            _ => LeaderResponse::Chosen,
        })
    }

    fn open(&mut self, plan: OpenPlan) -> Result<OpenedData, Exit> {
        let disk = &mut *self.node.disk.borrow_mut();
        self.leader = None;
        if let Some(report) = plan.report {
            disk.store_members(plan.initial_members, &report.configuration);
            self.alive = report.alive;
        }
        if data::change_before_opening_log(disk.has_founding_mark, disk.identity.is_some())
            == Some(Change::RemoveMarker)
        {
            disk.has_founding_mark = false;
        }
        if *disk.identity.get_or_insert_with(|| membership_text(&plan.initial_members))
            != membership_text(&plan.initial_members)
        {
            return Err(Exit::LogOfOtherMembers);
        }
        let known = match &disk.files.data_ids {
            None => KnownFile::Absent,
            Some(ids) if ids.is_loss_unproved() => KnownFile::LossUnproved,
            Some(_) => KnownFile::Present,
        };
        let (changes, origin) = data::open(
            plan.startup_mode,
            data::Files { records: disk.log.content(), has_mark: disk.has_founding_mark, known },
        );
        for change in changes {
            match change {
                Change::RemoveKnownFile => disk.files.data_ids = None,
                Change::ClearLog => disk.log = Log::default(),
                Change::RemoveMarker => disk.has_founding_mark = false,
                Change::WriteMarker => disk.has_founding_mark = true,
            }
        }
        Ok(OpenedData { origin, records: disk.log.content() })
    }

    /// Runs the node, and returns if it must start again.
    async fn serve(&mut self, run: RunPlan, is_lost: bool, how: &str) -> Result<(), Exit> {
        let Self { world, node, .. } = *self;
        let server = Rc::new(Server {
            node: Rc::clone(node),
            address: self.options.address.clone(),
            identity: membership_text(&run.initial_members),
            started: world.now(),
            inbox: world.clock.mailbox(),
            memory: self.memory(run, is_lost)?.into(),
            tasks: Vec::new().into(),
            has_ended: false.into(),
        });
        world.judge.tell(format_args!("  {node} is running {how}"));
        let watch = watch(Rc::clone(world), Rc::clone(&server), LeaderWatchdog::new(self.options.clone(), run));
        server.tasks.borrow_mut().push(world.clock.spawn(watch));
        let end = driver::run(world, &server).await?;
        let disk = &mut *node.disk.borrow_mut();
        match after_run(&self.options, &run, end) {
            NextAction::Exit => unreachable!("simulated nodes are killed rather than shut down"),
            NextAction::Refuse(refusal) => return Err(refused(refusal)),
            NextAction::MarkSecondCluster(why) => {
                return Err(refused(Refusal::SecondCluster(disk.second_cluster.insert(why).clone())));
            }
            NextAction::Recover(_) => {
                disk.history.has_founded = false;
                self.answers.note_loss();
            }
            NextAction::RemoveLog(peer) => {
                let is_unused = disk.log.content().are_unused();
                if is_unused {
                    disk.lose_log();
                    disk.has_founding_mark = false;
                    disk.files =
                        InMemoryDirectory { old_copy: disk.files.old_copy.take(), ..InMemoryDirectory::default() };
                }
                self.answers.note_contradiction(peer, is_unused);
            }
        }
        Ok(())
    }

    fn memory(&self, run: RunPlan, is_lost: bool) -> Result<Memory, Exit> {
        let Self { world, node, .. } = self;
        let mut roster = self.roster();
        roster.call_first(self.alive);
        let disk = &mut *node.disk.borrow_mut();
        let data_id = u128::from(world.random()).to_le_bytes();
        let mut known = KnownIds::open(disk.files.clone(), node.id, run.origin, data_id).map_err(|_| Exit::OldCopy)?;
        if run.founds_alone {
            known.set_founds_alone();
        }
        let create = |log| {
            Recipe {
                node: node.id,
                first: run.initial_members,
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
        let mut pasts = PastTracker::new(node.id, world.random());
        pasts.on_replayed(&|peer| replica.past(peer), (0..NodeId::LIMIT).map(NodeId).collect());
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
async fn watch(world: Rc<World>, server: Rc<Server>, mut watch: LeaderWatchdog) {
    loop {
        world.clock.sleep(WATCHDOG_INTERVAL).await;
        answers::update_strays(&world, &server);
        if !watch.tick(server.memory.borrow().replica.knows_leader()) {
            continue;
        }
        let has_applied = 0 < server.memory.borrow().replica.report().learned.0;
        let mut others = addresses(&server.memory.borrow().roster);
        others.remove(&server.node.id);
        let peers = look(&world, &server.node, &server.address, &others, RESPONSE_TIMEOUT).await;
        let memory = &mut *server.memory.borrow_mut();
        let round = QueryRound {
            has_applied,
            is_removed: memory.roster.is_removed(),
            known_peers: memory.known.data_ids().known_peers(),
            address_count: others.len(),
            peers,
            ..QueryRound::default()
        };
        match watch.evaluate(&round) {
            Verdict::Continue | Verdict::Warn(_) => {}
            Verdict::Removed => memory.roster.apply_change([], NodeSet::only(server.node.id)),
            Verdict::Contradiction(peer) => memory.contradiction = Some(peer),
        }
        world.clock.post(&server.inbox, world.now(), Input::News);
    }
}

/// Lets `node` ask all `addresses` for their members.
async fn look(world: &World, node: &Rc<Node>, from: &str, addresses: &Addresses, limit: Duration) -> Vec<PeerStatus> {
    let stored = || node.disk.borrow().files.cluster_id.clone();
    let own = world.server_of(node).map_or_else(stored, |server| server.claim().0).unwrap_or_default();
    let sighting = |server: Rc<Server>| {
        let memory = server.memory.borrow();
        let mut report = memory.replica.report();
        memory.membership.publish_addresses(&mut report.configuration, &memory.roster, &memory.strays);
        PeerStatus {
            node: report.node,
            address: server.address.clone(),
            protocol: String::new(),
            initial_members: memory.membership.founding_members().quorums,
            configuration: report.configuration,
            has_chosen_slot: 0 < report.learned.0,
            is_same_cluster: own.is_same_cluster(memory.known.cluster_id()),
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
