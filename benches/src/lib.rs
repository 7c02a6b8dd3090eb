//! Code that several benchmarks share. `README.md` lists the benchmarks. Run all of them
//! with `cargo bench -p benches`, or one of them with `cargo bench -p benches --bench NAME`.

pub mod elsewhere;
pub mod program;
pub mod report;
