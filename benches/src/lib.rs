//! Code that several benchmarks share. Each benchmark is a file in this package, beside `Cargo.toml`. Run all of them
//! with `cargo bench -p benches`, or one of them with `cargo bench -p benches --bench NAME`.

pub mod elsewhere;
pub mod program;
pub mod report;
