//! Starts a node with a store, and starts it again if a run shows that it has lost its data or has wrong first members.
//!
//! [`Host::run`] is the only function that starts such a node. `paxos node`, the coordination service and
//! [`Replicated`](crate::Replicated) all call it. It decides nothing, but carries out the steps of [`start`].

use std::{net::SocketAddr, time::Duration};

use paxos_catalogue::{Make, StoreNode, Tuning, Visitor, enter, enter_with};
use paxos_host::start::{
    Answers, Disk, Guide, Next, Options, Plan, Question, REPLACEMENT_TIMEOUT, Refusal, Sighting, Step, after_run,
    is_replaced, start,
};
use paxos_kv::{Custom, NodePart, Program, StateMachine};
use paxos_node::Beginning;
use tracing::warn;

use crate::{
    NodeError,
    data::{marks, members_file::MembersFile},
    node::target::advice,
    node::{record, settings::Settings},
    options::advice::if_old_copy,
    start::{
        facts, host::Host, leader::LeaderClient, log::OpenLog, refusal::refused, restore::restore, run::without_memory,
        scout::Scout,
    },
};

impl Host {
    /// Runs the key-value store on the protocol of the settings.
    pub(crate) fn run_store(self) -> Result<(), NodeError> {
        let ended = enter(self.settings.protocol.world(), &self.settings.options(), self);
        ended.expect("the catalogue has a store on each protocol")
    }

    /// Runs the state machine `M` on the protocol of the settings.
    pub(crate) fn run_custom<M: StateMachine, P: NodePart<M>>(self) -> Result<(), NodeError> {
        let program = Program::of::<M>();
        if let Some(mistake) = program.mistake() {
            return Err(NodeError::Config(mistake));
        }
        let host = Self { settings: Settings { program: Some(program), ..self.settings }, ..self };
        let ended = enter_with::<Custom<M, P>, _, _>(host.settings.protocol.world(), &host.settings.options(), host);
        ended.expect("the settings are valid only if the protocol has a log")
    }

    /// Runs a node until it ends. `make` creates the initial state of a founding member.
    pub(crate) fn run<R: StoreNode>(self, make: impl Make<R>) -> Result<(), NodeError> {
        let mut life = Life::new(self)?;
        life.run(&make).map_err(|error| life.explained(error))
    }
}

/// The catalogue passes the store on the chosen protocol to this visitor.
impl Visitor<String> for Host {
    type Output = Result<(), NodeError>;

    fn tuning(&self) -> Tuning {
        Tuning::SHIPPED
    }

    fn store<R: StoreNode>(self, make: impl Make<R>) -> Self::Output {
        self.run(make)
    }
}

/// A node from its first step to its exit.
struct Life {
    /// Has the settings of the last plan.
    host: Host,
    options: Options,
    disk: Disk,
    answers: Answers,
    /// The answers of the peers that are still to come.
    peers: Option<Box<dyn Iterator<Item = Sighting>>>,
    leader: Option<LeaderClient>,
    listen: Option<SocketAddr>,
}

impl Life {
    fn new(host: Host) -> Result<Self, NodeError> {
        let options = facts::options(&host.settings);
        let disk = facts::disk(&host.settings)?;
        Ok(Self { host, options, disk, answers: Answers::default(), peers: None, leader: None, listen: None })
    }

