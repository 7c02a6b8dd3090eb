//! A test crate that builds only if none of the pure crates (the protocols' state machines, which do no I/O) links the
//! standard library.
//!
//! A program must have exactly one panic handler. This crate defines one and std defines another, so if any dependency
//! links std, rustc fails with E0152, duplicate lang item `panic_impl`. The check therefore works without a special
//! compilation target.
//!
//! A dependency is linked only if the code uses it. This file uses `paxos`, which re-exports all the other pure crates,
//! and `paxos-kv`, which is pure when its features are disabled. `xtask/tests/no_std.rs` builds this crate and checks
//! that the build fails with the `with-std` and `with-std-below` features.

#![no_std]

use paxos as _;
#[cfg(feature = "serde")]
use paxos_host as _;
use paxos_kv as _;

#[cfg(feature = "with-std")]
extern crate std;

#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    loop {}
}
