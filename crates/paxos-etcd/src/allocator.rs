//! Tunes the mimalloc allocator, if the program uses it, so that a restart needs no more memory than a running node.
//!
//! A starting node holds its whole log in memory. It frees the log's records, but allocates blocks of other sizes for
//! its store and its next snapshot. By default, the allocator holds on to freed memory for a few seconds, so the node
//! would need enough memory for both at once.

use std::ffi::c_long;

/// While a node is starting, freed memory is returned to the operating system immediately.
pub(crate) const STARTUP_PURGE_DELAY_MS: c_long = 0;
/// A running node uses a short delay. With none at all, a busy node would serve about 10% fewer writes.
pub(crate) const RUNNING_PURGE_DELAY_MS: c_long = 10;

/// Sets how long the allocator keeps freed memory before returning it to the operating system.
#[cfg(feature = "mimalloc")]
pub(crate) fn set_purge_delay(milliseconds: c_long) {
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, milliseconds);
}

/// Does nothing, because the program doesn't use mimalloc.
#[cfg(not(feature = "mimalloc"))]
pub(crate) const fn set_purge_delay(_: c_long) {}
