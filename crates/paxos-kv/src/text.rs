//! Requests as text, for scripts. The text contains the whole request, so parsing it gives the same request again.
//!
//! ```text
//! campaign                          also `snapshot` and `transfer n2`
//! 7 open 99                         `7` is the token of a client request
//! 7 status                          also `inspect`, `recovery` and `transfer n2`
//! 7 members 1: n1 n2 n4, window 64  a change of members; `7 members` asks for them
//! 7 do 1.0.0 put colour blue        session 1, operation 0, no acknowledged operations
//! 7 do 1.1.0 cas colour blue green  also `append KEY BYTES`, `delete KEY`, `get KEY` and `range START END LIMIT`
//! 7 do 1.2.0 custom BYTES           a command for a state machine of your own
//! 7 read get colour                 `stale` instead of `read` allows an old answer; also `ask BYTES`
//! ```
//!
//! A key or a value is one word. A byte that is not visible ASCII is written as `%` and two hexadecimal digits, as in a
//! URL. This also applies to `%` itself. An empty key or value is written as a single `%`. A `-` means that there is no
//! expected value, or no end of the range. So a value that consists of one dash is written as `%2d`.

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
            Ask::Read(query) => write!(f, "{token} read {}", query_words(query)),
            Ask::ReadStale(query) => write!(f, "{token} stale {}", query_words(query)),
            Ask::Execute(Command::Open { nonce }) => write!(f, "{token} open {nonce}"),
            Ask::Execute(Command::Do { session, sequence, acknowledged, operation }) => {
                write!(f, "{token} do {}.{sequence}.{acknowledged} ", session.0)?;
                match operation {
                    Operation::Read(query) => f.write_str(&query_words(query)),
                    Operation::Put { key, value } => write!(f, "put {} {}", word(key), word(value)),
                    Operation::Delete { key } => write!(f, "delete {}", word(key)),
                    Operation::CompareAndSwap { key, expected, value } => {
                        write!(f, "cas {} {} {}", word(key), optional_word(expected.as_ref()), word(value))
                    }
                    Operation::Append { key, suffix } => write!(f, "append {} {}", word(key), word(suffix)),
                    Operation::Custom { command } => write!(f, "custom {}", word(command)),
                }
            }
        }
    }
}

impl FromStr for Request {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let wrong = || {
            format!("invalid request {text:?}: expected a request such as `7 do 1.0.0 put colour blue` or `campaign`")
        };
        Ok(match *words.as_slice() {
            ["campaign"] => Self::Campaign,
            ["snapshot"] => Self::Snapshot,
            ["transfer", id] => Self::Transfer(node(id).ok_or_else(wrong)?),
            [token, ref what @ ..] => {
                let ask = ask(what).ok_or_else(wrong)?;
                Self::Client { token: token.parse().map_err(|_| wrong())?, ask }
            }
            [] => return Err(wrong()),
        })
    }
}

fn node(word: &str) -> Option<NodeId> {
    NodeId::try_from(word.strip_prefix('n')?.parse::<u8>().ok()?).ok()
}

fn ask(words: &[&str]) -> Option<Ask> {
    Some(match words {
        ["status"] => Ask::Status,
        ["inspect"] => Ask::Inspect,
        ["recovery"] => Ask::Recovery,
        ["progress"] => Ask::Progress,
        ["founding"] => Ask::Founding,
        ["members"] => Ask::Members,
        ["members", ..] => Ask::Change(Box::new(words.join(" ").parse().ok()?)),
        ["transfer", id] => Ask::Transfer(node(id)?),
        ["read", what @ ..] => Ask::Read(query(what)?),
        ["stale", what @ ..] => Ask::ReadStale(query(what)?),
        ["open", nonce] => Ask::Execute(Command::Open { nonce: nonce.parse().ok()? }),
        ["do", numbers, what @ ..] => {
            let numbers: Vec<u64> = numbers.split('.').map(|number| number.parse().ok()).collect::<Option<_>>()?;
            let [session, sequence, acknowledged] = *numbers.as_slice() else { return None };
            let operation = operation(what)?;
            Ask::Execute(Command::Do { session: SessionId(session), sequence, acknowledged, operation })
        }
        _ => return None,
    })
}

