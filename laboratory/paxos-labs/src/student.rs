//! The entry points for the program that is built around a student's answer. The program grades the answer and prints
//! the verdict, even if the student's code panics or hangs.

use std::{
    env,
    hint::black_box,
    io::stdin,
    process::ExitCode,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use crate::{
    LABS, Rules, Shown, Verdict,
    diagnostics::{self, CurrentCase},
    judge, judge_tests,
    panics::{install_panic_hook, panic_verdict, unfinished_call_verdict},
    prints::{self, Mode},
};

/// Grades `rules`, which contain a student's rule for the lab called `name`, and prints the verdict.
///
/// The output is human-readable by default. With the argument `--report`, it is in the format that `paxos lab` parses.
///
/// # Panics
///
/// Panics if there is no lab called `name`.
pub fn run(name: &str, rules: Rules) -> ExitCode {
    let lab = LABS.iter().find(|lab| lab.name == name).expect("the lab exists");
    let rules: &'static Rules = Box::leak(Box::new(rules));

    #[cfg(feature = "page")]
    if first_argument_is("--page") {
        install_panic_hook();
        return crate::page::run(rules);
    }

    print_verdict(move || judge(lab, rules, MAX_SEARCH_STATES))
}

/// Like [`run`], but for the replicated log labs (7 to 12).
#[cfg(feature = "log")]
pub fn run_log(name: &'static str, rules: paxos_lab_log::Rules) -> ExitCode {
    #[cfg(feature = "page")]
    if first_argument_is("--page") {
        install_panic_hook();
        return crate::log::page::run(name, rules);
    }

    print_verdict(move || crate::judge_log(name, &rules))
}

/// Grades a student's tests for lab 6, and prints the verdict as [`run`] does.
pub fn run_tests(tests: &'static [&'static str]) -> ExitCode {
    print_verdict(move || judge_tests(tests))
}

fn first_argument_is(flag: &str) -> bool {
    env::args().nth(1).is_some_and(|argument| argument == flag)
}

/// Calls `grade` and prints its verdict. Grading happens on another thread, so that a function that never returns still
/// gets a verdict.
fn print_verdict(grade: impl FnOnce() -> Verdict + Send + 'static) -> ExitCode {
    // The report starts with a secret that the student's function doesn't know, so the function can't forge a verdict.
    let mut secret = String::new();
    let is_report = first_argument_is("--report");
    if is_report && stdin().read_line(&mut secret).is_err() {
        return ExitCode::from(IO_ERROR_EXIT_CODE);
    }

    if is_report {
        prints::enable(if env::args().any(|argument| argument == "--trace") { Mode::Trace } else { Mode::Verdict });
    }

    install_panic_hook();
    let (case_sender, case_receiver) = mpsc::channel();
    let (verdict_sender, verdict_receiver) = mpsc::channel();
    thread::spawn(move || {
        _ = case_sender.send(CurrentCase::of_this_thread());
        let verdict = grade(); // a panic closes the channel without a verdict
        prints::end_section();
        _ = verdict_sender.send(verdict);
    });

    let current_case = case_receiver.recv().unwrap_or_default();
    let timeout = (!is_report).then_some(GRADING_TIMEOUT);
    let mut verdict = wait_for_verdict(&verdict_receiver, &current_case, timeout);
    verdict.shown = verdict.shown.filter(|shown| !shown.script.is_empty()); // a lab 6 test may have no commands

    match &verdict.mistake {
        _ if is_report => print!("{}", encode_report(secret.trim(), &verdict)),
        None => println!("passed: explored {} states", verdict.states),
        Some(_) => println!("{}", verdict.text()),
    }
    ExitCode::from(u8::from(verdict.mistake.is_some()))
}

/// Waits for the grading thread's verdict, or produces one if the student's function panics or hangs. `case` is that
/// thread's current test case. `paxos lab` doesn't need an overall `timeout`, because it limits the CPU time itself.
fn wait_for_verdict(receiver: &mpsc::Receiver<Verdict>, case: &CurrentCase, timeout: Option<Duration>) -> Verdict {
    let start = Instant::now();
    loop {
        match receiver.recv_timeout(CALL_TIMEOUT) {
            Ok(verdict) => return verdict,
            Err(mpsc::RecvTimeoutError::Disconnected) => return panic_verdict(case),
            Err(mpsc::RecvTimeoutError::Timeout) => {}
        }

        // Elapsed time is misleading on a busy machine, where the clock keeps running while other programs use the CPU.
        // Measure with a busy loop instead, which is slowed down as much as the student's function.
        for round in 1..=BUSY_LOOP_ROUNDS {
            match receiver.try_recv() {
                Ok(verdict) => return verdict,
                Err(mpsc::TryRecvError::Disconnected) => return panic_verdict(case),
                Err(mpsc::TryRecvError::Empty) if diagnostics::poll_rule_activity() => break,
                Err(mpsc::TryRecvError::Empty) if round == BUSY_LOOP_ROUNDS => {
                    return unfinished_call_verdict("your function did not return in time".to_owned(), case);
                }
                Err(mpsc::TryRecvError::Empty) => spin(),
            }
        }

        if timeout.is_some_and(|timeout| start.elapsed() > timeout) {
            let consequence =
                "Your function may be very slow or print too much, or the nodes may never stop sending messages.";
            return Verdict::without_run("the grader did not finish in time", consequence);
        }
    }
}

/// Keeps the CPU busy for one round of the busy loop.
fn spin() {
    _ = (0..1_000_000).fold(1, |product: u64, _| black_box(product.wrapping_mul(3)));
}

/// Encodes the verdict for `paxos lab`.
///
/// The fields are the secret, the mistake, its details, its chapter, the number of states, the known bug, the script
/// for the student's rule, the playable script, that script's description, and the SVG drawing. Every field, including
/// the last, ends with a record separator (U+001E), because a function that never returns may print more text
/// afterwards.
fn encode_report(secret: &str, verdict: &Verdict) -> String {
    let Verdict { chapter, shown, states, .. } = verdict;
    let run_field = |field: fn(&Shown) -> &str| shown.as_ref().map_or("", field);

    let fields = [
        secret,
        &verdict.headline(),
        &verdict.details(),
        chapter.unwrap_or_default().trim(),
        &states.to_string(),
        run_field(|shown| shown.known),
        run_field(|shown| &shown.own),
        run_field(|shown| &shown.playable),
        run_field(|shown| &shown.plays),
        run_field(|shown| &shown.drawing),
    ];
    fields.map(|field| format!("{field}\u{1e}")).concat()
}

const IO_ERROR_EXIT_CODE: u8 = 4;
/// The state limit for each search. The build with the conformance suite skips the searches, because it runs only after
/// the build without the suite has done them.
const MAX_SEARCH_STATES: usize = if cfg!(feature = "suite") { 0 } else { crate::Lab::STATES };
/// The time limit for the whole of grading, which takes a few seconds on a typical machine.
const GRADING_TIMEOUT: Duration = Duration::from_secs(100);
/// A call counts as hung after this timeout plus [`BUSY_LOOP_ROUNDS`]. A normal call takes far less than a second.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of rounds of the busy loop. Together they take about two seconds on an idle machine.
const BUSY_LOOP_ROUNDS: u32 = 1_500;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_report_field_is_terminated() {
        let verdict = judge(&LABS[0], &LABS[0].wrong[0].rules, 0);
        assert!(encode_report("key", &verdict).ends_with("</svg>\n\u{1e}"), "the drawing has an end");
    }
}
