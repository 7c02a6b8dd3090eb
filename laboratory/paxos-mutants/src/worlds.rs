//! Creates the nodes of each protocol from its name, correct or with a wrong rule. Tests that use `visit` work with any
//! protocol.
//!
//! To add mutants of another protocol, write:
//!
//! - a replica that can have a wrong rule
//! - a line in `enter_wrong` and in `in_rust`, and an `impl` for its kind of protocol, such as [`Decision`]
//! - the names of the protocol's stories in `story.rs`
//! - for a log, a line in `serve` in `clients/store.rs`. Without it, the clients use Multi-Paxos
//! - a file with checks in `unit/`, and a line for it in `unit.rs`
//! - a line for each mutant in `mutant/entries.rs`, and its script

use paxos_catalogue::{Decision, Graph, Log, Registered};
use paxos_check::Checkable;
use paxos_messages::{Ballot, Observed, Tunable, Tuning};
use paxos_sim::Scriptable;
use serde::{Serialize, de::DeserializeOwned};

pub use paxos_catalogue::{Make, Options, Subject, Visitor, Word};

use crate::{Mutant, Wrong, WrongCas, WrongEpaxos, WrongFast, WrongLog, WrongRaft, WrongReplica};

/// A task for the protocols that have mutants. It is not compiled for all others, which would take long.
pub(crate) struct OfMutants<W>(pub(crate) W);

impl<V: Word, W: Visitor<V>> Visitor<V> for OfMutants<W> {
    type Output = W::Output;

    fn tuning(&self) -> Tuning {
        self.0.tuning()
    }

    fn decision<P: Decision<V>>(self, make: impl Make<P>) -> W::Output {
        self.0.any(make)
    }

    fn log<P: Log<V>>(self, make: impl Make<P>) -> W::Output {
        self.0.any(make)
    }

    fn registers<P: Registered>(self, make: impl Make<P>) -> W::Output {
        self.0.any(make)
    }

    fn graph<P: Graph>(self, make: impl Make<P>) -> W::Output {
        self.0.any(make)
    }
}

/// Runs `what` with the mutant `wrong`, or with the correct replicas if there is none. `options` are those of the
/// correct replicas. They must survive every test that kills a mutant.
///
/// # Panics
///
/// If there is no such protocol, or if it has no mutants.
pub fn visit<V: Word, W: Visitor<V>>(protocol: &str, wrong: Option<Mutant>, options: &Options, what: W) -> W::Output {
    match wrong {
        None => paxos_catalogue::enter(protocol, options, what).expect("the protocol is in the catalogue"),
        Some(mutant) if mutant.changes_members() => enter_with(protocol, wrong, options.log, what),
        Some(_) => enter_wrong(protocol, wrong, what),
    }
}

/// Runs `what` with a log whose members can change. Its commands are strings, because a change is a text.
pub(crate) fn visit_changeable<W: Visitor<char>>(
    protocol: &str,
    wrong: Option<Mutant>,
    log: paxos_multi::Options,
    what: W,
) -> W::Output {
    match wrong {
        None if protocol == "raft" => {
            what.any(move |id, quorums| paxos_raft::Replica::<String>::new(id, quorums, log).with_changes())
        }
        Some(_) if protocol == "raft" => {
            what.any(move |id, quorums| WrongRaft::<String>::with_options(wrong, id, quorums, log).with_changes())
        }
        None => what.any(move |id, quorums| paxos_multi::Replica::<String>::new(id, quorums, log).with_changes()),
        Some(_) => {
            what.any(move |id, quorums| WrongLog::<String>::with_options(wrong, id, quorums, log).with_changes())
        }
    }
}

/// Runs `what` with replicas that can have a wrong rule. `wrong` selects this rule. With `None`, all rules are correct.
/// The replicas decide about values of type `V`: letters for a search of all runs, and strings for a script. Registers
/// always contain strings.
///
/// # Panics
///
/// If this protocol has no mutants.
pub fn enter_wrong<V: Word, W: Visitor<V>>(protocol: &str, wrong: Option<Mutant>, what: W) -> W::Output {
    enter_with(protocol, wrong, paxos_multi::Options::default(), what)
}

fn enter_with<V: Word, W: Visitor<V>>(
    protocol: &str,
    wrong: Option<Mutant>,
    log: paxos_multi::Options,
    what: W,
) -> W::Output {
    // A script names the switches with which it was written. Otherwise, a mutant has those that it needs.
    let named = Some(what.tuning()).filter(|tuning| *tuning != Tuning::NONE);
    let tuning = named.or(wrong.map(Mutant::tuning)).unwrap_or(Tuning::NONE);
    match protocol {
        "basic" => what.decision(move |id, quorums| Wrong::<V>::new(wrong, id, quorums)),
        "fast" => what.decision(move |id, quorums| WrongFast::<V>::new(wrong, id, quorums)),
        "cas" => what.registers(move |id, quorums| WrongCas::new(wrong, id, quorums)),
        "epaxos" => what.graph(move |id, quorums| WrongEpaxos::new(wrong, id, quorums).tuned(tuning)),
        "multi" => what.log(move |id, quorums| WrongLog::<V>::with_options(wrong, id, quorums, log).tuned(tuning)),
        "raft" => what.log(move |id, quorums| WrongRaft::<V>::new(wrong, id, quorums).tuned(tuning)),
        _ => unreachable!("{protocol} has no mutants"),
    }
}

/// The imports and the type that a Rust program needs to use the wrong replica of a protocol. `None` if there is no
/// such replica.
#[must_use]
pub fn in_rust(protocol: &str) -> Option<(&'static [&'static str], &'static str)> {
    match protocol {
        "basic" => Some((&["paxos_mutants::{Mutant, Wrong}"], "Wrong<String>")),
        "fast" => Some((&["paxos_mutants::{Mutant, WrongFast}"], "WrongFast<String>")),
        "cas" => Some((&["paxos_mutants::{Mutant, WrongCas}"], "WrongCas")),
        "epaxos" => Some((&["paxos_mutants::{Mutant, WrongEpaxos}"], "WrongEpaxos")),
        "multi" => Some((&["paxos_mutants::{Mutant, WrongLog}"], "WrongLog<String>")),
        "raft" => Some((&["paxos_mutants::{Mutant, WrongRaft}"], "WrongRaft<String>")),
        _ => None,
    }
}

impl<V: Word> Subject for Wrong<V> {}
impl<V: Word> Decision<V> for Wrong<V> {}
impl<V: Word> Decision<V> for WrongFast<V> {}
impl<V: Word> Log<V> for WrongLog<V> {}
impl<V: Word> Log<V> for WrongRaft<V> {}
impl Registered for WrongCas {}
impl Graph for WrongEpaxos {}

impl<R: Subject, N: 'static> Subject for WrongReplica<R, N>
where
    Self: Observed<Message = R::Message, Record = R::Record>
        + Scriptable<Message: Serialize + DeserializeOwned, Record: Serialize + DeserializeOwned>
        + Checkable,
{
    fn leads(&self) -> Option<Ballot> {
        self.replica().leads()
    }

    fn with_changes(self) -> Self {
        Self { replica: self.replica.with_changes(), ..self }
    }
}
