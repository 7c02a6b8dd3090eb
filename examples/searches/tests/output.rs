//! Checks the output of the examples that run the model checker. Their searches take too long for a plain `cargo test`,
//! so this test belongs to a package that only `cargo test --workspace` and `cargo test -p searches` select.

#[path = "../../tests/common/mod.rs"]
mod common;

#[test]
fn model_checking_examples_print_the_expected_output() {
    common::check_outputs(|source| source.starts_with("searches/"));
}
