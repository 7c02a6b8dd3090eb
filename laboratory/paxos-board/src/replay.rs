//! Shows the cluster at any position of a script. Most requests of the page differ from the last one by a few commands.
//! So this module keeps copies of the board, and replays only the commands after one of them.

use paxos_sim::{Invariant, Script};
use paxos_text::without_comment;
use serde::{Deserialize, Serialize};

use crate::{Board, Envelope, Guide, Offer, Timing, View};

/// Replays scripts for the page. The next script can reuse the boards of the last one.
pub struct Replay {
    offer: Offer,
    head: String,
    commands: Vec<String>,
    /// Earlier boards, each with its position. The first one is the board before all commands.
    boards: Vec<(usize, Box<dyn Board>)>,
    /// The board after `commands`, while the clock runs.
    running: Option<Box<dyn Board>>,
}

/// Lets time pass in the run that the page has shown last. The page sends no script, because it can be long.
#[derive(Clone, Debug, Deserialize)]
pub struct Tick {
    /// The position that the page shows.
    pub at: usize,
    /// The next commands of the run. They are applied first.
    pub recorded: Vec<String>,
    /// The clock then appends all commands that are due until this time. `None` if the run has further commands.
    pub until: Option<u32>,
    /// The settings of the clock.
    pub timing: Timing,
    /// The messages that do not arrive.
    pub held: Vec<String>,
}

/// The answer to a [`Tick`].
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Ticked {
    /// The new position.
    pub at: usize,
    /// The commands that the clock has appended.
    pub appended: Vec<String>,
    /// When the next command is due.
    pub due: Option<u32>,
    /// Why the run cannot go on.
    pub problem: Option<String>,
    /// The [glance](Board::glance) at the new position.
    pub view: View,
}

/// The answer to a request of the page.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Answer {
    /// The head of the script, with the comments above its last line.
    pub head: String,
    /// The commands of the script.
    pub commands: Vec<String>,
    /// For each command, the comment above it. Most of them are empty.
    pub comments: Vec<String>,
    /// The position: this many commands have been applied.
    pub at: usize,
    /// Why the command after this position is not possible. `None` if all commands up to the requested position are.
    pub problem: Option<String>,
    /// Whether a disk must sync or a message can arrive, so that there is something to [`finish`](Replay::finish).
    pub is_pending: bool,
    /// What the student can do next.
    pub guide: Guide,
    /// What the page shows.
    pub view: View,
}

impl Answer {
    /// The answer after the first `at` commands. `board` is the board at this position.
    fn new(parts: Parts, at: usize, problem: Option<String>, board: &dyn Board, held: &[String]) -> Self {
        let Parts { head, commands, comments } = parts;
        let (is_pending, view) = (board.pending(held).is_some(), board.view());
        let mut guide = board.guide(commands.get(at).map(String::as_str), held);
        if problem.is_some() {
            // A step from here would replace the rest of the run. Only the student may decide this.
            let hint = "The run can't continue from here. Go back or take a different step.".to_owned();
            guide = Guide { next: None, hint };
        } else if let Some(light) = view.invariants.iter().find(|light| light.broken_by == Some(at)) {
            let facts: Vec<&str> = light.facts.iter().map(|fact| fact.text.as_str()).collect();
            let (name, says, facts) = (&light.name, &light.says, facts.join(" "));
            guide.hint = format!("{name} is violated. The invariant says: “{says}” But in this run: {facts}");
        }
        Self { head, commands, comments, at, problem, is_pending, guide, view }
    }
}

impl Replay {
    /// Shows the clusters of this page.
    #[must_use]
    pub const fn new(offer: Offer) -> Self {
        Self { offer, head: String::new(), commands: Vec::new(), boards: Vec::new(), running: None }
    }

    /// Applies the first `at` commands of `script`, or all of them if `at` is `None`. If a command is not possible, the
    /// answer shows the board before it. The next step that it suggests delivers no message that is in `held`.
    ///
    /// # Errors
    ///
    /// If the script is too long, or if its head is not valid.
    pub fn show(&mut self, script: &str, at: Option<usize>, held: &[String]) -> Result<Answer, String> {
        let parts = self.split(script)?;
        let wanted = at.unwrap_or(parts.commands.len()).min(parts.commands.len());
        let (board, position, problem) = self.go(&parts.head, &parts.commands, wanted)?;
        Ok(Answer::new(parts, position, problem, &*board, held))
    }

