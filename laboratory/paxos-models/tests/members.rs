//! Simulates Multi-Paxos membership changes under all kinds of faults, with several window sizes and always with the
//! same seeds. Removed nodes stop as soon as the log allows it, and the remaining nodes must then make progress without
//! them.
//!
//! `paxos-sweep` does the same with a single window size, and also covers Raft and all the services.

use paxos::members::Commands;
use paxos_models::simulated;
use paxos_sim::{Tunable as _, Tuning, timed::simulate};
// `paxos-sweep` has already compiled this simulation, and linking it lets the compiler reuse that code.
use paxos_sweep as _;

#[test]
fn multi_paxos_changes_its_members_despite_faults() {
    let seed_count = if std::env::var_os("PAXOS_FULL").is_some() { 60 } else { 15 };

    // A thrifty leader contacts only as many acceptors as it needs, and a leased one serves reads under a lease.
    for (window, is_thrifty, has_leases) in [(1, false, false), (2, true, false), (3, false, true)] {
        let system = simulated::multi(3, |id, quorums, options| {
            let replica =
                paxos_multi::Replica::new(id, quorums, paxos_multi::Options { window, ..options }).tuned(Tuning::NONE);
            replica.thrifty(is_thrifty).leased(has_leases).changeable(Commands::text())
        });
        let system = system.spare(3);

        let mut completed_changes = 0;
        for seed in 0..seed_count {
            let run = simulate(&system, seed, &mut ());
            assert_eq!(run.violation, None, "seed {seed}");
            completed_changes += run.load.changes();
        }

        assert!(completed_changes >= seed_count, "only {completed_changes} changes in {seed_count} runs");
    }
}
