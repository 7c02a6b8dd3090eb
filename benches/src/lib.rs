//! Code shared by several benchmarks, which are listed in `README.md`. Run them all with `cargo bench -p benches`, or
//! run one with `cargo bench -p benches --bench NAME`.

pub mod elsewhere;
pub mod program;
pub mod report;
