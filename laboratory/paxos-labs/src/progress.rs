//! Checks that a student's rule lets a simulated cluster (a [`World`]) make progress. The invariants alone aren't
//! enough, because a rule that refuses everything never violates one.

use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, Choice, Happening, Script, Watch, World};

use crate::{
    Rules,
    decide::{Message, Request, Timer},
    node::Node,
    render::{chosen_votes, script_text},
    search::{ClusterSpec, path_to_commands},
};

/// A run in which the cluster fails to make progress.
#[derive(Clone, Debug)]
pub(crate) struct StuckRun {
    /// The script commands to show to the student.
    pub(crate) commands: String,
    /// A sentence that says what is wrong at the end of the run.
    pub(crate) consequence: String,
    /// The commands that the grader replays. Unlike `commands`, they can include impossible retries and a `stabilize`
    /// that never finishes.
    full_commands: String,
    /// Recognises this kind of failure at the end of a replay.
    is_stuck: EndCondition,
}

/// A test for failure at the end of a run. It is given the final world and the nodes whose clients are still waiting
/// for a response.
type EndCondition = fn(&World<Node>, NodeSet) -> bool;

impl StuckRun {
    /// Replays `run` and returns it if `is_stuck` holds at the end.
    fn find(
        cluster: ClusterSpec,
        rules: &'static Rules,
        run: &str,
        is_stuck: EndCondition,
        consequence: &str,
    ) -> Option<Self> {
        let (commands, world, waiting_nodes) = replay_to_end(cluster, rules, run)?;
        if !is_stuck(&world, waiting_nodes) {
            return None;
        }
        Some(Self { commands, consequence: consequence.to_owned(), full_commands: run.to_owned(), is_stuck })
    }

    /// Like [`find`](Self::find), for a run with several attempts. The later attempts are left out if they only repeat
    /// the failure.
    fn find_trimmed(
        cluster: ClusterSpec,
        rules: &'static Rules,
        run: &str,
        is_stuck: EndCondition,
        consequence: &str,
    ) -> Option<Self> {
        let trimmed = Self::find(cluster, rules, trim_extra_attempts(cluster, run), is_stuck, consequence);
        trimmed.or_else(|| Self::find(cluster, rules, run, is_stuck, consequence))
    }

    /// Whether replaying the run with `rules` still ends in the same failure.
    pub(crate) fn reproduces(&self, cluster: ClusterSpec, rules: &'static Rules) -> bool {
        replay_to_end(cluster, rules, &self.full_commands)
            .is_some_and(|(_, world, waiting)| (self.is_stuck)(&world, waiting))
    }
}

/// Looks for a run that makes no progress.
///
/// The search tries every short prefix of a run, shortest first. After the prefix, all messages are delivered and n1
/// may retry, so some node must learn a value. If every prefix passes, the search tries a run with one node down, and
/// then the [`COMPLETE_RUNS`].
pub(crate) fn find_stuck_run(cluster: ClusterSpec, rules: &'static Rules) -> Option<StuckRun> {
    let bounds = cluster.bounds();
    let first_request = Choice::Request(NodeId(1), Request::Propose('a'));
    let mut initial_world = cluster.world(rules);
    initial_world.apply_within(&bounds, &first_request, &mut ());

    let mut frontier = vec![(initial_world, vec![first_request])];
    for _ in 0..MAX_PREFIX_CHOICES {
        let mut next_frontier = Vec::new();
        for (world, path) in frontier {
            if let Some((suffix, is_stuck, consequence)) = find_stall(world.clone()) {
                let run = path_to_commands(cluster, rules, &path) + &suffix;
                return StuckRun::find_trimmed(cluster, rules, &run, is_stuck, consequence);
            }

            let mut choices = Vec::new();
            world.choices(&bounds, &mut choices);
            for choice in choices {
                let mut successor = world.clone();
                successor.apply_within(&bounds, &choice, &mut ());
                next_frontier.push((successor, [&path[..], &[choice]].concat()));
            }
        }
        frontier = next_frontier;
    }

    let complete_runs = COMPLETE_RUNS.replace('\r', "");
    check_with_one_node_down(cluster, rules)
        .or_else(|| complete_runs.split("\n\n").find_map(|run| check_complete_run(cluster, rules, run)))
}

