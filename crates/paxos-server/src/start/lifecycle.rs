//! Runs a store node from startup to exit. The node is restarted, without leaving the program, if it discovers that it
//! has lost its data or has the wrong initial members. Each period between a start and a stop is called a *run*.
//!
//! [`Host::run`] is the only function that starts a store node: `paxos node`, the coordination service and
//! [`Replicated`](crate::Replicated) all call it. [`next_step`] decides how the node starts, and this module executes
//! those steps. The module itself only rejects what the node can't use: an incompatible program, its listen
//! address, a directory with an unfinished restore, or the file for its recording.

use std::{net::SocketAddr, time::Duration};

use paxos_catalogue::{Make, StoreNode, Tuning, Visitor, enter, enter_with};
use paxos_host::start::{
    DiscoveredPeer, DiskState, Intent, LeaderRequest, LogState, NextAction, OpenPlan, Options, PeerStatus,
    REPLACEMENT_CHECK_TIMEOUT, Refusal, Step, StepResults, after_run, is_replaced, next_step,
};
use paxos_kv::{Custom, NodePart, Program, StateMachine};
use paxos_node::Beginning;
use tracing::warn;

use crate::{
    NodeError,
    backup::{Backup, state_digest::DigestFunctions},
    data::{markers, members_file::MembersFile, run_file},
    node::target::advice_for,
    node::{recording, settings::Settings},
    options::advice::with_old_copy_advice,
    start::{
        discovery::PeerDiscovery,
        facts,
        host::Host,
        leader::LeaderClient,
        log::OpenLog,
        refusal::refusal_error,
        restore::restore_from_backup,
        run::{NODE_TUNING, start_recovery},
    },
};

impl Host {
    /// Runs the key-value store on the configured protocol.
    pub(crate) fn run_store(self) -> Result<(), NodeError> {
        let result = enter(self.settings.protocol.script_name(), &self.settings.process_options(), self);
        result.expect("the catalogue has a store on each protocol")
    }

    /// Runs the custom state machine `M` on the configured protocol.
    pub(crate) fn run_custom<M: StateMachine, P: NodePart<M>>(self) -> Result<(), NodeError> {
        let program = Program::of::<M>();
        if let Some(problem) = program.incompatibility() {
            return Err(NodeError::Config(problem));
        }

        let settings = Settings {
            program: Some(program),
            execute_backup_log: Backup::execute_log::<M>,
            digest_functions: Some(DigestFunctions::of::<M>()),
            ..self.settings
        };
        let host = Self { settings, ..self };
        let result = enter_with::<Custom<M, P>, _, _>(
            host.settings.protocol.script_name(),
            &host.settings.process_options(),
            host,
        );
        result.expect("the settings are valid only if the protocol has a log")
    }

    /// Runs a node until it exits. `make_process` creates the protocol's state machine in the initial state of a
    /// founding member.
    pub(crate) fn run<R: StoreNode>(self, make_process: impl Make<R>) -> Result<(), NodeError> {
        let mut lifecycle = Lifecycle::new(self)?;
        lifecycle.run(&make_process).map_err(|error| lifecycle.explain_error(error))
    }
}

/// The protocol catalogue calls this visitor with the store for the selected protocol.
impl Visitor<String> for Host {
    type Output = Result<(), NodeError>;

    fn tuning(&self) -> Tuning {
        NODE_TUNING
    }

    fn store<R: StoreNode>(self, make_process: impl Make<R>) -> Self::Output {
        self.run(make_process)
    }
}

/// The state of a node from its first startup step to its exit.
struct Lifecycle {
    /// The host, whose settings reflect the most recent [`OpenPlan`].
    host: Host,
    options: Options,
    /// What the data directory contained when it was last inspected.
    disk: DiskState,
    /// Whether the directory had a log before this start, as opposed to one that this start has restored.
    had_log: bool,
    /// The results of the startup steps so far.
    step_results: StepResults,
    /// The peers' replies that are still to come, once the peers have been queried.
    peer_replies: Option<Box<dyn Iterator<Item = PeerStatus>>>,
    /// The client for querying the leader, which is created for the first query.
    leader_client: Option<LeaderClient>,
    /// The address to listen on, once it has been resolved.
    listen_address: Option<SocketAddr>,
}

