//! A compact node of Basic Paxos whose rules are plain functions. It sends the same messages as `paxos-basic`.

use paxos_messages::{Fact, Memory, Observed, Phase};
use paxos_process::{NodeId, NodeSet, Process};

use crate::{
    Rules,
    decide::{Done, Effects, Event, Message, Output, Parts, Record, Request, Timer, faults, happening},
    notes::{IfPanics, calls, is_recorded, judged, on_call, unrecorded},
    roles::{Acceptor, Learner, Proposer},
    site::{Options, Rule, Site},
};

/// A node of Basic Paxos.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Node {
    id: NodeId,
    rules: Rule<&'static Rules>,
    parts: Parts,
}

impl Node {
    /// Creates node `id` of a cluster with these rules. The quorums are majorities.
    pub(crate) fn new(rules: &'static Rules, id: NodeId, nodes: u8, options: Options) -> Self {
        let site = Site { id, members: NodeSet::first(nodes), options: Rule(options) };
        let parts = Parts {
            proposer: Proposer::new(site, rules.choose),
            acceptor: Acceptor::new(site, rules.prepare, rules.accept),
            learner: Learner::new(site, rules.count),
        };
        Self { id, rules: Rule(rules), parts }
    }

    /// The value that this node has learned.
    pub(crate) const fn learned(&self) -> Option<char> {
        self.parts.learner.learned()
    }

    /// Handles what has happened, and records a mistake. Returns the effects.
    fn judged(&mut self, what: &str, handle: impl Fn(&Rules, &mut Parts, &mut Effects)) -> Effects {
        let before = self.parts.clone();
        let done = |rules: &Rules| {
            let (mut parts, mut out) = (before.clone(), Effects::new());
            calls();
            handle(rules, &mut parts, &mut out);
            Done { parts, out, calls: calls() }
        };
        let right = unrecorded(|| done(&Rules::CORRECT));
        let faults = |done: &Done| faults(what, &before, done, &right);
        let Done { parts, out, .. } = judged(done(self.rules.0), || right.clone(), faults);
        self.parts = parts;
        out
    }
}

impl Process for Node {
    type Message = Message;
    type Record = Record;
    type Timer = Timer;
    type Request = Request<char>;
    type Output = Output<char>;

    fn step(&mut self, event: Event, out: &mut Effects) {
        on_call();
        let (id, same) = (self.id, event.clone());
        let _panics = IfPanics(move || happening(id, &same));
        if !is_recorded() {
            return (self.rules.0.step)(&mut self.parts, event, out);
        }
        let step = |rules: &Rules, parts: &mut Parts, out: &mut Effects| (rules.step)(parts, event.clone(), out);
        append(out, self.judged(&happening(id, &event), step));
    }

    fn replay(&mut self, record: Record) {
        on_call();
        if !is_recorded() {
            return (self.rules.0.replay)(&mut self.parts, record);
        }
        let what = format!("{} restarted with `{record}` on its disk", self.id);
        self.judged(&what, |rules, parts, _| (rules.replay)(parts, record.clone()));
    }

    fn checkpoint(&self) -> Vec<Record> {
        self.parts.proposer.records().into_iter().chain(self.parts.acceptor.records()).collect()
    }
}

/// Adds the effects of one step to those of earlier steps.
fn append(out: &mut Effects, mut own: Effects) {
    out.sends.append(&mut own.sends);
    out.records.append(&mut own.records);
    out.sends_after_sync.append(&mut own.sends_after_sync);
    out.timers.append(&mut own.timers);
    out.outputs.append(&mut own.outputs);
}

impl Observed for Node {
    type Decree = char;

    fn said(&self, message: &Message) -> Option<Fact<char>> {
        message.fact(self.parts.proposer.promised_by())
    }

    fn told(&self, output: &Output<char>) -> Option<Fact<char>> {
        output.fact()
    }

    fn wanted(request: &Request<char>) -> Option<char> {
        request.wanted()
    }

    fn memory(&self) -> Memory<char> {
        self.parts.acceptor.memory()
    }

    fn phase(message: &Message) -> Phase {
        message.phase()
    }
}
