//! Lab 7: what an acceptor of a log must do.
//!
//! A vote need not raise the promise in all slots. It is enough that each promise reports the highest vote. So between
//! the highest promise and the highest vote, an acceptor may take part in a ballot or refuse it. Neither does a promise
//! need to cover the slots below `from`, because they are chosen.

use paxos_lab_log::{Rules, Vote};
use paxos_messages::{Ballot, Slot};

use super::long::takeovers;
use super::remarks::{
    ALL_BALLOTS, BALLOTS, Cases, Finding,
    Kind::{Idle, Unsafe},
    Lab, Remarks, named, nth_ballot, sequences, vote,
};
use crate::{far::Draw, notes::listed};

pub(super) const LAB: Lab = Lab {
    name: "slots",
    watch,
    cases,
    requests: &["propose x", "propose y", "propose z"],
    scripts: &[],
    long: takeovers,
    begins: &[70_000],
    danger: "A leader relies on each promise and on the votes that it reports, so it could overwrite a chosen value.",
};

/// What an acceptor has told the proposers.
#[derive(Clone, Default)]
struct Said {
    /// Each promise, with its first slot.
    promises: Vec<(Slot, Ballot)>,
    votes: Vec<(Slot, Vote)>,
    /// The number of votes before the last promise.
    before_promise: usize,
}

fn watch(rules: Rules, remarks: Remarks) -> Rules {
    let (Rules { acceptor, prepare, accept, .. }, also) = (rules, remarks.clone());
    let (new, also_prepare) = (acceptor.clone(), prepare.clone());
    Rules::correct().slots(
        (acceptor, Said::default()),
        move |(acceptor, said), ballot, from| {
            let report = prepare(acceptor, ballot, from);
            remarks.judge(|| said.judge_prepare(ballot, from, report.as_deref()));
            if report.is_some() {
                said.promises.push((from, ballot));
                said.before_promise = said.votes.len();
            }
            report
        },
        move |(acceptor, said), slot, vote| {
            let votes = accept(acceptor, slot, vote.clone());
            let refuses_if_used = |promised| {
                let mut used = new.clone();
                accept(&mut used, slot, vote.clone());
                also_prepare(&mut used, promised, slot);
                !accept(&mut used, slot, vote.clone())
            };
            also.judge(|| said.judge_accept(slot, &vote, votes, refuses_if_used));
            said.votes.extend(votes.then_some((slot, vote)));
            votes
        },
    )
}

impl Said {
    fn promised_in(&self, slot: Slot) -> Option<Ballot> {
        self.promises.iter().filter(|(from, _)| *from <= slot).map(|(_, ballot)| *ballot).max()
    }

    fn highest(&self) -> Option<Ballot> {
        self.votes.iter().map(|(_, vote)| vote.ballot).chain(self.promised_in(Slot::END)).max()
    }

    fn judge_prepare(&self, ballot: Ballot, from: Slot, report: Option<&[(Slot, Vote)]>) -> Finding {
        let Some(report) = report else {
            let text = format!("refused to promise {ballot}, although it had not promised or voted in a higher ballot");
            return (self.highest() < Some(ballot)).then_some((Idle, text));
        };
        if let Some(promised) = self.promised_in(Slot::END).filter(|promised| ballot < *promised) {
            return Some((Unsafe, format!("promised {ballot} after it had promised {promised}, which is higher")));
        }
        if let Some((slot, vote)) = report.iter().find(|reported| !self.votes.contains(reported)) {
            return Some((Unsafe, format!("reported a vote in {slot} for {} that it had never cast", named(vote))));
        }
        self.votes.iter().enumerate().filter(|(_, (slot, _))| from <= *slot).find_map(|(position, (slot, _))| {
            let cast = highest_in(*slot, &self.votes)?;
            let text = match highest_in(*slot, report) {
                Some(vote) if vote == cast => return None,
                Some(vote) => {
                    format!("reported {} as its vote in {slot}, but its highest vote was {}", named(vote), named(cast))
                }
                None => {
                    let again = if position < self.before_promise { ", which predates an earlier promise" } else { "" };
                    format!("promised {ballot} without reporting its vote in {slot} ({}){again}", named(cast))
                }
            };
            Some((Unsafe, text))
        })
    }

