//! A compact Basic Paxos node whose rules are plain functions, so that a student's rule can be plugged in. It sends the
//! same messages as `paxos-basic`.

use paxos_messages::{Fact, Memory, Observed, Phase};
use paxos_process::{NodeId, NodeSet, Process};

use crate::{
    Rules,
    config::{Constant, NodeConfig, Options},
    decide::{Effects, Event, Message, Outcome, Output, Parts, Record, Request, Timer, describe_event, find_faults},
    diagnostics::{PanicGuard, check_outcome, is_recording, note_rule_call, take_role_calls, without_recording},
    prints,
    roles::{Acceptor, Learner, Proposer},
};

/// A Basic Paxos node with replaceable rules.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Node {
    id: NodeId,
    rules: Constant<&'static Rules>,
    parts: Parts,
}

impl Node {
    /// Creates node `id` in a cluster of `nodes` nodes with majority quorums.
    pub(crate) fn new(rules: &'static Rules, id: NodeId, nodes: u8, options: Options) -> Self {
        let config = NodeConfig { id, members: NodeSet::first(nodes), options: Constant(options) };
        let parts = Parts {
            proposer: Proposer::new(config, rules.choose),
            acceptor: Acceptor::new(config, rules.prepare, rules.accept),
            learner: Learner::new(config, rules.count),
        };
        Self { id, rules: Constant(rules), parts }
    }

    /// Returns the value that this node has learned, if any.
    pub(crate) const fn learned(&self) -> Option<char> {
        self.parts.learner.learned()
    }

    /// Runs `handle` with both this node's rules and the correct ones, and records any difference as a fault.
    /// `event_text` describes what is being handled. Returns the effects.
    fn handle_and_check(&mut self, event_text: &str, handle: impl Fn(&Rules, &mut Parts, &mut Effects)) -> Effects {
        let parts_before = self.parts.clone();
        let outcome_with_rules = |rules: &Rules| {
            let mut parts = parts_before.clone();
            let mut out = Effects::new();
            take_role_calls(); // discard the calls from earlier steps
            handle(rules, &mut parts, &mut out);
            Outcome { parts, out, calls: take_role_calls() }
        };

        let expected = without_recording(|| outcome_with_rules(&Rules::CORRECT));
        let compare_with_expected = |actual: &Outcome| find_faults(event_text, &parts_before, actual, &expected);
        let Outcome { parts, out, .. } =
            check_outcome(outcome_with_rules(self.rules.0), || expected.clone(), compare_with_expected);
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
        note_rule_call();
        let id = self.id;
        prints::on_step(|| describe_event(id, &event));
        let event_copy = event.clone();
        let _panic_guard = PanicGuard(move || describe_event(id, &event_copy));

        if !is_recording() {
            return (self.rules.0.step)(&mut self.parts, event, out);
        }

        let step = |rules: &Rules, parts: &mut Parts, out: &mut Effects| (rules.step)(parts, event.clone(), out);
        append_effects(out, self.handle_and_check(&describe_event(id, &event), step));
    }

    fn replay(&mut self, record: Record) {
        note_rule_call();
        prints::on_step(|| format!("the grader replayed `{record}` from {}'s disk", self.id));
        if !is_recording() {
            return (self.rules.0.replay)(&mut self.parts, record);
        }

        let event_text = format!("{} restarted with `{record}` on its disk", self.id);
        self.handle_and_check(&event_text, |rules, parts, _| (rules.replay)(parts, record.clone()));
    }

    fn checkpoint(&self) -> Vec<Record> {
        self.parts.proposer.records().into_iter().chain(self.parts.acceptor.records()).collect()
    }
}

fn append_effects(out: &mut Effects, mut effects: Effects) {
    out.sends.append(&mut effects.sends);
    out.records.append(&mut effects.records);
    out.sends_after_sync.append(&mut effects.sends_after_sync);
    out.timers.append(&mut effects.timers);
    out.outputs.append(&mut effects.outputs);
}

/// Tells the simulator what this node's messages, outputs and state mean, so that it can check the invariants.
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
