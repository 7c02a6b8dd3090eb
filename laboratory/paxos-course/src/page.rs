//! `paxos lab play`, which opens the interactive `paxos play` page with nodes that use the student's rule.
//!
//! This program serves the page and forwards its requests to a child process that contains the student's code (see
//! `page.rs` in `paxos-labs`). It kills the child if a response takes too long.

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
    capitalise,
    course::Lab,
    folder::LabFolder,
    limits::{kill_process_group, limited_command, use_new_process_group},
    verdict::{PAGE_DIR, Program, ProgramKind, Verdict, build, build_and_run, random_secret},
};

/// Serves the page until Ctrl-C, starting with a run that breaks the answer if there is one. Returns a verdict only if
/// the answer doesn't compile.
pub(super) fn play(folder: &LabFolder, lab: &Lab, options: &PageOptions) -> anyhow::Result<Option<Verdict>> {
    check_playable(lab)?;

    let stop = stop_on_interrupt()?;
    let lock = folder.lock()?;
    folder.update_generated_files()?;
    let grader = folder.write_program(lab, &folder.read_answer(lab)?, &stop)?;
    let program = Program { kind: ProgramKind::Search, ..grader };

    let script = match build_and_run(&program)? {
        Verdict::Failed(failure) if failure.student_script.is_empty() => {
            on_stderr(format_args!(
                "{}. The grader has no run that shows this, so the page starts a new one.",
                capitalise(&failure.mistake)
            ));
            String::new()
        }
        Verdict::Failed(failure) => {
            let mistake = capitalise(&failure.mistake);
            on_stderr(format_args!("{mistake}."));
            // The page displays a script's opening comment.
            format!(
                "# This run breaks your rule: {}. Step through it to see how.\n{}",
                mistake.replace('\n', " "),
                failure.student_script
            )
        }
        Verdict::Passed { .. } => {
            on_stderr(
                "The grader found no run that breaks your rule, so the page starts a new one for you to explore.",
            );
            String::new()
        }
        verdict @ Verdict::NotCompiled(_) => return Ok(Some(verdict)),
    };

    let executable = match build(&Program { kind: ProgramKind::Page, ..program })? {
        Ok(executable) => executable,
        Err(verdict) => return Ok(Some(verdict)),
    };

    // Run a copy, because the next check overwrites the executable that cargo built.
    let executable_copy = folder.path.join(PAGE_DIR).join(lab.name).with_extension(EXE_EXTENSION);
    _ = fs::remove_file(&executable_copy); // another open page may still be running the old copy
    let result = fs::create_dir_all(folder.path.join(PAGE_DIR)).and_then(|()| fs::copy(&executable, &executable_copy));
    result.with_context(|| format!("cannot write {}", executable_copy.display()))?;
    drop(lock); // lets the student check a new answer while the page is open

    let backend = PageBackend {
        executable: executable_copy,
        script,
        answer_path: folder.display_answer_path(lab),
        process: Mutex::default(),
    };
    serve(options, &stop, move |request, should_keep_waiting| backend.forward(request, should_keep_waiting))?;
    Ok(None)
}

/// Fails if the page can't show this lab.
fn check_playable(lab: &Lab) -> anyhow::Result<()> {
    if lab.name == "catch" {
        let message = format!(
            "cannot play the lab `catch`, because it consists of tests rather than a rule\n\
             help: use `{} play` to step through a run",
            called()
        );
        return Err(invalid(message).into());
    }

    if lab.is_project {
        let message = format!(
            "cannot play the lab `project`, because the page can't display your own message types\n\
             help: use `{} replay` to replay your last failing run",
            super::lab_command()
        );
        return Err(invalid(message).into());
    }
    Ok(())
}

/// Forwards the page's requests to the student's program.
struct PageBackend {
    executable: PathBuf,
    /// The script that the page opens first. If it is empty, the page starts with a fresh cluster.
    script: String,
    /// The path of the student's answer, for error messages.
    answer_path: String,
    process: Mutex<Option<StudentProcess>>,
}

impl PageBackend {
    /// Sends a request to the student's program, starting it if necessary, and returns the response. Kills the program
    /// if it doesn't respond in time or `should_keep_waiting` returns false.
    fn forward(&self, request: &str, should_keep_waiting: &dyn Fn() -> bool) -> Result<String, String> {
        let mut idle_process = self.process.lock().unwrap_or_else(PoisonError::into_inner);
        let start = || StudentProcess::start(self).map_err(|error| format!("cannot start your program: {error}"));

        // The process is put back only after it responds. On any other path, dropping it kills it.
        let mut process = idle_process.take().map_or_else(start, Ok)?;

        // If the write fails, the loop below reports the missing response.
        _ = writeln!(process.stdin, "{}", request.replace('\n', " "));
        let deadline = Instant::now() + RESPONSE_TIMEOUT;
        let problem = loop {
            match process.responses.recv_timeout(RESPONSE_POLL_INTERVAL) {
                Ok(response) => {
                    *idle_process = Some(process);
                    // The first character is `+` for success or `-` for an error.
                    let (status, text) = response.split_at_checked(1).unwrap_or_default();
                    return if status == "+" { Ok(text.to_owned()) } else { Err(capitalise(text)) };
                }
                Err(RecvTimeoutError::Timeout) if Instant::now() < deadline && should_keep_waiting() => {}
                Err(RecvTimeoutError::Timeout) => break "did not return in time",
                Err(RecvTimeoutError::Disconnected) => break "made the program exit",
            }
        };
        Err(format!("Your function {problem}. Fix {} and run `{} play` again.", self.answer_path, super::lab_command()))
    }
}

/// A running instance of the student's program, which is killed when this is dropped.
struct StudentProcess {
    child: Child,
    stdin: ChildStdin,
    responses: Receiver<String>,
}

impl StudentProcess {
    fn start(PageBackend { executable, script, .. }: &PageBackend) -> std::io::Result<Self> {
        let mut command = limited_command(executable, None);
        command.arg("--page").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        use_new_process_group(&mut command);
        let mut child = command.spawn()?;
        let (mut stdin, stdout) = child.stdin.take().zip(child.stdout.take()).expect("both are pipes");

        let secret = random_secret();
        // The script must fit on one line, so ASCII unit separators replace its line breaks.
        write!(stdin, "{secret}\n{}\n", script.replace('\n', "\u{1f}"))?;

        // Responses start with the secret, which distinguishes them from anything that the student's code prints.
        let (sender, responses) = channel();
        thread::spawn(move || {
            for bytes in BufReader::new(stdout).split(b'\n').map_while(Result::ok) {
                if let Some(response) = String::from_utf8_lossy(&bytes).strip_prefix(&secret)
                    && sender.send(response.to_owned()).is_err()
                {
                    break;
                }
            }
        });
        Ok(Self { child, stdin, responses })
    }
}

impl Drop for StudentProcess {
    fn drop(&mut self) {
        kill_process_group(&self.child);
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

/// How long the student's program may take to respond to a request.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const RESPONSE_POLL_INTERVAL: Duration = Duration::from_millis(100);
