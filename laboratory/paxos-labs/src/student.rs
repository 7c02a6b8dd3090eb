//! The program of a student: it judges one rule, and prints the verdict.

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
    LABS, Rules, Shown, Verdict, judge, judge_tests,
    notes::{self, Case},
    panics::{listen, panicked, without_run},
};

/// Judges `rules`, which contain a student's rule for the lab `name`, and prints the verdict for people. With the
/// argument `--report`, prints it for `paxos lab`.
///
/// # Panics
///
/// If there is no such lab.
#[must_use]
pub fn run(name: &str, rules: Rules) -> ExitCode {
    let lab = LABS.iter().find(|lab| lab.name == name).expect("the lab exists");
    let rules: &'static Rules = Box::leak(Box::new(rules));
    #[cfg(feature = "page")]
    if env::args().nth(1).is_some_and(|argument| argument == "--page") {
        listen();
        return crate::page::run(rules);
    }
    print_verdict(move || judge(lab, rules, SEARCH))
}

/// The same as [`run`], for a lab of the log.
#[cfg(feature = "log")]
#[must_use]
pub fn run_log(name: &'static str, rules: paxos_lab_log::Rules) -> ExitCode {
    #[cfg(feature = "page")]
    if env::args().nth(1).is_some_and(|argument| argument == "--page") {
        listen();
        return crate::log::page::run(name, rules);
    }
    print_verdict(move || crate::judge_log(name, &rules))
}

/// Judges the tests of a student for lab 6, and prints the verdict like [`run`].
#[must_use]
pub fn run_tests(tests: &'static [&'static str]) -> ExitCode {
    print_verdict(move || judge_tests(tests))
}

/// Judges in another thread, so that an endless function gets a verdict too.
fn print_verdict(judge: impl FnOnce() -> Verdict + Send + 'static) -> ExitCode {
    // The function of a student does not know this text, so it cannot print a verdict of its own.
    let mut secret = String::new();
    let for_program = env::args().nth(1).is_some_and(|argument| argument == "--report");
    if for_program && stdin().read_line(&mut secret).is_err() {
        return ExitCode::from(4);
    }
    listen();
    let (judges, case) = mpsc::channel();
    let (send, verdict) = mpsc::channel();
    thread::spawn(move || {
        _ = judges.send(Case::of_this_thread());
        _ = send.send(judge()); // after a panic, the channel is closed without a verdict
    });
    let mut verdict = wait(&verdict, &case.recv().unwrap_or_default(), (!for_program).then_some(LIMIT));
    verdict.shown = verdict.shown.filter(|shown| !shown.script.is_empty()); // a test can have no commands
    match &verdict.mistake {
        _ if for_program => print!("{}", report(secret.trim(), &verdict)),
        None => println!("passed: explored {} states", verdict.states),
        Some(_) => println!("{}", verdict.text()),
    }
    ExitCode::from(u8::from(verdict.mistake.is_some()))
}

/// Waits for the verdict, but not for a function that never returns. `case` is the one that is judged. `paxos lab`
/// needs no `limit` here, because it limits the processor time.
fn wait(verdict: &mpsc::Receiver<Verdict>, case: &Case, limit: Option<Duration>) -> Verdict {
    let start = Instant::now();
    loop {
        match verdict.recv_timeout(CALL_TIMEOUT) {
            Ok(verdict) => return verdict,
            Err(mpsc::RecvTimeoutError::Disconnected) => return panicked(case),
            Err(mpsc::RecvTimeoutError::Timeout) => {}
        }
        // A clock goes on while a busy machine runs other programs. A computation is delayed as much as the function.
        for round in 1..=ROUNDS {
            match verdict.try_recv() {
                Ok(verdict) => return verdict,
                Err(mpsc::TryRecvError::Disconnected) => return panicked(case),
                Err(mpsc::TryRecvError::Empty) if notes::was_active() => break,
                Err(mpsc::TryRecvError::Empty) if round == ROUNDS => {
                    return without_run("your function did not return in time".to_owned(), case);
                }
                Err(mpsc::TryRecvError::Empty) => {
                    _ = (0..1_000_000).fold(1, |product: u64, _| black_box(product.wrapping_mul(3)));
                }
            }
        }
        if limit.is_some_and(|limit| limit < start.elapsed()) {
            let consequence =
                "Your function may be very slow or print too much, or the nodes may never stop sending messages.";
            return Verdict::without_run("the grader did not finish in time", consequence);
        }
    }
}

/// The verdict as fields for `paxos lab`: the secret, the mistake, its details, the chapter of the mistake, the number
/// of states, the known mistake, the script for the rule of the student, the playable script, what it shows, and the
/// drawing. Each field ends with a record separator (U+001E), because an endless function can print more text after the
/// last one.
fn report(secret: &str, verdict: &Verdict) -> String {
    let Verdict { chapter, shown, states, .. } = verdict;
    let run = |part: fn(&Shown) -> &str| shown.as_ref().map_or("", part);
    let fields = [
        secret,
        &verdict.headline(),
        &verdict.details(),
        chapter.unwrap_or_default().trim(),
        &states.to_string(),
        run(|shown| shown.known),
        run(|shown| &shown.own),
        run(|shown| &shown.playable),
        run(|shown| &shown.plays),
        run(|shown| &shown.drawing),
    ];
    fields.map(|field| format!("{field}\u{1e}")).concat()
}

/// The states of a search. The program with the suite runs after the one without it, which has searched already.
const SEARCH: usize = if cfg!(feature = "suite") { 0 } else { crate::Lab::STATES };
/// The time for the whole judge, which needs a few seconds on a usual machine.
const LIMIT: Duration = Duration::from_secs(100);
/// A call counts as endless after this time and this many rounds of a computation, which take about two seconds on an
/// idle machine. A call takes much less than a second.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
const ROUNDS: u32 = 1_500;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_line_belongs_to_no_field() {
        let verdict = judge(&LABS[0], &LABS[0].wrong[0].rules, 0);
        assert!(report("key", &verdict).ends_with("</svg>\n\u{1e}"), "the drawing has an end");
    }
}
