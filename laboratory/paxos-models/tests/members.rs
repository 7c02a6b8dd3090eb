//! Changes the members of the real logs during all faults, always with the same seeds. Removed nodes stop as soon as the
//! log allows it, and the others must then make progress alone.

use paxos::members::Commands;
use paxos_kv::Batch;
use paxos_models::simulated;
use paxos_sim::timed::{System, simulate};

/// Checks that no run has a violation, and that the voters change at least once in a run on average.
fn sweep<S: System>(system: &S, seeds: u64, changes: impl Fn(&S::Load) -> u64) {
    let seeds = if std::env::var_os("PAXOS_FULL").is_some() { seeds } else { seeds / 4 };
    let mut all = 0;
    for seed in 0..seeds {
        let run = simulate(system, seed, &mut ());
        assert_eq!(run.violation, None, "seed {seed}");
        all += changes(&run.load);
    }
    assert!(seeds <= all, "only {all} changes in {seeds} runs");
}

#[test]
fn multi_changes_its_members() {
    for (window, thrifty, leased) in [(8, false, false), (1, false, false), (2, true, false), (3, false, true)] {
        let system = simulated::multi(3, |id, quorums, options| {
            let replica = paxos_multi::Replica::new(id, quorums, paxos_multi::Options { window, ..options });
            replica.thrifty(thrifty).leased(leased).changeable(Commands::text())
        });
        sweep(&system.spare(3), 60, simulated::MultiLoad::changes);
    }
}

#[test]
fn raft_changes_its_members() {
    for leased in [false, true] {
        let system = simulated::multi(3, |id, quorums, options| {
            paxos_raft::Replica::new(id, quorums, options).leased(leased).changeable(Commands::text())
        });
        sweep(&system.spare(3), 60, simulated::MultiLoad::changes);
    }
}

#[test]
fn the_store_changes_its_members() {
    let log = |id, quorums, options| paxos_raft::Replica::new(id, quorums, options).changeable(Batch::CHANGES);
    let store = |id, quorums, options| simulated::service(log)(id, quorums, options).changeable();
    sweep(&simulated::kv(3, simulated::STORE, store).spare(3), 40, simulated::KvLoad::changes);
    let log = |id, quorums, options| paxos_multi::Replica::new(id, quorums, options).changeable(Batch::CHANGES);
    let store = |id, quorums, options| simulated::service(log)(id, quorums, options).changeable();
    sweep(&simulated::kv(3, simulated::STORE, store).spare(3), 60, simulated::KvLoad::changes);
}
