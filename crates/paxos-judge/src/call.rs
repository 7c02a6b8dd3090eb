//! The entries of a *history*, the record of all client operations that the linearizability checker examines. Each
//! [`Call`] describes one operation as its client saw it.

use std::fmt;

/// A client's operation on a single key, together with its timing and response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The ID of the client. A client runs one operation at a time, and must stop after a call whose outcome is
    /// unknown.
    pub client: u64,
    /// The key that the operation reads or writes.
    pub key: String,
    /// The operation, and its result if there is one.
    pub action: Action,
    /// The start time in nanoseconds, taken before the request was sent. All times in a history must come from the same
    /// clock.
    pub invoke: u64,
    /// How the call ended.
    pub end: End,
}

/// An operation and its result. The result is checked only if the call [returned](End::Returned).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Reads the key's value.
    Get {
        /// The value that was read, or `None` if the key was absent.
        result: Option<String>,
    },
    /// Sets the key's value.
    Put {
        /// The new value.
        value: String,
        /// What the response reported about the previous value.
        before: Before,
    },
    /// Removes the key.
    Delete {
        /// What the response reported about the previous value.
        before: Before,
    },
    /// Sets the key's value only if its current value is the expected one.
    CompareAndSwap {
        /// The expected value, or `None` if the key must be absent.
        expect: Option<String>,
        /// The new value.
        value: String,
        /// Whether the value was written.
        swapped: bool,
        /// What the response reported about the previous value.
        before: Before,
    },
    /// Appends to the key's value. An absent key is treated as empty.
    Append {
        /// The text to append.
        suffix: String,
        /// What the response reported about the previous value.
        before: Before,
    },
}

/// What the response to a write reported about the key's previous value. Fields that are `None` are not checked.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Before {
    /// Whether the key existed, or `None` if the response doesn't say.
    pub existed: Option<bool>,
    /// The previous value, or `None` if the response doesn't include it. `Some(None)` means that the key was absent.
    pub value: Option<Option<String>>,
}

/// The outcome of a call and the time at which it ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    /// The client had received the complete response at this time.
    Returned(u64),
    /// The call failed at this time. The operation was definitely not executed, and never will be.
    Failed(u64),
    /// The outcome is unknown. The operation may take effect at any time after its start, or never.
    Unknown,
}

impl Call {
    /// The time at which the call returned, or `None` if it failed or its outcome is unknown.
    pub(crate) const fn return_time(&self) -> Option<u64> {
        match self.end {
            End::Returned(time) => Some(time),
            End::Failed(_) | End::Unknown => None,
        }
    }
}

/// Formats the call as `client 3 [10..12]: get = "v"`, with its start and end times in brackets.
impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { client, action, invoke, end, .. } = self;
        match end {
            End::Returned(time) => write!(f, "client {client} [{invoke}..{time}]: {action}"),
            End::Failed(time) => write!(f, "client {client} [{invoke}..{time}]: {action}, failed"),
            End::Unknown => write!(f, "client {client} [{invoke}..]: {action}, outcome unknown"),
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Get { result } => write!(f, "get = {}", DisplayValue(result.as_deref())),
            Self::Put { value, before } => write!(f, "put {}{before}", DisplayValue(Some(value))),
            Self::Delete { before } => write!(f, "delete{before}"),
            Self::CompareAndSwap { expect, value, swapped, before } => {
                let outcome = if *swapped { "swapped" } else { "not swapped" };
                write!(
                    f,
                    "cas {} to {} = {outcome}{before}",
                    DisplayValue(expect.as_deref()),
                    DisplayValue(Some(value))
                )
            }
            Self::Append { suffix, before } => write!(f, "append {}{before}", DisplayValue(Some(suffix))),
        }
    }
}

/// Formats the information as a suffix for the operation, such as `, was "a"`. Writes nothing if there is none.
impl fmt::Display for Before {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.value, self.existed) {
            (Some(value), _) => write!(f, ", was {}", DisplayValue(value.as_deref())),
            (None, Some(true)) => f.write_str(", existed"),
            (None, Some(false)) => f.write_str(", was absent"),
            (None, None) => Ok(()),
        }
    }
}

/// Displays a value in quotes, or `absent` for `None`. A long value is truncated to its last characters, because that
/// is where values built by appends differ.
pub(crate) struct DisplayValue<'a>(pub(crate) Option<&'a str>);

impl fmt::Display for DisplayValue<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(value) = self.0 else { return f.write_str("absent") };

        // Only a value that is too long has a character this far from its end.
        match value.char_indices().nth_back(MAX_DISPLAYED_CHARS) {
            None => write!(f, "{value:?}"),
            Some((offset, last_omitted)) => write!(f, "…{:?}", &value[offset + last_omitted.len_utf8()..]),
        }
    }
}

/// Formats a count with the singular or plural form of `noun`, such as `1 key` or `2 keys`.
pub(crate) fn pluralise(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The number of characters to which [`DisplayValue`] truncates a value.
const MAX_DISPLAYED_CHARS: usize = 48;
