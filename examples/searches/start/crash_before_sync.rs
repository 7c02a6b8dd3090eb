//! The entry point of `examples/crash_before_sync.rs`, whose code is compiled with optimisation in the `searches`
//! library.

fn main() {
    searches::crash_before_sync::main();
}
