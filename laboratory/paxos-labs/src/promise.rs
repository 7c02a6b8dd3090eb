//! Lab 1: the answer of an acceptor to a `Prepare`.

use paxos_process::NodeId;

pub use crate::types::Vote;
pub use paxos_messages::Ballot;

use crate::{
    far,
    notes::{Cases, Faults, named, part, whole},
    story::of_acceptor,
};

/// Everything that an acceptor remembers. It is on its disk too, so a restart does not change it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Acceptor {
    /// The highest ballot that the acceptor has promised. `None` if it has promised nothing.
    pub promised: Option<Ballot>,
    /// The last vote of the acceptor: a ballot and a value. `None` if it has not voted.
    pub accepted: Option<Vote>,
}

impl Acceptor {
    /// The state in words.
    pub(crate) fn describe(&self) -> String {
        let vote = self.accepted.as_ref().map(|vote| format!(" and voted for {}", named(vote)));
        format!("the acceptor has promised {}{}", name(self.promised), vote.unwrap_or_default())
    }
}

/// The answer of an acceptor to a `Prepare`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Answer {
    /// The acceptor promises the ballot, and reports its last vote.
    Promise(Option<Vote>),
    /// The acceptor does not promise the ballot.
    Refuse,
}

/// The rule of this lab.
pub type Prepare = fn(&mut Acceptor, Ballot) -> Answer;

/// What an acceptor has done with a `Prepare`: its answer, and its new state.
pub(crate) type Done = (Answer, Acceptor);

/// Lets an acceptor answer `Prepare ballot`.
pub(crate) fn answer(prepare: Prepare, before: &Acceptor, ballot: Ballot) -> Done {
    let mut after = before.clone();
    (prepare(&mut after, ballot), after)
}

/// The mistakes in what an acceptor has done with `Prepare ballot`. An acceptor may promise an equal ballot again, or
/// refuse it.
pub(crate) fn faults(node: NodeId, before: &Acceptor, ballot: Ballot, (answer, after): &Done) -> Faults<Done> {
    let mut faults = Faults::<Done>::new();
    if before.accepted != after.accepted {
        let text = format!("{node} changed its vote while handling `Prepare {ballot}`");
        faults.push(part(text, |done, right| done.1.accepted = right.1.accepted));
    }
    match (answer, before.promised) {
        (Answer::Promise(_), Some(promised)) if ballot < promised => {
            faults.push(whole(format!("{node} promised {ballot} after it had promised {promised}, which is higher")));
        }
        (Answer::Promise(reported), _) => {
            if before.accepted != *reported {
                faults.push(part(reports(node, before, ballot, reported.as_ref()), |done, right| done.0 = right.0));
            }
            if after.promised != Some(ballot) {
                let text = format!("{node} promised {ballot}, but did not record it in `acceptor.promised`");
                faults.push(part(text, |done, right| done.1.promised = right.1.promised));
            }
        }
        (Answer::Refuse, Some(promised)) if ballot <= promised => {
            if before.promised != after.promised {
                let text = format!("{node} refused {ballot}, but still {}", changed(before, after));
                faults.push(part(text, |done, right| done.1.promised = right.1.promised));
            }
        }
        (Answer::Refuse, promised) => {
            let promised = promised.map_or("nothing".to_owned(), |promised| format!("only {promised}, which is lower"));
            faults.push(whole(format!("{node} refused {ballot}, although it had promised {promised}")));
        }
    }
    faults
}

/// `changed its promise from b1.2 to b1.1`.
pub(crate) fn changed(before: &Acceptor, after: &Acceptor) -> String {
    format!("changed its promise from {} to {}", name(before.promised), name(after.promised))
}

fn name(promised: Option<Ballot>) -> String {
    promised.map_or_else(|| "nothing".to_owned(), |ballot| ballot.to_string())
}

/// The mistake of a promise that does not report the last vote.
fn reports(node: NodeId, before: &Acceptor, ballot: Ballot, reported: Option<&Vote>) -> String {
    let voted = before.accepted.as_ref().map_or("not voted".to_owned(), |vote| format!("voted for {}", named(vote)));
    let reports = reported.map(|vote| format!("reports a vote for {}", named(vote)));
    let reports = reports.as_deref().unwrap_or("does not report this vote");
    format!("{node} had {voted}, but its promise for {ballot} {reports}")
}

/// Every small state of an acceptor in which the last vote is not above the promise.
pub(crate) fn states() -> Vec<Acceptor> {
    let mut states = vec![Acceptor::default()];
    for promised in ballots() {
        states.push(Acceptor { promised: Some(promised), accepted: None });
        for ballot in ballots().filter(|ballot| *ballot <= promised) {
            let vote = |value| Acceptor { promised: Some(promised), accepted: Some(Vote { ballot, value }) };
            states.extend(['a', 'b'].map(vote));
        }
    }
    states
}

/// The ballots of the cases. They include some that no small run reaches.
pub(crate) fn ballots() -> impl Iterator<Item = Ballot> {
    let small = (1..=3).flat_map(|round| (1..=3).map(move |node| (round, node)));
    small
        .chain([(7, 5), (70, 4)])
        .map(|(round, node)| far::ballot(round, node))
        .chain(far::BALLOTS.into_iter().filter(|ballot| ballot.round != 3))
}

/// Calls the rule in every small state with every ballot.
pub(crate) fn cases(prepare: Prepare, cases: &mut Cases) {
    for before in states() {
        for ballot in ballots() {
            let describe = || format!("`Prepare {ballot}` arrives, and {}", before.describe());
            let answer = || answer(prepare, &before, ballot);
            let story = |done: &Done| {
                of_acceptor(
                    (before.promised, before.accepted.as_ref()),
                    ballot,
                    None,
                    done.0 == Answer::Refuse && done.1 == before,
                )
            };
            cases.ask(describe, answer, |done| faults(NodeId(2), &before, ballot, done), story);
        }
    }
}
