//! Parses and formats requests to a key-value store node in script syntax.

use std::{borrow::Borrow, fmt, str::FromStr};

use paxos_kv::{Ask, Command, Operation, Query, Request, SessionId};

/// A request to a key-value store node. Scripts can contain these requests:
///
/// ```text
/// campaign
/// TOKEN open
/// TOKEN append KEY SUFFIX as SESSION.SEQUENCE
/// TOKEN get KEY
/// ```
///
/// `TOKEN` identifies the request, and `SESSION.SEQUENCE` identifies the operation, so it stays the same when a client
/// retries. All other requests are displayed in the service's own format and can't be parsed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ScriptRequest(pub Request);

impl From<Request> for ScriptRequest {
    fn from(request: Request) -> Self {
        Self(request)
    }
}

impl From<ScriptRequest> for Request {
    fn from(ScriptRequest(request): ScriptRequest) -> Self {
        request
    }
}

impl Borrow<Request> for ScriptRequest {
    fn borrow(&self) -> &Request {
        &self.0
    }
}

impl fmt::Display for ScriptRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Request::Client { token, ask: Ask::Execute(Command::Open { .. }) } => write!(f, "{token} open"),
            Request::Client { token, ask: Ask::Read(Query::Get { key }) } => write!(f, "{token} get {key}"),
            Request::Client {
                token,
                ask: Ask::Execute(Command::Do { session, sequence, operation: Operation::Append { key, suffix }, .. }),
            } => write!(f, "{token} append {key} {suffix} as {}.{sequence}", session.0),
            other => other.fmt(f),
        }
    }
}

impl FromStr for ScriptRequest {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let parse_number = |word: &str| word.parse::<u64>().map_err(|_| format!("invalid number {word:?}"));
        let client_request = |token: &str, body| Ok(Self(Request::client(parse_number(token)?, body)));

        match words.as_slice() {
            ["campaign"] => Ok(Self(Request::Campaign)),
            [token, "open"] => client_request(token, Ask::Execute(Command::Open { nonce: parse_number(token)? })),
            [token, "get", key] => client_request(token, Ask::Read(Query::Get { key: key.as_bytes().into() })),
            [token, "append", key, suffix, "as", operation_id] => {
                let (session_text, sequence_text) =
                    operation_id.split_once('.').ok_or("expected SESSION.SEQUENCE, such as 1.0")?;
                let session = SessionId(parse_number(session_text)?);
                let sequence = parse_number(sequence_text)?;

                let operation = Operation::Append { key: key.as_bytes().into(), suffix: suffix.as_bytes().into() };
                client_request(token, Ask::Execute(Command::Do { session, sequence, acknowledged: 0, operation }))
            }
            _ => Err(format!(
                "invalid request {text:?}: expected `campaign`, `TOKEN open`, `TOKEN append KEY SUFFIX as \
                 SESSION.SEQUENCE` or `TOKEN get KEY`"
            )),
        }
    }
}
