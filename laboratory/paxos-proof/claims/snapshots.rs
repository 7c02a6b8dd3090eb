//! The stand-in for `Snapshots` that never get a snapshot: it has no `add`. A test compares it with the compiled type.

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

    fn floor(&self, _: Slot) -> Slot {
        any(|slot: Slot| slot)
    }

    fn learned_by_all(&mut self, _: Slot) {}

    fn read_log(&mut self, _: Slot) {}
}
