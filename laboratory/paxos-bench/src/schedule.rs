//! Reads a schedule: a time and a fault on each line.

mod idle;
mod lines;

use std::fmt;

use crate::{
    Fault, Flaw, Setting, Time,
    flaw::Harm,
    units::{self, time},
    window::shown,
};

/// The faults of a schedule: the form of each, an example, and its effect.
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
    /// Returns the setting with these faults instead of its own. Each line has a time, counted from the moment when the
    /// clients begin, and one of the [`FAULTS`]. The text can also be a table with a header.
    ///
    /// # Errors
    ///
    /// When a line is invalid, names a node that does not exist, or has a time after the end of the run.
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
        let planned = lines::read(text)?
            .into_iter()
            .map(|(number, words)| self.planned(&words).map_err(|why| format!("line {number}: {why}")));
        Ok(Self { faults: planned.collect::<Result<_, _>>()?, ..self.clone() })
    }

    fn planned(&self, words: &[String]) -> Result<(Time, Fault), String> {
        let [at, name, arguments @ ..] = words else {
            let line = words.join(" ");
            return Err(format!("invalid fault {line:?}: expected a time and a fault, such as `500ms crash-leader`"));
        };
        let time = time(at).or((at == "0").then_some(0)).ok_or_else(|| {
            let cause = units::count(at.trim_end_matches(char::is_alphabetic)).err().filter(|_| at.contains(','));
            let expected = "expected a time with its unit at the start of the line, such as 500ms";
            format!("invalid time {at:?}: {}", cause.as_deref().unwrap_or(expected))
        })?;
        // A comma between two digits separates arguments, as in `cut 1,3`, or belongs to a number, as in `loss 0,5`.
        let parts: Vec<&str> = arguments.iter().flat_map(|argument| argument.split(',')).collect();
        let whole: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let fault = self.fault(name, &parts).or_else(|_| self.fault(name, &whole))?;
        if self.warm_up + self.length <= time {
            return Err(format!(
                "the run ends before the fault at {at}\nhelp: make the run longer, for example with --set length={}",
                shown(2 * time)
            ));
        }
        Ok((time, fault))
    }

    fn fault(&self, name: &str, arguments: &[&str]) -> Result<Fault, String> {
        let count = self.nodes.len();
        let node = |text: &str| {
            units::node(text).filter(|node| (1..=count).contains(&(*node).into())).ok_or_else(|| {
                let advice = "the `nodes` setting must also count the nodes that the schedule adds";
                format!("unknown node {text:?}: expected a node from 1 to {count}\nnote: {advice}")
            })
        };
        let both = |one, other| match (node(one)?, node(other)?) {
            (one, other) if one == other => Err(format!("{name} needs two different nodes, but both are n{one}")),
            both => Ok(both),
        };
        let factor = |text: &str| {
            let factor = units::factor(text).filter(|factor| 0 < *factor);
            factor.ok_or_else(|| format!("invalid factor {text:?}: expected a whole number of at least 1"))
        };
        Ok(match (name, arguments) {
            ("crash-leader", []) | ("crash", ["leader"]) => Fault::CrashLeader,
            ("power-off-leader", []) | ("power-off", ["leader"]) => Fault::PowerOffLeader,
            ("restart", [] | ["all"]) => Fault::Restart,
            ("heal", [] | ["all"]) => Fault::Heal,
            ("crash", [one]) => Fault::Crash(node(one)?),
            ("power-off", [one]) => Fault::PowerOff(node(one)?),
            ("restart", [one]) => Fault::RestartOne(node(one)?),
            ("replace", [one]) => Fault::Replace(node(one)?),
            ("add", [one]) => Fault::Add(node(one)?),
            ("remove", [one]) => Fault::Remove(node(one)?),
            ("cut", [one, other]) => both(one, other).map(|(one, other)| Fault::Cut(one, other))?,
            ("swap", [old, new]) => both(old, new).map(|(old, new)| Fault::Swap(old, new))?,
            ("slow" | "slow-node", [one, times]) => Fault::Slow(node(one)?, factor(times)?),
            ("slow-disk", [one, times]) => Fault::SlowDisk(node(one)?, factor(times)?),
            ("slow-link", [one, speed]) => Fault::SlowLink(node(one)?, units::speed(speed)?),
            ("loss" | "delay", [amount]) => Fault::Link(Flaw::parse(name, None, amount)?),
            ("loss" | "delay", [one, other, amount]) => {
                both(one, other)?;
                Fault::Link(Flaw::parse(name, Some((one, other)), amount)?)
            }
            _ => return Err(wrong_form(name, arguments)),
        })
    }
}

fn wrong_form(name: &str, arguments: &[&str]) -> String {
    let names = FAULTS.map(|(form, ..)| form.split(' ').next().unwrap_or(form));
    let Some(((form, example, _), _)) = FAULTS.iter().zip(names).find(|(_, known)| *known == name) else {
        return format!("unknown fault {name:?}: expected one of {}", names.join(", "));
    };
    let (typed, example) = ([&[name], arguments].concat().join(" "), format!(", such as {example}"));
    format!(
        "invalid fault {typed:?}: expected {form}{}",
        if form.contains(' ') { &example } else { " without arguments" }
    )
}

impl Fault {
    /// What happens, as a sentence. It names the role of each number, so that a user sees swapped columns.
    pub(crate) fn in_words(&self) -> String {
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
            Self::Slow(node, times) => format!("n{node} becomes {times} times slower"),
            Self::SlowDisk(node, 1) => format!("n{node}'s disk returns to normal speed"),
            Self::SlowDisk(node, times) => format!("n{node}'s disk becomes {times} times slower"),
            Self::SlowLink(node, speed) => format!("n{node}'s links are limited to {} MB/s", speed as f64 / 1e6),
            Self::Link(Flaw { link, harm }) => {
                let link =
                    link.map_or("each link".into(), |(one, other)| format!("the link between n{one} and n{other}"));
                match harm {
                    Harm::Loss(percent) => format!("{link} loses {percent}% of its messages"),
                    Harm::Delay(time) => format!("{link} gets an extra delay of {}", shown(time)),
                }
            }
            Self::Replace(node) => format!("n{node} gets an empty disk"),
            Self::Add(node) => format!("n{node} joins the cluster"),
            Self::Remove(node) => format!("n{node} leaves the cluster"),
            Self::Swap(old, new) => format!("n{new} replaces n{old} as a member"),
        }
    }
}

/// The fault as a schedule has it.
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
            Self::Slow(node, times) => write!(f, "slow {node} {times}"),
            Self::SlowDisk(node, times) => write!(f, "slow-disk {node} {times}"),
            Self::SlowLink(node, speed) => write!(f, "slow-link {node} {speed}"),
            Self::Link(Flaw { link, harm }) => {
                let link = link.map(|(one, other)| format!("{one} {other} ")).unwrap_or_default();
                match harm {
                    Harm::Loss(percent) => write!(f, "loss {link}{percent}%"),
                    Harm::Delay(time) => write!(f, "delay {link}{}", shown(*time)),
                }
            }
            Self::Replace(node) => write!(f, "replace {node}"),
            Self::Add(node) => write!(f, "add {node}"),
            Self::Remove(node) => write!(f, "remove {node}"),
            Self::Swap(old, new) => write!(f, "swap {old} {new}"),
        }
    }
}
