//! Random histories of one key. The clients are correct, but the store can give wrong answers.

use paxos_judge::{Action, Before, Call, End, Kind};

use crate::call;

/// How the histories are made. The chances are in percent.
#[derive(Clone, Copy)]
pub(crate) struct Load<'a> {
    pub(crate) calls: u64,
    /// A call begins less than this time before it takes effect, and returns less than this time after it. From one
    /// effect to the next, the time is 4.
    pub(crate) width: u64,
    /// The kinds of operations. Each call has one of them, with the same chance.
    pub(crate) kinds: &'a [Kind],
    /// The written values. If there are none, all writes have different values.
    pub(crate) values: &'a [&'a str],
    /// The chance that the outcome of a call is unknown.
    pub(crate) unknown: u64,
    /// The chance that an answer is wrong.
    pub(crate) lies: u64,
    /// The chances that the answer to a write reports whether there was an old value, and that it reports this value.
    pub(crate) reports: [u64; 2],
}

impl Load<'_> {
    /// Each call takes effect at one moment of its interval, and has its own client.
    pub(crate) fn history(&self, rng: &mut Rng) -> Vec<Call> {
        let (mut state, mut calls) = (None, Vec::new());
        for client in 0..self.calls {
            let text = |rng: &mut Rng| match self.values {
                [] => format!("{client}."),
                values => values[rng.below(values.len() as u64) as usize].to_owned(),
            };
            let maybe = |rng: &mut Rng| Some(text(rng)).filter(|_| rng.below(5) != 0);
            let found = if rng.below(100) < self.lies { maybe(rng) } else { state.clone() };
            let [existed, value] = self.reports.map(|chance| rng.below(100) < chance);
            let before = Before { existed: existed.then_some(found.is_some()), value: value.then(|| found.clone()) };
            let action = match self.kinds[rng.below(self.kinds.len() as u64) as usize] {
                Kind::Get => Action::Get { result: found },
                Kind::Put => Action::Put { value: text(rng), before },
                Kind::Delete => Action::Delete { before },
                Kind::Append => Action::Append { suffix: text(rng), before },
                Kind::CompareAndSwap => {
                    let expect = if rng.below(2) == 0 { found.clone() } else { maybe(rng) };
                    let swapped = expect == found;
                    Action::CompareAndSwap { expect, value: text(rng), swapped, before }
                }
            };
            let now = self.width + 4 * client;
            let [invoke, returns] = [now - rng.below(self.width), now + rng.below(self.width)];
            let end = match (rng.below(20), rng.below(100) < self.unknown) {
                (0, _) => End::Failed(returns),
                (_, true) => End::Unknown,
                (_, false) => End::Returned(returns),
            };
            let call = call(client, invoke, end, action);
            // A call of unknown outcome may not have happened. A call with a wrong answer has the same effect as with
            // the right one.
            if matches!(end, End::Returned(_)) || end == End::Unknown && rng.below(2) == 0 {
                let effect = Call { end: End::Unknown, ..call.clone() };
                state = applied(&effect, state.as_deref()).expect("a call of unknown outcome fits every value");
            }
            calls.push(call);
        }
        calls
    }
}

/// The value after a call, or `None` if its answer does not fit the value before it. This function is independent of
/// the judge.
pub(crate) fn applied(call: &Call, value: Option<&str>) -> Option<Option<String>> {
    let judged = matches!(call.end, End::Returned(_));
    let before = match &call.action {
        Action::Get { .. } => &Before::default(),
        Action::Put { before, .. }
        | Action::Delete { before }
        | Action::CompareAndSwap { before, .. }
        | Action::Append { before, .. } => before,
    };
    let wrong_value = matches!(&before.value, Some(said) if said.as_deref() != value);
    let wrong_existence = matches!(before.existed, Some(said) if said != value.is_some());
    if judged && (wrong_value || wrong_existence) {
        return None;
    }
    match &call.action {
        Action::Get { result } if judged && result.as_deref() != value => None,
        Action::Get { .. } => Some(value.map(String::from)),
        Action::Put { value, .. } => Some(Some(value.clone())),
        Action::Delete { .. } => Some(None),
        Action::Append { suffix, .. } => Some(Some(format!("{}{suffix}", value.unwrap_or("")))),
        Action::CompareAndSwap { expect, swapped, value: new, .. } => {
            let equal = expect.as_deref() == value;
            if judged && equal != *swapped {
                return None;
            }
            Some(if equal { Some(new.clone()) } else { value.map(String::from) })
        }
    }
}

/// A random number generator. The same seed gives the same numbers.
pub(crate) struct Rng(pub(crate) u64);

impl Rng {
    pub(crate) fn below(&mut self, most: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % most
    }
}
