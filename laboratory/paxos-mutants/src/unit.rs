//! The unit test layer, in which each check tests one rule by sending a few messages to one node.
//!
//! A check inspects the node's effects. A few also inspect its state, using methods that the correct replica and the
//! mutants (replicas with one broken rule) share, so the same check works for all of them. Each check has a name, like
//! a test under `cargo test`. One of this crate's tests runs every check on the correct replicas.

mod cas;
mod decision;
mod disk;
mod epaxos;
mod fast;
mod harness;
mod log;
mod members;
mod raft;
mod service;

use paxos_messages::{Tunable, Tuning};

use crate::{Mutant, Wrong, WrongCas, WrongEpaxos, WrongFast, WrongLog, WrongRaft};

/// A check's name, and whether it passed.
type Check = (&'static str, bool);

/// Returns the names of the unit tests that fail with `bug`. If it is `None`, this tests the correct replicas, and the
/// result should be empty.
#[must_use]
pub fn failing_unit_tests(bug: Option<Mutant>) -> Vec<&'static str> {
    run_checks(bug).into_iter().filter(|(_, passed)| !passed).map(|(name, _)| name).collect()
}

fn run_checks(bug: Option<Mutant>) -> Vec<Check> {
    let is_tuned = bug.is_some_and(|bug| bug.tuning() != Tuning::NONE);
    match bug.map(Mutant::protocol) {
        Some("basic") => decision::checks(|id, quorums| Wrong::new(bug, id, quorums)),
        Some("fast") => fast::checks(|id, quorums| WrongFast::new(bug, id, quorums)),
        Some("cas") => cas::checks(|id, quorums| WrongCas::new(bug, id, quorums)),
        Some("epaxos") => epaxos::checks(|id, quorums| WrongEpaxos::new(bug, id, quorums)),
        Some("multi") if bug.is_some_and(Mutant::has_leases) => {
            log::lease_checks(|id, quorums| WrongLog::new(bug, id, quorums))
        }
        Some("multi") if bug.is_some_and(Mutant::changes_members) => {
            members::checks(|id, quorums, options| WrongLog::with_options(bug, id, quorums, options))
        }
        Some("multi") if is_tuned => log::overlapping_read_checks(|id, quorums| WrongLog::new(bug, id, quorums)),
        Some("multi") => log::checks(|id, quorums| WrongLog::new(bug, id, quorums)),
        Some("raft") if bug.is_some_and(Mutant::changes_members) => {
            raft::membership_checks(|id, quorums| WrongRaft::new(bug, id, quorums))
        }
        Some("raft") if is_tuned => raft::early_reply_checks(|id, quorums| WrongRaft::new(bug, id, quorums)),
        Some("raft") => raft::checks(|id, quorums| WrongRaft::new(bug, id, quorums)),
        Some("store") => disk::checks(bug),
        Some("kv") => service::checks(bug),
        Some(_) => Vec::new(),
        None => check_correct_replicas(),
    }
}

fn check_correct_replicas() -> Vec<Check> {
    let multi =
        |id, quorums| paxos_multi::Replica::new(id, quorums, paxos_multi::Options::default()).tuned(Tuning::NONE);
    let raft = |id, quorums| paxos_raft::Replica::new(id, quorums, paxos_raft::Options::default()).tuned(Tuning::NONE);

    [
        decision::checks(paxos_basic::Replica::new),
        fast::checks(paxos_fast::Replica::new),
        cas::checks(paxos_cas::Replica::new),
        epaxos::checks(|id, quorums| paxos_epaxos::Replica::new(id, quorums).tuned(Tuning::NONE)),
        log::checks(multi),
        log::lease_checks(|id, quorums| multi(id, quorums).leased(true)),
        log::overlapping_read_checks(|id, quorums| multi(id, quorums).tuned(Tuning::SHIPPED)),
        members::checks(|id, quorums, options| paxos_multi::Replica::new(id, quorums, options).tuned(Tuning::NONE)),
        raft::checks(raft),
        raft::early_reply_checks(|id, quorums| raft(id, quorums).tuned(Tuning::SHIPPED)),
        raft::membership_checks(|id, quorums| {
            paxos_raft::Replica::new(id, quorums, paxos_raft::Options::default()).tuned(Tuning::NONE)
        }),
        service::checks(None),
        disk::checks(None),
    ]
    .concat()
}
