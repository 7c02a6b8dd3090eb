//! Reconstructs the cluster at any position in a script.
//!
//! Most requests from the page differ from the previous one by only a few commands. This module therefore keeps copies
//! of the board as checkpoints, and replays only the commands that follow the nearest one.

use paxos_sim::{Invariant, Script};
use paxos_text::without_comment;
use serde::{Deserialize, Serialize};

use crate::{Board, Envelope, Guide, Light, Offer, Timing, View};

/// Replays scripts for the page, reusing the checkpoints of the previous script where possible.
pub struct Replay {
    offer: Offer,
    header: String,
    /// The commands that have been applied to reach the current position.
    commands: Vec<String>,
    /// Copies of earlier boards, each with its position. The first is the board before any command.
    checkpoints: Vec<(usize, Box<dyn Board>)>,
    /// The board after all of `commands`, kept between ticks while the clock is running.
    live_board: Option<Box<dyn Board>>,
}

/// A request to advance the clock in the run that the page last showed. It omits the script, which can be long.
#[derive(Clone, Debug, Deserialize)]
pub struct Tick {
    /// The position that the page is showing.
    pub at: usize,
    /// Commands that are already in the script after that position. They are applied first.
    pub recorded: Vec<String>,
    /// The time to advance to. After `recorded`, the clock appends every command that is due by then. `None` if the
    /// script has further commands.
    pub until: Option<u32>,
    /// The clock's settings.
    pub timing: Timing,
    /// The messages that the student is holding back.
    pub held: Vec<String>,
}

/// The response to a [`Tick`].
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Ticked {
    /// The new position.
    pub at: usize,
    /// The commands that the clock appended.
    pub appended: Vec<String>,
    /// When the next command is due.
    pub due: Option<u32>,
    /// The reason why the run can't continue, if any.
    pub problem: Option<String>,
    /// The [reduced view](Board::glance) at the new position.
    pub view: View,
}

/// The response to a request from the page: the script, a position in it, and the view at that position.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Answer {
    /// The script's header, including any comments above its last line.
    pub head: String,
    /// The script's commands.
    pub commands: Vec<String>,
    /// The comment above each command. Most are empty.
    pub comments: Vec<String>,
    /// The position, which is the number of commands that have been applied.
    pub at: usize,
    /// The reason why the command after this position is impossible, or `None` if the requested position was reached.
    pub problem: Option<String>,
    /// Whether a disk needs to sync or a message can be delivered, so that there is something to
    /// [`finish`](Replay::finish).
    pub is_pending: bool,
    /// What the student can do next.
    pub guide: Guide,
    /// What the page shows.
    pub view: View,
}

impl Answer {
    /// Builds the response from `board`, which is the board after the first `position` commands.
    fn new(script: ScriptParts, position: usize, problem: Option<String>, board: &dyn Board, held: &[String]) -> Self {
        let ScriptParts { header, commands, comments } = script;
        let is_pending = board.next_pending(held).is_some();
        let view = board.view();

        let mut guide = board.guide(commands.get(position).map(String::as_str), held);
        if problem.is_some() {
            // Don't suggest a step, because it would replace the rest of the script. That decision is left to the
            // student.
            let hint = "The run can't continue from here. Go back or take a different step.".to_owned();
            guide = Guide { next: None, hint };
        } else if let Some(light) = view.invariants.iter().find(|light| light.broken_by == Some(position)) {
            let Light { name, says: description, facts, .. } = light;
            let facts = facts.iter().map(|fact| fact.text.as_str()).collect::<Vec<_>>().join(" ");
            guide.hint = format!("{name} is violated. The invariant says: “{description}” But in this run: {facts}");
        }

        Self { head: header, commands, comments, at: position, problem, is_pending, guide, view }
    }
}

impl Replay {
    /// Creates a replay that builds its boards from `offer`.
    #[must_use]
    pub const fn new(offer: Offer) -> Self {
        Self { offer, header: String::new(), commands: Vec::new(), checkpoints: Vec::new(), live_board: None }
    }

    /// Applies the first `at` commands of `script`, or all of them if `at` is `None`. If a command is impossible, the
    /// response shows the board before that command. The suggested next step never delivers a message in `held`.
    ///
    /// # Errors
    ///
    /// If the script is too long or its header is invalid.
    pub fn show(&mut self, script: &str, at: Option<usize>, held: &[String]) -> Result<Answer, String> {
        let parsed = self.split_script(script)?;
        let target = at.unwrap_or(parsed.commands.len()).min(parsed.commands.len());
        let (board, position, problem) = self.seek(&parsed.header, &parsed.commands, target)?;
        Ok(Answer::new(parsed, position, problem, &*board, held))
    }

