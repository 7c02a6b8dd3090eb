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

/// The background threads and servers of one run. They stop when this value is dropped.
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
        run: RunPlan,
        handle: Arc<dyn StoreHandle>,
        responder: &Responder,
        survey: Option<ProgramSurvey>,
    ) -> Result<Option<MetricsServer>, NodeError> {
        let Host { settings, owner, .. } = host;
        let roster = responder.membership.as_ref().map(|membership| membership.roster.clone());
        responder.attach_stats(handle.stats());

        if let Some(membership) = &responder.membership {
            membership.reachability.start(handle.stats()).map_err(NodeError::from_thread_spawn)?;
        }
        if let Some(survey) = survey {
            let survey_thread =
                survey.start(roster.clone(), Arc::clone(&handle)).map_err(NodeError::from_thread_spawn)?;
            self.guards.push(Box::new(survey_thread));
        }
        if let Some(roster) = roster {
            let watchdog = LeaderWatchdog::new(facts::start_options(settings), run);
            let known_nodes = responder.membership.as_ref().and_then(|membership| membership.known_nodes.clone());
            let watchdog_thread =
                PeerDiscovery::new(settings).spawn_watchdog(watchdog, Arc::clone(&handle), roster, known_nodes);
            self.watchdog_thread = Some(watchdog_thread.map_err(NodeError::from_thread_spawn)?);
        }

        register_stop_handler(host, responder.monitor.clone(), Arc::clone(&handle));
        self.guards.push(owner.attach(settings, Arc::clone(&handle), &responder.monitor)?);

        let (comparisons, comparison_guard) =
            comparison::start(settings, responder, Arc::clone(&handle)).map_err(NodeError::from_thread_spawn)?;
        self.guards.push(Box::new(comparison_guard));
        let serve_metrics =
            |address| metrics::serve_at(address, settings, handle, responder, comparisons, Arc::clone(owner));
        settings.config.metrics.map(serve_metrics).transpose().map_err(NodeError::from_server)
    }

    /// Stops the tasks. If the watchdog thread stopped the node, returns the peer's reply that caused it.
    pub(super) fn finish(self) -> Option<PeerStatus> {
        self.watchdog_thread?.into_contradiction()
    }
}

/// Registers what happens when the user stops the node: the owner finishes its work first, and then a leader transfers
/// its leadership.
fn register_stop_handler(host: &Host, monitor: Monitor, handle: Arc<dyn StoreHandle>) {
    let election_timeout = *host.settings.config.election.end();
    // Use a weak reference, because an embedded node's handle keeps `stopping` alive after the node has stopped.
    let owner = Arc::downgrade(&host.owner);

    host.stopping.set_stop_handler(move |mode| {
        let monitor = monitor.clone();
        let handle = Arc::clone(&handle);
        let stop = move || leadership_transfer::stop_node(&monitor, handle, election_timeout, mode);
        match owner.upgrade() {
            Some(owner) => owner.before_stop(Box::new(stop)),
            None => stop(),
        }
    });
}

impl<R: StoreNode> StoreHandle for Handle<R, Responder> {
    fn submit(&self, request: WireRequest) -> Result<oneshot::Receiver<Reply>, AskError> {
        self.ask(request)
    }

    fn submit_sized(&self, request: WireRequest, bytes: usize) -> Result<oneshot::Receiver<Reply>, AskError> {
        self.ask_sized(request, bytes)
    }

    fn visit(&self, visit: StateVisitor) -> Result<(), AskError> {
        self.visit(|process| visit(process.state().unwrap_or(&())))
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
