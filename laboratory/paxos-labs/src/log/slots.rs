//! Grades lab 7, which asks what an acceptor must do to serve a whole log.
//!
//! A vote doesn't have to raise the promise in all slots, as long as every promise reports the highest vote. An
//! acceptor may therefore either take part in or refuse a ballot between its highest promise and its highest vote. A
//! promise also doesn't have to cover the slots below `from`, the first slot in the `Prepare`, because they are already
//! chosen.

use paxos_lab_log::{Rules, Vote};
use paxos_messages::{Ballot, Slot};

use super::harness::{
    BALLOT_COUNT, BALLOTS, Cases, Finding,
    Impact::{Stall, Unsafe},
    Lab, MistakeLog, case_vote, describe_vote, nth_ballot, sequences,
};
use super::long_runs::takeover_scripts;
use crate::{diagnostics::join_or, large_cases::SeededRng};

pub(super) const LAB: Lab = Lab {
    name: "slots",
    instrument,
    run_cases,
    random_requests: &["propose x", "propose y", "propose z"],
    extra_scripts: &[],
    long_scripts: takeover_scripts,
    start_slots: &[70_000],
    risk: "A leader relies on each promise and on the votes that it reports, so it could overwrite a chosen value.",
};

/// The promises and votes that an acceptor has sent so far.
#[derive(Clone, Default)]
struct AcceptorHistory {
    /// Each promise, with the first slot that it covers.
    promises: Vec<(Slot, Ballot)>,
    votes: Vec<(Slot, Vote)>,
    /// The number of votes cast before the latest promise.
    votes_before_promise: usize,
}

/// Wraps the student's acceptor so that every call is checked against its [`AcceptorHistory`].
fn instrument(rules: Rules, mistake_log: MistakeLog) -> Rules {
    let Rules { acceptor, prepare, accept, .. } = rules;
    let accept_log = mistake_log.clone();
    let initial_acceptor = acceptor.clone();
    let prepare_for_probe = prepare.clone();

    Rules::correct().slots(
        (acceptor, AcceptorHistory::default()),
        move |(acceptor, history), ballot, from| {
            let report = prepare(acceptor, ballot, from);
            mistake_log.check(|| history.check_prepare(ballot, from, report.as_deref()));
            if report.is_some() {
                history.promises.push((from, ballot));
                history.votes_before_promise = history.votes.len();
            }
            report
        },
        move |(acceptor, history), slot, vote| {
            let has_voted = accept(acceptor, slot, vote.clone());

            // Tries the same vote on a new acceptor that has voted in this slot and then made the promise.
            let refuses_if_used = |promised| {
                let mut probe = initial_acceptor.clone();
                accept(&mut probe, slot, vote.clone());
                prepare_for_probe(&mut probe, promised, slot);
                !accept(&mut probe, slot, vote.clone())
            };

            accept_log.check(|| history.check_accept(slot, &vote, has_voted, refuses_if_used));
            if has_voted {
                history.votes.push((slot, vote));
            }
            has_voted
        },
    )
}

impl AcceptorHistory {
    /// Returns the highest promise that covers `slot`.
    fn promised_in(&self, slot: Slot) -> Option<Ballot> {
        self.promises.iter().filter(|(from, _)| *from <= slot).map(|(_, ballot)| *ballot).max()
    }

    /// Returns the highest ballot that the acceptor has promised or voted in.
    fn highest_ballot(&self) -> Option<Ballot> {
        self.votes.iter().map(|(_, vote)| vote.ballot).chain(self.promised_in(Slot::END)).max()
    }

    /// Checks the result of `prepare`, which is a `report` of votes or `None` for a refusal.
    fn check_prepare(&self, ballot: Ballot, from: Slot, report: Option<&[(Slot, Vote)]>) -> Finding {
        let Some(report) = report else {
            let text = format!("refused to promise {ballot}, although it had not promised or voted in a higher ballot");
            return (self.highest_ballot() < Some(ballot)).then_some((Stall, text));
        };

        if let Some(promised) = self.promised_in(Slot::END).filter(|promised| ballot < *promised) {
            return Some((Unsafe, format!("promised {ballot} after it had promised {promised}, which is higher")));
        }
        if let Some((slot, vote)) = report.iter().find(|reported| !self.votes.contains(reported)) {
            let text = format!("reported a vote in {slot} for {} that it had never cast", describe_vote(vote));
            return Some((Unsafe, text));
        }

        // The promise must report the highest vote in every slot from `from` on.
        let mut requested_votes = self.votes.iter().enumerate().filter(|(_, (slot, _))| *slot >= from);
        requested_votes.find_map(|(position, (slot, _))| {
            let highest_vote = highest_vote_in(*slot, &self.votes)?;
            let text = match highest_vote_in(*slot, report) {
                Some(vote) if vote == highest_vote => return None,
                Some(vote) => {
                    format!(
                        "reported {} as its vote in {slot}, but its highest vote was {}",
                        describe_vote(vote),
                        describe_vote(highest_vote)
                    )
                }
                None => {
                    let detail =
                        if position < self.votes_before_promise { ", which predates an earlier promise" } else { "" };
                    format!(
                        "promised {ballot} without reporting its vote in {slot} ({}){detail}",
                        describe_vote(highest_vote)
                    )
                }
            };
            Some((Unsafe, text))
        })
    }

