//! Records the client history of a single-decree protocol, which clients see as a write-once register.
//!
//! Each proposal is recorded as a compare-and-swap: "If there is no value, store mine. Then return the stored value."
//! This lets us reuse the linearizability checker for key-value stores.

use std::ops::Range;

use paxos_judge::{Action, Before, Call, End};
use paxos_messages::Fact;
use paxos_process::NodeId;
use paxos_sim::{Happening, World};

use super::first_failing_seed;
use crate::{
    Make, Mutant, Options, RunFailure, Scenario, Subject, Visitor, protocols::OnlyMutantProtocols, targeted_events,
    visit,
};

/// Finds the first of `seeds` in which clients receive two different values, or in which a node panics. `scenario`
/// gives the size of the cluster. If `bug` is `None`, the nodes are the correct replicas.
pub(crate) fn check_decision_histories(
    scenario: Scenario,
    bug: Option<Mutant>,
    seeds: Range<u64>,
) -> Option<(u64, RunFailure)> {
    visit(scenario.protocol, bug, &Options::default(), OnlyMutantProtocols(HistoryCheck { scenario, seeds }))
}

/// A visitor that checks the client history of each seed in the range.
struct HistoryCheck {
    scenario: Scenario,
    seeds: Range<u64>,
}

impl Visitor<char> for HistoryCheck {
    type Output = Option<(u64, RunFailure)>;

    fn any<P: Subject>(self, make: impl Make<P>) -> Self::Output {
        let Self { scenario, seeds } = self;
        first_failing_seed(seeds, |seed| record_history(seed, scenario.random_world(make)))
    }
}

/// Runs one seed and returns the client history. Each node has one client, and each client proposes a different value.
fn record_history<P: Subject>(seed: u64, mut world: World<P>) -> Vec<Call> {
    let mut time = 0;
    let mut calls = Vec::<Call>::new();

    let mut record_event = |happening: Happening<'_, P>| {
        time += 1;
        match happening {
            Happening::Asked(id, request) => {
                calls.extend(P::wanted(request).map(|value| pending_proposal(id, &value, time)));
            }
            Happening::Fact(id, Fact::Learned { value, .. }) => {
                let is_pending = |call: &&mut Call| call.client == u64::from(id.0) && call.end == End::Unknown;
                if let Some(call) = calls.iter_mut().find(is_pending) {
                    complete_call(call, value, time);
                }
            }
            _ => {}
        }
    };

    let no_invariants = &[];
    let propose_twice = false;
    targeted_events::run_decision(seed, &mut world, (no_invariants, propose_twice), &mut record_event);
    calls
}

fn pending_proposal(id: NodeId, value: &impl ToString, invoked_at: u64) -> Call {
    let action =
        Action::CompareAndSwap { expect: None, value: value.to_string(), swapped: false, before: Before::default() };
    Call { client: id.0.into(), key: "decision".into(), action, invoke: invoked_at, end: End::Unknown }
}

/// Completes `call` with the chosen value, which may be this client's proposal or another client's.
fn complete_call(call: &mut Call, chosen: &impl ToString, returned_at: u64) {
    call.end = End::Returned(returned_at);
    if let Action::CompareAndSwap { value, swapped, before, .. } = &mut call.action {
        let chosen_text = chosen.to_string();
        *swapped = *value == chosen_text;
        // If the swap succeeded, the register was empty. Otherwise it already held the chosen value.
        let previous_value = if *swapped { None } else { Some(chosen_text) };
        before.value = Some(previous_value);
    }
}
