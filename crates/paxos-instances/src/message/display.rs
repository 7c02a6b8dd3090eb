//! Formats messages and records as text for scripts, traces and diagrams.

use core::fmt;

use super::{Message, Record};

/// Formats a message as in `s3 Prepare b1.1`, `s3 Accept b1.1 a` or `Learned to s4`.
impl<V: fmt::Display> fmt::Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instance(slot, message) => write!(f, "{slot} {message}"),
            Self::Ask { question: query, .. } => write!(f, "Ask {query}"),
            Self::Heard { question: query, upto, .. } => write!(f, "Heard {query} to {upto}"),
            Self::Learned { upto } => write!(f, "Learned to {upto}"),
            Self::Fetch { from: first_slot, partial: None } => write!(f, "Fetch from {first_slot}"),
            // A byte count of 0 means that the slot refers to a value instead of a snapshot.
            Self::Fetch { from: first_slot, partial: Some((slot, 0)) } => {
                write!(f, "Fetch from {first_slot}, has the value of {slot}")
            }
            Self::Fetch { from: first_slot, partial: Some((upto, bytes)) } => {
                write!(f, "Fetch from {first_slot}, has {bytes} bytes of the snapshot to {upto}")
            }
            Self::Snapshot(part) => write!(f, "Snapshot {part}"),
        }
    }
}

/// Formats a record as in `Chosen to s4` or `Learned s3 a`.
impl<V: fmt::Display> fmt::Display for Record<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instance(slot, record) => write!(f, "{slot} {record}"),
            Self::Chosen(upto) => write!(f, "Chosen to {upto}"),
            Self::Learned(slot, value) => write!(f, "Learned {slot} {value}"),
            Self::Snapshot(part) => write!(f, "Snapshot {part}"),
            Self::Incarnation(incarnation) => write!(f, "Life {incarnation}"), // the name in recorded runs
        }
    }
}
