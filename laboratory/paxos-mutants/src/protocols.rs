//! Creates a protocol's nodes from its name, either correct or as *mutants* with a broken rule. Each protocol has its
//! own node type, so the caller passes a [`Visitor`], which receives a constructor for that type.
//!
//! To add mutants of another protocol, write:
//!
//! - a replica that can have a broken rule
//! - a line in `visit_wrong_replica` and in `rust_imports_and_type`, and an `impl` for its kind of protocol, such as
//!   [`Decision`]
//! - the names of the protocol's golden scripts in `golden_scripts.rs`
//! - for a log, a line in `check_store_histories` in `clients/store.rs`. Without it, the clients use Multi-Paxos
//! - a file with checks in `unit/`, and a line for it in `unit.rs`
//! - a line for each mutant in `mutant/entries.rs`, and its script

use paxos_catalogue::{Decision, Graph, Log, Registered};
use paxos_check::Checkable;
use paxos_messages::{Ballot, Observed, Tunable, Tuning};
use paxos_sim::Scriptable;
use serde::{Serialize, de::DeserializeOwned};

pub use paxos_catalogue::{Make, Options, Subject, Visitor, Word};

use crate::{Mutant, Wrong, WrongCas, WrongEpaxos, WrongFast, WrongLog, WrongRaft, WrongReplica};

/// Restricts a visitor to the kinds of protocol that have mutants. Compiling it for all the others would take a long
/// time.
pub(crate) struct OnlyMutantProtocols<W>(pub(crate) W);

impl<V: Word, W: Visitor<V>> Visitor<V> for OnlyMutantProtocols<W> {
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

/// Runs `visitor` with the mutant `bug`, or with the correct replicas if it is `None`. `options` configures the correct
/// replicas, which must survive every test that kills a mutant.
///
/// # Panics
///
/// If there is no such protocol, or if it has no mutants.
pub fn visit<V: Word, W: Visitor<V>>(protocol: &str, bug: Option<Mutant>, options: &Options, visitor: W) -> W::Output {
    match bug {
        None => paxos_catalogue::enter(protocol, options, visitor).expect("the protocol is in the catalogue"),
        Some(mutant) if mutant.changes_members() => {
            visit_wrong_replica_with_options(protocol, bug, options.log, visitor)
        }
        Some(_) => visit_wrong_replica(protocol, bug, visitor),
    }
}

/// Runs `visitor` with a log that supports membership changes. Its commands are strings, because a change is encoded as
/// text.
pub(crate) fn visit_reconfigurable<W: Visitor<char>>(
    protocol: &str,
    bug: Option<Mutant>,
    log_options: paxos_multi::Options,
    visitor: W,
) -> W::Output {
    match (protocol, bug) {
        ("raft", None) => visitor.any(move |id, quorums| {
            paxos_raft::Replica::<String>::new(id, quorums, log_options).tuned(Tuning::NONE).with_changes()
        }),
        ("raft", Some(_)) => {
            let make =
                move |id, quorums| WrongRaft::<String>::with_options(bug, id, quorums, log_options).with_changes();
            visitor.any(make)
        }
        (_, None) => visitor.any(move |id, quorums| {
            paxos_multi::Replica::<String>::new(id, quorums, log_options).tuned(Tuning::NONE).with_changes()
        }),
        (_, Some(_)) => {
            let make =
                move |id, quorums| WrongLog::<String>::with_options(bug, id, quorums, log_options).with_changes();
            visitor.any(make)
        }
    }
}

/// Runs `visitor` with the replicas that can have a broken rule. `bug` selects the rule to break, and `None` keeps all
/// rules correct. The replicas choose values of type `V`, which are letters in an exhaustive search and strings in a
/// script. Registers always contain strings.
///
/// # Panics
///
/// If this protocol has no mutants.
pub fn visit_wrong_replica<V: Word, W: Visitor<V>>(protocol: &str, bug: Option<Mutant>, visitor: W) -> W::Output {
    visit_wrong_replica_with_options(protocol, bug, paxos_multi::Options::default(), visitor)
}

fn visit_wrong_replica_with_options<V: Word, W: Visitor<V>>(
    protocol: &str,
    bug: Option<Mutant>,
    log_options: paxos_multi::Options,
    visitor: W,
) -> W::Output {
    // A script specifies the tuning that it was written with. Otherwise, use the tuning that the mutant needs.
    let script_tuning = visitor.tuning();
    let tuning = if script_tuning == Tuning::NONE { bug.map_or(Tuning::NONE, Mutant::tuning) } else { script_tuning };

    match protocol {
        "basic" => visitor.decision(move |id, quorums| Wrong::<V>::new(bug, id, quorums)),
        "fast" => visitor.decision(move |id, quorums| WrongFast::<V>::new(bug, id, quorums)),
        "cas" => visitor.registers(move |id, quorums| WrongCas::new(bug, id, quorums)),
        "epaxos" => visitor.graph(move |id, quorums| WrongEpaxos::new(bug, id, quorums).tuned(tuning)),
        "multi" => {
            visitor.log(move |id, quorums| WrongLog::<V>::with_options(bug, id, quorums, log_options).tuned(tuning))
        }
        "raft" => visitor.log(move |id, quorums| WrongRaft::<V>::new(bug, id, quorums).tuned(tuning)),
        _ => unreachable!("{protocol} has no mutants"),
    }
}

/// Returns the imports and the type name that a Rust program needs in order to use a protocol's mutants, or `None` if
/// there is no such type.
#[must_use]
pub fn rust_imports_and_type(protocol: &str) -> Option<(&'static [&'static str], &'static str)> {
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
