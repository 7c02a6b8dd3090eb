//! Keeps a restart within the memory of a running node, if the program has the allocator mimalloc.
//!
//! A node that starts has its whole log in memory. It frees these records, but allocates blocks of other sizes for its
//! store and its next snapshot. By default, the allocator keeps free memory for some seconds, and so the node would
//! need both.

use std::ffi::c_long;

/// While a node starts, free memory returns to the system at once.
pub(crate) const STARTING: c_long = 0;
/// Without any delay, a busy node would answer about a tenth fewer writes.
pub(crate) const RUNNING: c_long = 10;

#[cfg(feature = "mimalloc")]
pub(crate) fn keep_free_memory(milliseconds: c_long) {
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, milliseconds);
}

#[cfg(not(feature = "mimalloc"))]
pub(crate) const fn keep_free_memory(_: c_long) {}
