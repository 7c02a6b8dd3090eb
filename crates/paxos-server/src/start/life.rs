//! The life of a node with a store: it joins, opens its data, runs, and recovers from a lost disk.
//!
//! [`Host::run`] is the only function that starts such a node. `paxos node`, the coordination service and
//! [`Replicated`](crate::Replicated) all call it.

use std::{
    any::Any,
    hash::{BuildHasher, RandomState},
    net::SocketAddr,
    sync::Arc,
};

use paxos_catalogue::{Make, StoreNode, Visitor, enter, enter_with};
use paxos_kv::{Custom, NodePart, Program, Reply, StateMachine};
use paxos_messages::{Timed as _, Timeouts};
use paxos_node::{
    AskError, Beginning, Durations, Handle, Identity, KnownNodes, Leases, MetricsServer, NodeData, Origin, Stats,
    known_nodes,
};
use tokio::sync::oneshot;
use tracing::warn;

use crate::{
    NodeError, Protocol, Start, cluster,
    data::bookmark::BookmarkFile,
    node::{
        answers::Answering,
        comparison,
        event_log::{EventLog, Recovery},
        handover,
        membership::Following,
        metrics,
        monitor::Monitor,
        owner::{Access, Visit},
        programs::Surveying,
        record::{self, Recording},
        settings::Settings,
    },
    operator::{readiness::last_write, wire::WireAsk},
    options::{
        advice::{advised, forgotten, if_old_copy, remembered, without_data},
        identity::{identity, words_with},
    },
    start::{
        host::{Host, Hosted},
        scout::{Scout, Sighting, Watch},
    },
};

impl Host {
    /// Runs the key-value store on the protocol of the settings.
    pub(crate) fn run_store(self) -> Result<(), NodeError> {
        let ended = enter(self.settings.protocol.world(), &self.settings.options(), self);
        ended.expect("the catalogue has a store on each protocol")
    }

    /// Runs the state machine `M` on the protocol of the settings.
    pub(crate) fn run_custom<M: StateMachine, P: NodePart<M>>(mut self) -> Result<(), NodeError> {
        if let Some(mistake) = self.settings.program.insert(Program::of::<M>()).mistake() {
            return Err(NodeError::Config(mistake));
        }
        let ended = enter_with::<Custom<M, P>, _, _>(self.settings.protocol.world(), &self.settings.options(), self);
        ended.expect("the settings are valid only if the protocol has a log")
    }

    /// Runs a node until it ends. `make` creates the initial state of a founding member. If a peer shows that the node has
    /// lost its data, starts the node again with the recovery rule of its protocol. If the protocol has no such rule, this
    /// is an error.
    pub(crate) fn run<R: StoreNode>(mut self, make: impl Make<R>) -> Result<(), NodeError> {
        self.settings.evidence().refuse_start()?;
        self.settings.refuse_second_cluster()?;
        self.settings.restore()?;
        self.find_first_members()?;
        loop {
            self.join()?;
            let (id, quorums) = (self.settings.id, self.settings.quorums);
            let ended =
                self.run_joined(&|listen, is_lost, watch| self.run_once(make(id, quorums), listen, is_lost, watch));
            let Some(other) = ended.map_err(|error| self.if_replaced(error))? else { return Ok(()) };
            self.settings.remove_unused::<R>(&other)?;
            self.correct(other)?;
        }
    }