    /// Applies all commands of `script`. Then all disks sync, and all messages arrive, except those in `held`. If some
    /// messages are held, each of these steps is a command of the answer.
    ///
    /// # Errors
    ///
    /// The same as for [`show`](Self::show).
    pub fn finish(&mut self, script: &str, held: &[String]) -> Result<Answer, String> {
        let mut parts = self.split(script)?;
        let (mut board, position, mut problem) = self.go(&parts.head, &parts.commands, parts.commands.len())?;
        parts.commands.truncate(position);
        let is_any_held = board.view().messages.iter().any(|message| held.contains(&message.words()));
        while problem.is_none()
            && let Some(step) = board.pending(held)
        {
            if parts.commands.len() == MOST_COMMANDS {
                problem = Some(format!("the page can show at most {MOST_COMMANDS} commands"));
                break;
            }
            let command = if is_any_held { step } else { "stabilize".to_owned() };
            board.apply(&command)?;
            parts.commands.push(command);
        }
        let at = parts.commands.len();
        parts.comments.resize(at, String::new());
        Ok(Answer::new(parts, at, problem, &*board, held))
    }

    /// Applies all commands of `script`. Then the [routine](Envelope::is_routine) messages arrive, except those in
    /// `held`, each as a command of the answer. The answer keeps the reasons for the last command of `script`.
    ///
    /// # Errors
    ///
    /// The same as for [`show`](Self::show).
    pub fn quiet(&mut self, script: &str, held: &[String]) -> Result<Answer, String> {
        let mut parts = self.split(script)?;
        let (mut board, mut at, problem) = self.go(&parts.head, &parts.commands, parts.commands.len())?;
        let View { mut messages, mut reasons, mut moved, .. } = board.view();
        let arrives = |it: &&Envelope| it.is_routine && it.why_not.is_none() && !held.contains(&it.words());
        while problem.is_none()
            && at < MOST_COMMANDS
            && let Some(message) = messages.iter().find(arrives)
        {
            let command = format!("deliver {}", message.name);
            board.apply(&command)?;
            parts.commands.push(command);
            parts.comments.push(String::new());
            let view = board.view();
            reasons.extend(view.reasons);
            moved.extend(view.moved);
            (messages, at) = (view.messages, at + 1);
        }
        let answer = Answer::new(parts, at, problem, &*board, held);
        Ok(Answer { view: View { reasons, moved, ..answer.view }, ..answer })
    }

    /// Goes on from the last position. It ends early at a command that breaks an invariant, so that the student sees
    /// this moment. `None` if the last position is not that of `tick`: then the page must [`show`](Self::show) its
    /// script first.
    pub fn tick(&mut self, Tick { at, recorded, until, timing, held }: Tick) -> Option<Ticked> {
        if self.boards.is_empty() || at != self.commands.len() {
            return None;
        }
        let mut board =
            self.running.take().or_else(|| Some(self.go(&self.head.clone(), &self.commands.clone(), at).ok()?.0))?;
        let (mut recorded, mut appended, mut problem) = (recorded.into_iter(), Vec::new(), None);
        // A quarter of the bytes is left for the head and the comments.
        let is_full = MOST_BYTES / 4 * 3 < self.commands.iter().map(String::len).sum();
        for _ in 0..MOST_IN_A_TICK {
            let next = recorded.next();
            let is_new = next.is_none();
            let due = || board.due(timing, &held).filter(|(due, _)| Some(*due) <= until).map(|(_, command)| command);
            let Some(command) = next.or_else(due) else { break };
            if is_new && (is_full || MOST_COMMANDS <= self.commands.len()) {
                problem = Some("This run is as long as the page can show. Go back or start a new run.".to_owned());
                break;
            }
            if let Err(why) = board.apply(&command) {
                problem = Some(format!("{command}: {why}"));
                break;
            }
            appended.extend(is_new.then(|| command.clone()));
            self.commands.push(command);
            self.keep(self.commands.len(), &*board);
            if board.effects().iter().any(|effect| effect.starts_with("violates")) {
                break;
            }
        }
        let (due, view) = (board.due(timing, &held).map(|(due, _)| due), board.glance());
        self.running = Some(board);
        Some(Ticked { at: self.commands.len(), appended, due, problem, view })
    }