fn operation(words: &[&str]) -> Option<Operation> {
    Some(match *words {
        ["put", key, value] => Operation::Put { key: bytes(key)?, value: bytes(value)? },
        ["delete", key] => Operation::Delete { key: bytes(key)? },
        ["cas", key, expected, value] => {
            Operation::CompareAndSwap { key: bytes(key)?, expected: optional_bytes(expected)?, value: bytes(value)? }
        }
        ["append", key, suffix] => Operation::Append { key: bytes(key)?, suffix: bytes(suffix)? },
        ["custom", command] => Operation::Custom { command: bytes(command)? },
        _ => Operation::Read(query(words)?),
    })
}

fn query(words: &[&str]) -> Option<Query> {
    Some(match *words {
        ["get", key] => Query::Get { key: bytes(key)? },
        ["range", start, end, limit] => {
            Query::Range { start: bytes(start)?, end: optional_bytes(end)?, limit: limit.parse().ok()? }
        }
        ["ask", query] => Query::Custom { query: bytes(query)? },
        _ => return None,
    })
}

fn query_words(query: &Query) -> String {
    match query {
        Query::Get { key } => format!("get {}", word(key)),
        Query::Range { start, end, limit } => format!("range {} {} {limit}", word(start), optional_word(end.as_ref())),
        Query::Custom { query } => format!("ask {}", word(query)),
    }
}

/// Bytes as one word.
fn word(bytes: &Bytes) -> String {
    match bytes.as_slice() {
        b"" => "%".into(),
        b"-" => "%2d".into(),
        bytes => {
            let mut word = String::new();
            bytes.iter().for_each(|byte| match byte {
                b'!'..=b'~' if *byte != b'%' => word.push(char::from(*byte)),
                _ => word += &format!("%{byte:02x}"),
            });
            word
        }
    }
}

/// Optional bytes as one word. It is `-` if there are none.
fn optional_word(bytes: Option<&Bytes>) -> String {
    bytes.map_or_else(|| "-".into(), word)
}

fn optional_bytes(word: &str) -> Option<Option<Bytes>> {
    if word == "-" { Some(None) } else { bytes(word).map(Some) }
}

fn bytes(word: &str) -> Option<Bytes> {
    if word == "%" {
        return Some(Bytes::default());
    }
    let (mut bytes, mut rest) = (Vec::new(), word.as_bytes());
    while let [first, others @ ..] = rest {
        rest = others;
        if *first == b'%' {
            let (digits, others) = rest.split_at_checked(2)?;
            let digits = core::str::from_utf8(digits).ok()?;
            bytes.push(u8::from_str_radix(digits, 16).ok()?);
            rest = others;
        } else {
            bytes.push(*first);
        }
    }
    Some(bytes.into())
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn requests_can_be_parsed_from_their_text() {
        let byte = |byte: u8| Bytes::from(&[byte][..]);
        let mut words: Vec<Bytes> = (0..=255).map(byte).collect();
        words.extend([Bytes::default(), b"two words"[..].into(), b"50%"[..].into(), "größer".as_bytes().into()]);
        for key in words {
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
                check(&Request::Client { token: u64::MAX, ask: Ask::Execute(command) });
            }
            check(&Request::Client { token: 0, ask: Ask::Read(Query::Get { key: key.clone() }) });
            let range = Query::Range { start: Bytes::default(), end: Some(key), limit: u32::MAX };
            check(&Request::Client { token: 1, ask: Ask::ReadStale(range) });
        }
        check(&Request::Client { token: 7, ask: Ask::Execute(Command::Open { nonce: 99 }) });
        for ask in [Ask::Status, Ask::Inspect, Ask::Recovery, Ask::Progress, Ask::Transfer(NodeId(2))] {
            check(&Request::Client { token: 7, ask });
        }
        check(&Request::Campaign);
        check(&Request::Snapshot);
        check(&Request::Transfer(NodeId(2)));
    }

    fn check(request: &Request) {
        assert_eq!(request.to_string().parse().as_ref(), Ok(request), "{request}");
    }

    #[test]
    fn an_invalid_request_is_refused() {
        let operations = ["7 do 1.0 put k v", "7 do 1.0.0 put k", "7 read get %4", "7 read get %zz"];
        for wrong in ["", "7", "x status", "transfer 2"].into_iter().chain(operations) {
            assert!(wrong.parse::<Request>().is_err(), "{wrong:?}");
        }
    }
}
