//! Pins the digests of some states. During a rolling upgrade, nodes of different versions compare their digests, and
//! stop serving clients if they differ, so these values must never change.

use paxos_kv::{Command, Comparable as _, Custom, Machine};

use crate::{append, apply, command, compare_and_swap, custom::Accounts, put};

#[test]
fn the_digest_of_a_store_is_stable() {
    let mut machine = Machine::new();
    let writes = [put("a", "1"), append("a", "2"), compare_and_swap("b", None, "3")];
    apply(&mut machine, &[Command::Open { nonce: 1 }]);
    for (sequence, write) in (0..).zip(writes) {
        apply(&mut machine, &[command(sequence, write)]);
    }

    assert_eq!(machine.digest(), 4_218_086_769_387_143_955);
}

#[test]
fn the_digests_of_a_custom_state_machine_are_stable() {
    // The state is long enough to be hashed in several chunks.
    let mut machine = Machine::with(Custom::<Accounts>::default());
    let deposit = Custom::<Accounts>::operation(&("ann".repeat(4_000), 3)).unwrap();
    apply(&mut machine, &[Command::Open { nonce: 1 }, command(0, deposit)]);

    let hash_content = machine.content().unwrap();
    assert_eq!((machine.digest(), hash_content()), (8_998_733_672_153_676_834, Some(1_071_643_287_702_096_819)));
}
