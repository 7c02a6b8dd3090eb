//! Keeps a *suspended* node, whose state has diverged, from responding to clients with anything that depends on that
//! state. `suspender.rs` starts and ends a suspension.
//!
//! The node still handles the requests that only need its log, so that an operator can take a backup, change the
//! members and add a node, and so that a healthy follower can confirm its reads.

use std::collections::BTreeSet;

use paxos_kv::{Ask, Command, Failure, Operation, Outcome, Query, Reply};

use crate::operator::wire::SUSPENSION_REASON;

/// Withholds the responses to the requests that a suspended node's process has handled anyway.
#[derive(Clone, Default)]
pub(crate) struct ResponseFilter {
    /// Whether the node belongs to the coordination service. The responses to all its calls look like those to reads,
    /// so its gRPC server filters them instead.
    pub(crate) is_coordination: bool,
    /// The tokens of the pending [confirmations](is_confirmation) that arrived during a suspension.
    confirmations: BTreeSet<u64>,
}

impl ResponseFilter {
    /// Notes a request that the suspended node passes to its process.
    pub(crate) fn on_request(&mut self, token: u64, request: &Ask) {
        if is_confirmation(request) {
            self.confirmations.insert(token);
        }
    }

    /// Returns the response that the client gets for the process's `reply`.
    pub(crate) fn filter(&mut self, token: u64, reply: Reply, is_suspended: bool) -> Reply {
        let is_confirmation = self.confirmations.remove(&token);
        if !is_suspended {
            return reply;
        }

        match reply {
            Reply::Found(_) if self.is_coordination => reply,
            // A custom state machine responds to every confirmation like this, so all callers accept it.
            Reply::Found(_) | Reply::Done(_) if is_confirmation => Reply::Failed(Failure::Unreadable),
            Reply::Done(Outcome::Opened(_)) => reply,
            // The client retries both requests on another node.
            Reply::Done(_) => Reply::Unknown,
            Reply::Found(_) => Reply::NotLeader { leader: None },
            _ => reply,
        }
    }

    /// Forgets a request whose client has stopped waiting.
    pub(crate) fn forget(&mut self, token: u64) {
        self.confirmations.remove(&token);
    }
}

/// Whether a suspended node rejects `request`.
pub(crate) fn needs_state(request: &Ask) -> bool {
    match request {
        Ask::Execute(Command::Do { .. }) | Ask::Read(_) | Ask::ReadStale(_) => !is_confirmation(request),
        Ask::Execute(Command::Open { .. })
        | Ask::Status
        | Ask::Inspect
        | Ask::Transfer(_)
        | Ask::Recovery
        | Ask::Progress
        | Ask::Members
        | Ask::Change(_)
        | Ask::Founding => false,
    }
}

/// Tells a client why a suspended node has rejected its request. The text doesn't name the node, so that the client can
/// report the same reason once for several nodes.
pub(crate) fn rejection_reason(has_custom_machine: bool) -> String {
    let reason = SUSPENSION_REASON;
    if has_custom_machine { format!("{reason}. {CUSTOM_MACHINE_ADVICE}") } else { reason.to_owned() }
}

/// Whether `request` is a read of the empty key, with which a caller only makes the leader contact a quorum.
fn is_confirmation(request: &Ask) -> bool {
    match request {
        Ask::Read(Query::Get { key })
        | Ask::Execute(Command::Do { operation: Operation::Read(Query::Get { key }), .. }) => key.as_slice().is_empty(),
        _ => false,
    }
}

/// The usual reasons why the replicas of a custom state machine diverge.
const CUSTOM_MACHINE_ADVICE: &str = "Check that `apply` is deterministic, and that neither the state nor an answer \
                                     contains a `HashMap` or `HashSet`, whose order differs between nodes";

#[cfg(test)]
mod tests {
    use paxos_kv::{Found, Written};

    use super::*;

    #[test]
    fn a_request_that_was_in_flight_gets_no_result_from_a_diverged_state() {
        let mut filter = ResponseFilter::default();
        let found = Reply::Found(Found::Value(Some(b"wrong"[..].into())));
        let done = Reply::Done(Outcome::Wrote(Written::Put { existed: true }));

        assert_eq!(filter.filter(1, found.clone(), false), found);
        assert_eq!(filter.filter(2, found.clone(), true), Reply::NotLeader { leader: None });
        assert_eq!(filter.filter(3, done, true), Reply::Unknown);

        // The empty key may have a value, which a confirmation must not reveal.
        filter.on_request(4, &Ask::Read(Query::Get { key: b""[..].into() }));
        assert_eq!(filter.filter(4, found, true), Reply::Failed(Failure::Unreadable));
    }
}
