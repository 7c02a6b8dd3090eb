//! A node with a state machine of your own finds out which programs the members run, and reports them to its service.
//!
//! A peer can only change its program by a restart, so it is asked once for each connection. The last known programs
//! are stored in the data directory. So a node knows a peer that is down, and the program that has written its own
//! data.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex,
        mpsc::{self, RecvTimeoutError, Sender},
    },
    time::{Duration, Instant},
};

use paxos_kv::{Program, Reply, Survey};
use paxos_node::{Address, Client, ClientError, Key, Roster, Stats};
use paxos_process::{NodeId, NodeSet};
use tokio::sync::oneshot;
use tracing::{info, warn};

use crate::{
    NodeError,
    data::programs::{PROGRAMS, Programs, store, stored},
    node::{owner::Access, settings::Settings},
    operator::wire::{Question, Versions, WireAsk, unpack},
    os::threads::spawn,
};

/// What one node knows about the programs.
pub(crate) struct ProgramSurvey {
    node: NodeId,
    cluster: String,
    key: Option<Key>,
    peers: BTreeMap<NodeId, Address>,
    /// The members in the data directory. After a restart, the log can need a moment to know them again.
    stored_members: NodeSet,
    file: PathBuf,
    /// The last known program of each node.
    programs: Programs,
    /// The number of the connection during which each peer has answered.
    asked: BTreeMap<NodeId, u64>,
}

/// Ends the survey when it is dropped. Its thread writes no file after that.
pub(crate) struct SurveyThread {
    _stop: Sender<()>,
    file: SharedFile,
}

type SharedFile = Arc<Mutex<Option<PathBuf>>>;

impl Drop for SurveyThread {
    fn drop(&mut self) {
        *self.file.lock().expect("the lock is never poisoned") = None;
    }
}

impl ProgramSurvey {
    /// An unknown peer of a new node probably has the same program. If the node `has_records`, but has not stored its
    /// peers, a library without versions has written the data.
    ///
    /// The error says that the program would misread the data.
    pub(crate) fn new(settings: &Settings, has_records: bool) -> Result<Option<Self>, NodeError> {
        let Some(program) = &settings.program else { return Ok(None) };
        let node = settings.id;
        let file = settings.data.join(PROGRAMS);
        let peers = settings.peers.clone();
        let mut programs = stored(&file);
        if let Some(conflict) = programs.get(&node).and_then(|last| program.conflict(last)) {
            return Err(NodeError::ForeignData(format!(
                "this program is incompatible with the data of {node}: {conflict}\n\
                 help: if it fixes a program that couldn't run or couldn't save its state, or a version that never \
                 took effect, delete {} and start the node again",
                file.display()
            )));
        }
        if programs.is_empty() && has_records {
            programs.extend(peers.keys().map(|peer| (*peer, Program::default())));
        }
        programs.insert(node, program.clone());
        let stored_members = settings.members_file.iter().flat_map(|file| file.peers.keys().copied()).collect();
        let cluster = settings.cluster.clone();
        let key = settings.for_own_cluster().1.key;
        Ok(Some(Self { node, cluster, key, peers, stored_members, file, programs, asked: BTreeMap::new() }))
    }