/// Cuts `run` off after the first `stabilize` by which correct nodes would have learned a value.
fn trim_extra_attempts(cluster: ClusterSpec, run: &str) -> &str {
    let mut cut_points = run.match_indices(STABILIZE).map(|(offset, line)| offset + line.len());
    let is_long_enough = |length: &usize| {
        let replayed = replay_to_end(cluster, &Rules::CORRECT, &run[..*length]);
        replayed.is_some_and(|(_, world, waiting)| !is_undecided(&world, waiting))
    };
    &run[..cut_points.find(is_long_enough).unwrap_or(run.len())]
}

/// Checks that the other nodes can learn a value while n3 is down. Returns the run if they can't.
fn check_with_one_node_down(cluster: ClusterSpec, rules: &'static Rules) -> Option<StuckRun> {
    let choices = [Choice::Crash(NodeId(3)), Choice::Request(NodeId(1), Request::Propose('a'))];
    let mut world = cluster.world(rules);
    for choice in &choices {
        world.apply(choice, &mut ());
    }

    let (suffix, is_stuck, _) = find_stall(world)?;
    let run = path_to_commands(cluster, rules, &choices) + &suffix;
    let consequence = "As a result, no value is learned while a single node is down.";
    StuckRun::find_trimmed(cluster, rules, &run, is_stuck, consequence)
}

/// Replays one `paragraph` of [`COMPLETE_RUNS`], and returns the run if it fails. At the end, every node must know the
/// chosen value, every client must have a response, and no timer may start another ballot.
fn check_complete_run(cluster: ClusterSpec, rules: &'static Rules, paragraph: &str) -> Option<StuckRun> {
    let mut lines = paragraph.lines().filter(|line| !line.starts_with('#'));
    let not_learned_message = lines.next_back()?;
    let run = &(lines.collect::<Vec<_>>().join("\n") + "\n");

    let has_uninformed_node: EndCondition =
        |world, _| world.setting().quorums.members().iter().any(|node| world.process(node).learned().is_none());
    let has_waiting_client: EndCondition = |_, waiting| !waiting.is_empty();
    let has_prepare_in_flight: EndCondition =
        |world, _| world.network().iter().any(|packet| matches!(packet.message, Message::Prepare { .. }));

    let check = |is_stuck: EndCondition, consequence| StuckRun::find(cluster, rules, run, is_stuck, consequence);
    let check_timer = |node: NodeId| {
        let consequence = format!("The value is chosen, but {node} still starts another ballot when its timer fires.");
        StuckRun::find(cluster, rules, &format!("{run}fire {node} Retry\n"), has_prepare_in_flight, &consequence)
    };

    check(is_endless, ENDLESS_RUN_MESSAGE)
        .or_else(|| check(has_uninformed_node, not_learned_message))
        .or_else(|| check(has_waiting_client, "A value is chosen, but a client never gets a response."))
        .or_else(|| cluster.header().quorums.members().iter().find_map(check_timer))
}

/// Whether no node has learned a value.
fn is_undecided(world: &World<Node>, _: NodeSet) -> bool {
    world.history().learned().is_empty()
}

/// Whether messages to running nodes are still in flight, which means that [`stabilize`] gave up.
fn is_endless(world: &World<Node>, _: NodeSet) -> bool {
    world.network().iter().any(|packet| world.is_up(packet.to))
}

/// Replays `run`, leaving out n1's retries if it has nothing to retry. Returns the commands executed, the final world,
/// and the nodes whose clients are still waiting. Returns `None` if any other command is impossible.
fn replay_to_end(cluster: ClusterSpec, rules: &'static Rules, run: &str) -> Option<(String, World<Node>, NodeSet)> {
    replay_exactly(cluster, rules, run).or_else(|| replay_exactly(cluster, rules, &run.replace("fire n1 Retry\n", "")))
}

