//! A simplified stand-in for `paxos_messages::multi::Snapshots`, which the prover reads in place of the real type. A
//! test compares the two.
//!
//! The proofs don't cover snapshots, so this version is always empty and has no `add` method.

#[derive(Clone)]
struct Snapshots;

impl Snapshots {
    fn new() -> Self {
        Self
    }

    fn newest(&self) -> Option<(Slot, Bytes)> {
        None
    }

    fn select(&self, _: Option<(Slot, u64)>) -> Option<(Slot, Bytes, u64)> {
        None
    }

    fn covered(&self) -> Slot {
        Slot(0)
    }

    /// Returns an arbitrary slot, which covers whatever the real method returns.
    fn floor(&self, _: Slot) -> Slot {
        any(|slot: Slot| slot)
    }

    fn note_learned_by_all(&mut self, _: Slot) {}

    fn note_log_fetch(&mut self, _: Slot) {}
}