    /// Starts a thread for the survey. Without a roster, the members cannot change.
    pub(crate) fn start(mut self, roster: Option<Roster>, node: Arc<dyn Access>) -> io::Result<SurveyThread> {
        let stats = node.stats().clone();
        let ask = move |request| node.ask(request).ok();
        let first: NodeSet = self.peers.keys().copied().chain([self.node]).collect();
        // Until its first survey, the service assumes that all members have its own program. These may not be
        // all members, so this survey has no answers, and allows no switch.
        ask(WireAsk::Survey(Box::new(self.survey(first.union(self.stored_members), NodeSet::EMPTY))));
        let (stop, stopped) = mpsc::channel();
        let file = SharedFile::new(Some(self.file.clone()).into());
        let thread = SurveyThread { _stop: stop, file: file.clone() };
        let own = |answer: Option<oneshot::Receiver<Reply>>| {
            unpack::<Option<Versions>>(&answer?.blocking_recv().ok()?).ok()?
        };
        let mut sent = None;
        let mut saved = stored(&self.file);
        let mut logged = 1;
        let mut pause = Duration::ZERO;
        spawn("survey", move || {
            while stopped.recv_timeout(pause) == Err(RecvTimeoutError::Timeout) {
                pause = BETWEEN_LOOKS;
                self.ask_peers(roster.as_ref(), &stats);
                // The node answers only after it has read its data, so a program that cannot do so is not stored.
                let Some(Versions { in_effect, members, .. }) = own(ask(Question::Versions.into())) else { continue };
                if logged < in_effect {
                    logged = in_effect;
                    info!(target: "paxos::node", node = %self.node, "version {in_effect} is in effect");
                }
                let not_removed = self.stored_members.intersection(stats.counts().peers.into_keys().collect());
                let survey = self.survey(members.unwrap_or(first).union(not_removed), self.answered(&stats));
                // A proposal of the next version can get lost, and each survey repeats it.
                if sent.as_ref() != Some(&survey) || in_effect < survey.oldest() {
                    sent = ask(WireAsk::Survey(Box::new(survey.clone()))).map(|_| survey);
                }
                if saved != self.programs {
                    saved.clone_from(&self.programs);
                    file.lock().expect("the lock is never poisoned").iter().for_each(|file| self.save(file));
                }
            }
        })?;
        Ok(thread)
    }

    fn survey(&mut self, members: NodeSet, answered: NodeSet) -> Survey {
        let own = self.programs[&self.node].clone();
        let program = |node| (node, self.programs.entry(node).or_insert_with(|| own.clone()).clone());
        let programs = members.with(self.node).iter().map(program).collect();
        Survey::new(self.node, programs, answered)
    }

    /// This node, and the peers that have reported their program during their current connection.
    fn answered(&self, stats: &Stats) -> NodeSet {
        let answered = connections(stats).filter(|(peer, number)| self.asked.get(peer) == Some(number));
        answered.map(|(peer, _)| peer).chain([self.node]).collect()
    }

    fn ask_peers(&mut self, roster: Option<&Roster>, stats: &Stats) {
        for (peer, number) in connections(stats) {
            if self.asked.get(&peer) != Some(&number)
                && let Some(program) = self.program_of(peer, roster)
            {
                if let Some(conflict) = program.conflict(&self.programs[&self.node]) {
                    warn!(target: "paxos::node", node = %self.node, "{peer} runs an incompatible program, in which \
                                                                     {conflict}");
                }
                self.asked.insert(peer, number);
                self.programs.insert(peer, program);
            }
        }
    }

    fn program_of(&self, peer: NodeId, roster: Option<&Roster>) -> Option<Program> {
        let address = roster.map_or_else(|| self.peers.get(&peer).cloned(), |it| it.address(peer))?;
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        let connect = |at, until| Client::operate(at, &self.cluster, self.key.as_ref(), until);
        let mut operator = address.reach(deadline, connect).ok().filter(|operator| operator.node() == peer)?;
        match operator.ask(&WireAsk::from(Question::Program), deadline) {
            Err(ClientError::Dismissed(_)) => Some(Program::default()),
            reply => unpack(&reply.ok()?).ok()?,
        }
    }

    fn save(&self, file: &Path) {
        if let Err(error) = store(file, &self.programs) {
            warn!(target: "paxos::node", node = %self.node, "cannot write {}: {error}", file.display());
        }
    }
}

/// The connected peers, each with the number of its connection.
fn connections(stats: &Stats) -> impl Iterator<Item = (NodeId, u64)> {
    stats.counts().peers.into_iter().filter(|(_, peer)| peer.connected).map(|(node, peer)| (node, peer.connections))
}

const BETWEEN_LOOKS: Duration = Duration::from_millis(100);
/// The time limit for the answer of a peer. It includes the handshake, on a slow network.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(6);
