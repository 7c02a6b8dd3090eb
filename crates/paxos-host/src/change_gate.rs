//! Decides whether a leader may propose a membership change now.
//!
//! If a quorum of the new voters isn't running, the log stops, and no further change can fix that. Because a node may
//! have failed only a moment ago, the leader holds a change back until enough nodes have shown that they have every
//! slot that was chosen before the change was first requested. The client keeps retrying its request in the meantime.

use alloc::collections::BTreeMap;
use core::time::Duration;

use paxos_members::{Members, Objection, Report};
use paxos_process::NodeId;

use crate::readiness::{LinkStats, ReadinessMeter, is_settled};

/// Holds membership changes back until the leader has measured which nodes are up to date.
#[derive(Clone, Debug, Default)]
pub struct ChangeGate {
    /// When each waiting change was first requested. With one shared timestamp, two clients would keep restarting each
    /// other's measurement.
    first_requested_at: BTreeMap<Members, Duration>,
}

/// Why a change must not be proposed now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ChangeRejection {
    /// This node isn't the leader. Holds the leader that it follows, if any.
    NotLeader(Option<NodeId>),
    /// The change would have no effect, or could stop the log.
    Objection(Objection),
    /// The measurement hasn't finished yet.
    Busy,
}

impl ChangeGate {
    /// Checks a request to change the members to `next`, before the request reaches the process (the protocol's state
    /// machine). `report` is the process's own membership report.
    ///
    /// # Errors
    ///
    /// Returns the reason why the change must not be proposed now.
    pub fn check(
        &mut self,
        next: &Members,
        mut report: Report,
        meter: &mut ReadinessMeter,
        links: &LinkStats,
        now: Duration,
    ) -> Result<(), ChangeRejection> {
        let readiness = meter.readiness(now, links);
        if !readiness.leads() {
            // Reject the request here. Otherwise the process could become leader before the request reaches it, and
            // would then propose the change without a measurement.
            return Err(ChangeRejection::NotLeader(readiness.leader));
        }

        // Forget the changes that are outdated or whose measurement has expired.
        let current_number = report.configuration.members.number;
        let measurement_timeout = 2 * meter.max_lag();
        self.first_requested_at.retain(|change, requested_at| {
            change.number > current_number && now - *requested_at <= measurement_timeout
        });
        let requested_at = self.first_requested_at.remove(next).unwrap_or(now);

        // Check the change against the nodes that can vote now. Its measurement continues only if it passes.
        readiness.set_alive(&mut report);
        report.check_with(next, report.alive).map_err(ChangeRejection::Objection)?;
        if self.first_requested_at.len() < MAX_WAITING_CHANGES {
            self.first_requested_at.insert(next.clone(), requested_at);
        }

        // Check again, counting only the nodes whose measurement covers the time of the first request.
        let is_measured = |node: &NodeId| {
            readiness.followers.get(node).is_none_or(|verdict| is_settled(*verdict, now - requested_at))
        };
        let measured_nodes = report.alive.iter().filter(is_measured).collect();
        report.check_with(next, measured_nodes).map_err(|_| ChangeRejection::Busy)
    }
}

/// The maximum number of changes that can be measured at once. Any others wait until there is capacity.
const MAX_WAITING_CHANGES: usize = 16;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use paxos_members::Configuration;
    use paxos_messages::Slot;
    use paxos_process::NodeSet;
    use paxos_quorums::Rule;

    use super::*;

    /// Runs `steps` on n1, which leads three nodes, and returns the gate's decision for each request. Each step ends
    /// with its time in milliseconds: `2@10` is a progress report from n2, and `-3@20` is a request to remove n3.
    fn gate_decisions(steps: &str) -> Vec<Result<(), ChangeRejection>> {
        let node = NodeId(1);
        let configuration = Configuration::first(Rule::Majority.of(NodeSet::first(3)).unwrap(), 1);
        let links = LinkStats { connections: [(NodeId(2), 1), (NodeId(3), 1)].into(), ..LinkStats::default() };
        let report = Report { node, configuration, learned: Slot(0), progress: [].into(), alive: NodeSet::first(3) };

        let mut meter = ReadinessMeter::new(node, None, None, Duration::ZERO);
        meter.readiness(Duration::ZERO, &links);
        meter.on_leader(Some(node));
        let mut gate = ChangeGate::default();

        let run_step = |step: &str| {
            let (peer, time) = step.trim_start_matches('-').split_once('@').unwrap();
            let peer = NodeId(peer.parse().unwrap());
            let now = Duration::from_millis(time.parse().unwrap());

            if step.starts_with('-') {
                let quorums = Rule::Majority.of(NodeSet::first(3).without(peer)).unwrap();
                let next = Members { number: 1, quorums, ..report.configuration.members.clone() };
                return Some(gate.check(&next, report.clone(), &mut meter, &links, now));
            }

            meter.start_batch(now);
            meter.on_progress(peer, Slot(0));
            meter.end_batch(now, Some(&report.configuration), &|| links.clone());
            None
        };

        steps.split(' ').filter_map(run_step).collect()
    }

    const BUSY: Result<(), ChangeRejection> = Err(ChangeRejection::Busy);

    #[test]
    fn a_change_waits_for_progress_reports_sent_after_its_first_request() {
        assert_eq!(gate_decisions("2@10 3@10 -3@20 3@30 -3@40 2@50 -3@60"), [BUSY, BUSY, Ok(())]);
        // n2 stops reporting, so n1 alone wouldn't be a quorum of the remaining voters.
        let no_quorum = ChangeRejection::Objection(Objection::NoQuorum(NodeSet::only(NodeId(2))));
        assert_eq!(gate_decisions("2@10 3@10 -3@20 3@4000 -3@4010"), [BUSY, Err(no_quorum)]);
    }

    #[test]
    fn each_change_has_its_own_expiring_measurement() {
        assert_eq!(gate_decisions("2@10 3@10 -3@20 2@30 3@30 -2@40 -3@50"), [BUSY, BUSY, Ok(())]);
        assert_eq!(gate_decisions("2@10 3@10 -3@20 2@7000 -3@7010"), [BUSY, BUSY]);
    }
}