    /// Applies all commands of `script`, then syncs all disks and delivers all messages except those in `held`.
    ///
    /// If any messages are held, each of these steps is appended as a separate command. Otherwise a `stabilize` command
    /// covers them.
    ///
    /// # Errors
    ///
    /// The same as for [`show`](Self::show).
    pub fn finish(&mut self, script: &str, held: &[String]) -> Result<Answer, String> {
        let mut parsed = self.split_script(script)?;
        let (mut board, position, mut problem) = self.seek(&parsed.header, &parsed.commands, parsed.commands.len())?;
        parsed.commands.truncate(position);

        let is_any_held = board.view().messages.iter().any(|message| held.contains(&message.hold_key()));
        while problem.is_none()
            && let Some(step) = board.next_pending(held)
        {
            if parsed.commands.len() == MAX_COMMANDS {
                problem = Some(format!("the page can show at most {MAX_COMMANDS} commands"));
                break;
            }
            let command = if is_any_held { step } else { "stabilize".to_owned() };
            board.apply(&command)?;
            parsed.commands.push(command);
        }

        let final_position = parsed.commands.len();
        parsed.comments.resize(final_position, String::new());
        Ok(Answer::new(parsed, final_position, problem, &*board, held))
    }

    /// Applies all commands of `script`, then delivers the [routine](Envelope::is_routine) messages that aren't in
    /// `held`, appending a command for each. The response keeps the explanations for the script's last command.
    ///
    /// # Errors
    ///
    /// The same as for [`show`](Self::show).
    pub fn deliver_routine(&mut self, script: &str, held: &[String]) -> Result<Answer, String> {
        let mut parsed = self.split_script(script)?;
        let (mut board, mut position, problem) = self.seek(&parsed.header, &parsed.commands, parsed.commands.len())?;
        let View { mut messages, mut reasons, mut moved, .. } = board.view();

        let should_deliver = |message: &&Envelope| {
            message.is_routine && message.why_not.is_none() && !held.contains(&message.hold_key())
        };
        while problem.is_none()
            && position < MAX_COMMANDS
            && let Some(message) = messages.iter().find(should_deliver)
        {
            let command = format!("deliver {}", message.name);
            board.apply(&command)?;
            parsed.commands.push(command);
            parsed.comments.push(String::new());

            let view = board.view();
            reasons.extend(view.reasons);
            moved.extend(view.moved);
            messages = view.messages;
            position += 1;
        }

        let response = Answer::new(parsed, position, problem, &*board, held);
        Ok(Answer { view: View { reasons, moved, ..response.view }, ..response })
    }

    /// Continues the run from its current position. It stops early after a command that violates an invariant, so that
    /// the student sees that moment.
    ///
    /// Returns `None` if the tick's position isn't the current one. The page must then call [`show`](Self::show) with
    /// its script first.
    pub fn tick(&mut self, Tick { at: position, recorded, until, timing, held }: Tick) -> Option<Ticked> {
        if self.checkpoints.is_empty() || position != self.commands.len() {
            return None;
        }

        let mut board = match self.live_board.take() {
            Some(board) => board,
            None => {
                let (board, ..) = self.seek(&self.header.clone(), &self.commands.clone(), position).ok()?;
                board
            }
        };

        let mut recorded = recorded.into_iter();
        let mut appended = Vec::new();
        let mut problem = None;

        // Reserve a quarter of the size limit for the header and the comments.
        let command_bytes: usize = self.commands.iter().map(String::len).sum();
        let is_full = command_bytes > MAX_SCRIPT_BYTES / 4 * 3;

        for _ in 0..MAX_COMMANDS_PER_TICK {
            let recorded_command = recorded.next();
            let is_new = recorded_command.is_none();
            let due_command = || {
                let (time, command) = board.next_due(timing, &held)?;
                (time <= until?).then_some(command)
            };
            let Some(command) = recorded_command.or_else(due_command) else { break };

            if is_new && (is_full || self.commands.len() >= MAX_COMMANDS) {
                problem = Some("This run is as long as the page can show. Go back or start a new run.".to_owned());
                break;
            }
            if let Err(reason) = board.apply(&command) {
                problem = Some(format!("{command}: {reason}"));
                break;
            }

            if is_new {
                appended.push(command.clone());
            }
            self.commands.push(command);
            self.save_checkpoint(self.commands.len(), &*board);

            if board.effects().iter().any(|effect| effect.starts_with("violates")) {
                break;
            }
        }

        let due = board.next_due(timing, &held).map(|(time, _)| time);
        let view = board.glance();
        self.live_board = Some(board);
        Some(Ticked { at: self.commands.len(), appended, due, problem, view })
    }

    /// Returns `script` as a golden test, in which each command is followed by its effects as `cargo paxos run` prints
    /// them. See `paxos_sim::golden` for how to check such a file.
    ///
    /// # Errors
    ///
    /// The same as for [`show`](Self::show), or if a command is not possible.
    pub fn golden(&self, script: &str) -> Result<String, String> {
        let ScriptParts { header, commands, .. } = self.split_script(script)?;
        let mut board = (self.offer.board)(&header)?;

        let mut text = String::new();
        for command in commands {
            board.apply(&command).map_err(|reason| format!("{command}: {reason}"))?;
            text += &format!("{command}\n");
            for effect in board.effects() {
                text += &format!("    {effect}\n");
            }
        }

        // A golden script can expect only one violation, which must be of one of a cluster's invariants.
        let violated = board.view().invariants.into_iter().filter(|light| light.broken_by.is_some());
        let expect_line = match violated.map(|light| light.name).collect::<Vec<_>>().as_slice() {
            [name] if (self.offer.texts)(script).is_none() && name.parse::<Invariant>().is_ok() => {
                format!("expect {name}\n")
            }
            _ => String::new(),
        };
        Ok(format!("{header}\n{expect_line}\n{text}"))
    }

