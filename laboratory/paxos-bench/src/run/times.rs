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
pub struct Times(Arc<Histogram<u32>>);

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
        Self(Arc::new(histogram))
    }
}

impl Deref for Times {
    type Target = Histogram<u32>;

    fn deref(&self) -> &Histogram<u32> {
        &self.0
    }
}

impl Serialize for Times {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut bytes = Vec::new();
        let result = V2DeflateSerializer::new().serialize(&*self.0, &mut bytes);
        result.map_err(|error| S::Error::custom(format!("{error:?}")))?;
        STANDARD.encode(bytes).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Times {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = STANDARD.decode(String::deserialize(deserializer)?).map_err(D::Error::custom)?;
        let result = HistogramDeserializer::new().deserialize(&mut bytes.as_slice());
        result.map(Arc::new).map(Self).map_err(|error| D::Error::custom(format!("{error:?}")))
    }
}
