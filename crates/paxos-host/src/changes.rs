//! Decides whether a leader may propose a change of members now.
//!
//! If the new voters have no running quorum, the log stops, and no further change can repair this. A node can have
//! failed a moment ago. So the leader lets a change wait until enough nodes have shown that they have all slots from
//! before its first request. The client repeats the request meanwhile.

use alloc::collections::BTreeMap;
use core::time::Duration;

use paxos_members::{Members, Objection, Report};
use paxos_process::NodeId;

use crate::readiness::{Links, Meter, is_settled};

/// The changes that wait for a measurement.
#[derive(Clone, Debug, Default)]
pub struct Gate {
    /// When each was first requested. With a single time, two clients would restart each other's measurement.
    requested: BTreeMap<Members, Duration>,
}

/// Why a change must not be proposed now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The node follows this leader, or none.
    NotLeader(Option<NodeId>),
    /// The change would have no effect, or could stop the log.
    Objection(Objection),
    /// The measurement has not ended yet.
    Busy,
}

impl Gate {
    /// Checks a request for the members `next`, before the process gets it. `report` is that of the process.
    pub fn check(
        &mut self,
        next: &Members,
        mut report: Report,
        meter: &mut Meter,
        links: &Links,
        now: Duration,
    ) -> Result<(), Refusal> {
        let readiness = meter.readiness(now, links);
        if !readiness.leads() {
            // The process could become the leader before it gets the request, and would then propose without a
            // measurement.
            return Err(Refusal::NotLeader(readiness.leader));
        }
        let current = report.configuration.members.number;
        self.requested.retain(|change, first| current < change.number && now - *first <= 2 * meter.limit());
        let first = self.requested.remove(next).unwrap_or(now);
        readiness.set_alive(&mut report);
        report.check_with(next, report.alive).map_err(Refusal::Objection)?;
        if self.requested.len() < MOST_REQUESTED {
            self.requested.insert(next.clone(), first);
        }
        let has_shown =
            |node: &NodeId| readiness.followers.get(node).is_none_or(|verdict| is_settled(*verdict, now - first));
        report.check_with(next, report.alive.iter().filter(has_shown).collect()).map_err(|_| Refusal::Busy)
    }
}

/// Maximum number of changes that wait for a measurement. Further ones wait until there is room.
const MOST_REQUESTED: usize = 16;

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use paxos_members::Configuration;
    use paxos_messages::Slot;
    use paxos_process::NodeSet;
    use paxos_quorums::Rule;

    use super::*;

    /// n1 leads three nodes. Each step has its time in milliseconds: `2@10` is an answer of n2, and `-3@20` asks to
    /// remove n3.
    fn answers(steps: &str) -> Vec<Result<(), Refusal>> {
        let node = NodeId(1);
        let configuration = Configuration::first(Rule::Majority.of(NodeSet::first(3)).unwrap(), 1);
        let links = Links { connections: [(NodeId(2), 1), (NodeId(3), 1)].into(), ..Links::default() };
        let report = Report { node, configuration, learned: Slot(0), progress: [].into(), alive: NodeSet::first(3) };
        let mut meter = Meter::new(node, None, None, Duration::ZERO);
        meter.readiness(Duration::ZERO, &links);
        meter.on_leader(Some(node));
        let mut gate = Gate::default();
        let step = |step: &str| {
            let (other, time) = step.trim_start_matches('-').split_once('@').unwrap();
            let other = NodeId(other.parse().unwrap());
            let now = Duration::from_millis(time.parse().unwrap());
            if step.starts_with('-') {
                let quorums = Rule::Majority.of(NodeSet::first(3).without(other)).unwrap();
                let next = Members { number: 1, quorums, ..report.configuration.members.clone() };
                return Some(gate.check(&next, report.clone(), &mut meter, &links, now));
            }
            meter.begin_batch(now);
            meter.on_progress(other, Slot(0));
            meter.end_batch(now, Some(&report.configuration), &|| links.clone());
            None
        };
        steps.split(' ').filter_map(step).collect()
    }

    const BUSY: Result<(), Refusal> = Err(Refusal::Busy);

    #[test]
    fn a_change_waits_for_answers_from_after_its_first_request() {
        assert_eq!(answers("2@10 3@10 -3@20 3@30 -3@40 2@50 -3@60"), [BUSY, BUSY, Ok(())]);
        let silent = Refusal::Objection(Objection::NoQuorum(NodeSet::only(NodeId(2))));
        assert_eq!(answers("2@10 3@10 -3@20 3@4000 -3@4010"), [BUSY, Err(silent)]);
    }

    #[test]
    fn each_change_has_its_own_measurement_which_expires() {
        assert_eq!(answers("2@10 3@10 -3@20 2@30 3@30 -2@40 -3@50"), [BUSY, BUSY, Ok(())]);
        assert_eq!(answers("2@10 3@10 -3@20 2@7000 -3@7010"), [BUSY, BUSY]);
    }
}
