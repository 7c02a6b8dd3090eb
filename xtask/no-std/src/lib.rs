//! This crate builds only if no pure crate links the standard library.
//!
//! A program has exactly one panic handler. This crate defines one, and std defines another. So if any dependency links
//! std, rustc stops with E0152, duplicate lang item `panic_impl`. This check needs no special target. A crate is linked
//! only if the code uses it. `paxos` exports all other pure crates, so this file uses `paxos`. It also uses `paxos-kv`,
//! which is pure without its features. `xtask/tests/no_std.rs` builds this crate, and shows that it does not build with
//! the features `with-std` and `with-std-below`.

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
