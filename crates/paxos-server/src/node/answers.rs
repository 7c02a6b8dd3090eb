//! Answers the requests of clients: those of the store, and a few about the node itself.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Instant,
};

use paxos_catalogue::StoreNode;
use paxos_host::successor::{Reason, successor};
use paxos_kv::{
    Ask, Inspection, Output, PeerConnection, Program, Reply, Request, Status,
    members::{Configuration, Objection},
};
use paxos_node::{Answers, Counts, Stats};
use paxos_process::{NodeSet, Syncs};
use tracing::warn;

use crate::{
    Protocol,
    backup::downloads::Downloads,
    node::{membership::Membership, monitor::Monitor, recovery::Recovery},
    operator::{
        readiness::Readiness,
        samples::Sampler,
        wire::{Question, Versions, WireAsk, pack},
    },
};

/// Translates client requests into requests of the service, and outputs of the service into answers.
#[derive(Clone, Default)]
pub(crate) struct Responder {
    counts: Arc<OnceLock<Stats>>,
    /// Whether the protocol has no leader. Each node then reports itself as the leader, and `for_clients` removes this
    /// from the status.
    leaderless: bool,
    recovery: Recovery,
    pub(crate) monitor: Monitor,
    /// The nodes that were allowed to stop before this start.
    pub(crate) removed: NodeSet,
    pub(crate) sampler: Sampler,
    /// `None` without a state machine of your own.
    pub(crate) program: Option<Program>,
    /// `None` if the members cannot change.
    pub(crate) members: Option<Membership>,
    /// The open requests that only this node can answer, by their tokens. The store answers them with its status.
    /// Then `answered` replaces the status with the answer that the client expects.
    about_node: BTreeMap<u64, Ask>,
    /// The same for changes that this node refuses if it leads.
    refused: BTreeMap<u64, Objection>,
    downloads: Downloads,
    /// When this node has last handed over because of its disk.
    handed_over: Option<Instant>,
}

impl Responder {
    pub(crate) fn of(protocol: Protocol, recovery: Recovery) -> Self {
        Self { leaderless: !protocol.has_leader(), recovery, ..Self::default() }
    }

    /// Sets the counters of the node.
    pub(crate) fn counts_of(&self, stats: &Stats) {
        let _ = self.counts.set(stats.clone()); // a node has only one set of counters
        self.monitor.counts_of(stats);
    }

    fn readiness(&self, status: Option<Status>, unconfirmed: u64) -> Readiness {
        let mut own = self.monitor.readiness();
        if let Some((members, now)) = self.members.as_ref().zip(own.members.as_mut()) {
            members.locate(now);
            // A restarted node can have forgotten that the last change is settled, but its file of members shows it.
            now.old.take_if(|old| !old.members().intersection(self.removed).is_empty());
        }
        own.applied = status.map_or(own.applied, |status| status.applied);
        own.unconfirmed = unconfirmed;
        own
    }

    const fn for_clients(&self, status: Status) -> Status {
        if self.leaderless {
            Status { leaderless: true, leader: None, leads: false, ballot: None, ..status }
        } else {
            status
        }
    }

    fn counts(&self) -> Counts {
        self.counts.get().map(Stats::counts).unwrap_or_default()
    }
}

impl<P: StoreNode> Answers<P> for Responder {
    type Ask = WireAsk;
    type Reply = Reply;

    fn concerns_node(&self, ask: &WireAsk) -> bool {
        let WireAsk::Ask(ask) = ask else { return true };
        match ask {
            Ask::Status
            | Ask::Inspect
            | Ask::Transfer(_)
            | Ask::Recovery
            | Ask::Progress
            | Ask::Members
            | Ask::Founding => true,
            Ask::Execute(_) | Ask::Read(_) | Ask::ReadStale(_) | Ask::Change(_) => false,
        }
    }

    /// All calls of the coordination service are `ReadStale`, also its writes.
    fn ends_with_caller(&self, ask: &WireAsk) -> bool {
        matches!(ask, WireAsk::Ask(Ask::Execute(_) | Ask::Read(_) | Ask::ReadStale(_)))
    }

