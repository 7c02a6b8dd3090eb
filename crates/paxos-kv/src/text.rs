//! The text form of requests, which the scripts of simulated runs use. It is lossless, so parsing a formatted request
//! yields the same request.
//!
//! ```text
//! campaign                          also `snapshot`, `survey BYTES` and `transfer n2`
//! 7 open 99                         `7` is the token of a client request
//! 7 status                          also `inspect`, `recovery` and `transfer n2`
//! 7 members 1: n1 n2 n4, window 64  a membership change; `7 members` queries the membership
//! 7 do 1.0.0 put colour blue        session 1, operation 0, no acknowledged operations
//! 7 do 1.1.0 cas colour blue green  also `append KEY BYTES`, `delete KEY`, `get KEY` and `range START END LIMIT`
//! 7 do 1.2.0 custom BYTES           a command for a custom state machine
//! 7 read get colour                 `stale` instead of `read` allows a stale result; also `ask BYTES`
//! ```
//!
//! Each key or value is a single word. Bytes other than visible ASCII are percent-encoded as in a URL, and so is `%`
//! itself. An empty key or value is written as a lone `%`. A lone `-` stands for no expected value or an unbounded
//! range, so a value that consists of one dash is written as `%2d`.

use alloc::{boxed::Box, format, string::String, vec::Vec};
use core::{fmt, str::FromStr};

use paxos_messages::Bytes;
use paxos_process::NodeId;

use crate::{Ask, Command, Operation, Query, Request, SessionId};

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (token, ask) = match self {
            Self::Campaign => return f.write_str("campaign"),
            Self::Snapshot => return f.write_str("snapshot"),
            Self::Suspend => return f.write_str("suspend"),
            Self::Resume => return f.write_str("resume"),
            Self::Survey(survey) => return write!(f, "survey {}", escape(survey)),
            Self::Transfer(node) => return write!(f, "transfer {node}"),
            Self::Client { token, ask } => (token, ask),
        };

        match ask {
            Ask::Status => write!(f, "{token} status"),
            Ask::Inspect => write!(f, "{token} inspect"),
            Ask::Recovery => write!(f, "{token} recovery"),
            Ask::Progress => write!(f, "{token} progress"),
            Ask::Founding => write!(f, "{token} founding"),
            Ask::Members => write!(f, "{token} members"),
            Ask::Change(members) => write!(f, "{token} {members}"),
            Ask::Transfer(node) => write!(f, "{token} transfer {node}"),
            Ask::Read(query) => write!(f, "{token} read {}", format_query(query)),
            Ask::ReadStale(query) => write!(f, "{token} stale {}", format_query(query)),
            Ask::Execute(Command::Open { nonce }) => write!(f, "{token} open {nonce}"),
            Ask::Execute(Command::Do { session, sequence, acknowledged, operation }) => {
                write!(f, "{token} do {}.{sequence}.{acknowledged} ", session.0)?;
                match operation {
                    Operation::Read(query) => f.write_str(&format_query(query)),
                    Operation::Put { key, value } => write!(f, "put {} {}", escape(key), escape(value)),
                    Operation::Delete { key } => write!(f, "delete {}", escape(key)),
                    Operation::CompareAndSwap { key, expected, value } => {
                        write!(f, "cas {} {} {}", escape(key), escape_optional(expected.as_ref()), escape(value))
                    }
                    Operation::Append { key, suffix } => write!(f, "append {} {}", escape(key), escape(suffix)),
                    Operation::Custom { command } => write!(f, "custom {}", escape(command)),
                }
            }
        }
    }
}

impl FromStr for Request {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let invalid_request_error = || {
            format!("invalid request {text:?}: expected a request such as `7 do 1.0.0 put colour blue` or `campaign`")
        };

