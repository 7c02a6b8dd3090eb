//! Finds scheduled faults that have no effect. Without a warning, the results would suggest that the cluster had
//! tolerated them.

use std::collections::{BTreeMap, BTreeSet};

use paxos_process::{NodeId, NodeSet};

use super::tokenise;
use crate::{Cell, Costs, Fault, Flaw, Setting, Time, flaw::Harm};

impl Cell {
    /// Returns a warning for each line of `schedule` whose fault has no effect. `schedule` must be the text that this
    /// data point's faults were read from.
    pub fn idle_lines(&self, schedule: &str) -> Vec<String> {
        let lines = tokenise::split_lines(schedule).unwrap_or_default(); // the text was already parsed once
        // The `slow-disk` and `slow-node` settings insert their faults before the schedule's.
        let first_scheduled = self.setting.faults.len().saturating_sub(lines.len());

        let warning = |(index, reason): (usize, String)| {
            let (number, _) = lines.get(index.checked_sub(first_scheduled)?)?;
            let (_, fault) = &self.setting.faults[index];
            Some(format!("line {number}: `{fault}` has no effect, because {reason}"))
        };
        self.ineffective_faults().filter_map(warning).collect()
    }

    /// Like [`idle_lines`](Self::idle_lines), but for the warnings below a table, where line numbers aren't available.
    pub(crate) fn ineffective_fault_warnings(&self) -> impl Iterator<Item = String> {
        self.ineffective_faults().map(|(index, reason)| {
            let (_, fault) = &self.setting.faults[index];
            format!("Ignores the fault `{fault}`, because {reason}")
        })
    }

    /// Returns the index of each fault that has no effect, with the reason.
    fn ineffective_faults(&self) -> impl Iterator<Item = (usize, String)> {
        let setting = &self.setting;
        let has_leader = self.contender.protocol.has_leader();
        let mut by_time: Vec<_> = setting.faults.iter().enumerate().collect();
        by_time.sort_by_key(|(_, (at, _))| *at);

        // Impaired links make the leader unpredictable. In a leaderless protocol, `crash-leader` always hits n1.
        let leader = if has_leader { setting.links.is_empty().then_some(setting.leader) } else { Some(1) };
        let mut state = PredictedState { leader, members: setting.initial_members(), ..PredictedState::default() };
        state.heal(setting);

        (0..by_time.len()).filter_map(move |step| {
            let (index, (_, fault)) = by_time[step];
            let restarts_later = |node: u8| {
                let restarts = [Fault::Restart, Fault::RestartOne(node)];
                by_time[step..].iter().any(|(_, (_, later_fault))| restarts.contains(later_fault))
            };

            let before = state.clone();
            state.apply(fault, setting);
            let reason = if state == before {
                Some(before.explain_unchanged(fault))
            } else {
                before.explain_unobservable(fault, setting, &restarts_later)
            };

            // Once a fault has taken effect, a different node may be the leader.
            if has_leader && reason.is_none() {
                state.leader = None;
            }
            Some((index, reason?))
        })
    }
}

/// The state of the cluster after the faults so far, as far as it can be predicted before the run.
#[derive(Clone, Default, PartialEq)]
struct PredictedState {
    /// The node that `crash-leader` would hit, if it is known.
    leader: Option<u8>,
    down: BTreeMap<u8, Failure>,
    /// The number of faults whose target or effect can't be predicted, since the last restart of all nodes.
    unpredictable_faults: usize,
    /// The nodes that have been given an empty disk and haven't restarted yet.
    replaced: BTreeSet<u8>,
    cuts: BTreeSet<(u8, u8)>,
    /// The loss and extra delay of each link.
    links: BTreeMap<(u8, u8), (f64, Time)>,
    /// The factor of each slow node or disk and the speed of each slow link, keyed by fault name and node.
    slowdowns: BTreeMap<(&'static str, u8), u64>,
    members: NodeSet,
}

/// The way in which a node went down.
#[derive(Clone, PartialEq)]
enum Failure {
    Crashed,
    PoweredOff,
}

impl PredictedState {
    fn apply(&mut self, fault: &Fault, setting: &Setting) {
        match (fault, self.leader) {
            (&Fault::Crash(node), _) | (Fault::CrashLeader, Some(node)) => {
                _ = self.down.entry(node).or_insert(Failure::Crashed);
            }
            (&Fault::PowerOff(node), _) | (Fault::PowerOffLeader, Some(node)) => {
                _ = self.down.insert(node, Failure::PoweredOff);
            }
            (Fault::CrashLeader | Fault::PowerOffLeader, None) => self.unpredictable_faults += 1,
            (Fault::Restart, _) => {
                self.down.clear();
                self.unpredictable_faults = 0;
                self.replaced.clear();
            }
            (Fault::RestartOne(node) | Fault::Replace(node), _) if !self.down.contains_key(node) => {
                // This may be a leader that was crashed earlier, in which case the fault does have an effect.
                self.unpredictable_faults += usize::from(self.unpredictable_faults > 0);
            }
            (Fault::RestartOne(node), _) => {
                self.down.remove(node);
                self.replaced.remove(node);
            }
            (Fault::Replace(node), _) => _ = self.replaced.insert(*node),
            (&Fault::Cut(one, other), _) => _ = self.cuts.insert((one.min(other), one.max(other))),
            (Fault::Heal, _) => self.heal(setting),
            (Fault::Link(flaw), _) => self.impair(flaw),
            (&Fault::Slow(node, 1), _) => _ = self.slowdowns.remove(&("slow", node)),
            (&Fault::SlowDisk(node, 1), _) => _ = self.slowdowns.remove(&("slow-disk", node)),
            (&Fault::Slow(node, factor), _) => _ = self.slowdowns.insert(("slow", node), factor.into()),
            (&Fault::SlowDisk(node, factor), _) => _ = self.slowdowns.insert(("slow-disk", node), factor.into()),
            (&Fault::SlowLink(node, speed), _) => _ = self.slowdowns.insert(("slow-link", node), speed),
            (&Fault::Add(node), _) => self.members = self.members.union(NodeSet::only(NodeId(node))),
            (&Fault::Remove(node), _) => self.members = self.members.without(NodeId(node)),
            (&Fault::Swap(old, new), _) => {
                self.members = self.members.without(NodeId(old)).union(NodeSet::only(NodeId(new)));
            }
        }
    }

