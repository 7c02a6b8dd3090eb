//! Lab 8: what a new leader must propose. It may add a few no-ops after the last vote, as a leader of Raft does.

use std::collections::BTreeMap;

use paxos_lab_log::{Entry, Rules, WRONG, Wrong, takeover::Promise};
use paxos_messages::Slot;
use paxos_process::NodeId;

use super::long::{VOTE, elect, exchange, script, takeovers};
use super::remarks::{
    ALL_BALLOTS, Cases, Finding,
    Kind::{Harmful, Idle, Unsafe},
    Lab, Remarks, named, quoted, sequences, vote,
};
use crate::{
    far::Draw,
    notes::{listed, on_call},
};

pub(super) const LAB: Lab = Lab {
    name: "takeover",
    watch,
    cases,
    requests: &["propose x", "propose y", "propose z"],
    scripts: &[],
    long,
    begins: &[250, 70_000],
    danger: "A reported vote may be the only evidence of a chosen value, which this leader could then overwrite.",
};

/// A long takeover, or the ways in which a larger cluster reports a chosen value.
fn long(many: usize) -> Vec<String> {
    let mut scripts = takeovers(many);
    for quorum in (4..=5).filter(|_| many == 1) {
        // Only one promise reports the chosen value. It is the first or the last one that arrives.
        let (voters, last): (Vec<usize>, _) = ((2..=quorum).collect(), 2 * quorum - 1);
        let chosen = format!("{}request n1 propose x\n{}", elect(1, &voters), exchange(1, &voters, VOTE));
        for asked in [(quorum..last).collect::<Vec<_>>(), (quorum..last).rev().collect()] {
            scripts.push(script(
                &last.to_string(),
                &format!("{chosen}{}request n{last} propose y\n", elect(last, &asked)),
            ));
        }
    }
    let orders = [[1, 4, 3], [1, 3, 4], [4, 1, 3], [4, 3, 1], [3, 1, 4], [3, 4, 1]];
    for [leader, first, second] in orders.into_iter().filter(|_| many == 1) {
        for (lost, chosen, also) in [('x', 'y', "n4"), ('y', 'x', "n4"), ('x', 'y', "n1")] {
            let lost = format!("{}request n1 propose {lost}\ndeliver n1 {also} Accept\n", elect(1, &[4, 5]));
            let chosen = format!("{}request n2 propose {chosen}\n{}", elect(2, &[3, 5]), exchange(2, &[3, 5], VOTE));
            let asked = exchange(leader, &[first, second], ["Prepare b2", "Promise b2"]);
            scripts.push(script("5", &format!("{lost}{chosen}request n{leader} campaign\n{asked}")));
        }
    }
    scripts
}

fn watch(rules: Rules, remarks: Remarks) -> Rules {
    let take_over = rules.take_over;
    Rules::correct().takeover(move |from, promises| {
        let values = take_over(from, promises);
        remarks.judge(|| lost_vote(promises, &values).or_else(|| invented(from, promises, &values)));
        remarks.judge(|| hole(from, &values).or_else(|| waste(promises, &values)));
        values
    })
}

fn lost_vote(promises: &[Promise], values: &BTreeMap<Slot, Entry>) -> Finding {
    promises.iter().flat_map(|promise| promise.votes.keys()).find_map(|slot| {
        let reports = || promises.iter().filter_map(|promise| Some((promise.node, promise.votes.get(slot)?)));
        let (node, highest) = reports().max_by_key(|(_, vote)| vote.ballot)?;
        let is_moved = |(at, value): &(&Slot, &Entry)| **value == highest.value && !has_vote(**at, promises);
        let moved = values.iter().find(is_moved).filter(|_| highest.value != Entry::Noop);
        let did = match (values.get(slot), moved) {
            (Some(value), _) if *value == highest.value => return None,
            (_, Some((to, value))) => format!("proposed {} in {to} instead of {slot}", quoted(value)),
            (None, None) => format!("proposed nothing in {slot} when it became the leader"),
            (Some(value), None) => match reports().find(|(_, vote)| vote.value == *value) {
                Some((_, lower)) => format!("picked {} from {} for {slot}", quoted(value), lower.ballot),
                None => format!("proposed {} in {slot}", quoted(value)),
            },
        };
        let highest = named(highest);
        Some((Unsafe, format!("{did}, although the highest vote reported for {slot} was {highest} ({node}'s promise)")))
    })
}

fn invented(from: Slot, promises: &[Promise], values: &BTreeMap<Slot, Entry>) -> Finding {
    values.iter().find_map(|(slot, value)| {
        let why = match value {
            _ if *slot < from => format!("although the promises only report votes from {from} on"),
            Entry::Command(_) if !has_vote(*slot, promises) => {
                "although no promise reported a vote in that slot".to_owned()
            }
            _ => return None,
        };
        Some((Unsafe, format!("proposed {} in {slot}, {why}", quoted(value))))
    })
}

