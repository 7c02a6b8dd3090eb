//! What a student can do now, in a few sentences.

use paxos_messages::Phase;
use paxos_process::NodeId;
use paxos_sim::Choice;

use super::{Decree, Game};
use crate::{
    attempts::{Asked, Proposed},
    words::joined,
};

impl<V: Decree> Game<V> {
    /// A hint about the command `next`. `None` if nothing more happens on its own. The messages in `held` do not
    /// arrive.
    pub(super) fn hint(&self, next: Option<&str>, held: &[String]) -> String {
        if self.ends.is_empty() {
            return self.kind.task();
        }
        if let Some(Asked { node, value, busy_with: Some(first), at, is_late: false }) = &self.seen.attempts.asked
            && *at == self.ends.len()
            && self.effects.is_empty()
        {
            return format!("{node} is still trying to get {first} chosen, so it ignores the request for {value}.");
        }
        let Some(next) = next else { return self.ending(held) };
        let crashed = self.seen.crashed.filter(|(_, at)| *at == self.ends.len());
        let crashed = crashed
            .map(|(node, _)| format!("{node} has crashed. Messages that it has already sent can still arrive. "));
        self.discovery().unwrap_or_else(|| crashed.unwrap_or_default() + &self.about(next))
    }

    fn about(&self, next: &str) -> String {
        if let Some(message) = self.envelopes().into_iter().find(|it| next == format!("deliver {}", it.name)) {
            return format!("{}. Deliver this message to {}, or pick another one first.", message.says, message.to);
        }
        let members = self.world.setting().quorums.members();
        if let Some(node) = members.iter().find(|node| next == format!("sync {node}")) {
            let waiting = self.world.waiting(node).into_iter().next();
            let sends = waiting.map(|sent| format!("It will send “{}” once its disk has synced. ", sent.message));
            return format!(
                "{node} hasn't synced its latest records yet. {}If it crashes before the sync, it loses those records.",
                sends.unwrap_or_default()
            );
        }
        let leads = |node: &NodeId| self.world.leads(*node).is_some() && next == format!("fire {node} Election");
        if let Some(leader) = members.iter().find(leads) {
            return format!(
                "Next, the leader {leader}'s Election timer fires. It steps down if too few nodes have replied to it."
            );
        }
        announced(next)
    }

    /// Why a proposer proposes its value. `None` if it has not begun to do so in this step.
    fn discovery(&self) -> Option<String> {
        let made = self.proposed().filter(|made| made.at == self.ends.len())?;
        let mut network = self.world.network().into_iter();
        let is_asking = network.any(|(sent, phase)| sent.from == made.node && phase == Phase::Propose);
        is_asking.then(|| made.reason())
    }

    /// The last proposal. `None` if the proposer does not follow the rules of Basic Paxos.
    fn proposed(&self) -> Option<&Proposed> {
        self.seen.attempts.proposed.as_ref().filter(|_| self.is_basic())
    }

    fn is_basic(&self) -> bool {
        self.kind.name == "basic" && self.kind.broken_rule.is_none()
    }

    /// What the proposer `node` waits for, such as `one more vote`.
    fn lacks(&self, node: NodeId) -> Option<String> {
        let is_waiting = self.is_basic() && !self.world.timers(node).is_empty();
        is_waiting.then(|| self.seen.attempts.lacks(node, &self.world.setting().quorums))?
    }