    fn run<R: StoreNode>(&mut self, make: &impl Make<R>) -> Result<(), NodeError> {
        let node = self.options.node;
        loop {
            let mut opened = None;
            let (run, process) = loop {
                match start(&self.options, &self.disk, &self.answers) {
                    Step::Found(run) | Step::Resume(run) | Step::Join(run) => break (run, make(node, run.first)),
                    Step::Recover(run) => break (run, without_memory(&self.host.settings, make(node, run.first))),
                    Step::Refuse(refusal) => return Err(refused(&self.host, refusal)),
                    Step::Wait(why) => {
                        self.leader.as_mut().expect("a node waits only for the leader").wait(&self.host, &why)?;
                        self.answers.leader.clear();
                    }
                    Step::Restore => self.restore()?,
                    Step::AskPeers(limit) => self.ask_peers(limit),
                    Step::AskLeader(question, guide) => self.ask_leader(question, guide.as_ref())?,
                    Step::Open(plan) => {
                        let listen = self.prepare(&plan)?;
                        let log = OpenLog::<R>::open(&self.host, plan.beginning)?;
                        self.answers.opened = Some(log.content());
                        opened = Some((log, listen));
                    }
                }
            };
            let (log, listen) = opened.expect("a node opens its log before it runs");
            let end = self.host.run_once(run, process, log, listen)?;
            match after_run(&self.options, &run, end) {
                Next::Exit => return Ok(()),
                Next::Refuse(refusal) => return Err(refused(&self.host, refusal)),
                Next::MarkSecondCluster(why) => return Err(self.mark_second_cluster(why)),
                Next::Recover(why) => self.note_loss(&why),
                Next::RemoveLog(peer) => {
                    let is_removed = OpenLog::<R>::remove_if_unused(&self.host)?;
                    self.answers.note_contradiction(peer, is_removed);
                }
            }
        }
    }

    fn restore(&mut self) -> Result<(), NodeError> {
        restore(&self.host.settings)?;
        self.answers.note_restore(&self.disk);
        self.disk = facts::disk(&self.host.settings)?;
        Ok(())
    }

    /// Waits for one more answer, because it may be enough.
    fn ask_peers(&mut self, limit: Duration) {
        match self.peers.get_or_insert_with(|| Box::new(Scout::new(&self.host.settings).look(limit))).next() {
            Some(peer) => self.answers.peers.push(peer),
            None => self.answers.has_all_peers = true,
        }
    }

    fn ask_leader(&mut self, question: Question, guide: Option<&Guide>) -> Result<(), NodeError> {
        let leader = match &mut self.leader {
            Some(leader) => leader,
            none => none.insert(LeaderClient::new(&self.host.settings, guide)?),
        };
        self.answers.leader.push(leader.ask(&self.host, question)?);
        Ok(())
    }

    /// Takes the settings of the plan, and returns the address at which the node listens.
    fn prepare(&mut self, plan: &Plan) -> Result<SocketAddr, NodeError> {
        if let (Beginning::Lost, Some(listen)) = (plan.beginning, self.listen) {
            return Ok(listen); // such a plan has nothing new, and the last run has passed the checks
        }
        self.leader = None;
        let given = self.host.settings.with_guide(plan.guide.as_ref())?;
        let settings = match &plan.report {
            Some(report) => {
                let stored = MembersFile::create(&given.data, &plan.first, &report.configuration);
                Settings {
                    quorums: plan.first,
                    members_file: stored.map_err(NodeError::disk)?,
                    alive: report.alive,
                    ..given
                }
            }
            None => Settings { quorums: plan.first, ..given },
        };
        if let Some(file) = &settings.config.record {
            record::check(file, &settings.data, &plan.first).map_err(|error| NodeError::Config(error.to_string()))?;
        }
        self.host.settings = settings;
        Ok(*self.listen.insert(self.host.address()?))
    }

    fn note_loss(&mut self, why: &str) {
        warn!(
            target: "paxos::node",
            node = %self.options.node, %why,
            "this node has lost its data, so it is restarting to recover. To discard the existing cluster's data and \
             create a new cluster instead, start all nodes with empty directories"
        );
        self.answers.note_loss();
    }

    fn mark_second_cluster(&self, why: String) -> NodeError {
        let settings = &self.host.settings;
        if let Err(error) = marks::write(&settings.data, marks::SECOND_CLUSTER, &why) {
            warn!(target: "paxos::node", node = %settings.id, %error, "cannot mark the data directory as that of a \
                                                                       second cluster");
        }
        refused(&self.host, Refusal::SecondCluster(why))
    }

    /// Adds what the peers and the protocol say about an error.
    fn explained(&self, error: NodeError) -> NodeError {
        let settings = &self.host.settings;
        let ask = || Scout::new(settings).look(REPLACEMENT_TIMEOUT);
        if matches!(error, NodeError::Listen(..)) && is_replaced(&self.options, ask) {
            return NodeError::Removed;
        }
        if_old_copy(error, &advice(settings, None).without_data())
    }
}
