//! Starts `examples/crash_before_sync.rs`.

fn main() {
    searches::crash_before_sync::main();
}