fn hole(from: Slot, values: &BTreeMap<Slot, Entry>) -> Finding {
    let (hole, (later, value)) = from.and_later().zip(values.range(from..)).find(|(slot, (at, _))| slot != *at)?;
    Some((Idle, format!("left {hole} empty, but proposed {} in {later}", quoted(value))))
}

fn waste(promises: &[Promise], values: &BTreeMap<Slot, Entry>) -> Finding {
    let unneeded = values.keys().rev().take_while(|slot| !has_vote(**slot, promises)).count();
    let harm = || Harmful("As a result, every election wastes slots. Stop at the last reported vote.".to_owned());
    (8 < unneeded).then(|| (harm(), format!("filled {unneeded} slots beyond the last slot with a reported vote")))
}

fn has_vote(slot: Slot, promises: &[Promise]) -> bool {
    promises.iter().any(|promise| promise.votes.contains_key(&slot))
}

/// The arguments of the small cases.
fn elections() -> Vec<(Slot, Vec<Promise>)> {
    let mut elections = Vec::new();
    // The votes are dealt to the promises like cards, so a short sequence fills only the first slots.
    for ballots in sequences(6, |_| vec![None, Some(0), Some(1), Some(2)]) {
        for (many, from, distance) in [(2_u8, 0, 1), (2, 2, 1), (3, 0, 1), (2, 40, 7)] {
            let promise = |position: u8| {
                let own = ballots.iter().skip(position.into()).step_by(many.into());
                let slots = (from..).step_by(distance).zip(own);
                let votes = slots.filter_map(|(slot, ballot)| Some((Slot(slot), vote(slot, (*ballot)?))));
                Promise { node: NodeId(position + 1), votes: votes.collect() }
            };
            elections.push((Slot(from), (0..many).map(promise).collect()));
        }
    }
    // The far slot catches an answer that looks only at some slots.
    let far = |node| Promise { node: NodeId(node), votes: [(Slot(5_001), vote(5_001, 0))].into() };
    elections.push((Slot(0), vec![far(1), far(2)]));
    elections
}

/// Up to seven promises, with votes in up to `length` slots and in many ballots.
fn long_election(length: usize, mut draw: Draw) -> (Slot, Vec<Promise>) {
    let (from, ballots) = (draw.pick(&[0, 1, 9, 250, 70_000]), draw.pick(&[2, 3, ALL_BALLOTS]));
    let promise = |node| {
        let (end, gaps) = (from + draw.pick(&[length, length / 2]) as u64, draw.pick(&[2, 4, 50]));
        let voted = |slot| (draw.below(gaps) != 0).then(|| (Slot(slot), vote(slot, draw.below(ballots))));
        Promise { node: NodeId(node), votes: (from..end).filter_map(voted).collect() }
    };
    (Slot(from), (1..=7).rev().map(promise).collect::<Vec<_>>().split_off(draw.below(7)))
}

fn cases(rules: &Rules, cases: &mut Cases) {
    let text = |Promise { node, votes }: &Promise| {
        let votes = votes.iter().map(|(slot, vote)| format!("{} for {slot}", named(vote)));
        format!("{node} reports {}", listed(votes, " and ", "no vote"))
    };
    for (from, promises) in
        elections().into_iter().chain(Draw::for_lengths(20).map(|(length, draw)| long_election(length, draw)))
    {
        let describe = || format!("`from` is {from}, {}", listed(promises.iter().map(text), ", ", ""));
        cases.ask(describe, || _ = (rules.take_over)(from, &promises));
    }
}

/// The known version that loses the same commands as `rules`. One lost vote does not tell these mistakes apart. And
/// students write each of them in many ways: with or without no-ops, and with their own idea of the longest log.
pub(super) fn same_idea(rules: &Rules) -> Option<&'static Wrong> {
    let is_longer = |one: &Promise, other: &Promise| {
        other.votes.len() < one.votes.len() && other.votes.keys().last() < one.votes.keys().last()
    };
    let mut elections = elections();
    elections.retain(|(_, all)| matches!(&all[..], [one, other] if is_longer(one, other) || is_longer(other, one)));
    let commands = |rules: &Rules| -> Vec<Vec<(Slot, Entry)>> {
        let values = elections.iter().inspect(|_| on_call()).map(|(from, promises)| (rules.take_over)(*from, promises));
        values.map(|values| values.into_iter().filter(|(_, value)| *value != Entry::Noop).collect()).collect()
    };
    let own = Some(commands(rules)).filter(|own| *own != commands(&Rules::correct()))?;
    WRONG.iter().find(|wrong| wrong.lab == LAB.name && commands(&(wrong.rules)()) == own)
}