    /// What to try when nothing more happens on its own.
    fn ending(&self, held: &[String]) -> String {
        if self.envelopes().iter().any(|message| held.contains(&message.words())) {
            return "Only held messages are left to deliver. Press Hold again to release one.".to_owned();
        }
        let members = self.world.setting().quorums.members();
        let is_correct = self.kind.broken_rule.is_none() && self.broken.is_empty();
        let mut learned =
            members.iter().filter_map(|node| Some((node, self.seen.nodes[&node].learned.values().next()?)));
        if !self.kind.is_log()
            && is_correct
            && let Some((node, value)) = learned.next()
        {
            return self.decided(node, value);
        }
        if self.seen.voters.configuration().is_some_and(|now| now.old.is_some()) && is_correct {
            return "The membership change hasn't settled yet. Fire the leader's Heartbeat timer so that it finds out \
                    which nodes have the old slots. If there is no leader, ask a voter to lead."
                .to_owned();
        }
        let up = |node: &NodeId| self.world.is_up(*node);
        let is_cut = |(from, to): &(NodeId, NodeId)| self.world.obstacle(&Choice::Heal(*from, *to)).is_none();
        let cut = self.world.network().iter().map(|(sent, _)| (sent.from, sent.to)).find(is_cut);
        let has_timers = members.iter().any(|node| !self.world.timers(node).is_empty());
        let possible = [
            has_timers.then(|| "run the clock to let the timers fire".to_owned()),
            members.iter().find(up).map(|node| format!("give {node} a request")),
            members.iter().find(|node| !up(node)).map(|node| format!("restart {node}")),
            cut.map(|(from, to)| format!("heal the link {from} → {to}")),
        ];
        let possible: Vec<String> = possible.into_iter().flatten().collect();
        let lacks = members.iter().filter_map(|node| Some(format!("{node} needs {}. ", self.lacks(node)?)));
        format!("No message can be delivered. {}You can {}.", lacks.collect::<String>(), joined(&possible, "or"))
    }

    /// What to try after `knower` has learned the only decision.
    fn decided(&self, knower: NodeId, value: &str) -> String {
        if let Some(Asked { node, value: wanted, is_late, at, .. }) = &self.seen.attempts.asked {
            if *is_late && *at == self.ends.len() {
                return format!(
                    "{node} has already learned {value}, so it doesn't propose anything. {}",
                    self.experiment(value)
                );
            }
            let timer =
                self.world.timers(*node).into_iter().next().filter(|_| self.seen.nodes[node].learned.is_empty());
            if let Some(timer) = timer {
                let lacks = self.lacks(*node).map_or_else(String::new, |lacks| format!("needs {lacks} but "));
                return format!(
                    "{node} {lacks}won't get any more replies. Fire its {timer} timer to start a higher ballot."
                );
            }
            let made = self.proposed().filter(|made| made.node == *node && *at <= made.at && made.value != *wanted);
            if let Some(result) = made.and_then(|made| made.result(wanted)) {
                return result;
            }
        }
        let experiment = self.experiment(value);
        format!(
            "{knower} has learned {value}, and nothing more will happen on its own. Try to get a different value \
             chosen. {experiment}"
        )
    }

    /// How a student can try to replace the chosen value: a node that does not know the result proposes another value.
    fn experiment(&self, chosen: &str) -> String {
        let knows = |node: &NodeId| self.world.is_up(*node) && !self.seen.nodes[node].learned.is_empty();
        let others = self.world.setting().quorums.members().iter().filter(|node| self.kind.value(*node) != chosen);
        let Some(node) = others.min_by_key(knows) else { return String::new() };
        let propose = format!("ask it to propose {}", self.kind.value(node));
        if !self.world.is_up(node) {
            format!("Restart {node} and {propose}.")
        } else if knows(&node) {
            format!("Crash {node} and restart it so that it forgets the result, then {propose}.")
        } else {
            format!("{node} doesn't know the result, so {propose}.")
        }
    }
}

/// What the next command of a script does.
fn announced(next: &str) -> String {
    match *next.splitn(4, ' ').collect::<Vec<_>>() {
        ["sync"] => "Next, all disks sync.".to_owned(),
        ["deliver"] => "Next, all messages that are now in flight arrive.".to_owned(),
        ["stabilize"] => "Next, all disks sync and all messages arrive.".to_owned(),
        ["fire", node, timer] => format!("Next, {node}'s {timer} timer fires."),
        ["request", node, "propose", value] => format!("Next, a client asks {node} to propose {value}."),
        ["drop", from, to, _] => format!("Next, a message from {from} to {to} is lost."),
        _ => format!("The next step is “{next}”. You can also do something else."),
    }
}