    fn at_once(&mut self, ask: &WireAsk, process: &P) -> Option<Reply> {
        let question = match ask {
            WireAsk::Question(question) => question,
            WireAsk::Ask(Ask::Change(next)) => return self.monitor.refusal(process.report()?, next),
            WireAsk::Ask(Ask::Transfer(node)) => {
                let verdict = self.monitor.readiness().followers.remove(node)?;
                return verdict.is_err().then_some(Reply::Objection(Objection::Behind(*node)));
            }
            WireAsk::Ask(_) | WireAsk::Survey(_) => return None,
        };
        Some(match question {
            Question::Readiness => pack(&self.readiness(process.counters(), process.unconfirmed())),
            Question::Counters => pack(&process.counters().map(|status| self.for_clients(status))),
            Question::Backup => pack(&self.downloads.begin(process)),
            Question::BackupPage(id) => pack(&self.downloads.page(*id)),
            Question::Reach(calls) => {
                pack(&self.members.as_ref().and_then(|members| members.reachability.answer(calls)))
            }
            Question::Strays => {
                pack(&self.members.as_ref().map(|members| members.reachability.strays()).unwrap_or_default())
            }
            Question::Program => pack(&self.program),
            Question::Versions => pack(&self.program.as_ref().zip(process.comparable()).map(|(program, state)| {
                let members = process.configuration().map(Configuration::nodes);
                Versions { program: program.version(), in_effect: state.version(), members }
            })),
            Question::Samples { wanted } => {
                pack(&process.comparable().map(|state| self.sampler.answer(state, *wanted)))
            }
        })
    }

    fn ask(&mut self, token: u64, ask: WireAsk) -> Request {
        let ask = match ask {
            WireAsk::Ask(ask) => ask,
            WireAsk::Survey(survey) => return survey.request(),
            WireAsk::Question(_) => unreachable!("`at_once` answers all questions"),
        };
        if let Ask::Change(next) = &ask
            && let Some(objection) = self.members.as_ref().and_then(|members| members.objection(next, &self.counts()))
        {
            self.refused.insert(token, objection);
            return Request::Client { token, ask: Ask::Status };
        }
        match ask {
            Ask::Inspect | Ask::Recovery | Ask::Progress | Ask::Founding => {
                self.about_node.insert(token, ask);
                Request::Client { token, ask: Ask::Status }
            }
            Ask::Transfer(node) => Request::Transfer(node),
            ask => Request::Client { token, ask },
        }
    }

    fn snapshot(&self) -> Option<Request> {
        Some(Request::Snapshot)
    }

    fn hand_over(&mut self) -> Option<Request> {
        let (own, stats) = (self.monitor.readiness(), self.counts.get()?);
        let voters = own.members.as_ref()?.voters(own.applied);
        let is_quorum = |nodes| voters.is_phase1(nodes) && voters.is_phase2(nodes);
        let to = successor(Reason::Disk(&is_quorum), &own.possible_successors(|node| stats.last_sync_of(node)))?.node;
        // A leader of Raft goes on leading for a moment, so the node can ask several times.
        if self.handed_over.replace(Instant::now()).is_none_or(|last| Syncs::LONG < last.elapsed()) {
            warn!(
                target: "paxos::node", node = %own.node, %to,
                "transferring leadership, because this node's disk is too slow or hanging"
            );
        }
        Some(Request::Transfer(to))
    }

    fn answered(&mut self, output: Output, tell: &mut dyn FnMut(u64, Reply)) {
        self.downloads.expire();
        let Output::Answer { token, mut reply } = output else { return };
        if let (Reply::Members(report), Some(members)) = (&mut reply, &self.members) {
            members.adjust_report(report, &self.counts());
            self.monitor.readiness().set_alive(report);
        }
        if let (Reply::Status(status), Some(objection)) = (&reply, self.refused.remove(&token)) {
            reply = if status.leads { Reply::Objection(objection) } else { Reply::NotLeader { leader: status.leader } };
        }
        if let Reply::Status(status) = &mut reply {
            *status = self.for_clients(*status);
            match self.about_node.remove(&token) {
                Some(Ask::Recovery) => reply = Reply::Recovery { goes_on: self.recovery.goes_on() },
                Some(Ask::Progress) => {
                    let (received, total) = self.recovery.progress();
                    reply = Reply::Progress { received, total };
                }
                Some(Ask::Founding) => {
                    reply = self.members.as_ref().map_or(Reply::Objection(Objection::Fixed), Membership::founding);
                }
                Some(_) => reply = Reply::Inspected(Box::new(inspection(*status, &self.counts()))),
                None => {}
            }
        }
        tell(token, reply);
    }

    fn forget(&mut self, token: u64) {
        self.about_node.remove(&token);
        self.refused.remove(&token);
    }
}

