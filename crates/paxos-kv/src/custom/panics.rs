//! Catches panics that should fail only one request. A query can't change the state, so a node can safely continue
//! after one panics.

use alloc::string::String;
use core::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Runs application code and catches any panic. The code must not change the replicated state.
///
/// # Errors
///
/// If the code panics. The error is the panic message.
pub fn catch_panic<T>(action: impl FnOnce() -> T) -> Result<T, String> {
    // A panic can't be caught in a build that aborts on panic. Restore the flag afterwards, because calls may nest.
    let was_catching = IS_CATCHING.replace(cfg!(panic = "unwind"));
    let result = catch_unwind(AssertUnwindSafe(action));
    IS_CATCHING.set(was_catching);

    result.map_err(|payload| {
        // The payload of `panic!` is a `String` or a `&str`.
        let message = payload.downcast_ref::<String>().map(String::as_str).or_else(|| payload.downcast_ref().copied());
        message.unwrap_or("a panic without a message").into()
    })
}

/// Returns whether this thread is inside [`catch_panic`]. If it is, a panic hook must not terminate the process.
#[must_use]
pub fn is_panic_caught() -> bool {
    IS_CATCHING.get()
}

std::thread_local! {
    static IS_CATCHING: Cell<bool> = const { Cell::new(false) };
}