    /// The script with the effects of each command, as `cargo paxos run` prints them. A test can compare them: see
    /// `paxos_sim::golden`.
    ///
    /// # Errors
    ///
    /// The same as for [`show`](Self::show), or if a command is not possible.
    pub fn golden(&self, script: &str) -> Result<String, String> {
        let Parts { head, commands, .. } = self.split(script)?;
        let mut board = (self.offer.board)(&head)?;
        let mut text = String::new();
        for command in commands {
            board.apply(&command).map_err(|why| format!("{command}: {why}"))?;
            text += &format!("{command}\n");
            board.effects().iter().for_each(|effect| text += &format!("    {effect}\n"));
        }
        // A golden script can expect only one violation, and only of an invariant of a cluster.
        let broken = board.view().invariants.into_iter().filter(|light| light.broken_by.is_some());
        let expect = match broken.map(|light| light.name).collect::<Vec<_>>().as_slice() {
            [name] if (self.offer.texts)(script).is_none() && name.parse::<Invariant>().is_ok() => {
                format!("expect {name}\n")
            }
            _ => String::new(),
        };
        Ok(format!("{head}\n{expect}\n{text}"))
    }

    /// Applies `wanted` commands. If one of them is not possible, returns the board before it.
    fn go(&mut self, head: &str, commands: &[String], wanted: usize) -> Result<Reached, String> {
        let mut problem = None;
        let same = if head == self.head { common(&self.commands, commands) } else { 0 };
        if head != self.head || self.boards.is_empty() {
            self.boards = vec![(0, (self.offer.board)(head)?)];
        }
        self.running = None;
        self.boards.retain(|(position, _)| *position <= same.min(wanted));
        let (mut position, mut board) = self.boards[self.boards.len() - 1].clone();
        while position < wanted {
            if let Err(why) = board.apply(&commands[position]) {
                problem = Some(format!("{}: {why}", commands[position]));
                break;
            }
            position += 1;
            self.keep(position, &*board);
        }
        (self.head, self.commands) = (head.to_owned(), commands[..position].to_vec());
        Ok((board, position, problem))
    }

    /// Keeps a copy of some boards. Their distances double towards the beginning, so a long run needs only a few of
    /// them.
    fn keep(&mut self, position: usize, board: &dyn Board) {
        if position.is_multiple_of(STEP) {
            self.boards.retain(|(old, _)| *old == 0 || position - old <= (4 * STEP) << (old / STEP).trailing_zeros());
            self.boards.push((position, board.copy()));
        }
    }

    fn split(&self, script: &str) -> Result<Parts, String> {
        if MOST_BYTES < script.len() {
            return Err(format!("the script has {} bytes, but the page can open at most {MOST_BYTES}", script.len()));
        }
        let parsed;
        let (head, commands) = match (self.offer.texts)(script) {
            Some(texts) => texts,
            None => {
                parsed = Script::parse(script).map_err(|error| error.to_string())?;
                parsed.texts()
            }
        };
        if MOST_COMMANDS < commands.len() {
            return Err(format!(
                "the script has {} commands, but the page can open at most {MOST_COMMANDS}",
                commands.len()
            ));
        }
        let (mut lines, mut comments, mut said) = (Vec::new(), Vec::new(), Vec::new());
        for (_, line) in paxos_text::lines(script) {
            let is = |text: &&str| [line, without_comment(line)].contains(text);
            if line.starts_with('#') {
                said.push(line);
            } else if commands.get(comments.len()).is_some_and(is) {
                let words = said.drain(..).flat_map(|line: &str| line.trim_start_matches('#').split_whitespace());
                comments.push(words.collect::<Vec<_>>().join(" "));
            } else if head.iter().any(is) {
                lines.append(&mut said);
                lines.extend(Some(line).filter(|line| !line.starts_with("expect ")));
            }
        }
        Ok(Parts { head: lines.join("\n"), commands: commands.into_iter().map(str::to_owned).collect(), comments })
    }
}

/// A board, the number of commands that led to it, and the reason why the next one is not possible.
type Reached = (Box<dyn Board>, usize, Option<String>);

/// A script without the results of its commands: after a step back, the run can have others.
struct Parts {
    head: String,
    commands: Vec<String>,
    comments: Vec<String>,
}

/// The number of commands at the beginning that both lists share.
fn common(one: &[String], other: &[String]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

/// The shortest distance between two stored boards, in commands.
const STEP: usize = 40;
/// The maximum number of commands in a script. The clock needs more than half an hour for them, with five nodes.
const MOST_COMMANDS: usize = 20_000;
/// The maximum number of commands in a tick, so that the page gets an answer soon.
const MOST_IN_A_TICK: usize = 200;
/// The maximum length of a script in bytes.
const MOST_BYTES: usize = 1 << 20;
