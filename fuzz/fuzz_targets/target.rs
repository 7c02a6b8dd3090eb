// Each target includes this file. Its program has the name of the target.
libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    paxos_fuzz::Target::named(env!("CARGO_BIN_NAME"))
        .expect("the binary should be named after a fuzz target")
        .run(bytes);
});
