//! One operation, as its client saw it.

use std::fmt;

/// An operation of a client on one key, with its answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The client. It calls one operation at a time. After a call without an answer, it makes no further calls.
    pub client: u64,
    /// The key.
    pub key: String,
    /// The operation, and its result if there is one.
    pub action: Action,
    /// The start time in nanoseconds, before the request was sent. All times of a history come from the same clock.
    pub invoke: u64,
    /// How the call ended.
    pub end: End,
}

/// An operation and its result. The result is checked only if the call [returned](End::Returned).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Read the value.
    Get {
        /// The value that was read. `None` if the key had no value.
        result: Option<String>,
    },
    /// Write a value.
    Put {
        /// The new value.
        value: String,
        /// The reported old value.
        before: Before,
    },
    /// Remove the value.
    Delete {
        /// The reported old value.
        before: Before,
    },
    /// Write a value if the key has the expected one.
    CompareAndSwap {
        /// The expected value. `None` if the key must have no value.
        expect: Option<String>,
        /// The new value.
        value: String,
        /// Whether the value was written.
        swapped: bool,
        /// The reported old value.
        before: Before,
    },
    /// Append to the value. A key without a value counts as empty.
    Append {
        /// The appended text.
        suffix: String,
        /// The reported old value.
        before: Before,
    },
}

/// What the answer to a write reports about the old value. Fields that are `None` are not checked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Before {
    /// Whether the key had a value. `None` if the answer does not report this.
    pub existed: Option<bool>,
    /// The old value. `None` if the answer does not report it. `Some(None)` means that the key had no value.
    pub value: Option<Option<String>>,
}

/// How a call ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The answer was received completely at this time.
    Returned(u64),
    /// The call ended at this time. The operation was certainly not executed, and never will be.
    Failed(u64),
    /// The outcome is unknown. The operation may be executed at any time after its start, or never.
    Unknown,
}

impl Call {
    /// The end time, if the call was answered.
    pub(crate) const fn returned(&self) -> Option<u64> {
        match self.end {
            End::Returned(at) => Some(at),
            End::Failed(_) | End::Unknown => None,
        }
    }
}

/// Shown as `client 3 [10..12]: get = "v"`, with the start time and the end time.
impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, action, invoke, end, .. } = self;
        match end {
            End::Returned(at) => write!(f, "client {client} [{invoke}..{at}]: {action}"),
            End::Failed(at) => write!(f, "client {client} [{invoke}..{at}]: {action}, failed"),
            End::Unknown => write!(f, "client {client} [{invoke}..]: {action}, outcome unknown"),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get { result } => write!(f, "get = {}", Shown(result.as_deref())),
            Self::Put { value, before } => write!(f, "put {}{before}", Shown(Some(value))),
            Self::Delete { before } => write!(f, "delete{before}"),
            Self::CompareAndSwap { expect, value, swapped, before } => {
                let done = if *swapped { "swapped" } else { "not swapped" };
                write!(f, "cas {} to {} = {done}{before}", Shown(expect.as_deref()), Shown(Some(value)))
            }
            Self::Append { suffix, before } => write!(f, "append {}{before}", Shown(Some(suffix))),
        }
    }
}

impl fmt::Display for Before {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.value, self.existed) {
            (Some(value), _) => write!(f, ", was {}", Shown(value.as_deref())),
            (None, Some(true)) => f.write_str(", existed"),
            (None, Some(false)) => f.write_str(", was absent"),
            (None, None) => Ok(()),
        }
    }
}

/// Prints a value. Of a long value, it prints only the last characters, because values with appended text differ there.
pub(crate) struct Shown<'a>(pub(crate) Option<&'a str>);

impl fmt::Display for Shown<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            None => f.write_str("absent"),
            Some(value) => match value.char_indices().nth_back(SHOWN).filter(|_| value.chars().count() > SHOWN) {
                None => write!(f, "{value:?}"),
                Some((start, first)) => write!(f, "…{:?}", &value[start + first.len_utf8()..]),
            },
        }
    }
}

/// A number followed by its noun, such as `1 key` or `2 keys`.
pub(crate) fn counted(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The maximum number of characters of a value that are shown.
const SHOWN: usize = 48;