    /// Runs the node with the first members of its settings. Returns the answer of a peer if it shows that they are wrong.
    fn run_joined(&self, run_once: RunOnce<'_>) -> Result<Option<Sighting>, NodeError> {
        let target = self.settings.target(None);
        let Settings { ref config, ref data, protocol, id, quorums, .. } = self.settings;
        // All this is checked before anything is written, so that a refused command leaves nothing behind.
        if config.start != Start::NewCluster && !protocol.recalls() && cluster::is_empty(data) {
            return Err(NodeError::LostData(forgotten(protocol, id, data, &target, true)));
        }
        let can_record = config.record.iter().try_for_each(|file| record::check(file, data, &quorums));
        can_record.map_err(|error| NodeError::Config(error.to_string()))?;
        let (listen, mut is_lost) = (self.address()?, false);
        let explained = |error| if_old_copy(error, &without_data(protocol, id, data, &target));
        let mut watch = None;
        while let Some(why) = run_once(listen, is_lost, &mut watch).map_err(explained)? {
            if self.settings.founds_alone() {
                return Err(self.settings.stop_second_cluster(&why));
            }
            if !protocol.recalls() {
                return Err(NodeError::LostData(format!("{}: {why}", remembered(protocol, id, &target))));
            }
            warn!(
                target: "paxos::node",
                node = %id, %why,
                "starting again as a node that has lost its data. If the cluster is new, start all nodes without data"
            );
            is_lost = true;
        }
        Ok(watch.and_then(|watch| watch.correction()))
    }

    /// Runs the node until it is stopped, or until a peer shows that the node has lost its data. In the second case,
    /// returns the explanation. With `is_lost`, an earlier call has already returned this. Then the node first removes
    /// the data that it has stored since the loss.
    fn run_once<R: StoreNode>(
        &self,
        service: R,
        listen: SocketAddr,
        is_lost: bool,
        watch: &mut Option<Watch>,
    ) -> Result<Option<String>, NodeError> {
        let (Self { settings, owner, .. }, id) = (self, self.settings.id);
        let (identity, monitor) = (settings.identity(), settings.monitor());
        let NodeData { store, records, origin, .. } = settings.open::<R>(identity.clone(), is_lost)?;
        let mut members = service.configuration().map(|first| Following::new(settings, first, Arc::clone(owner)));
        let roster = members.as_ref().map(|members| members.roster.clone());
        let surveying = Surveying::new(settings, roster.clone(), !records.is_empty())?;
        let is_unused =
            settings.members_file.is_none() && records.iter().all(|record| R::recovers(record) == Some(true));
        let mut process = if origin == Origin::Lost { settings.without_memory(service)? } else { service };
        let (bookmark, found) = BookmarkFile::open(&settings.data, !records.is_empty()).map_err(NodeError::disk)?;
        // A recording has neither of these settings, so its replay would differ.
        if settings.config.record.is_none() {
            process = found.into_iter().fold(process.measured(), R::with_bookmark);
        }
        let recovery = Recovery::default();
        records.iter().for_each(|record| recovery.see::<R>(record));
        if recovery.goes_on() {
            warn!(target: "paxos::node", node = %id, "still without votes, until all other nodes have answered");
        }
        let mut answers = Answering::of(settings.protocol, recovery.clone());
        answers.monitor.clone_from(&monitor);
        answers.removed = settings.members_file.as_ref().map(|file| file.removed).unwrap_or_default();
        answers.members.clone_from(&members);
        answers.program.clone_from(&settings.program);
        process.after_slot(answers.sampler.after_slot());
        let leases = settings.leases()?;
        // Peers may know a learner with an earlier disk. And a new learner cannot know which of its peers are new.
        let known = known_nodes(&settings.data, id, if settings.is_new_learner { Origin::Lost } else { origin });
        let (known, durations) = (known.map_err(NodeError::of_known_nodes)?, settings.durations::<R>(leases.clone()));
        known.iter().filter(|_| records.is_empty() && settings.founds_alone()).for_each(KnownNodes::founds_alone);
        members.iter_mut().for_each(|members| members.known.clone_from(&known));
        let event_log = EventLog::new(id, recovery, members, Arc::clone(owner), monitor, bookmark);
        let observer = settings.recording(records.len(), event_log)?;
        let (answering, mut kept) = (answers.clone(), Vec::new());
        let hosted = Hosted { identity, process, records, store, known, leases, roster, durations, answers, observer };
        self.drive(listen, hosted, |handle| {
            self.accompany(Arc::new(handle), &answering, surveying, is_unused, watch, &mut kept)
        })
    }

