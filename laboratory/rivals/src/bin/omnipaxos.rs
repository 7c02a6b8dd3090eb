//! Runs the `omnipaxos` library through the `paxos bench` scenarios, alongside this project's own protocols:
//!
//! ```text
//! cargo run --release --manifest-path laboratory/rivals/Cargo.toml --features comparison -- connectivity
//! ```

fn main() -> std::process::ExitCode {
    let command = "cargo run --release --manifest-path laboratory/rivals/Cargo.toml --features comparison --";
    paxos_bench::compare_with(&[&rivals::OMNI], command)
}
