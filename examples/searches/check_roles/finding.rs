//! A failing run that a search or a random run has found, and how to shorten it.

use std::collections::{BTreeMap, BTreeSet};

use paxos_sim::{Choice, ChoiceOf, Disk, Header, Invariant, Loopback, Scriptable, minimise_in, write_path};

use crate::protocol::Protocol;

/// The steps of our safety proof. They are stricter than safety, because a variant of Paxos can have another proof. For
/// example, the acceptor in *Paxos Made Simple* breaks `PromisesOnlyGrow`.
const LEMMAS: [Invariant; 4] = [
    Invariant::PromisesOnlyGrow,
    Invariant::OneValuePerBallot,
    Invariant::ChosenStaysChosen,
    Invariant::DurableBeforeVote,
];

/// Whether applications rely on `invariant`. A run that violates such an invariant *does harm*, and only that proves an
/// edit unsafe.
pub(crate) fn is_harmful(invariant: Invariant) -> bool {
    !LEMMAS.contains(&invariant)
}

/// A run from a new cluster, whose last step fails.
pub(crate) struct Finding<P: Scriptable> {
    pub(crate) header: Header,
    pub(crate) path: Vec<ChoiceOf<P>>,
    pub(crate) cause: Cause,
}

/// Why a run fails.
#[derive(Clone, Copy)]
pub(crate) enum Cause {
    Violated(Invariant),
    Panic,
}

/// The kinds of failure. The verdict reports the first kind that any run has shown.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    Harm,
    Panic,
    BrokenLemma,
}

impl<P: Scriptable> Finding<P> {
    pub(crate) fn severity(&self) -> Severity {
        match self.cause {
            Cause::Violated(invariant) if is_harmful(invariant) => Severity::Harm,
            Cause::Violated(_) => Severity::BrokenLemma,
            Cause::Panic => Severity::Panic,
        }
    }

    /// Returns the numbers of steps and nodes, which determine how easy the run is to read.
    pub(crate) fn size(&self) -> (usize, usize) {
        (self.path.len(), self.header.quorums.members().len())
    }

    pub(crate) fn script(&self, protocol: &Protocol<P>) -> String {
        write_path(&self.header, "", protocol.new_world(&self.header), &self.path)
    }

    /// Removes the steps that the failure doesn't need, and then the features of the cluster that it doesn't need.
    pub(crate) fn shortened(mut self, protocol: &Protocol<P>) -> Self {
        let simplifications: [fn(&mut Header); 4] = [
            |_| {},
            |header| header.options = BTreeMap::new(),
            |header| header.disk = Disk::AtOnce,
            |header| header.loopback = Loopback::AtOnce,
        ];
        let invariant = match self.cause {
            Cause::Violated(invariant) => Some(invariant),
            Cause::Panic => None,
        };

        for simplify in simplifications {
            let mut header = self.header.clone();
            simplify(&mut header);

            let original = protocol.new_world(&self.header);
            if let Some(path) = minimise_in(&protocol.new_world(&header), invariant, &original, &self.path) {
                self = Self { header, path, ..self };
            }
        }

        self.rename_values();
        self
    }

    /// Renames the remaining values to `a`, `b` and so on. The roles can only compare values, and their order stays the
    /// same, so the run does too.
    fn rename_values(&mut self) {
        let mut requests = Vec::new();
        for choice in &mut self.path {
            if let Choice::Request(_, request) = choice
                && let Some(value) = P::wanted(request)
            {
                requests.push((value, request));
            }
        }

        let values: BTreeSet<_> = requests.iter().map(|(value, _)| value.clone()).collect();
        let names: BTreeMap<_, _> = values.into_iter().zip('a'..).collect();
        for (value, request) in requests {
            if let Ok(renamed) = format!("propose {}", names[&value]).parse() {
                *request = renamed;
            }
        }
    }
}