    /// Starts the threads and servers beside a running node. They run until `kept`, `watch` and the result are dropped.
    fn accompany(
        &self,
        node: Arc<dyn Access>,
        answering: &Answering,
        surveying: Option<Surveying>,
        is_unused: bool,
        watch: &mut Option<Watch>,
        kept: &mut Vec<Box<dyn Any>>,
    ) -> Result<Option<MetricsServer>, NodeError> {
        let Self { settings, stopping, owner } = self;
        answering.counts_of(node.stats());
        answering.members.iter().try_for_each(|it| it.reaching.start(node.stats())).map_err(NodeError::system)?;
        if let Some(surveying) = surveying {
            kept.push(Box::new(surveying.start(node.stats().clone(), Arc::clone(&node)).map_err(NodeError::system)?));
        }
        if let Some(members) = &answering.members {
            let (roster, stopped) = (members.roster.clone(), Arc::clone(&node));
            let started =
                Scout::new(settings).watch(Arc::clone(&node), is_unused, roster, Box::new(move || stopped.stop()));
            *watch = Some(started.map_err(NodeError::system)?);
        }
        let (monitor, election, stopped) =
            (answering.monitor.clone(), *settings.config.election.end(), Arc::clone(&node));
        let asked = Arc::downgrade(owner); // the handle of an embedded node keeps `stopping` after the node has ended
        stopping.stops(move |haste| {
            let (monitor, stopped) = (monitor.clone(), Arc::clone(&stopped));
            let stop = move || handover::stop(&monitor, stopped, election, haste);
            match asked.upgrade() {
                Some(owner) => owner.before_stop(Box::new(stop)),
                None => stop(),
            }
        });
        kept.push(owner.attach(settings, Arc::clone(&node))?);
        let (findings, comparing) =
            comparison::start(settings, answering, Arc::clone(&node)).map_err(NodeError::system)?;
        kept.push(Box::new(comparing));
        let serve = |address| metrics::serve_at(address, settings, node, answering, findings, Arc::clone(owner));
        settings.config.metrics.map(serve).transpose().map_err(NodeError::of_server)
    }
}

/// [`Host::run_once`] with a new process of the chosen protocol.
type RunOnce<'a> = &'a dyn Fn(SocketAddr, bool, &mut Option<Watch>) -> Result<Option<String>, NodeError>;

/// The catalogue passes the store on the chosen protocol to this visitor.
impl Visitor<String> for Host {
    type Output = Result<(), NodeError>;

    fn wants_receipts(&self) -> bool {
        true
    }

    fn store<R: StoreNode>(self, make: impl Make<R>) -> Self::Output {
        self.run(make)
    }
}

impl<R: StoreNode> Access for Handle<R, Answering> {
    fn ask(&self, ask: WireAsk) -> Result<oneshot::Receiver<Reply>, AskError> {
        self.ask(ask)
    }

    fn ask_sized(&self, ask: WireAsk, bytes: usize) -> Result<oneshot::Receiver<Reply>, AskError> {
        self.ask_sized(ask, bytes)
    }

    fn visit(&self, visit: Visit) -> Result<(), AskError> {
        self.visit(|process| visit(process.state().unwrap_or(&())))
    }

    fn stop(&self) {
        self.stop();
    }

    fn stats(&self) -> &Stats {
        self.stats()
    }

    fn waiting(&self) -> usize {
        self.waiting()
    }
}

impl Settings {
    /// Call this before the log is opened, because opening can write to it.
    fn monitor(&self) -> Monitor {
        let leaderless = (!self.protocol.has_leader()).then_some(self.quorums);
        // A log without a leader reports its progress at each election timeout.
        let is_rare = leaderless.is_some() && self.protocol.has_log();
        let between_reports = if is_rare { *self.config.election.end() } else { self.config.heartbeat };
        Monitor::new(self.id, leaderless, self.protocol.converges().then_some(between_reports), last_write(&self.data))
    }

    fn identity(&self) -> Identity {
        identity(&words_with(self.protocol, self.machine.as_deref()), self.id, &self.cluster, &self.quorums)
    }

