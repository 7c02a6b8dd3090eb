//! Catches a panic in a simulated process, so that a tool can report it together with the run that led to it.
//!
//! The roles check their own state with assertions. If a rule is broken, one of these can fail before any invariant is
//! violated.

use std::{
    any::Any,
    cell::Cell,
    panic::{self, AssertUnwindSafe},
    sync::atomic::{AtomicBool, Ordering},
};

/// Calls `action` and catches any panic. A [`World`](crate::World) in which a process has panicked is left in the
/// middle of a step, so its run can't continue.
///
/// # Errors
///
/// Returns the panic's message. After [`hide_caught`], the message ends with the panic's location.
pub fn catch<T>(action: impl FnOnce() -> T) -> Result<T, String> {
    let was_catching = IS_CATCHING.replace(true);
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
    ARE_HIDDEN.store(true, Ordering::Relaxed);

    let previous_hook = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        if IS_CATCHING.get() {
            LOCATION.set(info.location().map(ToString::to_string));
        } else {
            previous_hook(info);
        }
    }));
}

/// Continues a panic that [`catch`] has stopped, without printing its message a second time.
pub(crate) fn resume(message: String) -> ! {
    if ARE_HIDDEN.load(Ordering::Relaxed) {
        panic!("{message}");
    }
    panic::resume_unwind(Box::new(message))
}

/// Returns the text in a panic's payload, or a placeholder if the payload isn't a string.
pub(crate) fn message(payload: &(dyn Any + Send)) -> &str {
    let text = payload.downcast_ref::<String>().map(String::as_str).or_else(|| payload.downcast_ref::<&str>().copied());
    text.unwrap_or("a panic without a message")
}

/// Whether [`hide_caught`] has been called.
static ARE_HIDDEN: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// Whether this thread is inside [`catch`].
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
    /// The location of the panic that is being caught, which only a panic hook can see.
    static LOCATION: Cell<Option<String>> = const { Cell::new(None) };
}