    /// Moves to the position `target`, starting from the latest checkpoint that is still valid. If a command is
    /// impossible, it stops just before that command.
    fn seek(&mut self, header: &str, commands: &[String], target: usize) -> Result<SeekResult, String> {
        let unchanged_count = if header == self.header { common_prefix_len(&self.commands, commands) } else { 0 };
        if header != self.header || self.checkpoints.is_empty() {
            self.checkpoints = vec![(0, (self.offer.board)(header)?)];
        }

        self.live_board = None;
        self.checkpoints.retain(|(position, _)| *position <= unchanged_count.min(target));

        let (mut position, mut board) = self.checkpoints[self.checkpoints.len() - 1].clone();
        let mut problem = None;
        while position < target {
            if let Err(reason) = board.apply(&commands[position]) {
                problem = Some(format!("{}: {reason}", commands[position]));
                break;
            }
            position += 1;
            self.save_checkpoint(position, &*board);
        }

        self.header = header.to_owned();
        self.commands = commands[..position].to_vec();
        Ok((board, position, problem))
    }

    /// Saves a copy of `board` if `position` is a multiple of the checkpoint spacing. Older checkpoints are thinned out
    /// so that the gaps double towards the start, which means that even a long run needs only a few.
    fn save_checkpoint(&mut self, position: usize, board: &dyn Board) {
        if !position.is_multiple_of(CHECKPOINT_SPACING) {
            return;
        }

        // A checkpoint is kept for four spacings, and each factor of two in its index doubles that.
        let max_age = |saved_at: usize| {
            let index = saved_at / CHECKPOINT_SPACING;
            (4 * CHECKPOINT_SPACING) << index.trailing_zeros()
        };
        self.checkpoints.retain(|&(saved_at, _)| saved_at == 0 || position - saved_at <= max_age(saved_at));
        self.checkpoints.push((position, board.clone_box()));
    }

    /// Splits `script` into its header, commands and comments, and checks its size.
    fn split_script(&self, script: &str) -> Result<ScriptParts, String> {
        if script.len() > MAX_SCRIPT_BYTES {
            return Err(format!(
                "the script has {} bytes, but the page can open at most {MAX_SCRIPT_BYTES}",
                script.len()
            ));
        }

        let parsed;
        let (header, commands) = match (self.offer.texts)(script) {
            Some(lines) => lines,
            None => {
                parsed = Script::parse(script).map_err(|error| error.to_string())?;
                parsed.texts()
            }
        };

        if commands.len() > MAX_COMMANDS {
            return Err(format!(
                "the script has {} commands, but the page can open at most {MAX_COMMANDS}",
                commands.len()
            ));
        }

        Ok(attach_comments(script, &header, commands))
    }
}

/// Attaches each block of comments in `script` to the header line or command that follows it. The `expect` line is
/// dropped.
fn attach_comments(script: &str, header: &[&str], commands: Vec<&str>) -> ScriptParts {
    let mut header_lines = Vec::new();
    let mut comments = Vec::new();
    let mut comment_block = Vec::new();

    for (_, line) in paxos_text::lines(script) {
        let is_this_line = |text: &&str| [line, without_comment(line)].contains(text);
        let next_command = commands.get(comments.len());

        if line.starts_with('#') {
            comment_block.push(line);
        } else if next_command.is_some_and(is_this_line) {
            let words = comment_block.drain(..).flat_map(|line: &str| line.trim_start_matches('#').split_whitespace());
            comments.push(words.collect::<Vec<_>>().join(" "));
        } else if header.iter().any(is_this_line) {
            header_lines.append(&mut comment_block);
            if !line.starts_with("expect ") {
                header_lines.push(line);
            }
        }
    }

    let commands = commands.into_iter().map(str::to_owned).collect();
    ScriptParts { header: header_lines.join("\n"), commands, comments }
}

/// A board, the position that it has reached, and the reason why the next command is impossible, if it is.
type SeekResult = (Box<dyn Board>, usize, Option<String>);

/// A script without its recorded effects, which may no longer apply once the student steps back and changes the run.
struct ScriptParts {
    header: String,
    commands: Vec<String>,
    /// The comment above each command.
    comments: Vec<String>,
}

fn common_prefix_len(one: &[String], other: &[String]) -> usize {
    one.iter().zip(other).take_while(|(one, other)| one == other).count()
}

/// The minimum distance between two checkpoints, in commands.
const CHECKPOINT_SPACING: usize = 40;
/// The maximum number of commands in a script. With five nodes, the clock takes more than half an hour to reach it.
const MAX_COMMANDS: usize = 20_000;
/// Limits the work in one tick, so that the page gets a prompt response.
const MAX_COMMANDS_PER_TICK: usize = 200;
const MAX_SCRIPT_BYTES: usize = 1 << 20;