    /// Removes the log that this node has created with other first members than those of `other`, if it has never used it.
    fn remove_unused<R: StoreNode>(&self, other: &Sighting) -> Result<(), NodeError> {
        let (id, data) = (self.id, self.data.display());
        match self.open::<R>(self.identity(), false)?.remove_if_unused(|record| R::recovers(record) == Some(true)) {
            Ok(true) => Ok(()),
            Ok(false) => Err(NodeError::ForeignData(format!(
                "the data in {data} belong to a cluster with other first members than that of {} at {}. If {id} should be a \
                 part of that cluster, move the whole directory away, and start it with --join",
                other.node, other.address
            ))),
            Err(error) => Err(NodeError::Disk(format!("cannot remove the unused log in {data}: {error}"))),
        }
    }

    fn durations<R: StoreNode>(&self, leases: Leases) -> Durations<R::Timer> {
        // `retry` is for CASPaxos. If another node interrupts the change of a register, the node waits for a random
        // time from one heartbeat to three before it tries again.
        let (heartbeat, election) = (self.config.heartbeat, self.config.election.clone());
        let timeouts = Timeouts { heartbeat, election, retry: heartbeat..=3 * heartbeat };
        Box::new(move |timer: R::Timer| {
            if !timer.is_lease() {
                return timer.length(&timeouts);
            }
            let wait = leases.wait(); // a follower can have a shorter election timeout, or no leases
            timer.length(&Timeouts { election: wait..=wait, ..timeouts.clone() })
        })
    }

    /// Records the run if the user has asked for this. The node has recovered this many `records`.
    fn recording(&self, records: usize, then: EventLog) -> Result<Recording<EventLog>, NodeError> {
        let Some(file) = &self.config.record else { return Ok(Recording::off(self.id, then)) };
        let options = [
            ("thrifty", self.config.thrifty),
            ("leases", self.config.leases),
            ("receipts", self.protocol.has_leader()),
        ];
        let options = options.into_iter().filter(|(_, set)| *set).map(|(name, _)| (name.to_owned(), 1));
        let pipeline = ("pipeline".to_owned(), self.options().store.pipeline as u64);
        let is_named = self.protocol == Protocol::Epaxos || self.protocol.has_log() && self.config.pipeline.is_some();
        let options = options.chain(is_named.then_some(pipeline));
        let header = (self.protocol.world(), self.quorums, options.collect());
        Recording::to(file, header, self.id, records, then).map_err(NodeError::disk)
    }

    /// Returns a service that does not vote before all other nodes have answered. The data directory of this node has no
    /// records, and no mark of a founding member. So the node may have lost promises and votes that it has sent.
    fn without_memory<R: StoreNode>(&self, service: R) -> Result<R, NodeError> {
        let start = RandomState::new().hash_one(self.id);
        let service = service.without_memory(start);
        let service = service.ok_or_else(|| {
            NodeError::LostData(forgotten(self.protocol, self.id, &self.data, &self.target(None), true))
        })?;
        warn!(
            target: "paxos::node",
            node = %self.id,
            "the data is lost: this node does not vote until all other nodes have answered. If this is the first start of a \
             new cluster, stop all nodes, and start them with --new-cluster"
        );
        Ok(service)
    }

    /// Opens the data of the node, and decides whether it is complete. [`run_once`](Host::run_once) explains `is_lost`.
    fn open<R: StoreNode>(&self, identity: Identity, is_lost: bool) -> Result<NodeData<R::Record>, NodeError> {
        self.expect_data()?;
        let may_be_new =
            if self.members_file.is_some() { self.is_new_learner } else { self.config.start == Start::NewCluster };
        let beginning = match (is_lost, may_be_new) {
            (true, _) => Beginning::Lost,
            (false, true) => Beginning::NewCluster,
            (false, false) => Beginning::Member,
        };
        let opened = NodeData::open_with(&self.data, identity, beginning, |record| R::recovers(record) == Some(true));
        let mut data =
            opened.map_err(|error| advised(error, self.protocol, self.id, &self.data, &self.target(None)))?;
        data.store = data.store.long_past(self.config.checkpoint_past);
        Ok(data)
    }
}
