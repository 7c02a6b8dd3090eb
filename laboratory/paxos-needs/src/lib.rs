//! The `#[needs]` attribute, for tests that run external programs. `paxos-testbed` re-exports it.
//!
//! A test that returned early because its tool was missing would count as passed, and a test can't mark itself as
//! ignored once it is running. The attribute therefore makes the decision at compile time. It lives here because Rust
//! requires attribute macros to be defined in a separate crate.

use std::{
    env,
    path::PathBuf,
    process::{Command, Stdio},
};

use proc_macro::TokenStream;

/// Ignores a test if one of these tools is missing: `#[needs("openssl", "etcdctl")]`. It must stand above `#[test]`.
///
/// A tool is the name of a program, `grpcio` for this package of Python, or `namespaces` for those of Linux. If
/// `PAXOS_TOOLS` is `required`, as in CI, a missing tool is an error.
#[proc_macro_attribute]
pub fn needs(tools: TokenStream, test: TokenStream) -> TokenStream {
    let is_required = env::var_os("PAXOS_TOOLS").is_some_and(|value| value == "required");
    let mut code: TokenStream =
        before_test(&tools.to_string(), is_required).parse().expect("the generated code should be valid Rust");
    code.extend(test);
    code
}

/// The code in front of a test that needs these tools.
fn before_test(tools: &str, is_required: bool) -> String {
    let tools = tools.split(',').map(|tool| tool.trim().trim_matches('"'));
    let missing: Vec<&str> = tools.filter(|tool| !is_present(tool)).collect();
    if missing.is_empty() {
        return String::new();
    }
    let missing = missing.join(", ");
    if is_required {
        return format!(
            "compile_error!(\"this test needs {missing}, and cannot be skipped because PAXOS_TOOLS=required is set\\n\
             help: see `.ci/run` for the packages to install\");"
        );
    }
    // Because of `option_env!`, cargo compiles the test again when the variable gets any new value. The test can
    // already have an `ignore`.
    format!(
        "const _: Option<&str> = option_env!(\"PAXOS_TOOLS\");
        #[allow(unused_attributes)]
        #[ignore = \"needs {missing}. Once that is available, rerun with PAXOS_TOOLS=new to detect it\"]"
    )
}

fn is_present(tool: &str) -> bool {
    let namespaces = ["--net", "--pid", "--fork", "--mount-proc", "true"];
    match tool {
        // Debian installs the package only for its own Python.
        "grpcio" => ["/usr/bin/python3", "python3"].iter().any(|python| succeeds(python, &["-c", "import grpc"])),
        "namespaces" => {
            succeeds("unshare", &namespaces) || succeeds("unshare", &[&["--map-root-user"], &namespaces[..]].concat())
        }
        program => {
            let path = env::var_os("PATH").unwrap_or_default();
            // Only root has this folder on its `PATH`, but the tests with namespaces use it.
            let mut folders = env::split_paths(&path).chain([PathBuf::from("/usr/sbin")]);
            folders.any(|folder| folder.join(format!("{program}{}", env::consts::EXE_SUFFIX)).is_file())
        }
    }
}

fn succeeds(program: &str, arguments: &[&str]) -> bool {
    let status = Command::new(program).args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).status();
    status.is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_tool_ignores_the_test_or_is_an_error() {
        let tools = r#""cargo", "no-such-tool""#;
        assert!(before_test(tools, false).contains(r#"#[ignore = "needs no-such-tool. "#));
        assert!(before_test(tools, true).starts_with(r#"compile_error!("this test needs no-such-tool, "#));
        assert_eq!(before_test(r#""cargo""#, false), "");
    }
}
