//! A floating-point number that can be used in replicated state.

use std::{
    cmp::Ordering,
    fmt,
    hash::{Hash, Hasher},
};

use serde::{Deserialize, Serialize, Serializer};

/// An `f64` that implements `Eq`, `Ord` and `Hash`, as a [`StateMachine`](crate::StateMachine) requires.
///
/// Values are ordered by [`f64::total_cmp`], so −0.0 is less than 0.0. Different CPUs produce different NaNs, so all
/// NaNs count as a single value, which is greater than any other and is always serialised with the same bits.
///
/// `+`, `-`, `*`, `/` and `sqrt` give the same result on every node, but functions such as `sin`, `exp` and `powi` can
/// differ. Call those in the client and put the result in the command.
///
/// ```
/// use paxos_server::Float;
///
/// let mut price = Float(2.5);
/// price.0 *= 2.0;
/// assert!(Float(4.0) < price);
/// assert_eq!(Float(f64::NAN), Float(-f64::NAN));
/// ```
#[derive(Clone, Copy, Debug, Default, Deserialize)]
#[serde(transparent)]
pub struct Float(pub f64);

/// The bits of a positive quiet NaN: all exponent bits and the highest mantissa bit are set.
const CANONICAL_NAN_BITS: u64 = 0x7ff8_0000_0000_0000;

impl Float {
    /// Returns the number, with any NaN replaced by the same positive quiet NaN.
    const fn canonical(self) -> f64 {
        if self.0.is_nan() { f64::from_bits(CANONICAL_NAN_BITS) } else { self.0 }
    }
}

impl Ord for Float {
    fn cmp(&self, other: &Self) -> Ordering {
        self.canonical().total_cmp(&other.canonical())
    }
}

impl PartialOrd for Float {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Float {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Float {}

impl Hash for Float {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self(_) = self;
        self.canonical().to_bits().hash(state);
    }
}

impl Serialize for Float {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_f64(self.canonical())
    }
}

impl fmt::Display for Float {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
