//! Parses and prints fault schedules, in which each line gives a time and a fault, such as `500ms crash-leader`.

mod ineffective;
mod tokenise;

use std::fmt;

use crate::{
    Fault, Flaw, Setting, Time,
    flaw::Harm,
    units::{self, parse_time},
    window::format_time,
};

/// The faults that a schedule can contain. Each entry has the syntax, an example and a description of the effect.
pub const FAULTS: [(&str, &str, &str); 16] = [
    (
        "crash N",
        "crash 2",
        "the process exits and its connections close. A simulated node loses any data that it has not synced",
    ),
    ("crash-leader", "crash-leader", "crashes the leader, or n1 if there is no leader"),
    ("power-off N", "power-off 2", "the machine fails without closing its connections"),
    ("power-off-leader", "power-off-leader", "powers off the leader, or n1 if there is no leader"),
    ("restart [N]", "restart 2", "restarts the given node, or all nodes that are down"),
    (
        "replace N",
        "replace 3",
        "gives an empty disk to a node that is down. The node restarts only if its protocol can recover from this",
    ),
    ("cut N M", "cut 1 3", "breaks the link in both directions"),
    ("loss [N M] PERCENT", "loss 1 2 5%", "drops messages on the given link, or on every link"),
    ("delay [N M] TIME", "delay 20ms", "adds this delay to the given link, or to every link"),
    (
        "heal",
        "heal",
        "restores all cut links and resets loss and delay to their --set values. Other faults remain in effect",
    ),
    (
        "slow N TIMES",
        "slow 2 10",
        "slows down everything that the node does by this factor. A factor of 1 restores its speed",
    ),
    ("slow-disk N TIMES", "slow-disk 2 10", "like slow, but affects only the node's disk syncs"),
    ("slow-link N SPEED", "slow-link 3 1MB/s", "sets the bandwidth of every link to and from the node"),
    (
        "add N",
        "add 4",
        "adds the node to the cluster. It is not a member at the start, but the nodes setting includes it",
    ),
    ("remove N", "remove 1", "removes the node from the cluster"),
    ("swap OLD NEW", "swap 3 4", "adds the second node as a replacement for the first"),
];

impl Setting {
    /// Returns a copy of this setting with its faults replaced by the schedule in `text`. Each line contains a time,
    /// counted from when the clients start, and one of the [`FAULTS`]. The schedule may also be a table with a header.
    ///
    /// # Errors
    ///
    /// If a line is invalid or too long, refers to a node that doesn't exist, or has a time after the end of the run.
    ///
    /// ```
    /// let faults = "
    ///     500ms  crash-leader     # or `crash 2`
    ///     1500ms restart
    ///     2s     cut 1 3
    ///     3s     heal
    ///     3s     slow 2 10        # ten times as slow
    /// ";
    /// let setting = paxos_bench::Setting::default().with("length=4s")?.failing(faults)?;
    /// assert_eq!(setting.faults.len(), 5);
    /// # Ok::<(), String>(())
    /// ```
    pub fn failing(&self, text: &str) -> Result<Self, String> {
        let mut faults = Vec::new();
        for (number, words) in tokenise::split_lines(text)? {
            faults.push(self.parse_line(&words).map_err(|reason| format!("line {number}: {reason}"))?);
        }
        Ok(Self { faults, ..self.clone() })
    }

