//! The numbers of one run.

mod conflicts;
mod halves;
mod times;

use std::collections::HashSet;

use serde::{Deserialize, Deserializer, Serialize, de::Error as _};

pub use times::Times;
pub(crate) use times::histogram;

pub(crate) use self::halves::Halves;
use crate::{Did, MILLISECOND, Operation, Outcome, SECOND, Setting, Time, Traffic, Verdict};

/// The numbers of a run. Latencies are in microseconds.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Run {
    /// The seed of the random numbers. In the simulator, the same seed repeats the run.
    pub seed: u64,
    /// The time from when an operation was due until its client received the answer. An operation without an answer
    /// counts with the time until the clients stopped waiting. If these operations were left out, a store that does not
    /// answer them would look fast.
    pub latency: Times,
    /// The latency in each region, without the operations that no client began.
    pub places: Vec<Times>,
    /// The time from when an operation was sent until its client received the answer. Many benchmarks measure only this
    /// time. It does not show how long an operation waited before it was sent.
    pub from_sending: Times,
    /// The time from when an operation was due until a quorum had voted for it, or in Egalitarian Paxos until a node
    /// had committed it. Empty where this is unknown.
    pub until_chosen: Times,
    /// The same in each region.
    #[serde(default)]
    pub places_until_chosen: Vec<Times>,
    /// The number of answers in each tenth of a second.
    pub timeline: Vec<u64>,
    /// The latency in both halves of the measurement. Earlier versions did not store it.
    #[serde(default)]
    pub(crate) halves: Option<Halves>,
    /// The same in each region.
    #[serde(default)]
    pub(crate) places_halves: Vec<Option<Halves>>,
    /// The percentage of the operations that were the first on their keys, in the region that had most. Earlier
    /// versions did not store it.
    #[serde(default)]
    pub(crate) new_keys: f64,
    /// The work of the nodes and the clients.
    pub did: Did,
    #[serde(deserialize_with = "read_numbers")]
    numbers: [f64; Metric::ALL.len()],
    /// The results of the checks.
    pub verdict: Verdict,
}

macro_rules! metrics {
    ($($metric:ident, $name:literal, $unit:literal, $column:literal, $what:literal;)*) => {
        /// A number of a run.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Metric {
            $(#[doc = $what] $metric,)*
        }

        impl Metric {
            /// All metrics.
            pub const ALL: [Self; [$(Self::$metric),*].len()] = [$(Self::$metric),*];

            /// Its name in files.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$metric => $name,)* }
            }

            /// Its unit.
            pub const fn unit(self) -> &'static str {
                match self { $(Self::$metric => $unit,)* }
            }

            /// The name of its column in `points.csv`, with the unit in words.
            pub(crate) const fn column(self) -> &'static str {
                match self { $(Self::$metric => $column,)* }
            }
        }
    };
}

metrics! {
    Offered, "offered", "1/s", "offered_per_s", "Operations that were due per second.";
    Answered, "answered", "1/s", "answered_per_s", "Operations that were answered per second.";
    InTime, "in-time", "%", "in_time_percent",
        "The share of the operations that were answered before the end of the measurement.";
    Unanswered, "unanswered", "", "unanswered",
        "Operations without an answer, including those that no client began.";
    Messages, "messages", "1/op", "messages_per_operation", "Messages between nodes for each operation.";
    Bytes, "bytes", "B/op", "sent_bytes_per_operation", "Bytes between nodes for each operation.";
    Syncs, "syncs", "1/op", "syncs_per_operation", "Syncs of all disks for each operation.";
    Written, "written", "B/op", "written_bytes_per_operation", "Bytes written to all disks for each operation.";
    Busiest, "busiest", "%", "busiest_percent", "The share of the busiest node in all bytes between nodes.";
    Processor, "processor", "us/op", "processor_us_per_operation",
        "Processor time of all nodes for each operation, or NaN if it is unknown.";
    Fast, "fast", "%", "fast_percent",
        "The share of slots that were chosen in a fast ballot, or NaN if it is unknown.";
    Gap, "gap", "ms", "gap_ms", "The longest time in which clients waited, and none got an answer.";
    Leaderless, "leaderless", "ms", "leaderless_ms", "The longest time without a leader, or NaN if it is unknown.";
    Conflicts, "conflicts", "%", "conflicts_percent",
        "The share of operations that were in progress together with another one on their key, unless both are reads.";
    MostAsked, "most-asked", "%", "most_asked_percent", "The largest share of one node in the answers to clients.";
}

