//! Starts the threads and servers that run beside a node, such as its metrics.

use std::{any::Any, sync::Arc};

use paxos_catalogue::StoreNode;
use paxos_host::start::{Run, Sighting, Watch};
use paxos_kv::Reply;
use paxos_node::{AskError, Handle, MetricsServer, Stats};
use tokio::sync::oneshot;

use crate::{
    NodeError,
    node::{
        answers::Responder,
        comparison, handover, metrics,
        monitor::Monitor,
        owner::{Access, Visit},
        programs::ProgramSurvey,
    },
    operator::wire::WireAsk,
    start::{
        facts,
        host::Host,
        scout::{Scout, WatchThread},
    },
};

/// The threads and servers of one run. They end when this value is dropped.
#[derive(Default)]
pub(super) struct Companions {
    watch: Option<WatchThread>,
    others: Vec<Box<dyn Any>>,
}

impl Companions {
    /// Returns the server of the metrics, which ends before the others.
    pub(super) fn start(
        &mut self,
        host: &Host,
        run: Run,
        node: Arc<dyn Access>,
        answers: &Responder,
        survey: Option<ProgramSurvey>,
    ) -> Result<Option<MetricsServer>, NodeError> {
        let Host { settings, owner, .. } = host;
        let roster = answers.members.as_ref().map(|members| members.roster.clone());
        answers.counts_of(node.stats());
        answers.members.iter().try_for_each(|it| it.reachability.start(node.stats())).map_err(NodeError::system)?;
        if let Some(survey) = survey {
            self.others.push(Box::new(survey.start(roster.clone(), Arc::clone(&node)).map_err(NodeError::system)?));
        }
        if let Some(roster) = roster {
            let watch = Watch::new(facts::options(settings), run);
            let known = answers.members.as_ref().and_then(|members| members.known.clone());
            self.watch =
                Some(Scout::new(settings).watch(watch, Arc::clone(&node), roster, known).map_err(NodeError::system)?);
        }
        stop_on_request(host, answers.monitor.clone(), Arc::clone(&node));
        self.others.push(owner.attach(settings, Arc::clone(&node), &answers.monitor)?);
        let (findings, comparison) =
            comparison::start(settings, answers, Arc::clone(&node)).map_err(NodeError::system)?;
        self.others.push(Box::new(comparison));
        let serve = |address| metrics::serve_at(address, settings, node, answers, findings, Arc::clone(owner));
        settings.config.metrics.map(serve).transpose().map_err(NodeError::of_server)
    }

    /// Returns the answer of a peer if the watch has stopped the node because of it.
    pub(super) fn end(self) -> Option<Sighting> {
        self.watch?.contradiction()
    }
}

/// When the user stops the node, its owner finishes first, and then a leader hands over.
fn stop_on_request(host: &Host, monitor: Monitor, node: Arc<dyn Access>) {
    let election = *host.settings.config.election.end();
    let owner = Arc::downgrade(&host.owner); // the handle of an embedded node keeps `stopping` after the node has ended
    host.stopping.stops(move |haste| {
        let monitor = monitor.clone();
        let node = Arc::clone(&node);
        let stop = move || handover::stop(&monitor, node, election, haste);
        match owner.upgrade() {
            Some(owner) => owner.before_stop(Box::new(stop)),
            None => stop(),
        }
    });
}

impl<R: StoreNode> Access for Handle<R, Responder> {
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
