//! Panics that fail only one request. A query cannot change the state, so the node can continue after it.

use alloc::string::String;
use core::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Calls code of the application that does not change the replicated state.
///
/// # Errors
///
/// If the code panics. The error is the message of the panic.
pub fn catch_panic<T>(call: impl FnOnce() -> T) -> Result<T, String> {
    let before = IS_CAUGHT.replace(cfg!(panic = "unwind"));
    let result = catch_unwind(AssertUnwindSafe(call));
    IS_CAUGHT.set(before);
    result.map_err(|panic| {
        let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref().copied());
        text.unwrap_or("a panic without a message").into()
    })
}

/// Whether this thread is inside [`catch_panic`]. A panic hook must then not end the process.
#[must_use]
pub fn is_panic_caught() -> bool {
    IS_CAUGHT.get()
}

std::thread_local! {
    static IS_CAUGHT: Cell<bool> = const { Cell::new(false) };
}
