//! Limits how often a tool repeats its request to transfer the leadership.
//!
//! A request to hand over has no answer, so the caller repeats it until its node leads. But if another node is elected, the
//! caller cannot tell a failed election from the work of another caller. Two callers could then undo each other's work until
//! their deadlines, and each election pauses the clients.

use paxos_messages::Ballot;

/// The ballots whose leaders one caller has asked to hand over.
#[derive(Clone, Debug, Default)]
pub struct Transfers(Vec<Option<Ballot>>);

impl Transfers {
    /// Whether the caller may ask the leader of this ballot. If not, it must give up.
    pub fn may_ask(&mut self, ballot: Option<Ballot>) -> bool {
        if !self.0.contains(&ballot) && self.0.len() < ELECTIONS {
            self.0.push(ballot);
        }
        self.0.contains(&ballot)
    }
}

/// How many elections a caller may cause. The second one is for a first one that has failed.
const ELECTIONS: usize = 2;

#[cfg(test)]
mod tests {
    use paxos_process::NodeId;

    use super::*;

    #[test]
    fn a_caller_repeats_a_lost_request_but_causes_only_two_elections() {
        let mut transfers = Transfers::default();
        let asks = [1, 1, 1, 2, 2, 3].map(|round| transfers.may_ask(Some(Ballot { round, node: NodeId(1) })));
        assert_eq!(asks, [true, true, true, true, true, false]);
    }
}
