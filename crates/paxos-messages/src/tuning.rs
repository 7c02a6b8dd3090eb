//! The improvements that a real node turns on.

/// The improvements of a process that change when it sends a message. None of them changes what is chosen.
///
/// A recorded run must replay with later versions. So each improvement is a switch that `new` leaves off, and that the header of
/// a run names. Each process uses the switches that it has, and the nodes of a cluster need not agree on them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub struct Tuning {
    /// A leader repeats values that are lost, but not values that still wait for a full link.
    pub receipts: bool,
    /// A follower of Raft answers heartbeats while its disk syncs.
    pub early_answers: bool,
    /// A read does not wait for the confirmation of earlier reads. Egalitarian Paxos soon asks again for a missed command.
    pub short_waits: bool,
    /// A process does not guess from the number of slots whether a node lags too much for a change of members. The caller decides
    /// this. A real node measures the lag in time. Without `catch_up_first`, the caller also decides it for a transfer.
    pub measured: bool,
    /// A store makes a snapshot when its state has shrunk by a quarter, and finishes it also without further writes.
    pub shrinking: bool,
    /// After a request for a transfer, a leader goes on serving until its successor has caught up.
    pub catch_up_first: bool,
    /// A leader that stepped down for a successor that never took over ignores transfers to that node for a while
    /// when it leads again. This needs `catch_up_first`.
    pub backs_off: bool,
    /// A Multi-Paxos candidate asks again for the lost pages of a long promise, instead of starting a new election.
    pub asks_again: bool,
}

impl Tuning {
    /// No improvement, as after `new`. This never changes.
    pub const NONE: Self = Self {
        receipts: false,
        early_answers: false,
        short_waits: false,
        measured: false,
        shrinking: false,
        catch_up_first: false,
        backs_off: false,
        asks_again: false,
    };

    /// What a real node turns on. A later version can add to it.
    pub const SHIPPED: Self = Self {
        receipts: true,
        early_answers: true,
        short_waits: true,
        measured: true,
        shrinking: true,
        catch_up_first: true,
        backs_off: true,
        asks_again: true,
    };

    /// Turns on the switches with these [names](Self::names). Ignores other names.
    #[must_use]
    pub fn named(names: &[&str]) -> Self {
        let mut tuning = Self::NONE;
        for (name, is_on) in tuning.switches() {
            *is_on = names.contains(&name);
        }
        tuning
    }

    /// The switches that are on, as the header of a run names them.
    pub fn names(mut self) -> impl Iterator<Item = &'static str> {
        self.switches().map(|(name, is_on)| is_on.then_some(name)).into_iter().flatten()
    }

    const fn switches(&mut self) -> [(&'static str, &mut bool); 8] {
        let Self { receipts, early_answers, short_waits, measured, shrinking, catch_up_first, backs_off, asks_again } =
            self;
        [
            ("receipts", receipts),
            ("early_answers", early_answers),
            ("short_waits", short_waits),
            ("measured", measured),
            ("shrinking", shrinking),
            ("catch_up_first", catch_up_first),
            ("backs_off", backs_off),
            ("asks_again", asks_again),
        ]
    }
}

/// A replica, a service or a simulation that takes a [`Tuning`].
pub trait Tunable {
    /// Turns on the switches of `tuning`, and turns off all others. Call this before the first record or event.
    #[must_use]
    fn tuned(self, tuning: Tuning) -> Self;
}