    /// Restores all cut links, and resets each link's loss and delay to the values in `setting`.
    fn heal(&mut self, setting: &Setting) {
        self.cuts.clear();

        let node_count = setting.nodes.len() as u8;
        let links = (1..=node_count).flat_map(|one| (one + 1..=node_count).map(move |other| (one, other)));
        self.links = links.map(|link| (link, (0.0, 0))).collect();
        for flaw in &setting.links {
            self.impair(flaw);
        }
    }

    fn impair(&mut self, flaw: &Flaw) {
        for (_, (loss, delay)) in self.links.iter_mut().filter(|((one, other), _)| flaw.covers(*one, *other)) {
            match flaw.harm {
                Harm::Loss(percent) => *loss = percent,
                Harm::Delay(time) => *delay = time,
            }
        }
    }

    /// Explains why `fault` leaves this state unchanged.
    fn explain_unchanged(&self, fault: &Fault) -> String {
        match *fault {
            Fault::Crash(node) | Fault::PowerOff(node) => format!("n{node} is already down"),
            Fault::CrashLeader | Fault::PowerOffLeader => "there is no leader, and n1 is already down".into(),
            Fault::Restart => "no node is down".into(),
            Fault::Replace(node) if self.replaced.contains(&node) => format!("n{node} already has an empty disk"),
            Fault::RestartOne(node) | Fault::Replace(node) => format!("n{node} is running (crash it first)"),
            Fault::Cut(..) => "this link is already cut".into(),
            Fault::Heal => {
                let advice = match self.slowdowns.keys().next() {
                    _ if !self.down.is_empty() || self.unpredictable_faults > 0 => " (restart starts a node)".into(),
                    Some(("slow-link", node)) => format!(" (slow-link {node} 100GB/s makes the links fast again)"),
                    Some((name, node)) => format!(" ({name} {node} 1 makes n{node} fast again)"),
                    None => String::new(),
                };
                format!("it only ends the cuts, losses and delays in the schedule{advice}")
            }
            Fault::Link(_) => "the links already have this value".into(),
            Fault::Slow(node, _) | Fault::SlowDisk(node, _) | Fault::SlowLink(node, _) => {
                format!("n{node} already has this speed")
            }
            Fault::Add(node) | Fault::Swap(_, node) => format!("n{node} is already a member"),
            Fault::Remove(node) => {
                format!("n{node} is not a member (a node that the schedule adds starts outside the cluster)")
            }
        }
    }

    /// Explains why `fault` can't affect the measurement even though it changes this state, if that is the case.
    fn explain_unobservable(
        &self,
        fault: &Fault,
        setting: &Setting,
        restarts_later: &dyn Fn(u8) -> bool,
    ) -> Option<String> {
        let costs = setting.costs;
        let (_, max_sync) = costs.sync;
        let has_no_disk = max_sync == 0 && costs.written == 0;

        let affected_nodes = match *fault {
            Fault::SlowDisk(..) if has_no_disk => return Some("syncs take no time (use disk=1ms)".into()),
            Fault::Slow(..) if costs == Costs::FREE => {
                return Some("processing takes no CPU time (use costs.step=2us)".into());
            }
            Fault::Replace(node) if !restarts_later(node) => {
                return Some(format!("n{node} does not restart afterwards"));
            }
            Fault::Slow(node, _) | Fault::SlowDisk(node, _) | Fault::SlowLink(node, _) => [node; 2],
            Fault::Cut(one, other) | Fault::Link(Flaw { link: Some((one, other)), .. }) => [one, other],
            _ => return None,
        };

        let node = affected_nodes.into_iter().find(|node| self.down.contains_key(node) && !restarts_later(*node))?;
        Some(format!("n{node} is down until the end of the run"))
    }
}
