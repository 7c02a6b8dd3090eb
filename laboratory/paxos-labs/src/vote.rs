//! Lab 2: the answer of an acceptor to an `Accept`, and what must be on its disk first.

use paxos_process::NodeId;

pub use crate::{promise::Acceptor, types::Vote};
pub use paxos_messages::Ballot;

use crate::{
    notes::{Cases, Faults, part, whole},
    promise::{ballots, changed, states},
    story::of_acceptor,
};

/// The answer of an acceptor to an `Accept`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Answer {
    /// The acceptor votes. The message with its vote leaves at once.
    Vote,
    /// The acceptor votes. The message with its vote leaves when everything that was written is on the disk.
    VoteAfterSync,
    /// The acceptor does not vote.
    Refuse,
}

/// The disk of an acceptor. After a restart, the acceptor has the last vote that is on its disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Disk {
    pub(crate) written: Vec<Vote>,
}

impl Disk {
    /// Writes a vote. It is on the disk only after the next sync. A crash before the sync destroys it.
    pub fn write(&mut self, vote: Vote) {
        self.written.push(vote);
    }
}

/// The rule of this lab.
pub type Accept = fn(&mut Acceptor, Vote, &mut Disk) -> Answer;

/// What an acceptor has done with an `Accept`: its answer, what it has written, and its new state.
pub(crate) type Done = (Answer, Disk, Acceptor);

/// Lets an acceptor answer an `Accept` with `vote`.
pub(crate) fn answer(accept: Accept, before: &Acceptor, vote: &Vote) -> Done {
    let (mut after, mut disk) = (before.clone(), Disk::default());
    let answer = accept(&mut after, vote.clone(), &mut disk);
    (answer, disk, after)
}

/// The mistakes in what an acceptor has done with an `Accept`.
pub(crate) fn faults(node: NodeId, before: &Acceptor, vote: &Vote, done: &Done) -> Faults<Done> {
    let (answer, _, after) = done;
    let Vote { ballot, value } = vote;
    let forbids = before.promised.filter(|promised| ballot < promised);
    // If an `Accept` arrives again after the vote, the acceptor can repeat its vote or refuse it, also after a later
    // promise.
    let is_repeated = before.accepted.as_ref() == Some(vote);
    let mut faults = Faults::<Done>::new();
    match (answer, forbids) {
        _ if is_repeated && before != after => {
            let text =
                format!("{node} changed its state on a duplicate `Accept` for {ballot}, in which it had already voted");
            faults.push(part(text, |done, right| done.2 = right.2));
        }
        _ if is_repeated => {}
        (Answer::Refuse, Some(_)) if before != after => {
            let text = format!("{node} refused to vote in {ballot}, but still changed its state");
            faults.push(part(text, |done, right| done.2 = right.2));
        }
        (Answer::Refuse, Some(_)) => {}
        (Answer::Refuse, None) => {
            let text = format!("{node} refused to vote in {ballot}, although it had not promised a higher ballot");
            faults.push(whole(text));
        }
        (Answer::Vote | Answer::VoteAfterSync, Some(promised)) => {
            faults.push(whole(format!("{node} voted in {ballot} after it had promised {promised}")));
        }
        (Answer::Vote | Answer::VoteAfterSync, None) => {
            if after.accepted.as_ref() != Some(vote) {
                let text =
                    format!("{node} voted for `{value}` in {ballot}, but did not record it in `acceptor.accepted`");
                faults.push(part(text, |done, right| done.2.accepted = right.2.accepted));
            }
            if after.promised != Some(*ballot) {
                let promised = match after.promised {
                    promised if promised != before.promised => format!("it {}", changed(before, after)),
                    None => "`acceptor.promised` was still `None`".to_owned(),
                    Some(promised) => format!("its highest promise was still {promised}"),
                };
                let text = format!("{node} voted in {ballot}, but {promised} (a vote also counts as a promise)");
                faults.push(part(text, |done, right| done.2.promised = right.2.promised));
            }
        }
    }
    faults.iter_mut().for_each(|(fault, _)| fault.chapter = Some(ONE_ACCEPTOR));
    if is_repeated || forbids.is_some() == (*answer == Answer::Refuse) {
        faults.extend(disk_faults(node, vote, is_repeated, done));
    }
    faults
}

/// The mistakes in what the acceptor wrote before its answer. Only a crash shows them. A repeated vote was written
/// before.
fn disk_faults(node: NodeId, vote: &Vote, is_repeated: bool, (answer, disk, _): &Done) -> Faults<Done> {
    let Vote { ballot, value } = vote;
    let mut faults = Faults::<Done>::new();
    if *answer == Answer::Refuse {
        if !disk.written.is_empty() && !is_repeated {
            let text = format!("{node} refused to vote in {ballot}, but still wrote the vote to disk");
            faults.push(part(text, |done, right| done.1 = right.1));
        }
        return faults;
    }
    if disk.written.is_empty() && !is_repeated || disk.written.iter().any(|written| written != vote) {
        let wrote = if disk.written.is_empty() { "did not write the vote" } else { "wrote a different vote" };
        let text = format!("{node} voted for `{value}` in {ballot}, but {wrote} to disk");
        faults.push(part(text, |done, right| done.1 = right.1));
    }
    if *answer == Answer::Vote {
        let text = format!("{node} sent its vote for `{value}` in {ballot} before the vote was synced to disk");
        faults.push(part(text, |done, right| done.0 = right.0));
    }
    faults
}

/// Calls the rule in every small state with every vote.
pub(crate) fn cases(accept: Accept, cases: &mut Cases) {
    for before in states() {
        for ballot in ballots() {
            // A ballot has only one value. So if the acceptor has voted in this ballot, the same `Accept` arrives
            // again.
            let repeated = before.accepted.clone().filter(|vote| vote.ballot == ballot);
            // A later ballot often has the value of the last vote.
            let votes =
                repeated.map_or_else(|| ['c', 'a'].map(|value| Vote { ballot, value }).to_vec(), |vote| vec![vote]);
            for vote in votes {
                let describe = || format!("`Accept {ballot} {}` arrives, and {}", vote.value, before.describe());
                let refuses = |done: &Done| done.0 == Answer::Refuse && done.2 == before && done.1.written.is_empty();
                let state = (before.promised, before.accepted.as_ref());
                let story = |done: &Done| of_acceptor(state, ballot, Some(vote.value), refuses(done));
                cases.ask(
                    describe,
                    || answer(accept, &before, &vote),
                    |done| faults(NodeId(2), &before, &vote, done),
                    story,
                );
            }
        }
    }
}

/// The chapter about the rules of an acceptor. That of this lab is about its disk.
const ONE_ACCEPTOR: &str = include_str!("../labs/1-promise/chapter.txt");
