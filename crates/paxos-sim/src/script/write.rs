//! Writes a script for a run that was chosen in another way.

use std::fmt::Write as _;

use paxos_quorums::Rule;

use super::{Command, Header, Order, Script, Which, replay::find};
use crate::{Choice, ChoiceOf, Disk, Loopback, Scriptable, Step, StepOf, World, step::steps_of};

/// Writes a script for `path`, a run from a new world that `header` describes. Messages are written as text, so the
/// script still works if the order of the network changes. A number is used only if the text would select another
/// message.
///
/// # Panics
///
/// If `path` is not a run of that world.
pub fn write_path<P: Scriptable>(header: &Header, about: &str, world: World<P>, path: &[ChoiceOf<P>]) -> String {
    write_steps(header, about, world, &steps_of(path))
}

/// The same as [`write_path`], for steps.
///
/// # Panics
///
/// If `steps` are not a run of that world.
#[inline(never)]
pub fn write_steps<P: Scriptable>(header: &Header, about: &str, mut world: World<P>, steps: &[StepOf<P>]) -> String {
    let mut text = String::new();
    for line in about.lines() {
        _ = writeln!(text, "{}", format!("# {line}").trim_end());
    }
    text += &head(header);
    for step in steps {
        let message = |index: &usize| {
            let packet = &world.network()[*index];
            let text = format!("{} {} {}", packet.from, packet.to, packet.message);
            // Two messages can have the same text, but differ in a part that is not shown. The text then refers to the
            // first of them. A value can also contain text that does not fit into one line.
            match read_message(&text).and_then(|which| find(&which, &world).ok()) {
                Some(found) if world.network()[found] == *packet => text,
                _ => index.to_string(),
            }
        };
        let chosen = |choice: &ChoiceOf<P>| match choice {
            Choice::Deliver(index) => format!("deliver {}", message(index)),
            Choice::Duplicate(index) => format!("duplicate {}", message(index)),
            Choice::Drop(index) => format!("drop {}", message(index)),
            Choice::Fire(id, timer) => format!("fire {id} {timer}"),
            Choice::Request(id, request) => format!("request {id} {request}"),
            Choice::Sync(id) => format!("sync {id}"),
            Choice::Crash(id) | Choice::CrashKeeping(id, 0) => format!("crash {id}"),
            Choice::CrashKeeping(id, kept) => format!("crash {id} keeping {kept}"),
            Choice::Restart(id) => format!("restart {id}"),
            Choice::Lose(id) => format!("lose {id}"),
            Choice::Cut(from, to) => format!("cut {from} {to}"),
            Choice::Heal(from, to) => format!("heal {from} {to}"),
        };
        let line = match step {
            Step::Choose(choice) => chosen(choice),
            Step::Hold(id, request) => format!("hold {id} {request}"),
            Step::Checkpoint(id) => format!("checkpoint {id}"),
            Step::BeginSync(id) => format!("begin sync {id}"),
            Step::Copy(id) => format!("copy {id}"),
            Step::Restore(id) => format!("restore {id}"),
        };
        _ = writeln!(text, "{line}");
        world.take_step(step, &mut ());
    }
    text
}

/// The message that a script refers to with this text.
fn read_message(text: &str) -> Option<Which> {
    let script = Script::parse(&format!("protocol any\nnodes 1\ndeliver {text}")).ok()?;
    match script.lines.into_iter().nth(2)?.command? {
        Order::Command(Command::Deliver(which)) => Some(which),
        _ => None,
    }
}

fn head(header: &Header) -> String {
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
