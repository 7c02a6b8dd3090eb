//! A latency histogram that can be saved with the results.

use std::{ops::Deref, sync::Arc};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use hdrhistogram::{
    Histogram,
    serialization::{Deserializer as HistogramDeserializer, Serializer as _, V2DeflateSerializer},
};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _, ser::Error as _};

use crate::{MICROSECOND, Time};

/// A histogram of durations in microseconds, accurate to three significant digits. It is serialised as Base64 text in
/// HdrHistogram's compressed format. Clones share their memory.
#[derive(Clone, Debug, PartialEq)]
pub struct Times {
    histogram: Arc<Histogram<u32>>,
    /// The value and count of each bucket that isn't empty.
    used_buckets: Arc<[(u64, u32)]>,
    /// The sum of all durations, each taken from the middle of its bucket.
    total: u128,
}

impl Times {
    fn new(histogram: Histogram<u32>) -> Self {
        let used_buckets: Arc<[_]> =
            histogram.iter_recorded().map(|bucket| (bucket.value_iterated_to(), bucket.count_at_value())).collect();
        let totals = used_buckets
            .iter()
            .map(|(value, count)| u128::from(histogram.median_equivalent(*value)) * u128::from(*count));
        Self { total: totals.sum(), histogram: Arc::new(histogram), used_buckets }
    }

    /// Returns the mean of several histograms, or NaN if they are all empty.
    pub(crate) fn pooled_mean<'a>(all_times: impl Iterator<Item = &'a Self> + Clone) -> f64 {
        let total: u128 = all_times.clone().map(|times| times.total).sum();
        let count: u64 = all_times.map(|times| times.len()).sum();
        total as f64 / count as f64
    }

    /// Merges several histograms. A confidence interval does this hundreds of times, and `Histogram::add` would spend
    /// most of its time on empty buckets.
    pub(crate) fn pool<'a>(all_times: impl Iterator<Item = &'a Self>) -> Histogram<u32> {
        let mut pooled = empty_histogram();
        for (value, count) in all_times.flat_map(|times| times.used_buckets.iter()) {
            pooled.record_n(*value, *count).expect("a histogram that grows has room");
        }
        pooled
    }
}

/// Returns an empty histogram that grows to fit any value.
pub(crate) fn empty_histogram() -> Histogram<u32> {
    Histogram::new(3).expect("three digits are possible")
}

impl FromIterator<Time> for Times {
    fn from_iter<T: IntoIterator<Item = Time>>(times: T) -> Self {
        let mut histogram = empty_histogram();
        for time in times {
            histogram.record(time / MICROSECOND).expect("a histogram that grows has room");
        }
        Self::new(histogram)
    }
}

impl Deref for Times {
    type Target = Histogram<u32>;

    fn deref(&self) -> &Histogram<u32> {
        &self.histogram
    }
}

impl Serialize for Times {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut bytes = Vec::new();
        let result = V2DeflateSerializer::new().serialize(&*self.histogram, &mut bytes);
        result.map_err(|error| S::Error::custom(format!("{error:?}")))?;
        STANDARD.encode(bytes).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Times {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = STANDARD.decode(String::deserialize(deserializer)?).map_err(D::Error::custom)?;
        let result = HistogramDeserializer::new().deserialize(&mut bytes.as_slice());
        result.map(Self::new).map_err(|error| D::Error::custom(format!("{error:?}")))
    }
}
