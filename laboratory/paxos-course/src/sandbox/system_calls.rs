//! The sandbox's seccomp filter, which lists the system calls that are allowed.
//!
//! Landlock only controls which files can be opened, created and removed. The filter blocks the other ways in which a
//! process can affect the machine: sockets, signals, tracing, and changes to a file's permissions, owner or times.
//! Listing the allowed calls also blocks those that future kernels will add.

use std::{collections::BTreeMap, env::consts::ARCH, process};

use anyhow::Context as _;
use libc::*;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen,
    SeccompCmpOp::{self, Eq, Lt, MaskedEq},
    SeccompCondition, SeccompFilter, SeccompRule,
};

use super::Role;

/// Restricts this thread, and everything that it starts, to the system calls that `role` needs.
pub(super) fn restrict(role: Role) -> anyhow::Result<()> {
    let mut allowed = conditional_calls()?;

    // A call without rules is allowed with any arguments.
    let compiler_calls = if role == Role::Compiler { COMPILER_CALLS } else { &[] };
    for call in COMMON_CALLS.iter().chain(compiler_calls) {
        allowed.insert(*call, Vec::new());
    }

    // This error makes libraries fall back to an older call, such as `clone` for `clone3`.
    let refusal = SeccompAction::Errno(ENOSYS.cast_unsigned());
    let filter = SeccompFilter::new(allowed, refusal, SeccompAction::Allow, ARCH.try_into()?)?;
    seccompiler::apply_filter(&BpfProgram::try_from(filter)?).context("cannot apply a seccomp filter")
}

/// Returns the calls that are allowed only if their arguments match one of the rules.
fn conditional_calls() -> anyhow::Result<BTreeMap<c_long, Vec<SeccompRule>>> {
    let own_id = process::id().cast_signed();
    // The other commands can send signals to any process or lock the system's files.
    let file_commands = [F_DUPFD, F_DUPFD_CLOEXEC, F_GETFD, F_SETFD, F_GETFL, F_SETFL];

    // Limits can only be read, so the pointer to the new limit must be null.
    let reads_limit = SeccompRule::new(vec![SeccompCondition::new(2, SeccompCmpArgLen::Qword, Eq, 0)?])?;

    Ok(BTreeMap::from([
        (SYS_openat, open_rules(2)?),
        #[cfg(target_arch = "x86_64")]
        (SYS_open, open_rules(1)?),
        // The C library's `fstat`, as opposed to its `stat`, which looks up a path.
        (SYS_newfstatat, vec![rule(3, Eq, AT_EMPTY_PATH)?]),
        (SYS_fcntl, file_commands.into_iter().map(|command| rule(1, Eq, command)).collect::<Result<_, _>>()?),
        // The compiler makes the pipes from the linker non-blocking.
        (SYS_ioctl, vec![rule(1, Eq, FIONBIO as c_int)?]),
        // Only threads, because a new process would get its own limits on memory and CPU time.
        (SYS_clone, vec![rule(0, masked(CLONE_THREAD), CLONE_THREAD)?]),
        // `abort` sends a signal to its own process.
        (SYS_tgkill, vec![rule(0, Eq, own_id)?]),
        (SYS_prlimit64, vec![reads_limit]),
        // The higher values let root take physical memory out of service.
        (SYS_madvise, vec![rule(2, Lt, MADV_HWPOISON)?]),
    ]))
}

/// Allows only the ways of opening a file that Landlock checks. It ignores `O_PATH`, an access mode that neither reads
/// nor writes, and `O_TRUNC` on a file that is opened for reading.
fn open_rules(flags_position: u8) -> anyhow::Result<Vec<SeccompRule>> {
    let mode = O_PATH | O_ACCMODE;
    Ok(vec![
        rule(flags_position, masked(mode | O_TRUNC), O_RDONLY)?,
        rule(flags_position, masked(mode), O_WRONLY)?,
        rule(flags_position, masked(mode), O_RDWR)?,
    ])
}

/// Returns a rule that compares the 32-bit argument at `position`, starting at 0, with `value`.
fn rule(position: u8, comparison: SeccompCmpOp, value: c_int) -> anyhow::Result<SeccompRule> {
    let condition = SeccompCondition::new(position, SeccompCmpArgLen::Dword, comparison, value.cast_unsigned().into())?;
    Ok(SeccompRule::new(vec![condition])?)
}

/// Compares only these bits of an argument.
fn masked(bits: c_int) -> SeccompCmpOp {
    MaskedEq(bits.cast_unsigned().into())
}

/// The calls that both the compiler and an answer may use.
#[rustfmt::skip]
const COMMON_CALLS: &[c_long] = &[
    // Starting and stopping.
    SYS_execve, SYS_exit, SYS_exit_group, SYS_getpid, SYS_gettid, SYS_getrandom,
    #[cfg(target_arch = "x86_64")] SYS_arch_prctl,
    // Memory.
    SYS_brk, SYS_mmap, SYS_mprotect, SYS_mremap, SYS_munmap,
    // Threads and time.
    SYS_futex, SYS_rseq, SYS_set_robust_list, SYS_set_tid_address, SYS_sched_getaffinity, SYS_sched_yield,
    SYS_clock_getres, SYS_clock_gettime, SYS_clock_nanosleep, SYS_gettimeofday, SYS_nanosleep,
    // Receiving signals.
    SYS_restart_syscall, SYS_rt_sigaction, SYS_rt_sigprocmask, SYS_rt_sigreturn, SYS_sigaltstack,
    // Files that are already open.
    SYS_close, SYS_fdatasync, SYS_fstat, SYS_fsync, SYS_ftruncate, SYS_getdents64, SYS_lseek, SYS_ppoll, SYS_pread64,
    SYS_pwrite64, SYS_read, SYS_readv, SYS_write, SYS_writev,
    #[cfg(target_arch = "x86_64")] SYS_poll,
    // Paths, which Landlock checks.
    SYS_getcwd, SYS_renameat, SYS_renameat2, SYS_unlinkat,
    #[cfg(target_arch = "x86_64")] SYS_rename,
    #[cfg(target_arch = "x86_64")] SYS_unlink,
];

/// The additional calls that the compiler and the linker may use.
#[rustfmt::skip]
const COMPILER_CALLS: &[c_long] = &[
    // Starting the linker. The standard library learns whether that has worked through a pair of connected sockets.
    SYS_clone, SYS_dup, SYS_dup3, SYS_pipe2, SYS_recvfrom, SYS_socketpair, SYS_wait4, SYS_waitid,
    #[cfg(target_arch = "x86_64")] SYS_dup2,
    #[cfg(target_arch = "x86_64")] SYS_pipe,
    #[cfg(target_arch = "x86_64")] SYS_vfork,
    // Information about the process and the machine.
    SYS_getegid, SYS_geteuid, SYS_getgid, SYS_getppid, SYS_getrusage, SYS_getuid, SYS_sysinfo, SYS_umask, SYS_uname,
    // Looking up files.
    SYS_faccessat, SYS_faccessat2, SYS_newfstatat, SYS_readlinkat, SYS_statx,
    #[cfg(target_arch = "x86_64")] SYS_access,
    #[cfg(target_arch = "x86_64")] SYS_lstat,
    #[cfg(target_arch = "x86_64")] SYS_readlink,
    #[cfg(target_arch = "x86_64")] SYS_stat,
    // Writing the output.
    SYS_fallocate, SYS_mkdirat,
    #[cfg(target_arch = "x86_64")] SYS_mkdir,
    #[cfg(target_arch = "x86_64")] SYS_rmdir,
];