        Ok(match *words.as_slice() {
            ["campaign"] => Self::Campaign,
            ["snapshot"] => Self::Snapshot,
            ["suspend"] => Self::Suspend,
            ["resume"] => Self::Resume,
            ["survey", word] => Self::Survey(unescape(word).ok_or_else(invalid_request_error)?),
            ["transfer", id] => Self::Transfer(parse_node(id).ok_or_else(invalid_request_error)?),
            [token, ref rest @ ..] => {
                let ask = parse_client_request(rest).ok_or_else(invalid_request_error)?;
                Self::Client { token: token.parse().map_err(|_| invalid_request_error())?, ask }
            }
            [] => return Err(invalid_request_error()),
        })
    }
}

/// Parses a node ID such as `n2`.
fn parse_node(word: &str) -> Option<NodeId> {
    NodeId::try_from(word.strip_prefix('n')?.parse::<u8>().ok()?).ok()
}

/// Parses the words that follow a client request's token.
fn parse_client_request(words: &[&str]) -> Option<Ask> {
    Some(match words {
        ["status"] => Ask::Status,
        ["inspect"] => Ask::Inspect,
        ["recovery"] => Ask::Recovery,
        ["progress"] => Ask::Progress,
        ["founding"] => Ask::Founding,
        ["members"] => Ask::Members,
        ["members", ..] => Ask::Change(Box::new(words.join(" ").parse().ok()?)),
        ["transfer", id] => Ask::Transfer(parse_node(id)?),
        ["read", rest @ ..] => Ask::Read(parse_query(rest)?),
        ["stale", rest @ ..] => Ask::ReadStale(parse_query(rest)?),
        ["open", nonce] => Ask::Execute(Command::Open { nonce: nonce.parse().ok()? }),
        ["do", numbers, rest @ ..] => {
            let numbers: Vec<u64> = numbers.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
            let [session, sequence, acknowledged] = *numbers.as_slice() else { return None };
            let operation = parse_operation(rest)?;
            Ask::Execute(Command::Do { session: SessionId(session), sequence, acknowledged, operation })
        }
        _ => return None,
    })
}

fn parse_operation(words: &[&str]) -> Option<Operation> {
    Some(match *words {
        ["put", key, value] => Operation::Put { key: unescape(key)?, value: unescape(value)? },
        ["delete", key] => Operation::Delete { key: unescape(key)? },
        ["cas", key, expected, value] => Operation::CompareAndSwap {
            key: unescape(key)?,
            expected: unescape_optional(expected)?,
            value: unescape(value)?,
        },
        ["append", key, suffix] => Operation::Append { key: unescape(key)?, suffix: unescape(suffix)? },
        ["custom", command] => Operation::Custom { command: unescape(command)? },
        _ => Operation::Read(parse_query(words)?),
    })
}

fn parse_query(words: &[&str]) -> Option<Query> {
    Some(match *words {
        ["get", key] => Query::Get { key: unescape(key)? },
        ["range", start, end, limit] => {
            Query::Range { start: unescape(start)?, end: unescape_optional(end)?, limit: limit.parse().ok()? }
        }
        ["ask", query] => Query::Custom { query: unescape(query)? },
        _ => return None,
    })
}

fn format_query(query: &Query) -> String {
    match query {
        Query::Get { key } => format!("get {}", escape(key)),
        Query::Range { start, end, limit } => {
            format!("range {} {} {limit}", escape(start), escape_optional(end.as_ref()))
        }
        Query::Custom { query } => format!("ask {}", escape(query)),
    }
}

/// Encodes bytes as a single word.
fn escape(bytes: &Bytes) -> String {
    match bytes.as_slice() {
        b"" => "%".into(),
        b"-" => "%2d".into(),
        bytes => {
            let mut word = String::new();
            for byte in bytes {
                match byte {
                    b'!'..=b'~' if *byte != b'%' => word.push(char::from(*byte)),
                    _ => word += &format!("%{byte:02x}"),
                }
            }
            word
        }
    }
}

