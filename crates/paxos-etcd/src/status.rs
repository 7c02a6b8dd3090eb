//! The status with which a gRPC call ends, and its encoding as HTTP/2 trailers.

use http::{HeaderMap, HeaderName, HeaderValue};
use paxos_coordination::{Error, Restore};
use paxos_server::readiness::Obstacle;

/// Defines [`Code`]. A variant that is followed by `= name` also gets a [`Status`] constructor with that name.
macro_rules! codes {
    ($($name:ident $(= $constructor:ident)?,)+) => {
        /// The gRPC status codes up to `Unavailable`, in numerical order.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Code { $($name),+ }

        impl Code {
            pub(crate) const ALL: &[Self] = &[$(Self::$name),+];
        }

        impl Status {
            $($(pub(crate) fn $constructor(message: impl Into<String>) -> Self { Self::new(Code::$name, message) })?)+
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
    /// Returns the code with this number, or `Unknown` if there is none.
    pub(crate) fn from_i32(number: i32) -> Self {
        Self::ALL.get(number as usize).copied().unwrap_or(Self::Unknown)
    }
}

/// The result of a gRPC call.
#[derive(Clone, Debug)]
pub(crate) struct Status {
    code: Code,
    /// The text that the user sees.
    message: String,
    /// Set if the server itself needs to tell this failure from others. It isn't sent to the client.
    cause: Option<Cause>,
}

/// Why a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The request failed with one of the coordination service's errors.
    Rejected(Error),
    /// A backup is being loaded.
    Restoring,
    /// The node's state has diverged, and no quorum shares it.
    Diverged,
    /// The node is stopping or has stopped.
    Stopped,
    /// The connection has used up its share of the memory for calls.
    MemoryLimit,
    /// The node has no capacity for more watches on this connection.
    WatchLimit,
    /// The node is already sending as many backups as it allows.
    BackupLimit,
}

/// Gives each cause the code and the message that the client sees.
impl From<Cause> for Status {
    fn from(cause: Cause) -> Self {
        let (code, message) = match cause {
            Cause::Rejected(error) => (Code::from_i32(error.code()), error.to_string()),
            Cause::Restoring => (Code::Unavailable, Restore::LOADING.into()),
            Cause::Diverged => (Code::Unavailable, format!("etcdserver: the node {}", Obstacle::Diverged)),
            Cause::Stopped => (Code::Unavailable, "etcdserver: server stopped".into()),
            Cause::MemoryLimit | Cause::WatchLimit | Cause::BackupLimit => {
                (Code::ResourceExhausted, Error::TooManyRequests.to_string())
            }
        };
        Self { code, message, cause: Some(cause) }
    }
}

impl Status {
    pub(crate) const OK: Self = Self { code: Code::Ok, message: String::new(), cause: None };

    pub(crate) fn new(code: Code, message: impl Into<String>) -> Self {
        Self { code, message: message.into(), cause: None }
    }

    pub(crate) const fn code(&self) -> Code {
        self.code
    }

    pub(crate) fn message(&self) -> &str {
        &self.message
    }

    /// Returns whether this status was caused by `error`.
    pub(crate) fn is_error(&self, error: Error) -> bool {
        self.has_cause(Cause::Rejected(error))
    }

    pub(crate) const fn cause(&self) -> Option<Cause> {
        self.cause
    }

    /// Sets the cause, keeping the code and the message.
    pub(crate) fn with_cause(self, cause: Cause) -> Self {
        Self { cause: Some(cause), ..self }
    }

    pub(crate) fn has_cause(&self, cause: Cause) -> bool {
        self.cause == Some(cause)
    }

    /// Encodes the status as the trailers that end a response.
    pub(crate) fn trailers(&self) -> HeaderMap {
        let mut trailers = HeaderMap::new();
        let code =
            if self.code == Code::Ok { const { HeaderValue::from_static("0") } } else { (self.code as u16).into() };
        trailers.insert(const { HeaderName::from_static("grpc-status") }, code);
        // The call may have failed because of its compression, so tell the client which one is supported.
        if self.code == Code::Unimplemented {
            trailers.insert("grpc-accept-encoding", const { HeaderValue::from_static("gzip") });
        }

        // gRPC percent-encodes the message.
        if !self.message.is_empty() {
            let escaped = self.message.bytes().map(|byte| match byte {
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

/// Treats any HTTP/2 error as a cancellation by the client.
impl From<h2::Error> for Status {
    fn from(_: h2::Error) -> Self {
        Self::cancelled("the client cancelled the call or disconnected")
    }
}
