//! Replays scripts.

use std::fmt::Write as _;

use paxos_process::{NodeId, NodeSet};

use super::{Command, Header, Line, Links, Order, Script, ScriptError, Which, missing, select};
use crate::{Choice, ChoiceOf, Happening, Invariant, Scriptable, Step, Watch, World};

/// The result of replaying a script.
#[derive(Clone, Debug)]
pub struct Replayed<P: Scriptable> {
    /// The world at the end of the script.
    pub world: World<P>,
    /// The script, with the results below each command.
    pub text: String,
    /// The violated invariants, each with the line after which it was violated first.
    pub violated: Vec<(Invariant, usize)>,
}

impl Script {
    /// The part of the script before a line, without an expected violation. Use it to see the state at that line.
    #[must_use]
    pub fn before(&self, line: usize) -> Self {
        let header = Header { expect: None, ..self.header.clone() };
        Self { header, lines: self.lines.iter().filter(|kept| kept.number < line).cloned().collect() }
    }

    /// The same choices with the correct protocol. `world` must be the world that the header describes, but without its
    /// mutant. Commands that are not possible there become comments. At the end, all messages are delivered.
    #[must_use]
    #[inline(never)]
    pub fn corrected<P: Scriptable>(&self, mut world: World<P>) -> Self {
        self.without_impossible(&mut |command| carry_out(command, &mut world, &mut (), &mut |_| {}).is_ok())
    }

    fn without_impossible(&self, is_carried_out: &mut dyn FnMut(&Order) -> bool) -> Self {
        let header = Header { mutant: None, expect: None, ..self.header.clone() };
        // The comments above the header describe the mutant, so they are left out.
        let head = self.lines.iter().skip_while(|line| line.text.is_empty() || line.text.starts_with('#'));
        let about_the_mutant = |line: &&Line| {
            line.command.is_none() && matches!(line.text.split_whitespace().next(), Some("mutant" | "expect"))
        };
        let of = self.header.mutant.as_ref().map_or_else(String::new, |mutant| format!(" of mutant {mutant}"));
        let text = format!("# The script{of}, replayed with the correct protocol.");
        let mut lines = vec![Line { number: 1, text, command: None }];
        for line in head.filter(|line| !about_the_mutant(line)) {
            lines.push(if line.command.as_ref().is_none_or(&mut *is_carried_out) {
                line.clone()
            } else {
                Line {
                    text: format!("# Skipped, because the correct protocol makes this step impossible: {}", line.text),
                    command: None,
                    ..*line
                }
            });
        }
        let number = self.lines.last().map_or(1, |line| line.number + 1);
        lines.push(Line { number, text: "stabilize".to_owned(), command: Some(Order::Command(Command::Stabilize)) });
        Self { header, lines }
    }

    /// Runs the script in `world`, which must be the world that the header describes. Reports all events to `watch`.
    ///
    /// # Errors
    ///
    /// The first command that is not possible, and the reason. It is also an error if the script expects a violation
    /// that does not happen.
    pub fn replay<P: Scriptable>(&self, world: World<P>, watch: &mut dyn Watch<P>) -> Result<Replayed<P>, ScriptError> {
        self.replay_judged(world, &Invariant::ALL, watch)
    }

    /// The same as [`replay`](Self::replay), but checks only these invariants.
    ///
    /// # Errors
    ///
    /// The same as for [`replay`](Self::replay).
    #[inline(never)]
    pub fn replay_judged<P: Scriptable>(
        &self,
        mut world: World<P>,
        invariants: &[Invariant],
        watch: &mut dyn Watch<P>,
    ) -> Result<Replayed<P>, ScriptError> {
        let (text, violated) = self.run_commands(invariants, &mut |command, invariants| {
            let mut lines = EventLines::<P>::new(matches!(
                command,
                Order::Command(Command::Deliver(Which::All) | Command::Stabilize)
            ));
            let mut both = |happening: Happening<'_, P>| {
                lines.see(&happening);
                watch.see(happening);
            };
            // A command such as `stabilize` consists of many choices. A violation in the middle of them may not be
            // visible at the end: a value that a node has learned too early can still be chosen.
            let mut now = Vec::new();
            let mut judge = |world: &mut World<P>| now.extend(world.all_newly_violated(invariants));
            carry_out(command, &mut world, &mut both, &mut judge)?;
            Ok((lines.finish(), now))
        })?;
        Ok(Replayed { world, text, violated })
    }

    /// The part of a replay that is the same for all protocols. Returns the text and the violations of [`Replayed`].
    fn run_commands(
        &self,
        invariants: &[Invariant],
        run: RunCommand<'_>,
    ) -> Result<(String, Vec<(Invariant, usize)>), ScriptError> {
        let (mut text, mut violated) = (String::new(), Vec::new());
        let invariants: Vec<Invariant> = self.checkable(invariants).collect();
        for Line { number, text: source, command } in &self.lines {
            _ = writeln!(text, "{source}");
            let Some(command) = command else { continue };
            let (lines, now) = run(command, &invariants).map_err(|what| ScriptError { line: *number, what })?;
            text += &lines;
            for invariant in invariants.iter().filter(|invariant| now.contains(invariant)) {
                if violated.iter().all(|(known, _)| known != invariant) {
                    violated.push((*invariant, *number));
                    _ = writeln!(text, "    violates {invariant}");
                }
            }
        }
        if let Some(expected) = self.header.expect.filter(|e| violated.iter().all(|(failed, _)| failed != e)) {
            let what =
                format!("the script expects a violation of {expected}, but that invariant held throughout the run");
            return Err(ScriptError { line: 0, what });
        }
        Ok((text, violated))
    }

    /// Those of `invariants` that a replay can check. With the option `acceptors`, the acceptors change during the run,
    /// so a value can be chosen before a majority of all nodes has voted for it.
    pub fn checkable(&self, invariants: &[Invariant]) -> impl Iterator<Item = Invariant> {
        let has_fixed_quorums = !self.header.options.contains_key("acceptors");
        let is_checkable =
            move |invariant: &Invariant| has_fixed_quorums || *invariant != Invariant::OnlyChosenIsLearned;
        invariants.iter().copied().filter(is_checkable)
    }
}

