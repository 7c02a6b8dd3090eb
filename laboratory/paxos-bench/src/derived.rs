//! Finds the rows that show a time which the user has not chosen: a timeout, or the length of the run.
//!
//! `window` derives these times, with room to spare. After a fault, a column can then be the timeout itself, whatever
//! the protocol does. So [`Results::try_without_limits`] repeats the first run with half of each timeout that may have
//! ended.

use crate::{
    Cell, MILLISECOND, Measured, Results, Time, Timing, limits::MUCH, remarks::Remark, scope::Quantity, statistic,
    window::format_time,
};

impl Results {
    /// The point with half of each timeout that the user has not chosen. The label of each cell is its change.
    pub(crate) fn shorter_timeouts(&self, point: &Measured) -> Vec<Cell> {
        let (cell @ Cell { setting, .. }, typed) = (&point.cell, self.changed_keys());
        let Timing { heartbeat, election, retry, patience } = setting.timing;
        let longest_wait = COLUMNS.iter().map(|name| point.number(&statistic(name))).fold(0.0, f64::max);
        let loses = setting.flaws().any(|flaw| 0.0 < flaw.loss());
        let fails = setting.last_failure().is_some();
        let half_of = |(least, most): (Time, Time)| format!("{}..{}", format_time(least / 2), format_time(most / 2));
        let all = [
            ("timing.patience", patience, format_time(patience / 2), true),
            // After a closed connection, a node waits only for a part of its election timeout.
            ("timing.election", if fails { election.0 / 10 } else { election.0 }, half_of(election), true),
            // Heartbeats repeat lost messages. Without loss, they only change the random numbers of an election.
            ("timing.heartbeat", heartbeat, format_time(heartbeat / 2), loses),
            // `limits` tries the pauses after collisions.
            ("timing.retry", retry.0, half_of(retry), loses || fails),
        ];
        let trial = |(key, shortest, half, can_decide): (&str, Time, String, bool)| {
            let is_free = !typed.contains(&key) && !typed.contains(&"timing") && !cell.ignores(key);
            let may_have_ended = (shortest / 2) as f64 <= longest_wait * MILLISECOND as f64;
            let label = format!("{key}={half}");
            let setting = setting.with(&label).ok().filter(|_| can_decide && is_free && may_have_ended)?;
            Some(Cell { setting, label, ..cell.clone() })
        };
        // In an overloaded row, operations wait for each other, and not for a timer.
        all.into_iter().filter(|_| !point.is_overloaded()).filter_map(trial).collect()
    }

    /// The remark on a point whose outage is a large part of a run with a derived length.
    pub(crate) fn remark_on_length(&self, point: &Measured) -> Option<Remark> {
        let setting = &point.cell.setting;
        let is_derived = !self.changed().is_empty() && !self.changed_keys().contains(&"length");
        let percent = 100.0 * point.number(&statistic("gap")) * MILLISECOND as f64 / setting.length as f64;
        (is_derived && !setting.is_counted() && setting.last_failure().is_some() && LONG_OUTAGE < percent)
            .then(|| (LENGTH.to_owned(), format!("{percent:.0}% of {}", format_time(setting.length))))
    }
}

impl Measured {
    /// The remark on this point, if a column is much lower in `tried`, which has a shorter timeout.
    pub(crate) fn remark_on_timeout(&self, tried: &Self) -> Option<Remark> {
        let runs = [self.runs.first()?, tried.runs.first().filter(|run| run.verdict.holds())?];
        COLUMNS.into_iter().find_map(|name| {
            let column = statistic(name);
            let (now, [same_seed, new]) = (self.number(&column), runs.map(|run| column(&[run])));
            // The first run can be better than the others by chance.
            (MUCH * new < now.min(same_seed)).then(|| {
                (TIMEOUT.to_owned(), format!("{} with {}", Quantity::of(name).effect(new, now), tried.cell.label))
            })
        })
    }
}

const TIMEOUT: &str = "The result depends on a timeout that you didn't set";
const LENGTH: &str = "The outage takes up a large part of the run, so throughput and latency depend on the run length \
                      (use --set length=TIME)";
/// The statistics in which a timeout shows first.
const COLUMNS: [&str; 3] = ["gap", "leaderless", "p99"];
/// An outage is a large part of a run if it takes more than this percentage.
const LONG_OUTAGE: f64 = 10.0;
