//! Lab 12: who votes in a slot. A node may name the voters as soon as no longer log can change them, and must name them
//! when it has learned all slots up to α before. Half of an even number of voters may count as enough promises, because
//! they meet every majority.

use std::collections::BTreeMap;

use paxos_lab_log::{
    Command, Entry, Rules, Vote,
    members::{Log, new_voters},
};
use paxos_messages::Slot;
use paxos_process::{NodeId, NodeSet};

use super::long::{VOTE, each, elect, exchange, script};
use super::remarks::{
    BALLOTS, Cases, Finding,
    Kind::{Idle, Unsafe},
    Lab, Remarks, sequences,
};
use crate::{
    far::{Draw, LENGTHS},
    notes::{listed, names, shortened},
};

pub(super) const LAB: Lab = Lab {
    name: "members",
    watch,
    cases,
    requests: &["propose x", "propose y", "propose z"],
    scripts: &[],
    long,
    begins: &[],
    danger: "A majority of these nodes might not overlap with a majority of the actual voters, so two leaders could \
             get different values chosen in the same slot.",
};

/// The voters change, and `many` commands follow. The old voters answer each of them first, or the new ones do.
fn long(many: usize) -> Vec<String> {
    let run = |(window, first): (usize, [usize; 2])| {
        let change = format!("request n1 propose members 1: n4 n5 n6, window {window}\nstabilize\n");
        let command = format!("request n1 propose x\n{}stabilize\n", exchange(1, &first, VOTE));
        let commands = format!("request n1 campaign\nstabilize\n{change}{}", command.repeat(many + window));
        script(&format!("6\noption members 3\noption window {window}"), &commands)
    };
    let changes = [(1, [2, 3]), (many, [2, 3]), (many, [4, 5])].into_iter().filter(|(window, _)| *window <= 32);
    changes.map(run).chain((1..=12).filter(|_| many == 1).flat_map(elections)).collect()
}

/// A node that is no voter campaigns. Only the voters that lack a chosen value answer it, or only the smallest majority
/// runs.
fn elections(voters: usize) -> [String; 2] {
    let (all, outsider): (Vec<usize>, _) = ((1..=voters).collect(), voters + 1);
    let (majority, minority) = all.split_at(voters / 2 + 1);
    let chosen = format!("{}request n1 propose x\n{}", elect(1, &majority[1..]), exchange(1, &majority[1..], VOTE));
    let crashes = each(minority.len(), |at| format!("crash n{}\n", minority[at]));
    [chosen + &elect(outsider, minority), crashes + &elect(outsider, majority)].map(|commands| {
        script(&format!("{outsider}\noption members {voters}"), &format!("{commands}request n{outsider} propose y\n"))
    })
}

/// A run that chooses the values of `log` below `slot`. Then only a majority of the right voters runs, so a leader that
/// has `named` other voters gets too few votes. `None` if each such majority is enough for it.
fn stall(slot: Slot, log: &Log<'_>, alpha: u64, named: Option<NodeSet>) -> Option<String> {
    let (named, right) = (named?, (Rules::correct().voters)(slot, log, alpha)?);
    let by_need = right.difference(named).iter().chain(right.intersection(named));
    let running: NodeSet = by_need.take(right.len() / 2 + 1).collect();
    let leader = running.iter().next().filter(|_| 2 * running.intersection(named).len() <= named.len())?;
    let change = |at: usize| log.chosen.get(&Slot(at as u64)).and_then(new_voters);
    let nodes = (0..slot.0 as usize).filter_map(change).flat_map(NodeSet::iter).map(|node| node.0).fold(4, u8::max);
    let commands = each(slot.0 as usize, |at| {
        let command = change(at).map_or(Command::Letter('x'), |voters| Command::Members { voters, window: 0 });
        format!("request {leader} propose {command}\nstabilize\n")
    });
    let crashes =
        listed(NodeSet::first(nodes).difference(running).iter().map(|node| format!("crash {node}\n")), "", "");
    Some(script(
        &format!("{nodes}\noption acceptors {}\noption window {alpha}", log.first_voters.len()),
        &format!("request {leader} campaign\nstabilize\n{commands}{crashes}request {leader} propose y\n"),
    ))
}

