//! Unit tests for mutants: one node, a few messages, one rule.
//!
//! Each check sends messages to one node and looks at its effects. A few checks also look at the state of the node,
//! with functions that the correct replica and the mutants share. So the same check works for the correct replica and
//! for every mutant. Each check has a name, like a test of `cargo test`. A test runs all checks on the correct
//! replicas.

mod bench;
mod cas;
mod decision;
mod disk;
mod epaxos;
mod fast;
mod log;
mod members;
mod raft;
mod service;

use paxos_messages::{Tunable, Tuning};

use crate::{Mutant, Wrong, WrongCas, WrongEpaxos, WrongFast, WrongLog, WrongRaft};

/// The name of a check, and whether it succeeds.
type Check = (&'static str, bool);

/// The names of the unit tests that fail for the mutant `wrong`. With `None`, the correct replicas are tested, and no
/// test should fail.
#[must_use]
pub fn unit(wrong: Option<Mutant>) -> Vec<&'static str> {
    checks(wrong).into_iter().filter(|(_, holds)| !holds).map(|(name, _)| name).collect()
}

fn checks(wrong: Option<Mutant>) -> Vec<Check> {
    let is_tuned = wrong.is_some_and(|wrong| wrong.tuning() != Tuning::NONE);
    match wrong.map(Mutant::protocol) {
        Some("basic") => decision::checks(|id, quorums| Wrong::new(wrong, id, quorums)),
        Some("fast") => fast::checks(|id, quorums| WrongFast::new(wrong, id, quorums)),
        Some("cas") => cas::checks(|id, quorums| WrongCas::new(wrong, id, quorums)),
        Some("epaxos") => epaxos::checks(|id, quorums| WrongEpaxos::new(wrong, id, quorums)),
        Some("multi") if wrong.is_some_and(Mutant::has_leases) => {
            log::leases(|id, quorums| WrongLog::new(wrong, id, quorums))
        }
        Some("multi") if wrong.is_some_and(Mutant::changes_members) => {
            members::checks(|id, quorums, options| WrongLog::with_options(wrong, id, quorums, options))
        }
        Some("multi") if is_tuned => log::overlapping(|id, quorums| WrongLog::new(wrong, id, quorums)),
        Some("multi") => log::checks(|id, quorums| WrongLog::new(wrong, id, quorums)),
        Some("raft") if wrong.is_some_and(Mutant::changes_members) => {
            raft::members(|id, quorums| WrongRaft::new(wrong, id, quorums))
        }
        Some("raft") if is_tuned => raft::early(|id, quorums| WrongRaft::new(wrong, id, quorums)),
        Some("raft") => raft::checks(|id, quorums| WrongRaft::new(wrong, id, quorums)),
        Some("store") => disk::checks(wrong),
        Some("kv") => service::checks(wrong),
        Some(_) => Vec::new(),
        None => {
            let log = |id, quorums| paxos_multi::Replica::new(id, quorums, paxos_multi::Options::default());
            let raft = |id, quorums| paxos_raft::Replica::new(id, quorums, paxos_raft::Options::default());
            [
                decision::checks(paxos_basic::Replica::new),
                fast::checks(paxos_fast::Replica::new),
                cas::checks(paxos_cas::Replica::new),
                epaxos::checks(paxos_epaxos::Replica::new),
                log::checks(log),
                log::leases(|id, quorums| log(id, quorums).leased(true)),
                log::overlapping(|id, quorums| log(id, quorums).tuned(Tuning::SHIPPED)),
                members::checks(paxos_multi::Replica::new),
                raft::checks(raft),
                raft::early(|id, quorums| raft(id, quorums).tuned(Tuning::SHIPPED)),
                raft::members(|id, quorums| paxos_raft::Replica::new(id, quorums, paxos_raft::Options::default())),
                service::checks(None),
                disk::checks(None),
            ]
            .concat()
        }
    }
}
