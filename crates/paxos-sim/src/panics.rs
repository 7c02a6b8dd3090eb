//! Catches a panic in a simulated process, so that a tool can report it together with the run that led to it.
//!
//! The roles check their own state with assertions. If a rule is broken, one of these can fail before any invariant is
//! violated.

use std::{
    any::Any,
    cell::Cell,
    panic::{self, AssertUnwindSafe},
};

/// Calls `action` and catches any panic. A [`World`](crate::World) in which a process has panicked is left in the
/// middle of a step, so its run can't continue.
///
/// # Errors
///
/// Returns the panic's message. After [`hide_caught`], the message ends with the panic's location.
pub fn catch<T>(action: impl FnOnce() -> T) -> Result<T, String> {
    // A build with `panic = "abort"` can't catch anything, so the hook must print the message there.
    let was_catching = IS_CATCHING.replace(cfg!(panic = "unwind"));
    let result = panic::catch_unwind(AssertUnwindSafe(action));
    IS_CATCHING.set(was_catching);

    result.map_err(|payload| {
        let message = message(&*payload);
        match LOCATION.take() {
            Some(location) => format!("{message} (at {location})"),
            None => message.to_owned(),
        }
    })
}

/// Installs a panic hook that doesn't print the panics inside [`catch`], and passes all others to the previous hook.
/// Without it, the same panic is printed by each thread of a search, and again whenever its run is replayed.
///
/// The hook applies to the whole program, so libraries shouldn't call this function.
pub fn hide_caught() {
    let previous_hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if IS_CATCHING.get() {
            LOCATION.set(info.location().map(ToString::to_string));
        } else {
            previous_hook(info);
        }
    }));
}

/// Shortens the description of a run that ended in a panic, if it has so many lines that the nodes were probably in a
/// loop. A comment replaces the middle, so a script stays a script.
#[doc(hidden)]
#[must_use]
pub fn abridge(text: &str) -> String {
    const MAX_LINES: usize = 2_000;
    const FIRST_LINES: usize = 60;
    const LAST_LINES: usize = 10;

    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    if lines.len() <= MAX_LINES {
        return text.to_owned();
    }

    let start = lines[..FIRST_LINES].concat();
    let end = lines[lines.len() - LAST_LINES..].concat();
    format!("{start}# {} lines are omitted here.\n{end}", lines.len() - FIRST_LINES - LAST_LINES)
}

/// Returns the text in a panic's payload, or a placeholder if the payload isn't a string.
pub(crate) fn message(payload: &(dyn Any + Send)) -> &str {
    let text = payload.downcast_ref::<String>().map(String::as_str).or_else(|| payload.downcast_ref::<&str>().copied());
    text.unwrap_or("a panic without a message")
}

thread_local! {
    /// Whether this thread is inside [`catch`].
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    /// The location of the panic that is being caught, which only a panic hook can see.
    static LOCATION: Cell<Option<String>> = const { Cell::new(None) };
}
