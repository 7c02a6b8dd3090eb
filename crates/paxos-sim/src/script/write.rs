//! Converts a run, such as a counterexample from the model checker or a simulation, into a script: a text that replays
//! the run, with one command per line.

use std::fmt::Write as _;

use paxos_quorums::Rule;

use super::{Command, Header, MessageSelector, Script, replay::find_message};
use crate::{Choice, ChoiceOf, Disk, Loopback, Scriptable, World};

/// Returns a script that replays `path`, with `description` as its opening comment. `world` must be a new world that
/// matches `header`.
///
/// Messages are identified by their text, so the script keeps working if the order of the network changes. A message's
/// number is used only if its text wouldn't select it. The last choice may be one that makes a process panic.
///
/// # Panics
///
/// If `path` is not a valid run of that world.
#[inline(never)]
pub fn write_path<P: Scriptable>(
    header: &Header,
    description: &str,
    mut world: World<P>,
    path: &[ChoiceOf<P>],
) -> String {
    let mut text = String::new();
    for line in description.lines() {
        _ = writeln!(text, "{}", format!("# {line}").trim_end());
    }
    text += &format_header(header);

    // The world follows along, because a choice's message index refers to the network at that point in the run.
    for (position, choice) in path.iter().enumerate() {
        let format_selector = |index: &usize| {
            let packet = &world.network()[*index];
            let selector = format!("{} {} {}", packet.from, packet.to, packet.message);

            // Fall back to the index if the text doesn't select this message. Two messages can have the same text but
            // differ in a field that isn't displayed, and a value's text may not fit on one line.
            match parse_as_selector(&selector).and_then(|parsed| find_message(&parsed, &world).ok()) {
                Some(selected_index) if world.network()[selected_index] == *packet => selector,
                _ => index.to_string(),
            }
        };

        let line = match choice {
            Choice::Deliver(index) => format!("deliver {}", format_selector(index)),
            Choice::Duplicate(index) => format!("duplicate {}", format_selector(index)),
            Choice::Drop(index) => format!("drop {}", format_selector(index)),
            Choice::Fire(id, timer) => format!("fire {id} {timer}"),
            Choice::Request(id, request) => format!("request {id} {request}"),
            Choice::Sync(id) => format!("sync {id}"),
            Choice::Crash(id) | Choice::CrashKeeping(id, 0) => format!("crash {id}"),
            Choice::CrashKeeping(id, kept) => format!("crash {id} keeping {kept}"),
            Choice::Restart(id) => format!("restart {id}"),
            Choice::Lose(id) => format!("lose {id}"),
            Choice::Cut(from, to) => format!("cut {from} {to}"),
            Choice::Heal(from, to) => format!("heal {from} {to}"),
            Choice::Hold(id, request) => format!("hold {id} {request}"),
            Choice::Checkpoint(id) => format!("checkpoint {id}"),
            Choice::BeginSync(id) => format!("begin sync {id}"),
            Choice::Copy(id) => format!("copy {id}"),
            Choice::Restore(id) => format!("restore {id}"),
        };
        _ = writeln!(text, "{line}");

        // No line depends on the result of the last choice, so it isn't made, in case it makes a process panic.
        if position + 1 < path.len() || world.obstacle(choice).is_some() {
            world.apply(choice, &mut ());
        }
    }

    text
}

/// Parses `text` as a message selector, exactly as a script would.
fn parse_as_selector(text: &str) -> Option<MessageSelector> {
    // Parse a minimal script in which the command follows two header lines.
    let script = Script::parse(&format!("protocol any\nnodes 1\ndeliver {text}")).ok()?;
    match script.lines.into_iter().nth(2)?.command? {
        Command::Deliver(selector) => Some(selector),
        _ => None,
    }
}

/// Formats the header lines and a blank line after them. Settings that have their default values are omitted.
fn format_header(header: &Header) -> String {
    let mut text = format!("protocol {}\nnodes {}\n", header.protocol, header.quorums.members().len());

    let rule = header.quorums.rule();
    if rule != Rule::Majority {
        _ = writeln!(text, "quorums {rule}");
    }
    if header.disk == Disk::AtOnce {
        text += "disk at-once\n";
    }
    if header.loopback == Loopback::AtOnce {
        text += "loopback at-once\n";
    }
    for (name, value) in &header.options {
        _ = writeln!(text, "option {name} {value}");
    }
    if let Some(mutant) = &header.mutant {
        _ = writeln!(text, "mutant {mutant}");
    }
    if let Some(invariant) = header.expect {
        _ = writeln!(text, "expect {invariant}");
    }

    text + "\n"
}