    /// Parses the words of one line into a time and a fault.
    fn parse_line(&self, words: &[String]) -> Result<(Time, Fault), String> {
        let [at, name, arguments @ ..] = words else {
            let line = words.join(" ");
            return Err(format!("invalid fault {line:?}: expected a time and a fault, such as `500ms crash-leader`"));
        };

        // Only a time of zero may omit its unit. If the time has a comma, report why its number is invalid.
        let fault_time = parse_time(at).or((at == "0").then_some(0)).ok_or_else(|| {
            let cause = units::parse_count(at.trim_end_matches(char::is_alphabetic)).err().filter(|_| at.contains(','));
            let expected = "expected a time with its unit at the start of the line, such as 500ms (shorter than a day)";
            format!("invalid time {at:?}: {}", cause.as_deref().unwrap_or(expected))
        })?;

        // A comma between digits may separate arguments, as in `cut 1,3`, or be a decimal comma, as in `loss 0,5`.
        let split_arguments: Vec<&str> = arguments.iter().flat_map(|argument| argument.split(',')).collect();
        let unsplit_arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let fault = self.parse_fault(name, &split_arguments).or_else(|_| self.parse_fault(name, &unsplit_arguments))?;

        if fault_time >= self.warm_up + self.length {
            return Err(format!(
                "the run ends before the fault at {at}\nhelp: make the run longer, for example with --set length={}",
                format_time(2 * fault_time)
            ));
        }
        Ok((fault_time, fault))
    }

    fn parse_fault(&self, name: &str, arguments: &[&str]) -> Result<Fault, String> {
        let node_count = self.nodes.len();
        let parse_node = |text: &str| {
            units::parse_node(text).filter(|node| (1..=node_count).contains(&(*node).into())).ok_or_else(|| {
                let advice = "the `nodes` setting must also count the nodes that the schedule adds";
                format!("unknown node {text:?}: expected a node from 1 to {node_count}\nnote: {advice}")
            })
        };

        let parse_pair = |one, other| match (parse_node(one)?, parse_node(other)?) {
            (one, other) if one == other => Err(format!("{name} needs two different nodes, but both are n{one}")),
            pair => Ok(pair),
        };

        let parse_factor = |text: &str| {
            let factor = units::parse_factor(text).filter(|factor| *factor > 0);
            factor.ok_or_else(|| format!("invalid factor {text:?}: expected a whole number of at least 1"))
        };

        Ok(match (name, arguments) {
            ("crash-leader", []) | ("crash", ["leader"]) => Fault::CrashLeader,
            ("power-off-leader", []) | ("power-off", ["leader"]) => Fault::PowerOffLeader,
            ("restart", [] | ["all"]) => Fault::Restart,
            ("heal", [] | ["all"]) => Fault::Heal,
            ("crash", [node]) => Fault::Crash(parse_node(node)?),
            ("power-off", [node]) => Fault::PowerOff(parse_node(node)?),
            ("restart", [node]) => Fault::RestartOne(parse_node(node)?),
            ("replace", [node]) => Fault::Replace(parse_node(node)?),
            ("add", [node]) => Fault::Add(parse_node(node)?),
            ("remove", [node]) => Fault::Remove(parse_node(node)?),
            ("cut", [one, other]) => parse_pair(one, other).map(|(one, other)| Fault::Cut(one, other))?,
            ("swap", [old, new]) => parse_pair(old, new).map(|(old, new)| Fault::Swap(old, new))?,
            ("slow" | "slow-node", [node, factor]) => Fault::Slow(parse_node(node)?, parse_factor(factor)?),
            ("slow-disk", [node, factor]) => Fault::SlowDisk(parse_node(node)?, parse_factor(factor)?),
            ("slow-link", [node, speed]) => Fault::SlowLink(parse_node(node)?, units::parse_bandwidth(speed)?),
            ("loss" | "delay", [amount]) => Fault::Link(Flaw::parse(name, None, amount)?),
            ("loss" | "delay", [one, other, amount]) => {
                parse_pair(one, other)?;
                Fault::Link(Flaw::parse(name, Some((one, other)), amount)?)
            }
            _ => return Err(usage_error(name, arguments)),
        })
    }
}