impl Run {
    /// Computes the numbers of a run with this setting.
    pub fn new(setting: &Setting, seed: u64, outcome: &Outcome) -> Self {
        let (from, until) = outcome.measured;
        let all: Vec<&Operation> = outcome.measured_operations().collect();
        let waited = |operation: &&Operation| operation.answered.unwrap_or(outcome.given_up) - operation.intended;
        let never_begun = never_begun(outcome).map(|intended| outcome.given_up - intended);
        let of_place = |place: &usize| all.iter().filter(|operation| operation.place == *place).map(waited).collect();
        let there =
            |place: Option<usize>| all.iter().filter(move |operation| place.is_none_or(|it| operation.place == it));
        let until_chosen = |place| there(place).filter_map(|it| Some(it.chosen? - it.intended)).collect();
        let halves = |place| Halves::of(there(place).map(|it| (it.intended, waited(it))), from.midpoint(until));
        let mut answers: Vec<Time> = outcome.operations.iter().filter_map(|operation| operation.answered).collect();
        answers.sort_unstable();
        let mut timeline = vec![0; usize::try_from((until - from).div_ceil(SECOND / 10)).unwrap_or(0)];
        for at in answers.iter().filter(|at| (from..until).contains(at)) {
            timeline[((at - from) / (SECOND / 10)) as usize] += 1;
        }
        Self {
            seed,
            latency: all.iter().map(waited).chain(never_begun).collect(),
            places: setting.clients.iter().map(of_place).collect(),
            from_sending: all.iter().filter_map(|operation| Some(operation.answered? - operation.sent)).collect(),
            until_chosen: until_chosen(None),
            places_until_chosen: setting.clients.iter().map(|place| until_chosen(Some(*place))).collect(),
            timeline,
            halves: halves(None),
            places_halves: setting.clients.iter().map(|place| halves(Some(*place))).collect(),
            new_keys: setting.clients.iter().map(|place| new_keys(outcome, &all, *place)).fold(0.0, f64::max),
            did: outcome.did.clone(),
            numbers: numbers(outcome, &all, &answers),
            verdict: outcome.verdict.clone(),
        }
    }

    /// Returns the value of `metric` in this run.
    pub const fn number(&self, metric: Metric) -> f64 {
        self.numbers[metric as usize]
    }

    /// Whether no client got an answer from this time of the measurement on, to a tenth of a second.
    pub(crate) fn is_silent_from(&self, at: Time) -> bool {
        let rest = self.timeline.get((at / (SECOND / 10)) as usize..).unwrap_or_default();
        !rest.is_empty() && rest.iter().all(|answers| *answers == 0)
    }
}

/// JSON has no NaN, so an unknown number is written as `null`.
fn read_numbers<'de, D: Deserializer<'de>, const N: usize>(from: D) -> Result<[f64; N], D::Error> {
    let mut numbers = Vec::<Option<f64>>::deserialize(from)?;
    if (Metric::Leaderless as usize..N).contains(&numbers.len()) {
        numbers.resize(N, None); // earlier versions did not measure these
    }
    let numbers: Vec<f64> = numbers.into_iter().map(|number| number.unwrap_or(f64::NAN)).collect();
    numbers
        .try_into()
        .map_err(|_| D::Error::custom("the results were saved by a version that records different metrics"))
}

/// For each operation of the measurement that no client ever began, the time at which it was due.
fn never_begun(outcome: &Outcome) -> impl Iterator<Item = Time> {
    let (from, until) = outcome.measured;
    outcome.never_begun.iter().copied().filter(move |at| (from..until).contains(at))
}