/// Like [`escape`], but encodes `None` as `-`.
fn escape_optional(bytes: Option<&Bytes>) -> String {
    bytes.map_or_else(|| "-".into(), escape)
}

/// Reverses [`escape_optional`]. The outer `None` means that the word is malformed.
fn unescape_optional(word: &str) -> Option<Option<Bytes>> {
    if word == "-" { Some(None) } else { unescape(word).map(Some) }
}

/// Reverses [`escape`]. Returns `None` if the word is malformed.
fn unescape(word: &str) -> Option<Bytes> {
    if word == "%" {
        return Some(Bytes::default());
    }

    let mut bytes = Vec::new();
    let mut rest = word.as_bytes();
    while let [byte, tail @ ..] = rest {
        rest = tail;
        if *byte == b'%' {
            let (digits, tail) = rest.split_at_checked(2)?;
            let digits = core::str::from_utf8(digits).ok()?;
            bytes.push(u8::from_str_radix(digits, 16).ok()?);
            rest = tail;
        } else {
            bytes.push(*byte);
        }
    }
    Some(bytes.into())
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn requests_round_trip_through_text() {
        // Cover every single byte, and some strings that need escaping.
        let mut keys: Vec<Bytes> = (0..=255_u8).map(|byte| Bytes::from(&[byte][..])).collect();
        keys.extend([Bytes::default(), b"two words"[..].into(), b"50%"[..].into(), "größer".as_bytes().into()]);

        for key in keys {
            let value = Bytes::from(&b"v"[..]);
            let operations = [
                Operation::Put { key: key.clone(), value: key.clone() },
                Operation::Delete { key: key.clone() },
                Operation::Append { key: key.clone(), suffix: value.clone() },
                Operation::CompareAndSwap { key: key.clone(), expected: None, value: value.clone() },
                Operation::CompareAndSwap { key: value, expected: Some(key.clone()), value: key.clone() },
                Operation::Read(Query::Range { start: key.clone(), end: None, limit: 7 }),
                Operation::Custom { command: key.clone() },
                Operation::Read(Query::Custom { query: key.clone() }),
            ];
            for (sequence, operation) in (0..).zip(operations) {
                let command = Command::Do { session: SessionId(3), sequence, acknowledged: 1, operation };
                assert_round_trips(&Request::Client { token: u64::MAX, ask: Ask::Execute(command) });
            }

            assert_round_trips(&Request::Client { token: 0, ask: Ask::Read(Query::Get { key: key.clone() }) });
            let range = Query::Range { start: Bytes::default(), end: Some(key), limit: u32::MAX };
            assert_round_trips(&Request::Client { token: 1, ask: Ask::ReadStale(range) });
        }

        assert_round_trips(&Request::Client { token: 7, ask: Ask::Execute(Command::Open { nonce: 99 }) });
        for ask in [Ask::Status, Ask::Inspect, Ask::Recovery, Ask::Progress, Ask::Transfer(NodeId(2))] {
            assert_round_trips(&Request::Client { token: 7, ask });
        }
        assert_round_trips(&Request::Campaign);
        assert_round_trips(&Request::Snapshot);
        assert_round_trips(&Request::Suspend);
        assert_round_trips(&Request::Resume);
        assert_round_trips(&Request::Survey(b"\x01 n1".as_slice().into()));
        assert_round_trips(&Request::Transfer(NodeId(2)));
    }

    fn assert_round_trips(request: &Request) {
        assert_eq!(request.to_string().parse().as_ref(), Ok(request), "{request}");
    }

    #[test]
    fn invalid_requests_are_rejected() {
        let malformed_operations = ["7 do 1.0 put k v", "7 do 1.0.0 put k", "7 read get %4", "7 read get %zz"];
        for text in ["", "7", "x status", "transfer 2"].into_iter().chain(malformed_operations) {
            assert!(text.parse::<Request>().is_err(), "{text:?}");
        }
    }
}