    /// `refuses_if_used` tells whether the rule keeps a promise in a slot that has a vote. If not, the slot is not the
    /// reason.
    fn judge_accept(
        &self,
        slot: Slot,
        Vote { ballot, .. }: &Vote,
        votes: bool,
        refuses_if_used: impl Fn(Ballot) -> bool,
    ) -> Finding {
        if !votes {
            let text = format!(
                "refused to vote in {slot} in {ballot}, although it had not promised or voted in a higher ballot"
            );
            return (self.highest() <= Some(*ballot)).then_some((Idle, text));
        }
        let promised = self.promised_in(slot).filter(|promised| ballot < promised)?;
        let (unused, why) = match highest_in(slot, &self.votes) {
            None if refuses_if_used(promised) => ("the unused slot ", ""),
            _ if ballot.round == promised.round => ("", ", which has the same round but a higher node ID"),
            _ => ("", ""),
        };
        Some((Unsafe, format!("voted in {unused}{slot} in {ballot} after it had promised {promised}{why}")))
    }
}

fn highest_in(slot: Slot, votes: &[(Slot, Vote)]) -> Option<&Vote> {
    votes.iter().filter(|(at, _)| *at == slot).map(|(_, vote)| vote).max_by_key(|vote| vote.ballot)
}

/// A message with a slot and the position of its ballot.
#[derive(Clone, Copy)]
enum Call {
    Prepare(u64, usize),
    Accept(u64, usize),
}

fn cases(rules: &Rules, cases: &mut Cases) {
    let calls = |slots: [u64; 2]| -> Vec<Call> {
        let both = |ballot| slots.map(|slot| [Call::Prepare(slot, ballot), Call::Accept(slot, ballot)]).concat();
        (0..BALLOTS.len()).flat_map(both).collect()
    };
    // The far slot catches an answer that has room for only some slots.
    let long = Draw::for_lengths(12).map(|(length, draw)| history(length, draw)).collect();
    for calls in [sequences(4, |_| calls([0, 1])), sequences(2, |_| calls([0, 70_000])), long].concat() {
        let text = |call: &Call| match *call {
            Call::Prepare(from, ballot) => format!("`Prepare {} from s{from}`", nth_ballot(ballot)),
            Call::Accept(slot, ballot) => {
                format!("`Accept {} s{slot} {}`", nth_ballot(ballot), vote(slot, ballot).value)
            }
        };
        let describe = || format!("a new acceptor receives {}", listed(calls.iter().map(text), ", then ", "nothing"));
        cases.ask(describe, || {
            let mut acceptor = rules.acceptor.clone();
            for call in &calls {
                match *call {
                    Call::Prepare(from, ballot) => _ = (rules.prepare)(&mut acceptor, nth_ballot(ballot), Slot(from)),
                    Call::Accept(slot, ballot) => _ = (rules.accept)(&mut acceptor, Slot(slot), vote(slot, ballot)),
                }
            }
        });
    }
}

/// Votes in `length` slots, among many elections and late messages. The last election asks for all votes.
fn history(length: usize, mut draw: Draw) -> Vec<Call> {
    let (mut calls, mut ballot, is_calm) = (Vec::new(), 0, draw.below(3) == 0);
    for slot in 0..length {
        calls.push(Call::Accept(slot as u64, ballot));
        let (earlier, lower) = (draw.below(slot + 1) as u64, draw.below(ballot + 1));
        match draw.below(length.min(40)) {
            _ if is_calm => {}
            0..3 if ballot + 2 < ALL_BALLOTS => {
                ballot += 1;
                calls.extend([Call::Prepare(earlier, ballot), Call::Accept(slot as u64 + 1, lower)]);
            }
            3 => calls.push(Call::Prepare(earlier, lower)),
            4..10 => calls.push(Call::Accept(earlier, draw.pick(&[lower, ballot]))),
            _ => {}
        }
    }
    calls.extend([Call::Prepare(0, ballot + 1), Call::Accept(0, ballot), Call::Accept(length as u64, ballot)]);
    calls
}
