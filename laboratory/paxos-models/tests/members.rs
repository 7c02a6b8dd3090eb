//! Changes the members of Multi-Paxos with several windows during all faults, always with the same seeds. Removed nodes
//! stop as soon as the log allows it, and the others must then make progress alone. `paxos-sweep` does the same with
//! one window, for Raft and all services too.

use paxos::members::Commands;
use paxos_models::simulated;
use paxos_sim::timed::simulate;
// This crate has compiled the simulation already, and the compiler reuses its code.
use paxos_sweep as _;

#[test]
fn multi_changes_its_members() {
    let seeds = if std::env::var_os("PAXOS_FULL").is_some() { 60 } else { 15 };
    for (window, thrifty, leased) in [(1, false, false), (2, true, false), (3, false, true)] {
        let system = simulated::multi(3, |id, quorums, options| {
            let replica = paxos_multi::Replica::new(id, quorums, paxos_multi::Options { window, ..options });
            replica.thrifty(thrifty).leased(leased).changeable(Commands::text())
        });
        let (system, mut changes) = (system.spare(3), 0);
        for seed in 0..seeds {
            let run = simulate(&system, seed, &mut ());
            assert_eq!(run.violation, None, "seed {seed}");
            changes += run.load.changes();
        }
        assert!(seeds <= changes, "only {changes} changes in {seeds} runs");
    }
}
