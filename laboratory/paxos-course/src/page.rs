//! `paxos lab play`: the page of `paxos play`, whose nodes have the rule of the student.
//!
//! The program of the student answers the questions of the page: see `page.rs` in `paxos-labs`. This program serves the
//! page, and ends the other one if an answer takes too long.

use std::{
    env::consts::EXE_EXTENSION,
    fs,
    io::{BufRead as _, BufReader, Write as _},
    path::PathBuf,
    process::{Child, ChildStdin, Stdio},
    sync::{
        Mutex, PoisonError,
        mpsc::{Receiver, RecvTimeoutError, channel},
    },
    thread,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use paxos_quick::{
    flags::play::PageOptions,
    output::{called, invalid, on_stderr},
    progress::stop_on_interrupt,
};
use paxos_site::serve;

use super::{
    capital,
    course::Course,
    folder::Folder,
    limits::{begin_group, end_group, limited},
    verdict::{PAGE, Part, Program, Verdict, build, judge_once, secret},
};

/// Opens the page with the run that breaks the answer, until Ctrl-C. Returns the verdict if the answer does not
/// compile.
pub(super) fn play(folder: &Folder, course: &Course, page: &PageOptions) -> anyhow::Result<Option<Verdict>> {
    if course.name == "catch" {
        let problem = format!(
            "cannot play the lab `catch`, because it consists of tests rather than a rule\n\
             help: use `{} play` to step through a run",
            called()
        );
        return Err(invalid(problem).into());
    }
    if course.is_project {
        let problem = format!(
            "cannot play the lab `project`, because the page can't display your own message types\n\
             help: use `{} replay` to replay your last failing run",
            super::lab()
        );
        return Err(invalid(problem).into());
    }
    let stop = stop_on_interrupt()?;
    let lock = folder.lock()?;
    folder.update()?;
    let program = Program { part: Part::Search, ..folder.program(course, &folder.read(course)?, &stop)? };
    let script = match judge_once(&program)? {
        Verdict::Broken(broken) if broken.own.is_empty() => {
            on_stderr(format_args!(
                "{}. The grader has no run that shows this, so the page starts a new one.",
                capital(&broken.mistake)
            ));
            String::new()
        }
        Verdict::Broken(broken) => {
            let mistake = capital(&broken.mistake);
            on_stderr(format_args!("{mistake}."));
            // The page shows the comment at the beginning of a script.
            format!(
                "# This run breaks your rule: {}. Step through it to see how.\n{}",
                mistake.replace('\n', " "),
                broken.own
            )
        }
        Verdict::Passed { .. } => {
            on_stderr(
                "The grader found no run that breaks your rule, so the page starts a new one for you to explore.",
            );
            String::new()
        }
        failed @ Verdict::NotCompiled(_) => return Ok(Some(failed)),
    };
    let built = match build(&Program { part: Part::Page, ..program })? {
        Ok(built) => built,
        Err(verdict) => return Ok(Some(verdict)),
    };
    let own = folder.path.join(PAGE).join(course.name).with_extension(EXE_EXTENSION);
    _ = fs::remove_file(&own); // another page can still use the old one
    let copied = fs::create_dir_all(folder.path.join(PAGE)).and_then(|()| fs::copy(&built, &own));
    copied.with_context(|| format!("cannot write {}", own.display()))?;
    drop(lock); // the student can check the next answer while this page is open
    let player = Player { program: own, script, file: folder.answer(course), running: Mutex::default() };
    serve(page, &stop, move |question, is_wanted| player.ask(question, is_wanted))?;
    Ok(None)
}

/// Passes questions to the program of the student.
struct Player {
    program: PathBuf,
    /// The script that the page opens first. Empty for a cluster in which nothing has happened.
    script: String,
    /// The answer of the student, for messages.
    file: String,
    running: Mutex<Option<Running>>,
}

impl Player {
    /// Starts the program if necessary. If it does not answer, ends it.
    fn ask(&self, question: &str, is_wanted: &dyn Fn() -> bool) -> Result<String, String> {
        let mut place = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let started = || Running::start(self).map_err(|error| format!("cannot start your program: {error}"));
        let mut running = place.take().map_or_else(started, Ok)?;
        _ = writeln!(running.input, "{}", question.replace('\n', " ")); // without an input, there is no answer
        let end = Instant::now() + ANSWER_TIMEOUT;
        let what = loop {
            match running.answers.recv_timeout(Duration::from_millis(100)) {
                Ok(answer) => {
                    *place = Some(running);
                    let (mark, text) = answer.split_at_checked(1).unwrap_or_default();
                    return if mark == "+" { Ok(text.to_owned()) } else { Err(capital(text)) };
                }
                Err(RecvTimeoutError::Timeout) if Instant::now() < end && is_wanted() => {}
                Err(RecvTimeoutError::Timeout) => break "did not return in time",
                Err(RecvTimeoutError::Disconnected) => break "made the program exit",
            }
        };
        Err(format!("Your function {what}. Fix {} and run `{} play` again.", self.file, super::lab()))
    }
}

/// The program of the student. It ends when this is dropped.
struct Running {
    child: Child,
    input: ChildStdin,
    answers: Receiver<String>,
}

impl Running {
    fn start(Player { program, script, .. }: &Player) -> std::io::Result<Self> {
        let mut command = limited(program, None);
        command.arg("--page").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        begin_group(&mut command);
        let mut child = command.spawn()?;
        let (mut input, output) = child.stdin.take().zip(child.stdout.take()).expect("both are pipes");
        let ((send, answers), secret) = (channel(), secret());
        write!(input, "{secret}\n{}\n", script.replace('\n', "\u{1f}"))?;
        thread::spawn(move || {
            let lines = BufReader::new(output).split(b'\n').map_while(Result::ok);
            let lines = lines.map(|line| String::from_utf8_lossy(&line).into_owned());
            lines.filter_map(|line| Some(line.strip_prefix(&secret)?.to_owned())).try_for_each(|line| send.send(line))
        });
        Ok(Self { child, input, answers })
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        end_group(&self.child);
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

/// The time for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