/// Returns the error message for an unknown fault, or for a known fault with the wrong arguments.
fn usage_error(name: &str, arguments: &[&str]) -> String {
    let names = FAULTS.map(|(syntax, ..)| syntax.split(' ').next().unwrap_or(syntax));
    let Some(((syntax, example, _), _)) = FAULTS.iter().zip(names).find(|(_, known_name)| *known_name == name) else {
        return format!("unknown fault {name:?}: expected one of {}", names.join(", "));
    };

    let input = [&[name], arguments].concat().join(" ");
    let takes_arguments = syntax.contains(' ');
    let detail = if takes_arguments { format!(", such as {example}") } else { " without arguments".to_owned() };
    format!("invalid fault {input:?}: expected {syntax}{detail}")
}

impl Fault {
    /// Describes the fault in a sentence. The sentence shows the role of each number, so that users notice swapped
    /// columns.
    pub(crate) fn describe(&self) -> String {
        match *self {
            Self::Crash(node) => format!("n{node} crashes"),
            Self::CrashLeader => "the leader crashes".into(),
            Self::PowerOff(node) => format!("n{node}'s machine fails"),
            Self::PowerOffLeader => "the leader's machine fails".into(),
            Self::Restart => "all nodes that are down restart".into(),
            Self::RestartOne(node) => format!("n{node} restarts"),
            Self::Cut(one, other) => format!("the link between n{one} and n{other} breaks"),
            Self::Heal => "all scheduled cuts, losses and delays end".into(),
            Self::Slow(node, 1) => format!("n{node} returns to normal speed"),
            Self::Slow(node, factor) => format!("n{node} becomes {factor} times slower"),
            Self::SlowDisk(node, 1) => format!("n{node}'s disk returns to normal speed"),
            Self::SlowDisk(node, factor) => format!("n{node}'s disk becomes {factor} times slower"),
            Self::SlowLink(node, speed) => format!("n{node}'s links are limited to {} MB/s", speed as f64 / 1e6),
            Self::Link(Flaw { link, harm }) => {
                let link =
                    link.map_or("each link".into(), |(one, other)| format!("the link between n{one} and n{other}"));
                match harm {
                    Harm::Loss(percent) => format!("{link} loses {percent}% of its messages"),
                    Harm::Delay(time) => format!("{link} gets an extra delay of {}", format_time(time)),
                }
            }
            Self::Replace(node) => format!("n{node} gets an empty disk"),
            Self::Add(node) => format!("n{node} joins the cluster"),
            Self::Remove(node) => format!("n{node} leaves the cluster"),
            Self::Swap(old, new) => format!("n{new} replaces n{old} as a member"),
        }
    }
}

/// Formats the fault in the syntax of a schedule.
impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Crash(node) => write!(f, "crash {node}"),
            Self::CrashLeader => f.write_str("crash-leader"),
            Self::PowerOff(node) => write!(f, "power-off {node}"),
            Self::PowerOffLeader => f.write_str("power-off-leader"),
            Self::Restart => f.write_str("restart"),
            Self::RestartOne(node) => write!(f, "restart {node}"),
            Self::Cut(one, other) => write!(f, "cut {one} {other}"),
            Self::Heal => f.write_str("heal"),
            Self::Slow(node, factor) => write!(f, "slow {node} {factor}"),
            Self::SlowDisk(node, factor) => write!(f, "slow-disk {node} {factor}"),
            Self::SlowLink(node, speed) => write!(f, "slow-link {node} {speed}"),
            Self::Link(Flaw { link, harm }) => {
                let link = link.map(|(one, other)| format!("{one} {other} ")).unwrap_or_default();
                match harm {
                    Harm::Loss(percent) => write!(f, "loss {link}{percent}%"),
                    Harm::Delay(time) => write!(f, "delay {link}{}", format_time(*time)),
                }
            }
            Self::Replace(node) => write!(f, "replace {node}"),
            Self::Add(node) => write!(f, "add {node}"),
            Self::Remove(node) => write!(f, "remove {node}"),
            Self::Swap(old, new) => write!(f, "swap {old} {new}"),
        }
    }
}
