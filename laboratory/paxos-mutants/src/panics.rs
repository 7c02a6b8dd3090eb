//! Catches the panic when one of a node's assertions fails.
//!
//! The roles check their own state with assertions, even in release builds. With a broken rule, such an assertion can
//! fail before any invariant is violated or any client receives an incorrect response.
//!
//! A failed assertion *kills* a mutant (detects its broken rule) like any other failure. However, a bug in the mutant's
//! wrapper could also cause a panic, so we keep the panic message, and a test compares it with the known assertions.

use std::{
    any::Any,
    panic::{AssertUnwindSafe, catch_unwind},
};

/// Calls `run` and catches any panic.
///
/// # Errors
///
/// Returns the panic message if `run` panics.
pub(crate) fn catch_panic<T>(run: impl FnOnce() -> T) -> Result<T, String> {
    catch_unwind(AssertUnwindSafe(run)).map_err(|payload| panic_message(&*payload))
}

fn panic_message(payload: &(dyn Any + Send)) -> String {
    let formatted_message = payload.downcast_ref::<String>().map(String::as_str);
    let literal_message = payload.downcast_ref::<&str>().copied();
    formatted_message.or(literal_message).unwrap_or("a panic without a message").to_owned()
}
