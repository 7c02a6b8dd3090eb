//! Builds the parts of a node around its open log, and runs it once.
//!
//! Each part is made from the values that it needs, and is finished before it is shared.

use std::{
    hash::{BuildHasher, RandomState},
    net::SocketAddr,
    sync::Arc,
    time::{Duration, SystemTime},
};

use paxos_catalogue::{StoreNode, Tuning, options_for};
use paxos_host::start::{End, Run};
use paxos_kv::{AfterSlot, members::Configuration};
use paxos_messages::{Timed as _, Timeouts};
use paxos_node::{Durations, KnownNodes, Leases, NodeData, known_nodes};
use tracing::warn;

use crate::{
    NodeError, Protocol,
    data::bookmark::BookmarkFile,
    node::{
        answers::Responder, event_log::EventLog, membership::Membership, monitor::Monitor, programs::ProgramSurvey,
        reactions::Reactions, record::Recording, recovery::Recovery, settings::Settings, slow_slots::SlowSlots,
    },
    options::advice::while_recovering,
    start::{
        companions::Companions,
        host::{Host, Hosted},
        log::OpenLog,
    },
};

impl Host {
    /// Runs the node until it is stopped, or finds out something that ends this run.
    pub(super) fn run_once<R: StoreNode>(
        &self,
        run: Run,
        mut process: R,
        log: OpenLog<R>,
        listen: SocketAddr,
    ) -> Result<End, NodeError> {
        let settings = &self.settings;
        assert_eq!(settings.quorums, run.first, "the log and the process have the same initial members");
        let OpenLog { data: NodeData { store, records, .. }, last_write, was_connected } = log;
        // This comes first. A founder that fails before it has this file is no longer new at its next start.
        let known = known(settings, &run)?;
        let survey = ProgramSurvey::new(settings, !records.is_empty())?;
        let (bookmark, found) = BookmarkFile::open(&settings.data, !records.is_empty()).map_err(NodeError::disk)?;
        // A recording has no bookmark, so its replay would differ.
        if settings.config.record.is_none() {
            process = found.into_iter().fold(process, R::with_bookmark);
        }
        let recovery = Recovery::after::<R>(&records);
        if recovery.goes_on() {
            let outlook = while_recovering(settings.knows_peers());
            warn!(target: "paxos::node", node = %settings.id, "this node is still recovering lost data: {outlook}");
        }
        let leases = leases(settings, was_connected)?;
        let reactions = Reactions {
            log: EventLog::new(settings.id),
            recovery,
            members: process.configuration().map(|first| self.members(first, known.clone())),
            owner: Arc::clone(&self.owner),
            monitor: monitor(settings, last_write),
            bookmark,
        };
        let answers = answers(settings, &reactions);
        let witnesses = [SlowSlots::of(settings), self.owner.prepare(&reactions.recovery)].into_iter().flatten();
        process.after_slot(witnesses.fold(answers.sampler.after_slot(), AfterSlot::with));
        let hosted = Hosted {
            identity: settings.identity(),
            roster: reactions.members.as_ref().map(|members| members.roster.clone()),
            durations: durations::<R>(settings, leases.clone()),
            answers: answers.clone(),
            observer: recording(settings, records.len(), reactions)?,
            process,
            records,
            store,
            known,
            leases,
        };
        let mut companions = Companions::default();
        let end =
            self.drive(listen, hosted, |handle| companions.start(self, run, Arc::new(handle), &answers, survey))?;
        Ok(End { contradiction: companions.end(), ..end })
    }

    fn members(&self, first: &Configuration, known: Option<KnownNodes>) -> Membership {
        let mut members = Membership::new(&self.settings, first, Arc::clone(&self.owner));
        members.known = known;
        members
    }
}

/// Returns a service that does not vote before all other nodes have answered.
pub(super) fn without_memory<R: StoreNode>(settings: &Settings, service: R) -> R {
    let (node, outlook) = (settings.id, while_recovering(settings.knows_peers()));
    warn!(target: "paxos::node", %node, "assuming that this node has lost its data: {outlook}");
    service.without_memory(RandomState::new().hash_one(node)).expect("only a protocol with a recovery rule recovers")
}

fn known(settings: &Settings, run: &Run) -> Result<Option<KnownNodes>, NodeError> {
    let known = known_nodes(&settings.data, settings.id, run.origin).map_err(NodeError::of_known_nodes)?;
    known.iter().filter(|_| run.founds_alone).for_each(KnownNodes::founds_alone);
    Ok(known)
}

/// The answers read the state that the reactions keep up to date.
fn answers(settings: &Settings, reactions: &Reactions) -> Responder {
    let mut answers = Responder::of(settings.protocol, reactions.recovery.clone());
    answers.monitor.clone_from(&reactions.monitor);
    answers.members.clone_from(&reactions.members);
    answers.removed = settings.members_file.as_ref().map(|file| file.removed).unwrap_or_default();
    answers.program.clone_from(&settings.program);
    answers
}

/// How long this node waits with its votes for other leaders, and how long the other nodes do. A node that
/// `was_connected` may have granted a lease whose length is not stored. So may a node that has lost its disk, but it
/// recovers before it votes.
fn leases(settings: &Settings, was_connected: bool) -> Result<Leases, NodeError> {
    if !settings.protocol.has_leader() {
        return Ok(Leases::default());
    }
    let shortest = *settings.config.election.start();
    let wait = if settings.config.leases { shortest } else { Duration::ZERO };
    let unknown = if was_connected { shortest } else { Duration::ZERO };
    Leases::open(&settings.data, wait, unknown).map_err(|error| match error.kind() {
        std::io::ErrorKind::InvalidData => NodeError::DamagedData(error.to_string()),
        _ => NodeError::Disk(format!("cannot write to {}: {error}", settings.data.display())),
    })
}

fn monitor(settings: &Settings, last_write: Option<SystemTime>) -> Monitor {
    let leaderless = (!settings.protocol.has_leader()).then_some(settings.quorums);
    // A log without a leader reports its progress at each election timeout.
    let is_rare = leaderless.is_some() && settings.protocol.has_log();
    let between_reports = if is_rare { *settings.config.election.end() } else { settings.config.heartbeat };
    Monitor::new(settings.id, leaderless, settings.protocol.converges().then_some(between_reports), last_write)
}

fn durations<R: StoreNode>(settings: &Settings, leases: Leases) -> Durations<R::Timer> {
    // `retry` is for CASPaxos. If another node interrupts the change of a register, the node waits for a random
    // time from one heartbeat to three before it tries again.
    let heartbeat = settings.config.heartbeat;
    let election = settings.config.election.clone();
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
fn recording(settings: &Settings, records: usize, then: Reactions) -> Result<Recording<Reactions>, NodeError> {
    let Some(file) = &settings.config.record else { return Ok(Recording::off(settings.id, then)) };
    let options = [("thrifty", settings.config.thrifty), ("leases", settings.config.leases)];
    let options = options.into_iter().filter(|(_, set)| *set).map(|(name, _)| (name.to_owned(), 1));
    let options = options.chain(options_for(settings.protocol.world(), Tuning::SHIPPED));
    let pipeline = ("pipeline".to_owned(), settings.options().store.pipeline as u64);
    let is_named =
        settings.protocol == Protocol::Epaxos || settings.protocol.has_log() && settings.config.pipeline.is_some();
    let options = options.chain(is_named.then_some(pipeline));
    let header = (settings.protocol.world(), settings.quorums, options.collect());
    Recording::to(file, header, settings.id, records, then).map_err(NodeError::disk)
}
