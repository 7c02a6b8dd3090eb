//! Builds the verdict for a rule that panics or never returns.

use std::{panic, sync::Mutex};

use crate::{
    Verdict,
    diagnostics::{CurrentCase, PANIC_CONTEXT},
    judge::describe_trigger,
    lock::lock,
};

/// Installs a panic hook that prints nothing and saves the first panic's message for [`panic_verdict`].
pub(crate) fn install_panic_hook() {
    panic::set_hook(Box::new(|info| {
        let location = info.location().map_or_else(String::new, |location| {
            // Name the file only if it isn't the student's own.
            let is_other_file = ["laboratory", "paxos-sim"].iter().any(|folder| location.file().contains(folder))
                || location.file().starts_with("/rustc/");
            let file = if is_other_file { format!(" of {}", location.file()) } else { String::new() };
            format!(" at line {}{file}", location.line())
        });
        let message = info.payload_as_str().unwrap_or("no message");
        lock(&FIRST_PANIC).get_or_insert_with(|| format!("with the message `{message}`{location}"));
    }));
}

/// The message and location of the first panic, phrased to follow "your function panicked".
static FIRST_PANIC: Mutex<Option<String>> = Mutex::new(None);

/// Returns the verdict for a call that didn't return. It describes the current test `case` or, if there is none, the
/// event that caused a panic.
pub(crate) fn unfinished_call_verdict(mistake: String, case: &CurrentCase) -> Verdict {
    let input = case.description();
    let context = if input.is_empty() {
        lock(&PANIC_CONTEXT).take().map(|event| format!("This happened when {event}.")).unwrap_or_default()
    } else {
        describe_trigger(&input)
    };
    Verdict::without_run(&mistake, &context)
}

/// Returns the verdict for a rule that has panicked.
pub(crate) fn panic_verdict(case: &CurrentCase) -> Verdict {
    let details = lock(&FIRST_PANIC).take().unwrap_or_default();
    unfinished_call_verdict(format!("your function panicked {details}").trim_end().to_owned(), case)
}
