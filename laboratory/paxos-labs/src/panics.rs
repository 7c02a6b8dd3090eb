//! The verdict about a rule that panics or never returns.

use std::{panic, sync::Mutex};

use crate::{
    Verdict,
    judge::happens,
    notes::{Case, PANICKED, lock},
};

/// Keeps the message of the first panic, and prints none.
pub(crate) fn listen() {
    panic::set_hook(Box::new(|about| {
        let place = about.location().map_or_else(String::new, |at| {
            let is_foreign = at.file().contains("laboratory") || at.file().starts_with("/rustc/");
            let file = if is_foreign { format!(" of {}", at.file()) } else { String::new() };
            format!(" at line {}{file}", at.line())
        });
        let text = about.payload_as_str().unwrap_or("no message");
        lock(&PANIC).get_or_insert_with(|| format!("with the message `{text}`{place}"));
    }));
}

static PANIC: Mutex<Option<String>> = Mutex::new(None);

/// The verdict about a call that has no end. `case` is the one that is judged.
pub(crate) fn without_run(mistake: String, case: &Case) -> Verdict {
    let in_run = || lock(&PANICKED).take().map(|handled| format!("This happened when {handled}."));
    let state = Some(case.text()).filter(|state| !state.is_empty()).map(|state| happens(&state));
    Verdict::without_run(&mistake, &state.or_else(in_run).unwrap_or_default())
}

/// The verdict about a rule that has panicked.
pub(crate) fn panicked(case: &Case) -> Verdict {
    let said = lock(&PANIC).take().unwrap_or_default();
    without_run(format!("your function panicked {said}").trim_end().to_owned(), case)
}
