//! The check that a rule does not stop progress. A rule that refuses everything violates no invariant.

use paxos_process::{NodeId, NodeSet};
use paxos_sim::{Bounds, Choice, Happening, Script, Watch, World};

use crate::{
    Rules,
    decide::{Message, Request, Timer},
    node::Node,
    run::{chosen, written},
    search::{Place, commands},
};

/// A run without progress.
#[derive(Clone, Debug)]
pub(crate) struct Stuck {
    /// The commands of the run, as a script contains them.
    pub(crate) commands: String,
    /// What is wrong at the end, in a sentence.
    pub(crate) consequence: String,
    /// The commands that the judge replays: with retries that were not possible, and with a `stabilize` that has no
    /// end.
    whole: String,
    /// Whether a run ends like this one.
    ends: Ends,
}

/// Looks at the nodes at the end of a run, and at the nodes whose clients still wait for an answer.
type Ends = fn(&World<Node>, NodeSet) -> bool;

impl Stuck {
    /// Replays `run`, and returns it if it ends like this.
    fn find(place: Place, rules: &'static Rules, run: &str, ends: Ends, consequence: &str) -> Option<Self> {
        let (commands, world, waiting) = end(place, rules, run)?;
        let (whole, consequence) = (run.to_owned(), consequence.to_owned());
        ends(&world, waiting).then_some(Self { commands, consequence, whole, ends })
    }

    /// The same as [`find`](Self::find) for a run with several attempts, of which the later ones can repeat the
    /// failure.
    fn repeated(place: Place, rules: &'static Rules, run: &str, ends: Ends, consequence: &str) -> Option<Self> {
        let first = Self::find(place, rules, first_attempts(place, run), ends, consequence);
        first.or_else(|| Self::find(place, rules, run, ends, consequence))
    }

    /// Whether the same commands still have this consequence.
    pub(crate) fn happens(&self, place: Place, rules: &'static Rules) -> bool {
        end(place, rules, &self.whole).is_some_and(|(_, world, waiting)| (self.ends)(&world, waiting))
    }
}

/// Tries every short beginning of a run. Afterwards all messages arrive, and node 1 can try again. Returns a run with a
/// shortest beginning after which no value is learned. Then also checks some whole runs.
pub(crate) fn stuck(place: Place, rules: &'static Rules) -> Option<Stuck> {
    let bounds = place.bounds();
    let first = Choice::Request(NodeId(1), Request::Propose('a'));
    let mut start = place.world(rules);
    start.apply_within(&bounds, &first, &mut ());
    let mut level = vec![(start, vec![first])];
    for _ in 0..DEPTH {
        let mut next = Vec::new();
        for (world, path) in level {
            if let Some((then, ends, consequence)) = undecided(world.clone()) {
                return Stuck::repeated(place, rules, &(commands(place, rules, &path) + &then), ends, consequence);
            }
            let mut choices = Vec::new();
            world.choices(&bounds, &mut choices);
            for choice in choices {
                let mut after = world.clone();
                after.apply_within(&bounds, &choice, &mut ());
                next.push((after, [&path[..], &[choice]].concat()));
            }
        }
        level = next;
    }
    without_one(place, rules)
        .or_else(|| RUNS.replace('\r', "").split("\n\n").find_map(|run| unfinished(place, rules, run)))
}

/// The part of a run after which correct nodes have learned a value.
fn first_attempts(place: Place, run: &str) -> &str {
    let mut ends = run.match_indices(STABILIZE).map(|(begin, line)| begin + line.len());
    let is_enough = |length: &usize| {
        let ended = end(place, &Rules::CORRECT, &run[..*length]);
        ended.is_some_and(|(_, world, waiting)| !is_undecided(&world, waiting))
    };
    &run[..ends.find(is_enough).unwrap_or(run.len())]
}

/// Checks that the other nodes choose a value while n3 is down.
fn without_one(place: Place, rules: &'static Rules) -> Option<Stuck> {
    let choices = [Choice::Crash(NodeId(3)), Choice::Request(NodeId(1), Request::Propose('a'))];
    let mut world = place.world(rules);
    choices.iter().for_each(|choice| world.apply(choice, &mut ()));
    let (then, ends, _) = undecided(world)?;
    let run = commands(place, rules, &choices) + &then;
    Stuck::repeated(place, rules, &run, ends, "As a result, no value is learned while a single node is down.")
}

