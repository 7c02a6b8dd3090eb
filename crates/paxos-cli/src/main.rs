//! The whole program `paxos`, as `cargo install` installs it. It contains all commands. Only the labs need cargo,
//! because they compile the student's code.

use std::process::ExitCode;

/// The `main.rs` of `paxos-etcd` has the reasons for this allocator, and for its option.
#[cfg(feature = "mimalloc")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    #[cfg(feature = "mimalloc")]
    mimalloc::option_set(mimalloc::sys::mi_option_purge_delay, 0);
    if let Some(commit) = option_env!("PAXOS_COMMIT") {
        paxos_quick::version::set_commit(commit);
    }
    #[cfg(feature = "etcd")]
    let etcd = paxos_quick::EtcdCode::Linked(paxos_etcd::run);
    #[cfg(not(feature = "etcd"))]
    let etcd = paxos_quick::EtcdCode::OtherProgram;
    paxos_quick::run_whole(&paxos_lenses::LABORATORY, paxos_course::run, etcd)
}