/// Carries out a command. Returns the lines below it, and those of the given invariants that it has violated.
type RunCommand<'a> = &'a mut dyn FnMut(&Order, &[Invariant]) -> Result<(String, Vec<Invariant>), String>;

/// Carries out a command, and calls `after` after each of its steps.
fn carry_out<P: Scriptable>(
    order: &Order,
    world: &mut World<P>,
    watch: &mut dyn Watch<P>,
    after: &mut dyn FnMut(&mut World<P>),
) -> Result<(), String> {
    let step = match order {
        Order::Command(command) => return choose(command, world, watch, after),
        Order::Hold(id, words) => Step::Hold(*id, words.parse().map_err(|error| format!("{error}"))?),
        Order::Checkpoint(id) => Step::Checkpoint(*id),
        Order::BeginSync(id) => Step::BeginSync(*id),
        Order::Copy(id) => Step::Copy(*id),
        Order::Restore(id) => Step::Restore(*id),
    };
    world.obstacle_of_step(&step).map_or(Ok(()), Err)?;
    world.take_step(&step, watch);
    Ok(())
}

/// The same for a command that consists of choices.
fn choose<P: Scriptable>(
    command: &Command,
    world: &mut World<P>,
    watch: &mut dyn Watch<P>,
    after: &mut dyn FnMut(&mut World<P>),
) -> Result<(), String> {
    let choice = match command {
        Command::Stabilize => {
            while let Some(choice) = world.next_delivery() {
                world.apply(&choice, watch);
                after(world);
            }
            return Ok(());
        }
        Command::Deliver(Which::All) => {
            for packet in world.network().to_vec() {
                if let Some(index) = world.network().iter().position(|flying| *flying == packet) {
                    _ = world.try_apply(&Choice::Deliver(index), watch);
                    after(world);
                }
            }
            return Ok(());
        }
        Command::Sync(None) => {
            for id in world.setting().quorums.members() {
                _ = world.try_apply(&Choice::Sync(id), watch);
                after(world);
            }
            return Ok(());
        }
        Command::Cut(Links::One(from, to)) => Choice::Cut(*from, *to),
        Command::Heal(Links::One(from, to)) => Choice::Heal(*from, *to),
        Command::Cut(links) => return apply_to_links(*links, Choice::Cut, world, watch),
        Command::Heal(links) => return apply_to_links(*links, Choice::Heal, world, watch),
        Command::Deliver(which) => Choice::Deliver(find(which, world)?),
        Command::Duplicate(which) => Choice::Duplicate(find(which, world)?),
        Command::Drop(which) => Choice::Drop(find(which, world)?),
        Command::Request(id, words) => Choice::Request(*id, words.parse().map_err(|error| format!("{error}"))?),
        Command::Fire(id, name) => {
            let timer = world.timers(*id).iter().find(|timer| timer.to_string() == *name);
            Choice::Fire(*id, *timer.ok_or_else(|| missing::timer(world, *id, name))?)
        }
        Command::Sync(Some(id)) => Choice::Sync(*id),
        Command::Crash(id, 0) => Choice::Crash(*id),
        Command::Crash(id, kept) => Choice::CrashKeeping(*id, *kept),
        Command::Restart(id) => Choice::Restart(*id),
        Command::Lose(id) => Choice::Lose(*id),
    };
    world.try_apply(&choice, watch)?;
    after(world);
    Ok(())
}

