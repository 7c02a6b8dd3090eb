//! Parsers for command-line arguments that several programs need. Their error messages are for the user.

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
pub use paxos_text::duration;

use crate::os::lines::on_stderr;

/// Returns what the user types to start this program: `cargo paxos` in the workspace, or `paxos`.
pub fn called() -> &'static str {
    // When cargo runs a program, it sets this variable to the name of the package. The tests of `paxos-bench` draw the
    // figures of the book, which name their command.
    match env::var("CARGO_PKG_NAME").as_deref() {
        Ok("paxos-quick" | "paxos-cli" | "paxos-lenses" | "paxos-bench") => "cargo paxos",
        _ => "paxos",
    }
}

/// A word of a command with quotes around it, if a shell needs them.
#[must_use]
pub fn quoted(word: &str) -> String {
    let others = if cfg!(windows) { "/._-\\:" } else { "/._-" };
    let is_plain = word.chars().all(|character| character.is_ascii_alphanumeric() || others.contains(character));
    if is_plain {
        word.to_owned()
    } else if cfg!(windows) {
        format!("\"{word}\"") // cmd.exe does not know single quotes
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}

/// Prints what is wrong with the command line, and returns the exit code for invalid arguments.
pub fn usage(problem: impl Display) -> ExitCode {
    on_stderr(format_args!("error: {problem}\n\nFor more information, try '--help'."));
    ExitCode::from(2)
}

/// Treats an environment variable that is set to an empty text as if it was not set. Service files and scripts often
/// contain such variables. Use it with `mut_args` of a [`clap::Command`].
pub fn without_empty_variable(argument: Arg) -> Arg {
    let is_empty = argument.get_env().and_then(env::var_os).is_some_and(|value| value.is_empty());
    if is_empty { argument.env(None::<&'static str>) } else { argument }
}

/// Parses the number of a node, such as `1`, or its name, such as `n1`.
pub fn node_id(text: &str) -> Result<NodeId, String> {
    let number = text.strip_prefix(['n', 'N']).unwrap_or(text).parse::<u8>();
    let number =
        number.map_err(|_| format!("invalid node {text:?}: expected a number such as 1, or a name such as n1"))?;
    NodeId::try_from(number)
        .map_err(|error| format!("{error}. If a cluster has run out of IDs, restore a backup as a new cluster"))
}

/// Parses an element of a list that is separated by commas. Spaces around it do not matter. An element without text is
/// `None`, so a list can end with a comma.
pub fn listed<P: TypedValueParser>(element: P) -> impl TypedValueParser<Value = Option<P::Value>> {
    Listed(element)
}

#[derive(Clone)]
struct Listed<P>(P);

impl<P: TypedValueParser> TypedValueParser for Listed<P> {
    type Value = Option<P::Value>;

    fn parse_ref(&self, command: &Command, argument: Option<&Arg>, value: &OsStr) -> Result<Self::Value, clap::Error> {
        let text = value.to_str().map_or(value, |text| OsStr::new(text.trim()));
        if text.is_empty() { Ok(None) } else { self.0.parse_ref(command, argument, text).map(Some) }
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        self.0.possible_values()
    }
}

/// Checks that each node has its own address. The error is for the user.
pub fn check_distinct<'a, A: Display + 'a>(
    members: impl IntoIterator<Item = (&'a NodeId, &'a A)>,
) -> Result<(), String> {
    let mut nodes = BTreeMap::new();
    for (node, address) in members {
        if let Some(other) = nodes.insert(address.to_string(), node) {
            return Err(format!("{other} and {node} have the same address {address}, but each node needs its own"));
        }
    }
    Ok(())
}

/// Parses `HOST:PORT`, and resolves the host name.
pub fn address(text: &str) -> Result<SocketAddr, String> {
    let resolved = text.to_socket_addrs().map_err(|error| format!("{error}: expected HOST:PORT"))?.next();
    resolved.ok_or_else(|| format!("no address found for {text}"))
}

/// Parses a number of seconds, such as `90`, or a duration of whole seconds with its unit, such as `90s` or `2m`.
pub fn seconds(range: RangeInclusive<u64>) -> impl Fn(&str) -> Result<u64, String> + Clone + Send + Sync {
    move |text| {
        let seconds = match text.parse() {
            Ok(seconds) => Some(seconds),
            Err(_) => duration(text).ok().filter(|time| time.subsec_nanos() == 0).map(|time| time.as_secs()),
        };
        seconds.filter(|seconds| range.contains(seconds)).ok_or_else(|| {
            let (least, most) = (range.start(), range.end());
            format!("expected {least} to {most} seconds, such as 90, 90s or 2m")
        })
    }
}

/// Parses a time as etcd does: `0`, `5s`, `1h30m`.
pub(crate) fn interval(text: &str) -> Result<Duration, String> {
    let mut rest = if text == "0" { "" } else { text };
    let mut sum = Duration::ZERO;
    while !rest.is_empty() {
        let next = rest.trim_start_matches(|c: char| !c.is_alphabetic()).trim_start_matches(char::is_alphabetic);
        let part = &rest[..rest.len() - next.len()];
        sum += match part.strip_suffix('h') {
            Some(hours) => 60 * duration(&format!("{hours}m"))?,
            None => duration(part)?,
        };
        rest = next;
    }
    Ok(sum)
}

/// Parses a range `MIN..MAX`, both included: `150ms..300ms`, or in milliseconds `150..300`.
pub fn milliseconds(text: &str) -> Result<RangeInclusive<Duration>, String> {
    // Either both times have a unit, or none of them has. With only one unit, the other time would be ambiguous.
    let bounds = text.split_once("..").and_then(|(min, max)| match (min.parse(), max.parse()) {
        (Ok(min), Ok(max)) => Some((Duration::from_millis(min), Duration::from_millis(max))),
        (Err(_), Err(_)) => Some((duration(min).ok()?, duration(max).ok()?)),
        _ => None,
    });
    let Some((shortest, longest)) = bounds else {
        return Err("expected MIN..MAX, such as 150ms..300ms, or 150..300 in milliseconds".into());
    };
    if shortest.is_zero() || longest < shortest || Duration::from_secs(3600) < longest {
        return Err("expected two times from 1 ms to one hour, with the shorter time first".into());
    }
    Ok(shortest..=longest)
}

/// A node and its address: `1=127.0.0.1:7001`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Peer {
    /// The number of the node.
    pub id: NodeId,
    /// The address at which the node listens.
    pub address: SocketAddr,
}

impl FromStr for Peer {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (id, at) = text.split_once('=').ok_or("expected ID=HOST:PORT, such as 1=127.0.0.1:7001")?;
        Ok(Self { id: node_id(id)?, address: address(at)? })
    }
}

/// A node and its address, which can be a host name: `1=n1.example:7001`. The name is not resolved yet.
#[derive(Clone, Debug)]
pub struct Member {
    /// The number of the node.
    pub id: NodeId,
    /// The address at which the node listens.
    pub address: Address,
}

impl FromStr for Member {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (id, at) = text.split_once('=').ok_or("expected ID=HOST:PORT, such as 1=127.0.0.1:7001")?;
        Ok(Self { id: node_id(id)?, address: at.parse()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_interval_can_have_several_units() {
        assert_eq!(["0", "250ms", "1h1m0.5s"].map(|text| interval(text).unwrap().as_millis()), [0, 250, 3_660_500]);
        assert!(["5", "-1s", "s", "1m5"].iter().all(|text| interval(text).is_err()));
    }

    #[test]
    fn durations_have_units() {
        for (text, expected) in [("300ms", 300), ("5s", 5_000), ("2m", 120_000), ("1.5s", 1_500), ("2000us", 2)] {
            assert_eq!(duration(text).ok(), Some(Duration::from_millis(expected)), "{text}");
        }
        for wrong in ["", "5", "s", "-1s", "1.5.1s", "5 s", "99999999999s", "ä"] {
            assert!(duration(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn seconds_need_no_unit() {
        let check = |text: &str, expected| assert_eq!(seconds(1..=600)(text).ok(), expected, "{text}");
        for (text, expected) in [("5", 5), ("5s", 5), ("2m", 120), ("3000ms", 3), ("1.5m", 90)] {
            check(text, Some(expected));
        }
        for wrong in ["", "0", "0s", "601", "11m", "1500ms", "5x", "-5"] {
            check(wrong, None);
        }
    }

    #[test]
    fn nodes_are_named_as_they_are_printed() {
        for text in ["2", "n2", "N2"] {
            assert_eq!(node_id(text), Ok(NodeId(2)), "{text}");
        }
        for wrong in ["", "n", "nn2", "x2", "n64", "64"] {
            assert!(node_id(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn lists_can_have_spaces_and_end_with_a_comma() {
        let nodes = Arg::new("nodes").value_delimiter(',').value_parser(listed(node_id));
        let command = Command::new("test").arg(nodes);
        let read = |text: &str| {
            let mut matches = command.clone().try_get_matches_from(["test", text]).ok()?;
            Some(matches.remove_many::<Option<NodeId>>("nodes")?.flatten().collect::<Vec<_>>())
        };
        assert_eq!(read("1, n2 ,"), Some(vec![NodeId(1), NodeId(2)]));
        assert_eq!(read("1 2"), None);
    }

    #[test]
    fn each_node_has_its_own_address() {
        let members = |ports: [u16; 3]| (1..).map(NodeId).zip(ports).collect::<BTreeMap<_, _>>();
        assert_eq!(check_distinct(&members([7001, 7002, 7003])), Ok(()));
        let error = check_distinct(&members([7001, 7002, 7001])).unwrap_err();
        assert!(error.starts_with("n1 and n3 have the same address 7001"), "{error}");
    }

    #[test]
    fn ranges_are_in_order() {
        for (text, max) in [("150..300", 300), ("150..150", 150), ("150ms..0.3s", 300)] {
            assert_eq!(
                milliseconds(text).ok(),
                Some(Duration::from_millis(150)..=Duration::from_millis(max)),
                "{text}"
            );
        }
        for wrong in ["", "150", "300..150", "0..10", "a..b", "1..2..3", "1..99999999", "1..2s", "150ms..300"] {
            assert!(milliseconds(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn peers_are_numbered_addresses() {
        let peer = Peer { id: NodeId(1), address: ([127, 0, 0, 1], 7001).into() };
        assert_eq!("1=127.0.0.1:7001".parse(), Ok(peer));
        for wrong in ["", "127.0.0.1:7001", "1=", "64=127.0.0.1:7001", "x=127.0.0.1:7001", "1=127.0.0.1"] {
            assert!(wrong.parse::<Peer>().is_err() && wrong.parse::<Member>().is_err(), "{wrong}");
        }
        let named: Member = "3=a..name..that..does..not..resolve:7001".parse().unwrap();
        assert_eq!((named.id, named.address.port()), (NodeId(3), 7001));
    }
}