fn inspection(status: Status, counts: &Counts) -> Inspection {
    let peers = counts.peers.iter().map(|(&node, peer)| PeerConnection {
        node,
        connected: peer.connected,
        queued_bytes: peer.queued_bytes as u64,
        sent: peer.sent,
        bytes_sent: peer.bytes_sent,
        received: peer.received,
        bytes_received: peer.bytes_received,
    });
    Inspection {
        status,
        records: counts.records,
        bytes_appended: counts.bytes_appended,
        log_bytes: counts.log_bytes,
        syncs: counts.syncs,
        sync_time: counts.sync_time,
        longest_sync: counts.longest_sync,
        checkpoints: counts.checkpoints,
        checkpoint_time: counts.checkpoint_time,
        dropped: counts.dropped,
        clients: counts.clients as u64,
        strangers_refused: counts.strangers_refused,
        peers: peers.collect(),
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use std::{net::SocketAddr, time::Duration};

    use paxos_codec::encode;
    use paxos_kv::{Batch, Command, Failure, Found, Outcome, Query, Service};
    use paxos_messages::{Ballot, Slot, Timed as _, Timeouts};
    use paxos_node::{Config, Identity};
    use paxos_process::NodeId;

    use super::*;
    use crate::inspect::silent_leader;

    /// The settings of a node in a cluster with these `addresses`.
    pub(crate) fn config<R: StoreNode>(
        identity: Identity,
        addresses: &BTreeMap<NodeId, SocketAddr>,
        election: Duration,
    ) -> Config<R, Responder> {
        let mut peers = addresses.clone();
        let listen = peers.remove(&identity.node).unwrap();
        let election = election..=election;
        let timeouts = Timeouts { heartbeat: Duration::from_millis(10), retry: election.clone(), election };
        let durations = Box::new(move |timer: R::Timer| timer.length(&timeouts));
        let answers = Responder { monitor: Monitor::new(identity.node, None, None, None), ..Responder::default() };
        Config { identity, listen, peers, durations, answers, key: None, seed: 1, delay: Duration::ZERO }
    }

    const STATUS: Status = Status {
        leaderless: false,
        leader: Some(NodeId(1)),
        leads: true,
        ballot: Some(Ballot { round: 1, node: NodeId(1) }),
        chosen: Slot(3),
        applied: Slot(2),
        digest: 7,
        keys: 1,
        bytes: 2,
        sessions: 3,
        under_way: 4,
        queued: 5,
        reads: 6,
    };

    /// Nodes and clients of different versions exchange these requests and replies. So the number that encodes each
    /// variant must never change.
    #[test]
    fn requests_and_replies_keep_their_numbers() {
        fn check<T: serde::Serialize>(values: &[T]) {
            for (number, value) in (0_u32..).zip(values) {
                let mut bytes = Vec::new();
                encode(value, &mut bytes).unwrap();
                assert_eq!(bytes[..4], number.to_le_bytes());
            }
        }
        let query = Query::Get { key: b"k"[..].into() };
        check(&[
            Ask::Execute(Command::Open { nonce: 7 }),
            Ask::Read(query.clone()),
            Ask::ReadStale(query),
            Ask::Status,
            Ask::Inspect,
            Ask::Transfer(NodeId(1)),
            Ask::Recovery,
            Ask::Progress,
        ]);
        check(&[
            Reply::Done(Outcome::Failed(Failure::KeyTooLong)),
            Reply::Found(Found::Value(None)),
            Reply::Status(STATUS),
            Reply::NotLeader { leader: None },
            Reply::Busy,
            Reply::Unknown,
            Reply::Failed(Failure::KeyTooLong),
            Reply::Inspected(Box::new(inspection(STATUS, &Counts::default()))),
            Reply::Recovery { goes_on: true },
            Reply::Progress { received: 1, total: 2 },
        ]);
    }

    #[test]
    fn a_tool_that_cannot_reach_the_leader_does_not_say_that_there_is_none() {
        let answer = |status| Ok(inspection(status, &Counts::default()));
        let mut inspected = BTreeMap::from([(NodeId(2), answer(Status { leads: false, ..STATUS }))]);
        assert!(silent_leader(&inspected).unwrap().starts_with("n2 follows the leader n1, which did not respond"));
        inspected.insert(NodeId(1), answer(STATUS));
        assert_eq!(silent_leader(&inspected), None);
    }

    #[test]
    fn a_protocol_without_a_leader_reports_none() {
        for protocol in Protocol::ALL {
            let mut responder = Responder::of(protocol, Recovery::default());
            let mut told = None;
            let output = Output::Answer { token: 1, reply: Reply::Status(STATUS) };
            Answers::<Service<paxos_multi::Replica<Batch>>>::answered(&mut responder, output, &mut |_, reply| {
                told = Some(reply);
            });
            let Some(Reply::Status(status)) = told else { panic!("{told:?}") };
            assert_eq!((status.leads, status.leaderless), (protocol.has_leader(), !protocol.has_leader()));
            assert_eq!(status.leader.is_some(), protocol.has_leader());
        }
    }
}