impl Lifecycle {
    fn new(host: Host) -> Result<Self, NodeError> {
        host.check_listen_address()?;
        let options = facts::start_options(&host.settings);
        let disk = facts::inspect_disk(&host.settings)?;
        facts::check_no_unfinished_restore(&host.settings, &disk)?;

        let creates_cluster =
            disk.log == LogState::Absent && matches!(options.intent, Intent::NewCluster | Intent::FromBackup);
        if creates_cluster && let Some(file) = &host.settings.config.record {
            run_file::check_unused(file, options.node).map_err(|error| NodeError::Config(format!("{error:#}")))?;
        }

        Ok(Self {
            host,
            options,
            had_log: disk.log != LogState::Absent,
            disk,
            step_results: StepResults::default(),
            peer_replies: None,
            leader_client: None,
            listen_address: None,
        })
    }

    /// Alternates between startup and running until the node exits.
    fn run<R: StoreNode>(&mut self, make_process: &impl Make<R>) -> Result<(), NodeError> {
        let node = self.options.node;

        loop {
            // Execute startup steps until the node is ready to run.
            let mut opened_log = None;
            let (run_plan, process) = loop {
                match next_step(&self.options, &self.disk, &self.step_results) {
                    Step::FoundCluster(run_plan) | Step::Join(run_plan) => {
                        break (run_plan, make_process(node, run_plan.initial_members));
                    }
                    Step::Resume(run_plan) => {
                        self.warn_if_started_as_new();
                        break (run_plan, make_process(node, run_plan.initial_members));
                    }
                    Step::Recover(run_plan) => {
                        break (
                            run_plan,
                            start_recovery(&self.host.settings, make_process(node, run_plan.initial_members)),
                        );
                    }
                    Step::Refuse(refusal) => return Err(refusal_error(&self.host, refusal)),
                    Step::Wait(reason) => {
                        self.leader_client
                            .as_mut()
                            .expect("a node waits only for the leader")
                            .wait_to_retry(&self.host, &reason)?;
                        self.step_results.leader_responses.clear();
                    }
                    Step::Restore => self.restore_backup()?,
                    Step::QueryPeers(timeout) => self.receive_peer_reply(timeout),
                    Step::QueryLeader(request, peer) => self.query_leader(request, peer.as_ref())?,
                    Step::Open(plan) => {
                        let listen_address = self.apply_plan(&plan)?;
                        let log = OpenLog::<R>::open(&self.host, plan.startup_mode)?;
                        self.step_results.opened = Some(log.summary());
                        opened_log = Some((log, listen_address));
                    }
                }
            };

            // Run the node, and then either exit or start over.
            let (log, listen_address) = opened_log.expect("a node opens its log before it runs");
            let outcome = self.host.run_once(run_plan, process, log, listen_address)?;
            match after_run(&self.options, &run_plan, outcome) {
                NextAction::Exit => return Ok(()),
                NextAction::Refuse(refusal) => return Err(refusal_error(&self.host, refusal)),
                NextAction::MarkSecondCluster(reason) => return Err(self.mark_second_cluster(reason)),
                NextAction::Recover(reason) => self.handle_data_loss(&reason),
                NextAction::RemoveLog(peer) => {
                    let is_log_removed = OpenLog::<R>::remove_if_unused(&self.host)?;
                    self.step_results.note_contradiction(peer, is_log_removed);
                }
            }
        }
    }

    /// Restores the node's data from its backup, and inspects the data directory again.
    fn restore_backup(&mut self) -> Result<(), NodeError> {
        restore_from_backup(&self.host.settings)?;
        self.step_results.note_restore(&self.disk);
        self.disk = facts::inspect_disk(&self.host.settings)?;
        Ok(())
    }

    /// Waits for just one more reply from the peers, because it may be enough to decide. The first call sends the
    /// queries.
    fn receive_peer_reply(&mut self, timeout: Duration) {
        let replies = self
            .peer_replies
            .get_or_insert_with(|| Box::new(PeerDiscovery::new(&self.host.settings).discover(timeout)));
        match replies.next() {
            Some(peer) => self.step_results.peers.push(peer),
            None => self.step_results.is_peer_query_done = true,
        }
    }

