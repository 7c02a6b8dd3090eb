//! Lab 5: combining the three roles into a complete node. This module defines the types that the student uses, and
//! compares the student's node with the solution.

pub use crate::{
    roles::{Acceptor, Learner, Proposer},
    types::{Effects, Event, Message, Record, Vote},
};
pub use paxos_messages::single::{Output, Request, Timer};
pub use paxos_process::NodeId;

use crate::diagnostics::{Faults, whole_fault};

/// The three roles of a node. Each part follows its own rules, and the student's functions connect them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Parts {
    /// Collects promises and proposes a value.
    pub proposer: Proposer,
    /// Makes promises and casts votes.
    pub acceptor: Acceptor,
    /// Counts votes and learns the chosen value.
    pub learner: Learner,
}

/// The outcome of handling one event or replaying one record.
#[derive(Clone)]
pub(crate) struct Outcome {
    /// The node's new state.
    pub(crate) parts: Parts,
    pub(crate) out: Effects,
    /// The calls that the node made to its roles, such as `learner.learn(a)`.
    pub(crate) calls: Vec<String>,
}

/// Describes an event at `node` as a clause, such as `n1 started`.
pub(crate) fn describe_event(node: NodeId, event: &Event) -> String {
    match event {
        Event::Start => format!("{node} started"),
        Event::Request(request) => format!("a client asked {node} to `{request}`"),
        Event::Timeout(timer) => format!("{node}'s `{timer}` timer fired"),
        Event::Receive { from, message } => format!("{node} received `{message}` from {from}"),
    }
}

/// Compares the `actual` outcome of an event with the solution's `expected` one, and explains any difference.
/// `event_text` describes the event, and `before` is the node's previous state.
pub(crate) fn find_faults(event_text: &str, before: &Parts, actual: &Outcome, expected: &Outcome) -> Faults<Outcome> {
    if actual.parts == expected.parts && actual.out == expected.out {
        return Vec::new();
    }

    let first_not_in = |calls: &[String], others: &[String]| calls.iter().find(|call| !others.contains(call)).cloned();
    let extra_call = first_not_in(&actual.calls, &expected.calls);
    let missing_call = first_not_in(&expected.calls, &actual.calls);
    let method_name = |call: &str| call.split('(').next().map(str::to_owned);

    let explanation = match (extra_call, missing_call) {
        (Some(extra), Some(missing)) if method_name(&extra) == method_name(&missing) => {
            format!("but your code passed the wrong arguments in `{extra}`")
        }
        (Some(extra), _) => format!("and your code called `{extra}`, which it must not do here"),
        (None, _) if &actual.parts == before && actual.out.is_empty() => "but your code ignored it".to_owned(),
        (None, Some(_)) if actual.calls.is_empty() => {
            "but your code did not pass it to any part of the node".to_owned()
        }
        (None, Some(_)) => format!("but your code only called `{}`", actual.calls.join("` and `")),
        (None, None) => "but your code did not send the right reply".to_owned(),
    };
    vec![whole_fault(format!("{event_text}, {explanation}"))]
}