    /// Checks the result of `accept`.
    ///
    /// `refuses_if_used` returns whether the rule would have kept a given promise if the slot had already held a vote.
    /// If not, the message mustn't blame the mistake on the slot being unused.
    fn check_accept(
        &self,
        slot: Slot,
        Vote { ballot, .. }: &Vote,
        has_voted: bool,
        refuses_if_used: impl Fn(Ballot) -> bool,
    ) -> Finding {
        if !has_voted {
            let text = format!(
                "refused to vote in {slot} in {ballot}, although it had not promised or voted in a higher ballot"
            );
            return (self.highest_ballot() <= Some(*ballot)).then_some((Stall, text));
        }

        let promised = self.promised_in(slot).filter(|promised| ballot < promised)?;

        let (slot_prefix, detail) = match highest_vote_in(slot, &self.votes) {
            None if refuses_if_used(promised) => ("the unused slot ", ""),
            _ if ballot.round == promised.round => ("", ", which has the same round but a higher node ID"),
            _ => ("", ""),
        };
        Some((Unsafe, format!("voted in {slot_prefix}{slot} in {ballot} after it had promised {promised}{detail}")))
    }
}

fn highest_vote_in(slot: Slot, votes: &[(Slot, Vote)]) -> Option<&Vote> {
    votes.iter().filter(|(vote_slot, _)| *vote_slot == slot).map(|(_, vote)| vote).max_by_key(|vote| vote.ballot)
}

/// A message to the acceptor, with its slot and the index of its ballot (see [`nth_ballot`]).
#[derive(Clone, Copy)]
enum Call {
    Prepare(u64, usize),
    Accept(u64, usize),
}

fn run_cases(rules: &Rules, cases: &mut Cases) {
    let possible_calls = |slots: [u64; 2]| -> Vec<Call> {
        let calls_in_ballot =
            |ballot| slots.map(|slot| [Call::Prepare(slot, ballot), Call::Accept(slot, ballot)]).concat();
        (0..BALLOTS.len()).flat_map(calls_in_ballot).collect()
    };
    let short_cases = sequences(4, |_| possible_calls([0, 1]));
    // Slot 70,000 catches an answer that can only store a limited range of slots.
    let distant_slot_cases = sequences(2, |_| possible_calls([0, 70_000]));
    let long_cases = SeededRng::for_lengths(12).map(|(length, rng)| random_calls(length, rng)).collect();

    for calls in [short_cases, distant_slot_cases, long_cases].concat() {
        let describe_call = |call: &Call| match *call {
            Call::Prepare(from, ballot) => format!("`Prepare {} from s{from}`", nth_ballot(ballot)),
            Call::Accept(slot, ballot) => {
                format!("`Accept {} s{slot} {}`", nth_ballot(ballot), case_vote(slot, ballot).value)
            }
        };
        let describe =
            || format!("a new acceptor receives {}", join_or(calls.iter().map(describe_call), ", then ", "nothing"));

        cases.run(describe, || {
            let mut acceptor = rules.acceptor.clone();
            for call in &calls {
                match *call {
                    Call::Prepare(from, ballot) => _ = (rules.prepare)(&mut acceptor, nth_ballot(ballot), Slot(from)),
                    Call::Accept(slot, ballot) => {
                        _ = (rules.accept)(&mut acceptor, Slot(slot), case_vote(slot, ballot));
                    }
                }
            }
        });
    }
}

/// Generates votes in `length` slots, mixed with many elections and delayed messages. The last election requests all
/// votes.
fn random_calls(length: usize, mut rng: SeededRng) -> Vec<Call> {
    let mut calls = Vec::new();
    let mut ballot_index = 0;
    let only_votes = rng.below(3) == 0;

    for slot in 0..length {
        calls.push(Call::Accept(slot as u64, ballot_index));
        let earlier_slot = rng.below(slot + 1) as u64;
        let lower_index = rng.below(ballot_index + 1);

        // Sometimes add an election, a delayed `Prepare` or a delayed `Accept`. One ballot is kept for the last
        // election.
        match rng.below(length.min(40)) {
            _ if only_votes => {}
            0..3 if ballot_index + 2 < BALLOT_COUNT => {
                ballot_index += 1;
                calls.extend([Call::Prepare(earlier_slot, ballot_index), Call::Accept(slot as u64 + 1, lower_index)]);
            }
            3 => calls.push(Call::Prepare(earlier_slot, lower_index)),
            4..10 => calls.push(Call::Accept(earlier_slot, rng.pick(&[lower_index, ballot_index]))),
            _ => {}
        }
    }

    calls.extend([
        Call::Prepare(0, ballot_index + 1),
        Call::Accept(0, ballot_index),
        Call::Accept(length as u64, ballot_index),
    ]);
    calls
}
