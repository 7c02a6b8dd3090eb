//! Generates random single-key histories in which the clients behave correctly but the store may give incorrect
//! responses. Also provides a reference model of the store and a seeded random number generator.

use paxos_judge::{Action, Before, Call, End, Kind};

use crate::call;

/// The parameters of a random history.
#[derive(Clone, Copy)]
pub(crate) struct HistoryConfig<'a> {
    pub(crate) call_count: u64,
    /// An exclusive bound on the time from a call's start to its effect, and from its effect to its return. Consecutive
    /// calls take effect 4 time units apart, so more jitter means more concurrency.
    pub(crate) jitter: u64,
    /// The kinds of operations, from which each call picks one uniformly.
    pub(crate) kinds: &'a [Kind],
    /// The values to write. If this is empty, every write gets a unique value.
    pub(crate) values: &'a [&'a str],
    /// The probability that a call's outcome is unknown.
    pub(crate) unknown_percent: u64,
    /// The probability that a response is based on a random value instead of the key's real one.
    pub(crate) corrupt_percent: u64,
    /// The probabilities that the response to a write reports whether the key existed, and that it reports the previous
    /// value.
    pub(crate) report_percents: [u64; 2],
}

impl HistoryConfig<'_> {
    /// Generates a history in which each call has its own client and takes effect at one instant within its interval.
    pub(crate) fn generate(&self, rng: &mut Rng) -> Vec<Call> {
        let mut stored_value = None;
        let mut calls = Vec::new();

        for client in 0..self.call_count {
            let pick_value = |rng: &mut Rng| match self.values {
                [] => format!("{client}."),
                values => values[rng.below(values.len() as u64) as usize].to_owned(),
            };
            let pick_value_or_absent = |rng: &mut Rng| {
                let value = pick_value(rng);
                (rng.below(5) != 0).then_some(value)
            };

            // The response is based on this value, which may be deliberately wrong.
            let reported_value =
                if rng.below(100) < self.corrupt_percent { pick_value_or_absent(rng) } else { stored_value.clone() };
            let [reports_existence, reports_value] = self.report_percents.map(|percent| rng.below(100) < percent);
            let before = Before {
                existed: reports_existence.then_some(reported_value.is_some()),
                value: reports_value.then(|| reported_value.clone()),
            };
            let action = match self.kinds[rng.below(self.kinds.len() as u64) as usize] {
                Kind::Get => Action::Get { result: reported_value },
                Kind::Put => Action::Put { value: pick_value(rng), before },
                Kind::Delete => Action::Delete { before },
                Kind::Append => Action::Append { suffix: pick_value(rng), before },
                Kind::CompareAndSwap => {
                    let expect = if rng.below(2) == 0 { reported_value.clone() } else { pick_value_or_absent(rng) };
                    let swapped = expect == reported_value;
                    Action::CompareAndSwap { expect, value: pick_value(rng), swapped, before }
                }
            };

            let effect_time = self.jitter + 4 * client;
            let start_time = effect_time - rng.below(self.jitter);
            let return_time = effect_time + rng.below(self.jitter);
            let has_failed = rng.below(20) == 0; // 5% of the calls fail
            let is_unknown = rng.below(100) < self.unknown_percent;
            let end = if has_failed {
                End::Failed(return_time)
            } else if is_unknown {
                End::Unknown
            } else {
                End::Returned(return_time)
            };
            let call = call(client, start_time, end, action);

            // A call with an unknown outcome may not have happened. An incorrect response doesn't change a call's
            // effect, so apply the call as if it had no response.
            let takes_effect = matches!(end, End::Returned(_)) || (end == End::Unknown && rng.below(2) == 0);
            if takes_effect {
                let call_without_response = Call { end: End::Unknown, ..call.clone() };
                stored_value = apply_call(&call_without_response, stored_value.as_deref())
                    .expect("a call of unknown outcome fits every value");
            }
            calls.push(call);
        }
        calls
    }
}

/// Applies `call` to a reference model of the store that shares no code with the checker. Returns the key's new value,
/// which is `Some(None)` if the key is absent. Returns `None` if the response is inconsistent with the previous
/// `value`.
pub(crate) fn apply_call(call: &Call, value: Option<&str>) -> Option<Option<String>> {
    let has_response = matches!(call.end, End::Returned(_));
    let before = match &call.action {
        Action::Get { .. } => &Before::default(),
        Action::Put { before, .. }
        | Action::Delete { before }
        | Action::CompareAndSwap { before, .. }
        | Action::Append { before, .. } => before,
    };

    let misreports_value = matches!(&before.value, Some(reported) if reported.as_deref() != value);
    let misreports_existence = matches!(before.existed, Some(reported) if reported != value.is_some());
    if has_response && (misreports_value || misreports_existence) {
        return None;
    }

    match &call.action {
        Action::Get { result } if has_response && result.as_deref() != value => None,
        Action::Get { .. } => Some(value.map(String::from)),
        Action::Put { value, .. } => Some(Some(value.clone())),
        Action::Delete { .. } => Some(None),
        Action::Append { suffix, .. } => Some(Some(format!("{}{suffix}", value.unwrap_or("")))),
        Action::CompareAndSwap { expect, swapped, value: new_value, .. } => {
            let matches_expected = expect.as_deref() == value;
            if has_response && matches_expected != *swapped {
                return None;
            }
            Some(if matches_expected { Some(new_value.clone()) } else { value.map(String::from) })
        }
    }
}

/// A deterministic random number generator (SplitMix64), created from a seed.
pub(crate) struct Rng(pub(crate) u64);

impl Rng {
    /// Returns a number in `0..limit`.
    pub(crate) fn below(&mut self, limit: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % limit
    }
}