fn watch(rules: Rules, remarks: Remarks) -> Rules {
    let (Rules { voters, may_propose, .. }, also) = (rules, remarks.clone());
    Rules::correct().members(
        move |slot, log, alpha| {
            let named = voters(slot, log, alpha);
            remarks.judge(|| judge_voters(slot, log, alpha, named));
            named
        },
        move |voters, promised| {
            let may = may_propose(voters, promised);
            also.judge(|| match 2 * voters.intersection(promised).len() {
                twice if may && twice < voters.len() => Some((
                    Unsafe,
                    format!(
                        "treated promises from {} as a quorum, although they cover only {} of the voters ({})",
                        names(promised),
                        twice / 2,
                        names(voters)
                    ),
                )),
                twice if !may && voters.len() < twice => {
                    let [promised, voters] = [promised, voters].map(names);
                    Some((
                        Idle,
                        format!("kept waiting, although promises from {promised} are a quorum of the voters {voters}"),
                    ))
                }
                _ => None,
            });
            may
        },
    )
}

fn judge_voters(slot: Slot, log: &Log<'_>, alpha: u64, named: Option<NodeSet>) -> Finding {
    // The slots below this one decide.
    let end = (slot.0 + 1).saturating_sub(alpha);
    let Some(named) = named else {
        let text =
            format!("returned no voters for {slot}, although it had learned enough to know them (window α = {alpha})");
        return (end <= log.first_hole.0).then_some((Idle, text));
    };
    let last = (0..end).rev().map(Slot).find(|at| log.chosen.get(at).is_none_or(|value| new_voters(value).is_some()));
    let names_them = |value: &Entry| new_voters(value) == Some(named);
    let early = log.chosen.range(Slot(end)..).find(|(_, value)| names_them(value));
    let why = match (last.map(|at| (at, log.chosen.get(&at).and_then(new_voters))), early) {
        (Some((at, None)), _) if log.votes.get(&at).is_some_and(|vote| names_them(&vote.value)) => {
            format!("it had only voted for that membership change in {at} and had not learned it")
        }
        (Some((at, None)), _) => {
            format!("it had not yet learned {at}, where a membership change would apply to {slot} (window α = {alpha})")
        }
        (Some((_, Some(right))), _) if right == named => return None,
        (None, _) if log.first_voters == named => return None,
        (_, Some((at, _))) => {
            format!("the membership change in {at} only takes effect at s{} (window α = {alpha})", at.0 + alpha)
        }
        (Some((at, Some(right))), None) => {
            format!("the membership change in {at} makes {} the voters from s{} on", names(right), at.0 + alpha)
        }
        (None, None) => format!("no chosen change has replaced {}", names(log.first_voters)),
    };
    Some((Unsafe, format!("used {} as the voters for {slot}, although {why}", names(named))))
}

/// Describes the arguments of `may_propose`.
fn promises(voters: NodeSet, promised: NodeSet) -> String {
    format!("the voters are {}, and the leader has promises from {}", names(voters), names(promised))
}

