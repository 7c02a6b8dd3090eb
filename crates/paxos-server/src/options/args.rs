//! Parsers for the command-line arguments that several programs share, and helpers for printing usage errors and
//! suggested commands. The parsers' error messages are meant for the user.

use std::{
    collections::BTreeMap,
    env,
    ffi::OsStr,
    fmt::Display,
    net::{SocketAddr, ToSocketAddrs},
    ops::RangeInclusive,
    process::ExitCode,
    str::FromStr,
    time::Duration,
};

use clap::{
    Arg, Command,
    builder::{PossibleValue, TypedValueParser},
};
use paxos_node::Address;
use paxos_process::NodeId;
#[doc(hidden)]
pub use paxos_text::duration;

pub use super::parsing::parse;
use crate::os::lines::on_stderr;

/// Returns the command that the user types to start this program: `cargo paxos` inside the workspace, and `paxos`
/// otherwise.
#[doc(hidden)]
pub fn called() -> &'static str {
    // Cargo sets this variable to the package name when it runs a program. `paxos-bench` is listed because its tests
    // generate the book's figures, which show the command that produced them.
    match env::var("CARGO_PKG_NAME").as_deref() {
        Ok("paxos-quick" | "paxos-cli" | "paxos-lenses" | "paxos-bench") => "cargo paxos",
        _ => "paxos",
    }
}

/// Quotes a command-line argument if a shell would require it.
#[must_use]
#[doc(hidden)]
pub fn quoted(argument: &str) -> String {
    let safe_punctuation = if cfg!(windows) { "/._-\\:" } else { "/._-" };
    let is_safe =
        argument.chars().all(|character| character.is_ascii_alphanumeric() || safe_punctuation.contains(character));

    if is_safe {
        argument.to_owned()
    } else if cfg!(windows) {
        format!("\"{argument}\"") // cmd.exe doesn't support single quotes
    } else {
        format!("'{}'", argument.replace('\'', r"'\''"))
    }
}

/// Prints a usage error and returns the exit code for invalid arguments.
#[doc(hidden)]
pub fn usage(problem: impl Display) -> ExitCode {
    on_stderr(format_args!("error: {problem}\n\nFor more information, try '--help'."));
    ExitCode::from(USAGE_EXIT_CODE)
}

/// The exit code for invalid arguments.
const USAGE_EXIT_CODE: u8 = 2;

