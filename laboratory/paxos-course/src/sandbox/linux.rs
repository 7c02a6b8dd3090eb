//! Enters a sandbox on Linux. Neither Landlock nor seccomp needs privileges, and both restrict root too.
//!
//! Only the first version of Landlock (Linux 5.13) is used, so that the sandbox is the same on every kernel. The
//! seccomp filter covers what later versions added: truncation, device commands, sockets and signals.

use std::{
    convert::Infallible,
    fs::{self, Permissions},
    os::{
        fd::RawFd,
        unix::{fs::PermissionsExt as _, process::CommandExt as _},
    },
    process::Command,
    thread,
};

use anyhow::Context as _;
use landlock::{
    ABI, Access as _, AccessFs, CompatLevel, Compatible as _, Ruleset, RulesetAttr as _, RulesetCreated,
    RulesetCreatedAttr as _, make_bitflags, path_beneath_rules,
};
use nix::sys::signal::{Signal, raise};
use paxos_quick::output::on_stderr;

use super::{Role, Sandbox, system_calls};

/// Fails if this kernel can't provide the sandbox.
pub(crate) fn check_support() -> anyhow::Result<()> {
    // The restrictions can't be lifted, but they apply only to the thread that asks for them.
    let trial = thread::spawn(|| {
        deny_all_files()?.restrict_self().context("cannot apply Landlock's rules")?;
        system_calls::restrict(Role::Compiler)
    });
    trial.join().expect("the trial doesn't panic")
}

/// Replaces this process with the sandbox's program.
///
/// If that fails, the process kills itself. The grader attributes this signal to the machine, whereas it would blame an
/// exit code on the answer.
pub(super) fn run(sandbox: &Sandbox) -> anyhow::Error {
    let Err(error) = enter_and_execute(sandbox);
    on_stderr(format_args!("error: {error:#}"));
    _ = raise(Signal::SIGKILL);
    error
}

fn enter_and_execute(sandbox: &Sandbox) -> anyhow::Result<Infallible> {
    // Otherwise an answer could leave a set-user-ID program there for another user of this machine.
    fs::set_permissions(&sandbox.writable, Permissions::from_mode(0o700))?;

    close_inherited_files().context("cannot close the inherited files")?;
    restrict_files(sandbox)?;
    system_calls::restrict(sandbox.role)?;

    let mut command = Command::new(&sandbox.program);
    command.args(&sandbox.arguments);
    command.env_clear().env("PATH", SYSTEM_PROGRAMS.join(":")).env("TMPDIR", &sandbox.writable);
    Err(command.exec()).with_context(|| format!("cannot start {}", sandbox.program.display()))
}

/// Closes everything but standard input, output and error. The teacher's shell may have left files or sockets open, and
/// Landlock checks access only when a file is opened.
fn close_inherited_files() -> anyhow::Result<()> {
    let mut descriptors: Vec<RawFd> = Vec::new();
    for entry in fs::read_dir("/proc/self/fd")? {
        descriptors.push(entry?.file_name().to_string_lossy().parse()?);
    }

    for descriptor in descriptors {
        if descriptor > libc::STDERR_FILENO {
            _ = nix::unistd::close(descriptor); // fails for the listing's own descriptor, which is already closed
        }
    }
    Ok(())
}

/// Denies access to all files except those that the sandbox's program needs. Paths that don't exist are skipped.
fn restrict_files(sandbox: &Sandbox) -> anyhow::Result<()> {
    let read = AccessFs::from_read(ABI::V1);
    let write = make_bitflags!(AccessFs::{ReadFile | ReadDir | WriteFile | MakeReg | MakeDir | RemoveFile | RemoveDir});

    let mut rules = deny_all_files()?
        .add_rules(path_beneath_rules(SYSTEM_LIBRARIES, read))?
        .add_rules(path_beneath_rules([&sandbox.program], read))?
        .add_rules(path_beneath_rules(&sandbox.readable, read))?
        .add_rules(path_beneath_rules(&sandbox.listable, AccessFs::ReadDir))?
        .add_rules(path_beneath_rules([&sandbox.writable], write))?
        .add_rules(path_beneath_rules(["/dev/urandom"], read))?
        .add_rules(path_beneath_rules(["/dev/null"], write))?;
    if sandbox.role == Role::Compiler {
        rules = rules.add_rules(path_beneath_rules(SYSTEM_PROGRAMS, read))?;
        rules = rules.add_rules(path_beneath_rules(LINKER_FOLDERS, read))?;
    }

    rules.restrict_self().context("cannot apply Landlock's rules")?;
    Ok(())
}

/// Returns a set of rules that doesn't allow anything yet.
fn deny_all_files() -> anyhow::Result<RulesetCreated> {
    // By default, the library would silently do nothing on a kernel without Landlock.
    let rules = Ruleset::default().set_compatibility(CompatLevel::HardRequirement);
    let rules = rules.handle_access(AccessFs::from_all(ABI::V1)).ok();
    let rules = rules.context("Landlock is not available (it needs Linux 5.13 or later, and must be enabled)")?;
    rules.create().context("cannot create Landlock's rules")
}

/// What a dynamically linked program needs in order to start. All of `/usr` would be too much, because containers often
/// keep their user's files in `/usr/src`.
const SYSTEM_LIBRARIES: [&str; 5] = ["/etc/ld.so.cache", "/lib", "/lib64", "/usr/lib", "/usr/lib64"];
/// Where the compiler looks for the linker, `cc`.
const SYSTEM_PROGRAMS: [&str; 2] = ["/usr/bin", "/bin"];
/// The other places in which a C compiler keeps its parts.
const LINKER_FOLDERS: [&str; 5] =
    ["/usr/libexec", "/usr/local/bin", "/usr/local/lib", "/usr/local/lib64", "/usr/local/libexec"];