/// Like [`replay_to_end`], but every command must be possible.
fn replay_exactly(cluster: ClusterSpec, rules: &'static Rules, run: &str) -> Option<(String, World<Node>, NodeSet)> {
    let mut commands = String::new();
    let mut world = cluster.world(rules);
    let mut waiting_nodes = NodeSet::EMPTY;
    let mut track_waiting_nodes = |happening: Happening<'_, Node>| match happening {
        Happening::Asked(node, _) => _ = waiting_nodes.insert(node),
        Happening::Told(node, _) => waiting_nodes = waiting_nodes.without(node),
        _ => {}
    };

    for segment in run.split_inclusive(STABILIZE) {
        let body = segment.trim_end_matches(STABILIZE);
        let script = Script::parse(&script_text(&cluster.header(), "", body)).expect("the run can be read");
        world = script.replay(world, &mut track_waiting_nodes).ok()?.world;

        if segment.ends_with(STABILIZE) && !stabilize(&mut world, &mut track_waiting_nodes) {
            // A `stabilize` command would never finish here, so show `deliver` instead, which delivers only the
            // messages already in flight.
            commands = commands + body + "deliver\ndeliver\n";
            break;
        }
        commands += segment;
    }
    Some((commands, world, waiting_nodes))
}

/// Delivers all messages, like the `stabilize` command. Returns false if the nodes never stop sending messages.
fn stabilize(world: &mut World<Node>, watch: &mut impl Watch<Node>) -> bool {
    let bounds = Bounds::requests(Vec::new());
    let mut choices = Vec::new();

    for _ in 0..MAX_MESSAGES {
        choices.clear();
        world.choices(&bounds, &mut choices);
        // The choices can also include restarting a crashed node, which mustn't happen here.
        let next_choice = choices.iter().find(|choice| matches!(choice, Choice::Sync(_) | Choice::Deliver(_)));
        let Some(next_choice) = next_choice else { return true };
        world.apply(next_choice, watch);
    }
    false
}

/// Delivers all messages and lets n1 retry until some node learns a value. If no attempt succeeds, returns the commands
/// executed, the condition that recognises the failure, and its consequence.
fn find_stall(mut world: World<Node>) -> Option<(String, EndCondition, &'static str)> {
    let mut commands = String::new();
    for _ in 0..MAX_ATTEMPTS {
        let is_quiescent = stabilize(&mut world, &mut ());
        commands += STABILIZE;
        if !world.history().learned().is_empty() {
            return None;
        }
        if !is_quiescent {
            return Some((commands, is_endless, ENDLESS_RUN_MESSAGE));
        }

        if world.try_apply(&Choice::Fire(NodeId(1), Timer::Retry), &mut ()).is_err() {
            break;
        }
        commands += "fire n1 Retry\n";
    }

    let consequence = if chosen_votes(&world).is_empty() {
        "As a result, no value is ever chosen, although all nodes are running and all messages arrive."
    } else {
        "A value is chosen, but no node ever learns it, although all nodes are running and all messages arrive."
    };
    Some((commands, is_undecided, consequence))
}

/// Scripted runs, separated by blank lines. Each one ends with the consequence to report if a node hasn't learned the
/// chosen value.
const COMPLETE_RUNS: &str = include_str!("progress.txt");
const STABILIZE: &str = "stabilize\n";
const ENDLESS_RUN_MESSAGE: &str = "As a result, the nodes never stop sending messages.";
/// The number of messages after which a run counts as endless. Runs with correct nodes have fewer than a hundred.
const MAX_MESSAGES: usize = 300;
/// The number of choices in the longest prefix that is tried.
const MAX_PREFIX_CHOICES: usize = 5;
/// How many attempts n1 gets. A proposer needs two if another one has started a higher ballot.
const MAX_ATTEMPTS: usize = 3;
