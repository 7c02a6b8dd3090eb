//! Lab 5: a whole node, from parts.

pub use crate::{
    roles::{Acceptor, Learner, Proposer},
    types::{Effects, Event, Message, Record, Vote},
};
pub use paxos_messages::single::{Output, Request, Timer};
pub use paxos_process::NodeId;

use crate::notes::{Faults, whole};

/// The three parts of a node. Each part follows its own rules, and the student's function connects them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Parts {
    /// Asks for promises, and proposes a value.
    pub proposer: Proposer,
    /// Promises and votes.
    pub acceptor: Acceptor,
    /// Counts votes, and learns the chosen value.
    pub learner: Learner,
}

/// What a node has done with an event or a record from its disk: its new state, its effects, and the calls of its
/// parts.
#[derive(Clone)]
pub(crate) struct Done {
    pub(crate) parts: Parts,
    pub(crate) out: Effects,
    pub(crate) calls: Vec<String>,
}

/// What happens to `node`, in words.
pub(crate) fn happening(node: NodeId, event: &Event) -> String {
    match event {
        Event::Start => format!("{node} started"),
        Event::Request(request) => format!("a client asked {node} to `{request}`"),
        Event::Timeout(timer) => format!("{node}'s `{timer}` timer fired"),
        Event::Receive { from, message } => format!("{node} received `{message}` from {from}"),
    }
}

/// The mistake in what a node has done after `what` has happened, if there is one. `right` is what the solution does.
pub(crate) fn faults(what: &str, before: &Parts, done: &Done, right: &Done) -> Faults<Done> {
    if (&done.parts, &done.out) == (&right.parts, &right.out) {
        return Vec::new();
    }
    let others = |calls: &[String], known: &[String]| calls.iter().find(|call| !known.contains(call)).cloned();
    let (wrong, missing) = (others(&done.calls, &right.calls), others(&right.calls, &done.calls));
    let part = |call: &str| call.split('(').next().map(str::to_owned);
    let how = match (wrong, missing) {
        (Some(wrong), Some(missing)) if part(&wrong) == part(&missing) => {
            format!("but your code passed the wrong arguments in `{wrong}`")
        }
        (Some(wrong), _) => format!("and your code called `{wrong}`, which it must not do here"),
        (None, _) if &done.parts == before && done.out.is_empty() => "but your code ignored it".to_owned(),
        (None, Some(_)) if done.calls.is_empty() => "but your code did not pass it to any part of the node".to_owned(),
        (None, Some(_)) => format!("but your code only called `{}`", done.calls.join("` and `")),
        (None, None) => "but your code did not send the right reply".to_owned(),
    };
    vec![whole(format!("{what}, {how}"))]
}
