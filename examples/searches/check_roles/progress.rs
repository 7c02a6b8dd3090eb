//! Checks that the nodes make progress once a schedule's faults have ended.
//!
//! From then on, every message arrives at once, and the timers fire in the order that a clock would give them. Only the
//! outcome counts, so an edit that needs more rounds still passes.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use paxos_messages::{Fact, Phase, Timed, Timeouts};
use paxos_process::NodeId;
use paxos_sim::{Happening, ScriptError, Scriptable, Watch, World};

use crate::{failure::Failure, protocol::Goal, run::Run, schedules::Schedule};

/// The number of timeouts after which a run has stalled.
const MAX_TIMEOUTS: usize = 500;

/// How long a log's client waits before it sends an unanswered command again.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs `schedule` in `run`, and returns the failure if it stalls, does harm or makes a node panic.
pub(crate) fn check<P: Scriptable<Timer: Timed>>(
    run: &mut Run<P>,
    schedule: &Schedule,
    goal: Goal,
) -> Result<Option<Failure>, ScriptError> {
    let mut observer = Observer::new(goal);
    run.execute_all(schedule.commands, &mut observer)?;
    run.execute_all(&["# From here on, no message is lost.", "heal; stabilize"], &mut observer)?;

    // A stalled run repeats itself, so it is printed only up to the first timer that fires for the second time.
    let mut fired = BTreeSet::new();
    let mut printed_script = None;
    let mut timeout_count = 0;

    while !run.has_failed && timeout_count < MAX_TIMEOUTS && observer.waiting_nodes(&run.world).is_some() {
        let Some(commands) = observer.next_commands(&run.world) else { break };
        if !fired.insert(commands.clone()) && printed_script.is_none() {
            printed_script = Some(run.script.clone());
        }

        run.execute_all(&[&commands, "stabilize"], &mut observer)?;
        timeout_count += 1;
    }

    if run.has_failed {
        return Ok(Some(Failure::without_stall(run.script.clone())));
    }
    let Some(waiting_nodes) = observer.waiting_nodes(&run.world) else { return Ok(None) };

    let reason = if timeout_count == MAX_TIMEOUTS {
        format!("even after {MAX_TIMEOUTS} timeouts (the run above stops before any timer fires twice)")
    } else {
        "and no timer is pending".to_owned()
    };
    let stall = format!("{waiting_nodes}, {reason}\nnote: this is the schedule \"{}\"", schedule.description);

    let script = printed_script.filter(|_| timeout_count == MAX_TIMEOUTS).unwrap_or_else(|| run.script.clone());
    let script = format!("# This run does no harm, but it stalls: {waiting_nodes}.\n{script}");
    Ok(Some(Failure { script, stall: Some(stall) }))
}

/// Keeps the clock, and tracks what the clients have requested and the nodes have learned.
struct Observer<P: Scriptable> {
    goal: Goal,
    now: Duration,
    /// When each timer fires, unless it has been cancelled. Timers that were set at startup are added on first use.
    deadlines: BTreeMap<(NodeId, P::Timer), Duration>,
    /// How many timers have been set, which determines the next one's duration.
    timer_count: u32,
    client_deadline: Duration,
    /// Each proposed value, with the text of its request.
    requests: BTreeMap<P::Decree, String>,
    /// The values that each node has learned since it last started.
    learned: BTreeSet<(NodeId, P::Decree)>,
    /// The nodes that have missed an announcement of the chosen value, and haven't been told to ask for it since.
    missed_announcement: BTreeSet<NodeId>,
}

impl<P: Scriptable<Timer: Timed>> Observer<P> {
    const fn new(goal: Goal) -> Self {
        Self {
            goal,
            now: Duration::ZERO,
            deadlines: BTreeMap::new(),
            timer_count: 0,
            client_deadline: CLIENT_TIMEOUT,
            requests: BTreeMap::new(),
            learned: BTreeSet::new(),
            missed_announcement: BTreeSet::new(),
        }
    }

    /// Says which running nodes are still waiting, and for what. Returns `None` if they have all learned the result.
    fn waiting_nodes(&self, world: &World<P>) -> Option<String> {
        if self.goal == Goal::OneValue {
            let is_waiting = |node: &NodeId| self.learned.iter().all(|(learner, _)| learner != node);
            return describe_wait(running_nodes(world).filter(is_waiting), "a value");
        }

        self.requests.keys().find_map(|value| {
            describe_wait(running_nodes(world).filter(|node| !self.has_learned(*node, value)), &format!("`{value}`"))
        })
    }

