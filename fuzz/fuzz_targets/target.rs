// The libFuzzer entry point, which every other file in this directory includes. It runs the `paxos-fuzz` target that
// has the same name as the binary.
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    paxos_fuzz::Target::named(env!("CARGO_BIN_NAME"))
        .expect("the binary should be named after a fuzz target")
        .run(bytes);
});