fn cases(rules: &Rules, cases: &mut Cases) {
    let [old, new, newer] = [1, 4, 7].map(|first| (first..first + 3).map(NodeId).collect::<NodeSet>());
    for voters in [old, new, NodeSet::first(1), NodeSet::first(4), NodeSet::first(5)] {
        for promised in NodeSet::first(6).subsets() {
            let describe = || promises(voters, promised);
            cases.ask(describe, || _ = (rules.may_propose)(voters, promised));
        }
    }
    for (_, mut draw) in Draw::for_lengths(200) {
        let [voters, promised] =
            [(); 2].map(|()| (1..=12).filter(|_| draw.below(2) == 0).map(NodeId).collect::<NodeSet>());
        let describe = || promises(voters, promised);
        cases.ask(describe, || _ = voters.is_empty() || (rules.may_propose)(voters, promised));
    }
    // For each slot, whether the node has learned its value or only voted for it, and the voters that this value names.
    let known = [(true, None), (true, Some(new)), (false, None), (false, Some(new)), (true, Some(newer))];
    for slots in sequences(4, |_| known.map(Some).into_iter().chain([None]).collect()) {
        for alpha in 1..=3 {
            ask_all_slots(rules, cases, &slots, alpha, false);
            if slots.get(1) == Some(&Some((true, None))) {
                ask_all_slots(rules, cases, &slots, alpha, true);
            }
        }
    }
    // A change can also name the first voters again, the same ones twice, or more or fewer nodes.
    let changes = [new, old, newer, NodeSet::first(5), NodeSet::first(2), new.with(NodeId(1))];
    for slots in sequences(3, |_| changes.map(|voters| Some((true, Some(voters)))).to_vec()) {
        ask_all_slots(rules, cases, &slots, 1, false);
    }
    for length in LENGTHS {
        let old_change: Vec<_> = (0..length).map(|slot| Some((true, (slot == 0).then_some(new)))).collect();
        let only_changes: Vec<_> = (0..length).map(|slot| Some((true, Some(changes[slot % changes.len()])))).collect();
        ask_all_slots(rules, cases, &old_change, 2, false);
        ask_all_slots(rules, cases, &only_changes, 2, false);
    }
    for (length, mut draw) in Draw::for_lengths(12) {
        let (rare, holes) = (draw.pick(&[2, 8, 10 * length]), draw.pick(&[4, length, 10 * length]));
        let slot = |slot| {
            let change = (slot == 0 || draw.below(rare) == 0).then(|| draw.pick(&changes));
            if length / 2 < slot && draw.below(holes) == 0 {
                draw.pick(&[None, Some((false, change))])
            } else {
                Some((true, change))
            }
        };
        let slots: Vec<_> = (0..length).map(slot).collect();
        ask_all_slots(rules, cases, &slots, draw.pick(&[1, 2, 4, 9, length as u64]), false);
    }
}

/// With `has_lost`, the node has voted for a change in s1, but has learned another value there.
fn ask_all_slots(
    rules: &Rules,
    cases: &mut Cases,
    slots: &[Option<(bool, Option<NodeSet>)>],
    alpha: u64,
    has_lost: bool,
) {
    let (mut votes, mut chosen, mut texts) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
    for (slot, known) in Slot(0).and_later().zip(slots) {
        let Some((is_learned, voters)) = *known else { continue };
        let other = if slot.0 % 2 == 0 { Entry::Command(Command::Letter('x')) } else { Entry::Noop };
        let value = voters.map_or(other, |voters| Entry::Command(Command::Members { voters, window: alpha }));
        let what = voters.map_or_else(|| format!("`{value}`"), |voters| format!("a change to {}", names(voters)));
        texts.push(format!("has {} {what} in {slot}", if is_learned { "learned" } else { "voted for" }));
        if is_learned {
            chosen.insert(slot, value);
            if has_lost && slot == Slot(1) {
                let value = Entry::Command(Command::Members { voters: NodeSet::only(NodeId(9)), window: alpha });
                votes.insert(slot, Vote { ballot: BALLOTS[0], value });
                texts.push("where it had voted for a change to n9 that was not chosen".to_owned());
            }
        } else {
            votes.insert(slot, Vote { ballot: BALLOTS[0], value });
        }
    }
    let first_hole = Slot(0).and_later().find(|slot| !chosen.contains_key(slot)).unwrap_or(Slot::END);
    let log = Log { first_voters: NodeSet::first(3), votes: &votes, chosen: &chosen, first_hole };
    let knows = shortened(&listed(texts.iter(), ", ", "has an empty log"), 2);
    for slot in (0..=slots.len() as u64 + alpha).map(Slot) {
        let describe = || format!("α is {alpha} and the node, which {knows}, needs the voters for {slot}");
        cases.ask_with_script(describe, || (rules.voters)(slot, &log, alpha), |named| stall(slot, &log, alpha, named));
    }
}
