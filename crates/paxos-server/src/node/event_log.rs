//! Logs what a node of the store does. Each kind of event has its own target, so that `RUST_LOG` can select it. Each
//! line names the node. Lines about messages and leaders also have the phase, the ballot and the slot, as far as they
//! apply.
//!
//! | target | level | what |
//! |---|---|---|
//! | `paxos::timer` | warn | the timers are too short for the measured round trips and syncs |
//! | `paxos::apply` | warn | a state machine of your own is too slow: see `slow_slots.rs` |
//! | `paxos::output` | warn | the store is full, and refuses writes |
//! | `paxos::output` | info | the node leads, follows, has installed a snapshot, or votes again after losing its data |
//! | `paxos::request` | info | a client asks the node to hand over leadership, or to try to lead |
//! | `paxos::message` | debug | a message is sent |
//! | `paxos::received` | debug | a message arrives |
//! | `paxos::timer` | debug | a timer fires |
//! | `paxos::output` | trace | a client gets an answer, a slot is applied |
//! | `paxos::record` | trace | a record is appended, or the appended records are on disk |

use std::time::{Duration, Instant};

use paxos_catalogue::StoreNode;
use paxos_kv::{Failure, Outcome, Output, Reply, Request};
use paxos_messages::Ballot;
use paxos_node::Observer;
use paxos_process::{Event, NodeId, NodeSet};
use tracing::{Level, Span, debug, debug_span, enabled, field::display, info, info_span, trace, warn};

/// Logs the events of one node.
pub(crate) struct EventLog {
    node: NodeId,
    /// When it has last logged that the store is full.
    warned: Option<Instant>,
}

impl EventLog {
    pub(crate) const fn new(node: NodeId) -> Self {
        Self { node, warned: None }
    }

    fn warn_if_full(&mut self, output: &Output) {
        if let Output::Answer { reply: Reply::Done(Outcome::Failed(failure @ Failure::StoreFull)), .. } = output
            && self.warned.is_none_or(|warned| BETWEEN_WARNINGS <= warned.elapsed())
        {
            self.warned = Some(Instant::now());
            warn!(target: "paxos::output", node = %self.node, "rejected a write: {failure}");
        }
    }

    fn log_output(&self, output: &Output) {
        let node = self.node;
        let leadership = |ballot: Option<Ballot>| {
            let ballot = ballot.map(display);
            info_span!(target: "paxos", "leadership", %node, phase = "elect", ballot)
        };
        match output {
            Output::Leads { ballot } => leadership(Some(*ballot))
                .in_scope(|| info!(target: "paxos::output", "{node} was elected and now leads the cluster")),
            Output::Follows { leader } => leadership(None).in_scope(|| match leader {
                Some(leader) => info!(target: "paxos::output", "{node} now follows the leader {leader}"),
                None => info!(target: "paxos::output", "{node} doesn't know of a leader at the moment"),
            }),
            Output::Restored { upto } => {
                let span = info_span!(target: "paxos", "snapshot", %node, phase = "learn", slot = %upto);
                let _entered = span.enter();
                info!(target: "paxos::output", "{node} has installed a snapshot of all slots below {upto}");
            }
            Output::Applied { .. } | Output::Answer { .. } => trace!(target: "paxos::output", %node, "{output}"),
        }
    }

    /// The span of a message: its phase, its ballot and its slot.
    fn span<R: StoreNode>(&self, message: &R::Message) -> Span {
        let (ballot, slot) = R::about(message);
        let (ballot, slot) = (ballot.map(display), slot.map(display));
        debug_span!(target: "paxos", "step", node = %self.node, phase = %R::phase(message), ballot, slot)
    }
}

impl<R: StoreNode> Observer<R> for EventLog {
    fn stepping(&mut self, event: &Event<R::Message, R::Timer, Request>) {
        match event {
            Event::Receive { from, message } if enabled!(target: "paxos::received", Level::DEBUG) => {
                self.span::<R>(message).in_scope(|| debug!(target: "paxos::received", %from, "{message}"));
            }
            Event::Timeout(timer) => debug!(target: "paxos::timer", node = %self.node, "{timer}"),
            Event::Request(Request::Campaign) | Event::Request(Request::Transfer(_)) => {
                info!(target: "paxos::request", node = %self.node, "received a request to transfer leadership or \
                                                                    start an election");
            }
            Event::Start
            | Event::Receive { .. }
            | Event::Request(Request::Client { .. })
            | Event::Request(Request::Snapshot) => {}
        }
    }

    fn sending(&mut self, to: NodeSet, message: &R::Message) {
        if enabled!(target: "paxos::message", Level::DEBUG) {
            self.span::<R>(message).in_scope(|| debug!(target: "paxos::message", %to, "{message}"));
        }
    }

    fn appended(&mut self, record: &R::Record) {
        if R::recovers(record) == Some(false) {
            info!(
                target: "paxos::output",
                node = %self.node,
                "this node has recovered from losing its data, and from now on it votes again"
            );
        }
        trace!(target: "paxos::record", node = %self.node, "{record}");
    }

    fn synced(&mut self) {
        trace!(target: "paxos::record", node = %self.node, "all records are on disk");
    }

    fn telling(&mut self, output: &Output) {
        self.log_output(output);
        self.warn_if_full(output);
    }
}

const BETWEEN_WARNINGS: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use std::{fs, sync::Arc};

    use super::*;

    #[test]
    fn a_full_store_is_logged_but_not_for_each_write() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let subscriber = tracing_subscriber::fmt().with_writer(Arc::new(file.reopen().unwrap())).finish();
        let _default = tracing::subscriber::set_default(subscriber);
        let mut log = EventLog::new(NodeId(1));
        for failure in [Failure::KeyTooLong].into_iter().chain([Failure::StoreFull; 100]) {
            log.warn_if_full(&Output::Answer { token: 1, reply: Reply::Done(Outcome::Failed(failure)) });
        }
        let text = fs::read_to_string(file.path()).unwrap();
        assert!(text.lines().count() < 100 && text.lines().next().unwrap().contains("the store is full"), "{text}");
    }
}
