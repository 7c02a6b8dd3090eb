//! How a call of gRPC ends.

use http::{HeaderMap, HeaderName, HeaderValue};
use paxos_coordination::{Error, Restore};

macro_rules! codes {
    ($($name:ident $(= $make:ident)?,)+) => {
        /// The codes of gRPC, in the order of their numbers.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Code { $($name),+ }

        impl Code {
            pub(crate) const ALL: &[Self] = &[$(Self::$name),+];
        }

        impl Status {
            $($(pub(crate) fn $make(message: impl Into<String>) -> Self { Self::new(Code::$name, message) })?)+
        }
    };
}

codes! {
    Ok,
    Canceled = cancelled,
    Unknown = unknown,
    InvalidArgument = invalid_argument,
    DeadlineExceeded = deadline_exceeded,
    NotFound = not_found,
    AlreadyExists,
    PermissionDenied,
    ResourceExhausted = resource_exhausted,
    FailedPrecondition = failed_precondition,
    Aborted,
    OutOfRange,
    Unimplemented = unimplemented,
    Internal = internal,
    Unavailable = unavailable,
}

impl Code {
    pub(crate) fn from_i32(number: i32) -> Self {
        Self::ALL.get(number as usize).copied().unwrap_or(Self::Unknown)
    }
}

/// A code, a text for the user, and the cause if this program acts on it.
#[derive(Clone, Debug)]
pub(crate) struct Status(Code, String, Option<Cause>);

/// Why a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    Refused(Error),
    /// A backup is being loaded.
    Restoring,
    Stopped,
    /// The connection has used up its share of the memory for calls.
    CallMemory,
    /// The same for watches.
    Watches,
    /// The node sends too many backups.
    Backups,
}

impl From<Cause> for Status {
    fn from(cause: Cause) -> Self {
        let (code, message) = match cause {
            Cause::Refused(error) => (Code::from_i32(error.code()), error.to_string()),
            Cause::Restoring => (Code::Unavailable, Restore::LOADING.into()),
            Cause::Stopped => (Code::Unavailable, "etcdserver: server stopped".into()),
            Cause::CallMemory | Cause::Watches | Cause::Backups => {
                (Code::ResourceExhausted, Error::TooManyRequests.to_string())
            }
        };
        Self(code, message, Some(cause))
    }
}

impl Status {
    pub(crate) const OK: Self = Self(Code::Ok, String::new(), None);

    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self(code, message.into(), None)
    }

    pub(crate) const fn code(&self) -> Code {
        self.0
    }

    pub(crate) fn message(&self) -> &str {
        &self.1
    }

    /// Whether this is the status for `error`.
    pub(crate) fn is(&self, error: Error) -> bool {
        self.has(Cause::Refused(error))
    }

    pub(crate) const fn cause(&self) -> Option<Cause> {
        self.2
    }

    /// The same code and text, with this cause.
    pub(crate) fn because(self, cause: Cause) -> Self {
        Self(self.0, self.1, Some(cause))
    }

    pub(crate) fn has(&self, cause: Cause) -> bool {
        self.2 == Some(cause)
    }

    /// The last headers of a response.
    pub(crate) fn trailers(&self) -> HeaderMap {
        let mut trailers = HeaderMap::new();
        let code = if self.0 == Code::Ok { const { HeaderValue::from_static("0") } } else { (self.0 as u16).into() };
        trailers.insert(const { HeaderName::from_static("grpc-status") }, code);
        if self.0 == Code::Unimplemented {
            trailers.insert("grpc-accept-encoding", const { HeaderValue::from_static("gzip") });
        }
        if !self.1.is_empty() {
            let escaped = self.1.bytes().map(|byte| match byte {
                b' '..=b'~' if byte != b'%' => char::from(byte).to_string(),
                _ => format!("%{byte:02X}"),
            });
            trailers.insert(
                "grpc-message",
                escaped.collect::<String>().try_into().expect("the escaped message is printable ASCII"),
            );
        }
        trailers
    }
}

impl From<h2::Error> for Status {
    fn from(_: h2::Error) -> Self {
        Self::cancelled("the client cancelled the call or disconnected")
    }
}