/// Replays a whole run. At its end, all nodes must know the chosen value, each client must have an answer, and no timer
/// may open another ballot. `text` is a paragraph of [`RUNS`].
fn unfinished(place: Place, rules: &'static Rules, text: &str) -> Option<Stuck> {
    let mut lines = text.lines().filter(|line| !line.starts_with('#'));
    let unlearned = lines.next_back()?;
    let run = &(lines.collect::<Vec<_>>().join("\n") + "\n");
    let is_unlearned: Ends =
        |world, _| world.setting().quorums.members().iter().any(|node| world.process(node).learned().is_none());
    let is_unanswered: Ends = |_, waiting| !waiting.is_empty();
    let is_restless: Ends =
        |world, _| world.network().iter().any(|packet| matches!(packet.message, Message::Prepare { .. }));
    let find = |ends: Ends, consequence| Stuck::find(place, rules, run, ends, consequence);
    let fire = |node: NodeId| {
        let consequence = format!("The value is chosen, but {node} still starts another ballot when its timer fires.");
        Stuck::find(place, rules, &format!("{run}fire {node} Retry\n"), is_restless, &consequence)
    };
    find(is_endless, ENDLESS)
        .or_else(|| find(is_unlearned, unlearned))
        .or_else(|| find(is_unanswered, "A value is chosen, but a client never gets a response."))
        .or_else(|| place.header().quorums.members().iter().find_map(fire))
}

fn is_undecided(world: &World<Node>, _: NodeSet) -> bool {
    world.history().learned().is_empty()
}

/// Whether messages can still arrive, although [`stabilize`] has delivered very many.
fn is_endless(world: &World<Node>, _: NodeSet) -> bool {
    world.network().iter().any(|packet| world.is_up(packet.to))
}

/// Replays a whole run. If node 1 has nothing to try again, leaves out its retries. Returns the commands, the end, and
/// the nodes whose clients still wait. Returns `None` if another command is not possible.
fn end(place: Place, rules: &'static Rules, run: &str) -> Option<(String, World<Node>, NodeSet)> {
    [run.to_owned(), run.replace("fire n1 Retry\n", "")].into_iter().find_map(|run| {
        let (mut commands, mut world, mut waiting) = (String::new(), place.world(rules), NodeSet::EMPTY);
        let mut watch = |happening: Happening<'_, Node>| match happening {
            Happening::Asked(node, _) => _ = waiting.insert(node),
            Happening::Told(node, _) => waiting = waiting.without(node),
            _ => {}
        };
        for part in run.split_inclusive(STABILIZE) {
            let before = part.trim_end_matches(STABILIZE);
            let script = Script::parse(&written(&place.header(), "", before)).expect("the run can be read");
            world = script.replay(world, &mut watch).ok()?.world;
            if before != part && !stabilize(&mut world, &mut watch) {
                // The command `stabilize` would have no end. `deliver` delivers only the messages that are in flight.
                commands = commands + before + "deliver\ndeliver\n";
                break;
            }
            commands += part;
        }
        Some((commands, world, waiting))
    })
}

/// Delivers all messages, like the command `stabilize`. Returns false if the nodes send messages again and again.
fn stabilize(world: &mut World<Node>, watch: &mut impl Watch<Node>) -> bool {
    let (nothing_else, mut choices) = (Bounds::requests(Vec::new()), Vec::new());
    for _ in 0..MESSAGES {
        choices.clear();
        world.choices(&nothing_else, &mut choices);
        // A node that is down could restart too.
        let next = choices.iter().find(|choice| matches!(choice, Choice::Sync(_) | Choice::Deliver(_)));
        let Some(next) = next else { return true };
        world.apply(next, watch);
    }
    false
}

/// Delivers all messages. If no node has learned a value then, node 1 tries again. If no attempt succeeds, returns the
/// commands, how they end, and the consequence.
fn undecided(mut world: World<Node>) -> Option<(String, Ends, &'static str)> {
    let mut commands = String::new();
    for _ in 0..ATTEMPTS {
        let has_end = stabilize(&mut world, &mut ());
        commands += STABILIZE;
        if !world.history().learned().is_empty() {
            return None;
        }
        if !has_end {
            return Some((commands, is_endless, ENDLESS));
        }
        if world.try_apply(&Choice::Fire(NodeId(1), Timer::Retry), &mut ()).is_err() {
            break;
        }
        commands += "fire n1 Retry\n";
    }
    let consequence = if chosen(&world).is_empty() {
        "As a result, no value is ever chosen, although all nodes are running and all messages arrive."
    } else {
        "A value is chosen, but no node ever learns it, although all nodes are running and all messages arrive."
    };
    Some((commands, is_undecided, consequence))
}

/// Whole runs, each with the consequence if a node does not know the chosen value at the end.
const RUNS: &str = include_str!("progress.txt");
const STABILIZE: &str = "stabilize\n";
/// The consequence if messages have no end.
const ENDLESS: &str = "As a result, the nodes never stop sending messages.";
/// The number of messages after which a run counts as endless. The runs of a correct node have fewer than a hundred.
const MESSAGES: usize = 300;
/// The number of choices in the longest beginning.
const DEPTH: usize = 5;
/// The number of attempts of node 1. A proposer needs two if another one has opened a higher ballot.
const ATTEMPTS: usize = 3;
