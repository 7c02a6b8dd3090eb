//! Formats messages and records as text for scripts, traces and diagrams.

use core::fmt;

use super::{Message, Record};

/// Formats a message as in `s3 Prepare b1.1`, `s3 Accept b1.1 a` or `Learned to s4`.
impl<V: fmt::Display> fmt::Display for Message<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instance(slot, message) => write!(f, "{slot} {message}"),
            Self::Ask { question, .. } => write!(f, "Ask {question}"),
            Self::Heard { question, upto, .. } => write!(f, "Heard {question} to {upto}"),
            Self::Learned { upto } => write!(f, "Learned to {upto}"),
            Self::Fetch { from, partial: None } => write!(f, "Fetch from {from}"),
            Self::Fetch { from, partial: Some((slot, 0)) } => write!(f, "Fetch from {from}, has the value of {slot}"),
            Self::Fetch { from, partial: Some((upto, bytes)) } => {
                write!(f, "Fetch from {from}, has {bytes} bytes of the snapshot to {upto}")
            }
            Self::Snapshot(part) => write!(f, "Snapshot {part}"),
        }
    }
}

impl<V: fmt::Display> fmt::Display for Record<V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Instance(slot, record) => write!(f, "{slot} {record}"),
            Self::Chosen(upto) => write!(f, "Chosen to {upto}"),
            Self::Learned(slot, value) => write!(f, "Learned {slot} {value}"),
            Self::Snapshot(part) => write!(f, "Snapshot {part}"),
            Self::Life(life) => write!(f, "Life {life}"),
        }
    }
}