    fn has_learned(&self, node: NodeId, value: &P::Decree) -> bool {
        self.learned.contains(&(node, value.clone()))
    }

    /// Returns the script commands for whatever happens next, or `None` if nothing does.
    fn next_commands(&mut self, world: &World<P>) -> Option<String> {
        self.next_timeout(world).or_else(|| self.ask_for_value(world))
    }

    /// Returns a `learn` request for a node whose `Learn` message was lost. Basic Paxos doesn't retransmit that
    /// message, so the node has to ask. If no `Learn` was ever sent to a node, it has no such excuse for waiting.
    fn ask_for_value(&mut self, world: &World<P>) -> Option<String> {
        let node = running_nodes(world).find(|node| self.missed_announcement.contains(node))?;
        self.missed_announcement.remove(&node);
        Some(format!("request {node} learn"))
    }

    /// Advances the clock to the next timeout, and returns the script commands for it. Returns `None` if no node has a
    /// timer.
    fn next_timeout(&mut self, world: &World<P>) -> Option<String> {
        let mut timers = Vec::new();
        for node in running_nodes(world) {
            for &timer in world.timers(node) {
                if !self.deadlines.contains_key(&(node, timer)) {
                    self.set_timer(node, timer);
                }
                timers.push((self.deadlines[&(node, timer)], node, timer));
            }
        }
        let (deadline, node, timer) = timers.into_iter().min()?;

        if self.goal == Goal::EveryCommand && self.client_deadline <= deadline {
            self.now = self.client_deadline;
            self.client_deadline += CLIENT_TIMEOUT;
            if let Some(commands) = self.client_retries(world) {
                return Some(commands);
            }
        }
        self.now = deadline;
        Some(format!("fire {node} {timer}"))
    }

    /// Returns the commands that send the first unanswered request to every running node. A log may refuse a command
    /// or lose it in a failover, so its clients have to retry, and they don't know which node leads.
    fn client_retries(&self, world: &World<P>) -> Option<String> {
        let is_answered = |value| running_nodes(world).any(|node| self.has_learned(node, value));
        let (_, request) = self.requests.iter().find(|(value, _)| !is_answered(value))?;
        let commands: Vec<_> = running_nodes(world).map(|node| format!("request {node} {request}")).collect();
        Some(commands.join(";"))
    }

    /// Starts a timer. Real nodes pick a random duration, so that they don't keep competing. Here, the durations cycle
    /// through the timer's range in a fixed, irregular order.
    fn set_timer(&mut self, node: NodeId, timer: P::Timer) {
        self.timer_count += 1;
        let (min, max) = timer.length(&Timeouts::default()).into_inner();
        let percent = self.timer_count * 37 % 100;
        self.deadlines.insert((node, timer), self.now + min + max.saturating_sub(min) * percent / 100);
    }
}

impl<P: Scriptable<Timer: Timed>> Watch<P> for Observer<P> {
    fn see(&mut self, happening: Happening<'_, P>) {
        match happening {
            Happening::TimerSet(node, timer) => self.set_timer(node, timer),
            Happening::Asked(_, request) => {
                self.requests.extend(P::wanted(request).map(|value| (value, request.to_string())));
            }
            Happening::Dropped(packet) if self.goal == Goal::OneValue && P::phase(&packet.message) == Phase::Learn => {
                self.missed_announcement.insert(packet.to);
            }
            Happening::Fact(node, Fact::Learned { value, .. }) => {
                self.learned.insert((node, value.clone()));
                self.missed_announcement.remove(&node);
            }
            Happening::Crashed(node, _) => self.learned.retain(|(learner, _)| *learner != node),
            _ => {}
        }
    }
}

fn running_nodes<P: Scriptable>(world: &World<P>) -> impl Iterator<Item = NodeId> {
    world.setting().quorums.members().iter().filter(|node| world.is_up(*node))
}

/// Returns a clause such as "n1 and n2 are still waiting to learn a value", or `None` if there are no `nodes`.
fn describe_wait(nodes: impl Iterator<Item = NodeId>, what: &str) -> Option<String> {
    let names: Vec<_> = nodes.map(|node| node.to_string()).collect();
    let subject = match names.split_last()? {
        (only, []) => format!("{only} is"),
        (last, others) => format!("{} and {last} are", others.join(", ")),
    };
    Some(format!("{subject} still waiting to learn {what}"))
}