/// Makes `argument` treat an empty environment variable as unset, because service files and scripts often contain such
/// variables. Pass this function to `mut_args` on a [`clap::Command`].
#[doc(hidden)]
pub fn without_empty_variable(argument: Arg) -> Arg {
    let is_empty = argument.get_env().and_then(env::var_os).is_some_and(|value| value.is_empty());
    if is_empty { argument.env(None::<&'static str>) } else { argument }
}

/// Parses a node ID, written either as a number (`1`) or as a name (`n1`).
#[doc(hidden)]
pub fn node_id(text: &str) -> Result<NodeId, String> {
    let number = text.strip_prefix(['n', 'N']).unwrap_or(text).parse::<u8>();
    let number =
        number.map_err(|_| format!("invalid node {text:?}: expected a number such as 1, or a name such as n1"))?;
    NodeId::try_from(number)
        .map_err(|error| format!("{error}. If a cluster has run out of IDs, restore a backup as a new cluster"))
}

/// Adapts a parser to one element of a comma-separated list. Surrounding whitespace is ignored, and an empty element
/// parses as `None`, which allows a trailing comma.
#[doc(hidden)]
pub fn listed<P: TypedValueParser>(element_parser: P) -> impl TypedValueParser<Value = Option<P::Value>> {
    ListElementParser(element_parser)
}

/// The parser that [`listed`] returns.
#[derive(Clone)]
struct ListElementParser<P>(P);

impl<P: TypedValueParser> TypedValueParser for ListElementParser<P> {
    type Value = Option<P::Value>;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, value: &OsStr) -> Result<Self::Value, clap::Error> {
        let text = value.to_str().map_or(value, |text| OsStr::new(text.trim()));
        if text.is_empty() { Ok(None) } else { self.0.parse_ref(command, argument, text).map(Some) }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

/// Checks that no two nodes share an address. The error message is meant for the user.
#[doc(hidden)]
pub fn check_distinct<'a, A: Display + 'a>(
    members: impl IntoIterator<Item = (&'a NodeId, &'a A)>,
) -> Result<(), String> {
    let mut node_by_address = BTreeMap::new();
    for (node, address) in members {
        if let Some(other) = node_by_address.insert(address.to_string(), node) {
            return Err(format!("{other} and {node} have the same address {address}, but each node needs its own"));
        }
    }
    Ok(())
}

/// Parses `HOST:PORT` and resolves the host name.
#[doc(hidden)]
pub fn address(text: &str) -> Result<SocketAddr, String> {
    let resolved = text.to_socket_addrs().map_err(|error| format!("{error}: expected HOST:PORT"))?.next();
    resolved.ok_or_else(|| format!("no address found for {text}"))
}

/// Returns a parser for a whole number of seconds within `range`. The unit is optional: `90`, `90s` and `2m` are all
/// valid.
#[doc(hidden)]
pub fn seconds(range: RangeInclusive<u64>) -> impl Fn(&str) -> Result<u64, String> + Clone + Send + Sync {
    move |text| {
        let seconds = match text.parse() {
            Ok(seconds) => Some(seconds),
            Err(_) => duration(text).ok().filter(|time| time.subsec_nanos() == 0).map(|time| time.as_secs()),
        };

        seconds.filter(|seconds| range.contains(seconds)).ok_or_else(|| {
            let min = range.start();
            let max = range.end();
            format!("expected {min} to {max} seconds, such as 90, 90s or 2m")
        })
    }
}

/// Parses an inclusive range of durations, such as `150ms..300ms`. Bare numbers, as in `150..300`, are milliseconds.
#[doc(hidden)]
pub fn milliseconds(text: &str) -> Result<RangeInclusive<Duration>, String> {
    // Either both bounds have a unit or neither does. With only one unit, the other bound would be ambiguous.
    let bounds = text.split_once("..").and_then(|(min, max)| match (min.parse(), max.parse()) {
        (Ok(min), Ok(max)) => Some((Duration::from_millis(min), Duration::from_millis(max))),
        (Err(_), Err(_)) => Some((duration(min).ok()?, duration(max).ok()?)),
        _ => None,
    });
    let Some((min, max)) = bounds else {
        return Err("expected MIN..MAX, such as 150ms..300ms, or 150..300 in milliseconds".into());
    };

    if min.is_zero() || max < min || max > Duration::from_hours(1) {
        return Err("expected two times from 1 ms to one hour, with the shorter time first".into());
    }
    Ok(min..=max)
}

/// A node ID and its resolved address, written as `1=127.0.0.1:7001`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct Peer {
    /// The node's ID.
    pub id: NodeId,
    /// The address that the node listens on.
    pub address: SocketAddr,
}

impl FromStr for Peer {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (id, host_port) = text.split_once('=').ok_or("expected ID=HOST:PORT, such as 1=127.0.0.1:7001")?;
        Ok(Self { id: node_id(id)?, address: address(host_port)? })
    }
}

/// A node ID and its unresolved address, which may contain a host name: `1=n1.example:7001`.
#[derive(Clone, Debug)]
pub struct Member {
    /// The node's ID.
    pub id: NodeId,
    /// The address that the node listens on.
    pub address: Address,
}

impl FromStr for Member {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (id, host_port) = text.split_once('=').ok_or("expected ID=HOST:PORT, such as 1=127.0.0.1:7001")?;
        Ok(Self { id: node_id(id)?, address: host_port.parse()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unit_is_optional_for_seconds() {
        let check = |text: &str, expected| assert_eq!(seconds(1..=600)(text).ok(), expected, "{text}");

        for (text, expected) in [("5", 5), ("5s", 5), ("2m", 120), ("3000ms", 3), ("1.5m", 90)] {
            check(text, Some(expected));
        }

        for invalid in ["", "0", "0s", "601", "11m", "1500ms", "5x", "-5"] {
            check(invalid, None);
        }
    }

    #[test]
    fn node_ids_parse_as_numbers_or_names() {
        for text in ["2", "n2", "N2"] {
            assert_eq!(node_id(text), Ok(NodeId(2)), "{text}");
        }

        for invalid in ["", "n", "nn2", "x2", "n64", "64"] {
            assert!(node_id(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn lists_allow_spaces_and_a_trailing_comma() {
        let nodes = Arg::new("nodes").value_delimiter(',').value_parser(listed(node_id));
        let command = Command::new("test").arg(nodes);
        let parse = |text: &str| {
            let mut matches = command.clone().try_get_matches_from(["test", text]).ok()?;
            Some(matches.remove_many::<Option<NodeId>>("nodes")?.flatten().collect::<Vec<_>>())
        };

        assert_eq!(parse("1, n2 ,"), Some(vec![NodeId(1), NodeId(2)]));
        assert_eq!(parse("1 2"), None);
    }

    #[test]
    fn duplicate_addresses_are_rejected() {
        let members = |ports: [u16; 3]| (1..).map(NodeId).zip(ports).collect::<BTreeMap<_, _>>();
        assert_eq!(check_distinct(&members([7001, 7002, 7003])), Ok(()));

        let error = check_distinct(&members([7001, 7002, 7001])).unwrap_err();
        assert!(error.starts_with("n1 and n3 have the same address 7001"), "{error}");
    }

    #[test]
    fn ranges_need_ordered_bounds_and_consistent_units() {
        for (text, max) in [("150..300", 300), ("150..150", 150), ("150ms..0.3s", 300)] {
            assert_eq!(
                milliseconds(text).ok(),
                Some(Duration::from_millis(150)..=Duration::from_millis(max)),
                "{text}"
            );
        }

        for invalid in ["", "150", "300..150", "0..10", "a..b", "1..2..3", "1..99999999", "1..2s", "150ms..300"] {
            assert!(milliseconds(invalid).is_err(), "{invalid}");
        }
    }

    #[test]
    fn peers_parse_as_an_id_and_an_address() {
        let peer = Peer { id: NodeId(1), address: ([127, 0, 0, 1], 7001).into() };
        assert_eq!("1=127.0.0.1:7001".parse(), Ok(peer));

        for invalid in ["", "127.0.0.1:7001", "1=", "64=127.0.0.1:7001", "x=127.0.0.1:7001", "1=127.0.0.1"] {
            assert!(invalid.parse::<Peer>().is_err() && invalid.parse::<Member>().is_err(), "{invalid}");
        }

        let unresolved: Member = "3=a..name..that..does..not..resolve:7001".parse().unwrap();
        assert_eq!((unresolved.id, unresolved.address.port()), (NodeId(3), 7001));
    }
}
