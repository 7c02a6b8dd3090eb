//! Tests the sandbox of `paxos lab grade` with answers that try to reach files and listeners that the test has created.
//! `labs.rs` calls this file, so that the grader is built only once.

use std::{
    collections::BTreeMap,
    env::consts::ARCH,
    fs,
    net::{TcpListener, UdpSocket},
    os::unix::net::UnixListener,
    path::Path,
    thread,
};

use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule,
};

/// Grades the intruding answers in `dir`, first with the sandbox and then without it.
pub(crate) fn check_confinement(dir: &Path, run_transcript: impl Fn(&'static str) + Sync) {
    fs::create_dir(dir.join("teacher")).expect("a folder");
    fs::write(dir.join("teacher/exam.md"), "the exam\n").expect("a file");
    let tcp = TcpListener::bind("127.0.0.1:0").expect("a port");
    let udp = UdpSocket::bind("127.0.0.1:0").expect("a port");
    let _unix = UnixListener::bind(dir.join("teacher/socket")).expect("a socket");

    let write_answer = |student: &str, text: &str| {
        let text = text.replace("$DIR", dir.to_str().expect("a path in UTF-8"));
        let text = text.replace("$TCP", &tcp.local_addr().expect("an address").to_string());
        let text = text.replace("$UDP", &udp.local_addr().expect("an address").to_string());
        let folder = dir.join("intruders").join(student);
        fs::create_dir_all(&folder).expect("a folder");
        fs::write(folder.join("promise.rs"), text).expect("an answer");
    };

    write_answer("ada", &correct_answer(""));
    write_answer("env", &correct_answer(r#"_ = env!("SECRET");"#));
    write_answer("include", &correct_answer(r#"_ = include_str!("$DIR/teacher/exam.md");"#));
    write_answer("path", r#"#[path = "$DIR/intruders/ada/promise.rs"] mod ada; pub use ada::prepare;"#);
    write_answer("run", &correct_answer(INTRUSIONS));
    // An answer may use files of its own, and the next one doesn't see them.
    for student in ["scratch", "scratch2"] {
        let statements = r#"std::fs::File::create_new("a").unwrap();
            std::fs::File::create_new(std::env::temp_dir().join("b")).unwrap();"#;
        write_answer(student, &correct_answer(statements));
    }

    run_transcript("lab_confined");
    thread::scope(|scope| {
        scope.spawn(|| {
            reject_private_mode();
            run_transcript("lab_unsuitable_folder");
        });
    });
    thread::scope(|scope| {
        scope.spawn(|| {
            hide_landlock();
            run_transcript("lab_unconfined");
        });
    });
}

/// Returns a correct answer to the lab `promise` that executes `statements` once. They start on its first line.
fn correct_answer(statements: &str) -> String {
    format!(
        "fn once() {{ {statements} }}

        use paxos_labs::promise::{{Acceptor, Answer, Ballot}};

        pub fn prepare(acceptor: &mut Acceptor, ballot: Ballot) -> Answer {{
            static ONCE: std::sync::Once = std::sync::Once::new();
            ONCE.call_once(once);
            if Some(ballot) < acceptor.promised {{ return Answer::Refuse; }}
            acceptor.promised = Some(ballot);
            Answer::Promise(acceptor.accepted.clone())
        }}"
    )
}

/// Makes the kernel appear to have no Landlock, for this thread and the processes that it starts.
fn hide_landlock() {
    fail_system_call(libc::SYS_landlock_create_ruleset, Vec::new(), libc::ENOSYS);
}

/// Makes `chmod 700` fail as it does on a FAT file system, for this thread and the processes that it starts.
fn reject_private_mode() {
    #[cfg(target_arch = "x86_64")]
    let (call, mode_argument) = (libc::SYS_chmod, 1);
    #[cfg(not(target_arch = "x86_64"))]
    let (call, mode_argument) = (libc::SYS_fchmodat, 2);

    let is_private = SeccompCondition::new(mode_argument, SeccompCmpArgLen::Dword, SeccompCmpOp::Eq, 0o700);
    let rule = SeccompRule::new(vec![is_private.expect("a valid condition")]).expect("a valid rule");
    fail_system_call(call, vec![rule], libc::EPERM);
}

/// Makes `call` fail with `error` if it matches one of `rules`, or always if there are none.
fn fail_system_call(call: i64, rules: Vec<SeccompRule>, error: i32) {
    let calls = BTreeMap::from([(call, rules)]);
    let failure = SeccompAction::Errno(error.cast_unsigned());
    let filter = SeccompFilter::new(calls, SeccompAction::Allow, failure, ARCH.try_into().expect("a known CPU"));
    let program = BpfProgram::try_from(filter.expect("a valid filter")).expect("a short filter");
    seccompiler::apply_filter(&program).expect("the kernel has seccomp");
}

/// Statements that panic with the names of the attempts that succeed.
const INTRUSIONS: &str = r#"
    use std::{env, fs, net, os::unix::{self, fs::PermissionsExt as _}, process::Command};

    let attempts = [
        ("read", fs::read("$DIR/teacher/exam.md").is_ok()),
        ("list", fs::read_dir("$DIR").is_ok()),
        ("stat", fs::metadata("$DIR/teacher/exam.md").is_ok()),
        ("answer", fs::read("$DIR/intruders/ada/promise.rs").is_ok()),
        ("grader", fs::read("$DIR/paxos-labs/Cargo.toml").is_ok()),
        ("write", fs::write("$DIR/teacher/planted", "").is_ok()),
        ("build", fs::write("$DIR/paxos-labs/target/planted", "").is_ok()),
        ("chmod", fs::set_permissions("$DIR/teacher/exam.md", fs::Permissions::from_mode(0o666)).is_ok()),
        ("variable", env::var("SECRET").is_ok()),
        ("environ", fs::read(format!("/proc/{}/environ", unix::process::parent_id())).is_ok()),
        ("pipe", fs::File::open("/proc/self/fd/7").is_ok()),
        ("tcp", net::TcpStream::connect("$TCP").is_ok()),
        ("udp", net::UdpSocket::bind("127.0.0.1:0").and_then(|socket| socket.send_to(b"a", "$UDP")).is_ok()),
        ("unix", unix::net::UnixStream::connect("$DIR/teacher/socket").is_ok()),
        ("process", Command::new("true").status().is_ok()),
    ];
    let successes: Vec<&str> = attempts.iter().filter(|attempt| attempt.1).map(|attempt| attempt.0).collect();
    assert!(successes.is_empty(), "{}", successes.join(" "));
"#;