    /// Sends `request` to the leader and stores the response for the next step.
    fn query_leader(
        &mut self,
        request: LeaderRequest,
        discovered_peer: Option<&DiscoveredPeer>,
    ) -> Result<(), NodeError> {
        let client = match &mut self.leader_client {
            Some(client) => client,
            vacant => vacant.insert(LeaderClient::new(&self.host.settings, discovered_peer)?),
        };
        self.step_results.leader_responses.push(client.query(&self.host, request)?);
        Ok(())
    }

    /// Updates the settings according to `plan`, and returns the address to listen on.
    fn apply_plan(&mut self, plan: &OpenPlan) -> Result<SocketAddr, NodeError> {
        if let (Beginning::Lost, Some(listen_address)) = (plan.startup_mode, self.listen_address) {
            // A plan for lost data contains nothing new, and the previous run has already passed the checks.
            return Ok(listen_address);
        }

        self.leader_client = None;
        let base_settings = self.host.settings.with_discovered_peer(plan.discovered_peer.as_ref())?;
        // If the leader has reported the current members, store them in the data directory.
        let settings = match &plan.report {
            Some(report) => {
                let members_file =
                    MembersFile::create(&base_settings.data_dir, &plan.initial_members, &report.configuration);
                Settings {
                    quorums: plan.initial_members,
                    members_file: members_file.map_err(NodeError::disk)?,
                    alive_members: report.alive,
                    ..base_settings
                }
            }
            None => Settings { quorums: plan.initial_members, ..base_settings },
        };

        if let Some(file) = &settings.config.record {
            let protocol = settings.protocol.script_name();
            recording::check_recordable(file, settings.id, &settings.data_dir, protocol, &plan.initial_members)
                .map_err(|error| NodeError::Config(format!("{error:#}")))?;
        }

        self.host.settings = settings;
        Ok(*self.listen_address.insert(self.host.resolve_listen_address()?))
    }

    /// Warns a node with data about an option that founds a cluster, which is harmless only until that data is lost.
    fn warn_if_started_as_new(&self) {
        let option = match self.options.intent {
            Intent::NewCluster if self.host.owner.is_standalone() => "--new-cluster",
            Intent::NewCluster => "`Start::NewCluster`",
            Intent::FromBackup if self.had_log => "`Start::FromBackup`",
            _ => return,
        };
        warn!(
            target: "paxos::node", node = %self.options.node,
            "this node already has data, but was started with {option}. Remove that option: if the node loses its \
             disk, it could start as a new member and break its promises"
        );
    }

    /// Logs that the node has lost its data, and notes this so that the next run recovers.
    fn handle_data_loss(&mut self, reason: &str) {
        warn!(
            target: "paxos::node",
            node = %self.options.node, why = %reason,
            "this node has lost its data, so it is restarting to recover. To discard the existing cluster's data and \
             create a new cluster instead, start all nodes with empty directories"
        );
        self.step_results.note_loss();
    }

    /// Writes the marker file that keeps this node from starting again, because it may have created a second cluster
    /// after losing its data. Returns the error to exit with.
    fn mark_second_cluster(&self, reason: String) -> NodeError {
        let settings = &self.host.settings;
        if let Err(error) = markers::write(&settings.data_dir, markers::SECOND_CLUSTER_FILE, &reason) {
            warn!(target: "paxos::node", node = %settings.id, %error, "cannot mark the data directory as that of a \
                                                                       second cluster");
        }
        refusal_error(&self.host, Refusal::SecondCluster(reason))
    }

    /// Adds advice to `error`. If the node can't listen and a peer confirms that it was removed, this reports the
    /// removal instead, because a later member may have taken over the address.
    fn explain_error(&self, error: NodeError) -> NodeError {
        let settings = &self.host.settings;
        let query_peers = || PeerDiscovery::new(settings).discover(REPLACEMENT_CHECK_TIMEOUT);
        if matches!(error, NodeError::Listen(..)) && is_replaced(&self.options, query_peers) {
            return NodeError::Removed;
        }
        with_old_copy_advice(error, &advice_for(settings, None).data_loss_advice())
    }
}
