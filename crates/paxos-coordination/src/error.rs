//! The errors that a request can fail with. Clients recognise errors by their messages, so these match etcd's.

use core::fmt;

/// Declares [`Error`] and a table of each variant's gRPC status code and message.
macro_rules! errors {
    ($($name:ident = $code:ident $text:literal,)+) => {
        /// The reason why a request failed. After [`TimedOut`](Self::TimedOut), a write may still be executed. After
        /// any other error, it never will be.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Error { $(#[doc = $text] $name),+ }

        const ERROR_TABLE: &[ErrorInfo] = &[$(ErrorInfo { error: Error::$name, code: $code, message: $text }),+];
    };
}

/// An error with its gRPC status code and its message.
struct ErrorInfo {
    error: Error,
    code: i32,
    message: &'static str,
}

// The log identifies an error by its position in this list, so add new errors at the end.
errors! {
    EmptyKey = INVALID_ARGUMENT "key is not provided",
    KeyNotFound = INVALID_ARGUMENT "key not found",
    ValueProvided = INVALID_ARGUMENT "value is provided",
    LeaseProvided = INVALID_ARGUMENT "lease is provided",
    TooManyOperations = INVALID_ARGUMENT "too many operations in txn request",
    DuplicateKey = INVALID_ARGUMENT "duplicate key given in txn request",
    TooLarge = INVALID_ARGUMENT "request is too large",
    Unreadable = INVALID_ARGUMENT "unknown request",
    Compacted = OUT_OF_RANGE "mvcc: required revision has been compacted",
    FutureRevision = OUT_OF_RANGE "mvcc: required revision is a future revision",
    TtlTooLarge = OUT_OF_RANGE "too large lease TTL",
    LeaseNotFound = NOT_FOUND "requested lease not found",
    LeaseExists = FAILED_PRECONDITION "lease already exists",
    NotEmpty = FAILED_PRECONDITION "the store has been written to",
    NoSpace = RESOURCE_EXHAUSTED "mvcc: database space exceeded",
    TooManyRequests = RESOURCE_EXHAUSTED "too many requests",
    NoLeader = UNAVAILABLE "no leader",
    TimedOut = UNAVAILABLE "request timed out",
}

impl Error {
    /// Returns the gRPC status code.
    #[must_use]
    pub const fn code(self) -> i32 {
        ERROR_TABLE[self as usize].code
    }

    /// Returns the error at this position in the enum, counting from 0.
    pub(crate) fn from_position(position: u8) -> Option<Self> {
        ERROR_TABLE.get(usize::from(position)).map(|info| info.error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "etcdserver: {}", ERROR_TABLE[*self as usize].message)
    }
}

impl core::error::Error for Error {}

// The gRPC status codes.
const INVALID_ARGUMENT: i32 = 3;
const NOT_FOUND: i32 = 5;
const RESOURCE_EXHAUSTED: i32 = 8;
const FAILED_PRECONDITION: i32 = 9;
const OUT_OF_RANGE: i32 = 11;
const UNAVAILABLE: i32 = 14;