/// Cuts or heals `links`, and skips those that are already cut or healed.
fn apply_to_links<P: Scriptable>(
    links: Links,
    choice: fn(NodeId, NodeId) -> ChoiceOf<P>,
    world: &mut World<P>,
    watch: &mut dyn Watch<P>,
) -> Result<(), String> {
    for (from, to) in ends(links, world.setting().quorums.members())? {
        _ = world.try_apply(&choice(from, to), watch);
    }
    Ok(())
}

/// The sender and the receiver of each of these links.
fn ends(links: Links, members: NodeSet) -> Result<Vec<(NodeId, NodeId)>, String> {
    if let Links::Of(node) = links
        && !members.contains(node)
    {
        return Err(format!("there is no node {node}"));
    }
    let all = members.iter().flat_map(|from| members.iter().map(move |to| (from, to)));
    Ok(all.filter(|(from, to)| links.mean(*from, *to)).collect())
}

/// The position of the message that `which` refers to.
pub(super) fn find<P: Scriptable>(which: &Which, world: &World<P>) -> Result<usize, String> {
    match which {
        Which::All => Err("this command must specify a single message".to_owned()),
        Which::Number(index) => Ok(*index),
        Which::Like { from, to, text } => {
            let between = world.network().iter().enumerate().filter(|(_, p)| p.from == *from && p.to == *to);
            let (indices, flying): (Vec<usize>, Vec<String>) =
                between.map(|(index, packet)| (index, packet.message.to_string())).unzip();
            let found = select(text, &flying).map(|position| indices[position]);
            found.ok_or_else(|| missing::message(world, (*from, *to), text, &flying))
        }
    }
}

/// Collects the lines below a command.
///
/// These lines are a file format, so their wording must not change. The parser recognises them by their first words.
/// [`golden`](crate::golden) and the tests that `paxos trace --format test` generates compare them byte for byte with
/// scripts that users have saved.
struct EventLines<P: Scriptable> {
    text: String,
    /// Whether to write the messages that arrive. This is not needed if the command names them.
    arrivals: bool,
    /// A message whose line is not written yet, because a message to several receivers is one line.
    open: Option<(NodeId, P::Message, Vec<NodeId>)>,
}

impl<P: Scriptable> EventLines<P> {
    const fn new(arrivals: bool) -> Self {
        Self { text: String::new(), arrivals, open: None }
    }

    fn see(&mut self, happening: &Happening<'_, P>) {
        if let Happening::Sent(packet) = happening {
            match &mut self.open {
                Some((from, message, to)) if *from == packet.from && *message == packet.message => to.push(packet.to),
                _ => {
                    self.close();
                    self.open = Some((packet.from, packet.message.clone(), vec![packet.to]));
                }
            }
            return;
        }
        self.close();
        match happening {
            Happening::Delivered(packet) if self.arrivals => {
                let phase = P::phase(&packet.message).name();
                self.line(phase, &format!("{} ← {}  {}", packet.to, packet.from, packet.message));
            }
            Happening::Dropped(packet) => {
                self.line("lost", &format!("{} → {}  {}", packet.from, packet.to, packet.message));
            }
            Happening::Wrote(node, record) => self.line("disk", &format!("{node} writes {record}")),
            Happening::Synced(node) => self.line("disk", &format!("{node} synced")),
            Happening::Told(node, output) => self.line("output", &format!("{node} {output}")),
            Happening::Crashed(node, lost) => {
                self.line("crash", &format!("{node} forgets {lost} unsynced records"));
            }
            Happening::Lost(node) => self.line("crash", &format!("{node} loses its disk")),
            Happening::Restarted(node, memory) => {
                let promised = memory.promised.map_or_else(|| "no promise".to_owned(), |b| format!("promise {b}"));
                let votes: Vec<String> =
                    memory.votes.iter().map(|(_, vote)| format!(", vote {} in {}", vote.value, vote.ballot)).collect();
                self.line("restart", &format!("{node} remembers {promised}{}", votes.concat()));
            }
            Happening::Cut(from, to) => self.line("cut", &format!("{from} → {to}")),
            Happening::Healed(from, to) => self.line("heal", &format!("{from} → {to}")),
            Happening::TimerSet(..)
            | Happening::Fired(..)
            | Happening::Asked(..)
            | Happening::Sent(_)
            | Happening::Duplicated(_)
            | Happening::Delivered(_)
            | Happening::Fact(..) => {}
        }
    }

    fn close(&mut self) {
        if let Some((from, message, to)) = self.open.take() {
            let to: Vec<String> = to.iter().map(ToString::to_string).collect();
            self.line(P::phase(&message).name(), &format!("{from} → {}  {message}", to.join(" ")));
        }
    }

    fn line(&mut self, label: &str, what: &str) {
        _ = writeln!(self.text, "    {label:<8} {what}");
    }

    fn finish(mut self) -> String {
        self.close();
        self.text
    }
}
