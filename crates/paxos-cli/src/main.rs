//! The full `paxos` binary, as installed by `cargo install`. It includes every command. Only the labs need cargo,
//! because they compile the student's code.

use std::process::ExitCode;

/// Replaces the system allocator, because a busy node makes dozens of allocations per call and frees memory on a
/// different thread from the one that allocated it.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    if let Some(commit) = option_env!("PAXOS_COMMIT") {
        paxos_quick::version::set_commit(commit);
    }

    #[cfg(feature = "etcd")]
    let etcd = paxos_quick::EtcdLocation::Linked(paxos_etcd::run);
    #[cfg(not(feature = "etcd"))]
    let etcd = paxos_quick::EtcdLocation::SeparateProgram;
    paxos_quick::run(&paxos_quick::Laboratory { lab: paxos_course::run, etcd, ..paxos_lenses::LABORATORY })
}
