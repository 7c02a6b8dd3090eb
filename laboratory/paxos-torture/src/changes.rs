//! Adds, replaces and removes nodes as an operator would, one goal after the other, while all other faults continue.

use std::{
    sync::{Arc, OnceLock},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context;
use paxos_kv::{
    client::{ChangeError, blocking::Client},
    members::{Goal, Objection, Report},
};
use paxos_node::free_addresses;
use paxos_process::{NodeId, NodeSet};
use paxos_quorums::Rule;
use paxos_server::tools::target::names;
use rand::RngExt;
use rand_chacha::{ChaCha8Rng, rand_core::SeedableRng};

use crate::{
    combination::{Combination, any_rule},
    nemesis::Nemesis,
};

/// The operator of a run.
pub(super) struct Changes {
    rng: ChaCha8Rng,
    combination: Combination,
    /// The number of first members. The cluster has at most two voters more or one less, and at least three.
    size: usize,
    /// The ID of the next new node.
    next: NodeId,
    /// The result for the goal of the nemesis. The thread that works on it ends when this is dropped.
    result: Arc<OnceLock<Result<Report, Objection>>>,
    /// The earliest time for the next goal.
    again: Instant,
}

impl Changes {
    pub(super) fn new(seed: u64, size: usize, combination: Combination) -> Self {
        let next = NodeId(u8::try_from(size + 1).expect("a cluster has few nodes"));
        Self {
            rng: ChaCha8Rng::seed_from_u64(!seed),
            combination,
            size,
            next,
            result: Arc::default(),
            again: Instant::now(),
        }
    }

    /// Begins the next goal, if it is time for one. Returns its description.
    pub(super) fn begin(&mut self, nemesis: &mut Nemesis, leader: Option<NodeId>) -> anyhow::Result<Option<String>> {
        let away = nemesis.away();
        if nemesis.goal.is_some() || (Instant::now() < self.again && away.is_none()) || NodeId::LIMIT <= self.next.0 {
            return Ok(None);
        }
        let nodes = nemesis.nodes();
        let present: Vec<_> = nodes.iter().copied().filter(|node| Some(*node) != away).collect();
        let any = present[self.rng.random_range(0..present.len())];
        let old = leader.filter(|leader| self.rng.random() && present.contains(leader)).unwrap_or(any);
        let Combination { quorums, varies_quorums, loses_disks, .. } = self.combination;
        let (joins, leaves) = match self.rng.random_range(0..3) {
            // The quorums that the user has set fit only this number of voters.
            _ if !varies_quorums && quorums != Rule::Majority => (Some(self.next), Some(old)),
            // If the cluster grows twice, a quorum of the old voters can miss a quorum of the new ones.
            _ if away.is_some() && nodes.len() < self.size + 2 => (Some(self.next), None),
            _ if self.size + 2 <= nodes.len() => (None, Some(old)),
            0 if nodes.len() <= self.size => (Some(self.next), None),
            1 if self.size.max(4) <= nodes.len() => (None, Some(old)),
            _ => (Some(self.next), Some(old)),
        };
        let voters = (nodes.len() + usize::from(joins.is_some()) - usize::from(leaves.is_some())) as u8;
        let rule = if varies_quorums { any_rule(&mut self.rng, voters, loses_disks) } else { quorums };
        let mut goal =
            Goal { leaves, rule: (varies_quorums || rule != Rule::Majority).then_some(rule), ..Goal::default() };
        if let Some(node) = joins {
            // The port of a member is free while it is down. So there is one more candidate than there are members.
            let members = &nemesis.supervisor.cluster.members;
            let mut free = free_addresses(nodes.into_iter().collect::<NodeSet>().with(node))?.into_values();
            let address = free
                .find(|free| members.values().all(|used| used != free))
                .context("cannot find a free port for a new node")?;
            goal.joins = Some((node, nemesis.add(node, address)?.to_string()));
            self.next.0 += 1;
        }
        (nemesis.goal, self.result) = (Some(goal.clone()), Arc::default());
        let (client, result) = (Client::new(nemesis.supervisor.cluster.config())?, Arc::clone(&self.result));
        let about = about(&goal);
        thread::Builder::new().name("operator".into()).spawn(move || {
            while 1 < Arc::strong_count(&result) && result.get().is_none() {
                match client.wait(|client| client.change_members(&goal, ATTEMPT, |_, _| {})) {
                    Ok(report) => drop(result.set(Ok(report))),
                    Err(ChangeError::Refused(why)) if !why.may_pass() => drop(result.set(Err(why))),
                    Err(_) => {} // an operator repeats the command
                }
            }
        })?;
        Ok(Some(about))
    }

    /// Ends the current goal, if it is reached. Returns its description. The old node is killed at once, because the
    /// operator was told that it may be stopped.
    pub(super) fn end(&mut self, nemesis: &mut Nemesis) -> anyhow::Result<Option<String>> {
        let Some((result, goal)) = self.result.get().and_then(|result| Some((result, nemesis.goal.take()?))) else {
            return Ok(None);
        };
        let report = result.as_ref().map_err(|why| anyhow::anyhow!("cannot {}: {why}", about(&goal)))?;
        goal.leaves.into_iter().for_each(|node| nemesis.remove(node));
        nemesis.goal_is_reached();
        let kind = match (&goal.joins, goal.leaves) {
            (Some(_), Some(_)) => "nodes replaced",
            (Some(_), None) => "nodes added",
            (None, _) => "nodes removed",
        };
        *nemesis.record.counts.entry(kind).or_default() += 1;
        nemesis.record.counts.insert("changes of members", report.configuration.members.number);
        self.again = Instant::now() + Duration::from_millis(self.rng.random_range(300..=2_000));
        Ok(Some(format!("the voters are now {}", names(report.configuration.members.voters()))))
    }
}

fn about(goal: &Goal) -> String {
    let joins = goal.joins.iter().map(|(node, _)| format!("add {node}"));
    let steps = joins.chain(goal.leaves.map(|node| format!("remove {node}")));
    steps.chain(goal.rule.map(|rule| format!("use `{rule}` quorums"))).collect::<Vec<_>>().join(" and ")
}

/// The time limit for one attempt to reach a goal.
const ATTEMPT: Duration = Duration::from_secs(5);
