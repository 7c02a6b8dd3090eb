//! Starts the background threads and servers that run alongside a node, such as the metrics server.

use std::{any::Any, sync::Arc};

use paxos_catalogue::StoreNode;
use paxos_host::start::{LeaderWatchdog, PeerStatus, RunPlan};
use paxos_kv::Reply;
use paxos_node::{AskError, Handle, MetricsServer, Stats};
use tokio::sync::oneshot;

use crate::{
    NodeError,
    node::{
        comparison, leadership_transfer, metrics,
        monitor::Monitor,
        owner::{StateVisitor, StoreHandle},
        program_survey::ProgramSurvey,
        responder::Responder,
    },
    operator::wire::WireRequest,
    start::{
        discovery::{PeerDiscovery, WatchdogThread},
        facts,
        host::Host,
    },
};

/// The background threads and servers of one *run*, which lasts until the node exits or restarts itself. They stop when
/// this value is dropped.
#[derive(Default)]
pub(super) struct BackgroundTasks {
    /// The thread that investigates why the node has no leader.
    watchdog_thread: Option<WatchdogThread>,
    /// Values that keep the other tasks running until they are dropped.
    guards: Vec<Box<dyn Any>>,
}

impl BackgroundTasks {
    /// Starts all the tasks. The metrics server is returned separately, because it stops before the others.
    pub(super) fn start(
        &mut self,
        host: &Host,
        run_plan: RunPlan,
        store: Arc<dyn StoreHandle>,
        responder: &Responder,
        survey: Option<ProgramSurvey>,
    ) -> Result<Option<MetricsServer>, NodeError> {
        let Host { settings, owner, .. } = host;
        let roster = responder.membership.as_ref().map(|membership| membership.roster.clone());
        responder.attach_stats(store.stats());

        // Start the threads that check the members' addresses, query their versions and investigate a missing leader.
        if let Some(membership) = &responder.membership {
            membership.reachability.start(store.stats()).map_err(NodeError::from_thread_spawn)?;
        }
        if let Some(survey) = survey {
            let survey_thread =
                survey.start(roster.clone(), Arc::clone(&store)).map_err(NodeError::from_thread_spawn)?;
            self.guards.push(Box::new(survey_thread));
        }
        if let Some(roster) = roster {
            let watchdog = LeaderWatchdog::new(facts::start_options(settings), run_plan);
            let known_nodes = responder.membership.as_ref().and_then(|membership| membership.known_nodes.clone());
            let watchdog_thread =
                PeerDiscovery::new(settings).spawn_watchdog(watchdog, Arc::clone(&store), roster, known_nodes);
            self.watchdog_thread = Some(watchdog_thread.map_err(NodeError::from_thread_spawn)?);
        }

        // Connect the node to its owner, the code that started it.
        register_stop_handler(host, responder.monitor.clone(), Arc::clone(&store));
        self.guards.push(owner.attach(settings, Arc::clone(&store), &responder.monitor)?);

        // Start comparing states with the peers, and serve the results along with the other metrics.
        let (comparisons, comparison_guard) = comparison::start(settings, responder, Arc::clone(&store), owner)?;
        self.guards.push(Box::new(comparison_guard));
        let serve_metrics =
            |address| metrics::serve_at(address, settings, store, responder, comparisons, Arc::clone(owner));
        settings.config.metrics.map(serve_metrics).transpose().map_err(NodeError::from_server)
    }

    /// Stops the tasks. If the watchdog thread stopped the node because a peer contradicted its initial members,
    /// returns that peer's reply.
    pub(super) fn finish(self) -> Option<PeerStatus> {
        self.watchdog_thread?.into_contradiction()
    }
}

/// Registers what happens when the user stops the node: the owner finishes its work first, and then a leader transfers
/// its leadership.
fn register_stop_handler(host: &Host, monitor: Monitor, store: Arc<dyn StoreHandle>) {
    let election_timeout = *host.settings.config.election.end();
    // Use a weak reference, because an embedded node's handle keeps the shutdown signal alive after the node has
    // stopped.
    let owner = Arc::downgrade(&host.owner);

    host.shutdown.set_stop_handler(move |mode| {
        let monitor = monitor.clone();
        let store = Arc::clone(&store);
        let stop = move || leadership_transfer::stop_node(&monitor, store, election_timeout, mode);
        match owner.upgrade() {
            Some(owner) => owner.before_stop(Box::new(stop)),
            None => stop(),
        }
    });
}

/// Forwards each call to the method of [`Handle`] that does the same.
impl<R: StoreNode> StoreHandle for Handle<R, Responder> {
    fn submit(&self, request: WireRequest) -> Result<oneshot::Receiver<Reply>, AskError> {
        self.ask(request)
    }

    fn submit_sized(&self, request: WireRequest, bytes: usize) -> Result<oneshot::Receiver<Reply>, AskError> {
        self.ask_sized(request, bytes)
    }

    fn visit(&self, visitor: StateVisitor) -> Result<(), AskError> {
        // A process that doesn't expose its state passes `()` instead.
        self.visit(|process| visitor(process.state().unwrap_or(&())))
    }

    fn stop(&self) {
        self.stop();
    }

    fn stats(&self) -> &Stats {
        self.stats()
    }

    fn queued_inputs(&self) -> usize {
        self.waiting()
    }
}