/// The percentage of the `measured` operations of this place whose keys no earlier operation has used.
fn new_keys(outcome: &Outcome, measured: &[&Operation], place: usize) -> f64 {
    let warm_up = outcome.operations.iter().filter(|operation| operation.intended < outcome.measured.0);
    let mut used: HashSet<&str> = warm_up.map(|operation| operation.key.as_str()).collect();
    let new = measured.iter().filter(|operation| used.insert(&operation.key) && operation.place == place).count();
    100.0 * new as f64 / measured.iter().filter(|operation| operation.place == place).count().max(1) as f64
}

/// The longest time of the measurement in which an operation was due, and no client got an answer.
fn gap(outcome: &Outcome) -> Time {
    let (from, until) = outcome.measured;
    let ends =
        outcome.operations.iter().map(|operation| (operation.answered.unwrap_or(until).min(until), operation.intended));
    let mut ends: Vec<(Time, Time)> = ends.filter(|(end, _)| from <= *end).chain([(from, from)]).collect();
    ends.sort_unstable();
    // Backwards in time, `due` is the earliest time at which an operation that still waits was due.
    let (mut longest, mut due) = (0, until);
    for pair in ends.windows(2).rev() {
        due = due.min(pair[1].1);
        longest = longest.max(pair[1].0.saturating_sub(pair[0].0.max(due)));
    }
    longest
}

fn numbers(outcome: &Outcome, all: &[&Operation], answers: &[Time]) -> [f64; Metric::ALL.len()] {
    let (from, until) = outcome.measured;
    let seconds = (until - from) as f64 / SECOND as f64;
    let answered = all.iter().filter(|operation| operation.answered.is_some()).count();
    let in_time = answers.iter().filter(|at| (from..until).contains(at)).count();
    let offered = all.len() + never_begun(outcome).count();
    let prompt = all.iter().filter(|operation| operation.answered.is_some_and(|at| at < until)).count();
    let total = |of: fn(&Traffic) -> u64| outcome.did.traffic.iter().map(of).sum::<u64>() as f64;
    // The work of the nodes is counted only during the measurement, so it is divided by the answers of the same time.
    let each = |total: f64| total / (in_time as f64).max(1.0);
    let busy: Option<Time> = outcome.did.traffic.iter().map(|node| node.busy).sum();
    let bytes = total(Traffic::bytes);
    let busiest = outcome.did.traffic.iter().map(Traffic::bytes).max().unwrap_or(0) as f64;
    let most_asked = outcome.did.traffic.iter().map(|node| node.answers).max().unwrap_or(0) as f64;
    Metric::ALL.map(|metric| match metric {
        Metric::Offered => offered as f64 / seconds,
        Metric::Answered => in_time as f64 / seconds,
        Metric::InTime => 100.0 * prompt as f64 / (offered as f64).max(1.0),
        Metric::Unanswered => (offered - answered) as f64,
        Metric::Messages => each(total(Traffic::messages)),
        Metric::Bytes => each(bytes),
        Metric::Syncs => each(total(|node| node.syncs)),
        Metric::Written => each(total(|node| node.written)),
        Metric::Busiest => 100.0 * busiest / bytes.max(1.0),
        Metric::Processor => busy.map_or(f64::NAN, |busy| each(busy as f64) / 1_000.0),
        Metric::Fast => outcome.did.fast.map_or(f64::NAN, |(fast, all)| 100.0 * fast as f64 / all as f64),
        Metric::Gap => gap(outcome) as f64 / MILLISECOND as f64,
        Metric::Leaderless => outcome.did.leaderless.map_or(f64::NAN, |time| time as f64 / MILLISECOND as f64),
        Metric::Conflicts => 100.0 * conflicts::count(all) as f64 / (all.len() as f64).max(1.0),
        Metric::MostAsked => 100.0 * most_asked / total(|node| node.answers).max(1.0),
    })
}
