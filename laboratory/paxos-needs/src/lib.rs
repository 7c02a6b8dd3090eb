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

/// Marks a test as ignored if any of the listed tools is missing, as in `#[needs("openssl", "etcdctl")]`. Place it
/// above `#[test]`.
///
/// Each tool is either the name of a program, `grpcio` for the Python package, or `namespaces` for Linux namespaces. If
/// `PAXOS_TOOLS` is set to `required`, as it is in CI, a missing tool is a compile error.
#[proc_macro_attribute]
pub fn needs(tools: TokenStream, test: TokenStream) -> TokenStream {
    let is_required = env::var_os("PAXOS_TOOLS").is_some_and(|value| value == "required");

    let mut code: TokenStream =
        code_before_test(&tools.to_string(), is_required).parse().expect("the generated code should be valid Rust");

    code.extend(test);
    code
}

/// Generates the code to put in front of a test that needs `tools`, a comma-separated list. This is empty if all the
/// tools are available. Otherwise it is an `#[ignore]` attribute, or a `compile_error!` if `is_required` is true.
fn code_before_test(tools: &str, is_required: bool) -> String {
    let tools = tools.split(',').map(|tool| tool.trim().trim_matches('"'));
    let missing_tools: Vec<&str> = tools.filter(|tool| !is_available(tool)).collect();
    if missing_tools.is_empty() {
        return String::new();
    }

    let names = missing_tools.join(", ");
    if is_required {
        return format!(
            "compile_error!(\"this test needs {names}, and cannot be skipped because PAXOS_TOOLS=required is set\\n\
             help: see `.ci/run` for the packages to install\");"
        );
    }

    // `option_env!` makes cargo recompile the test whenever the variable's value changes. `unused_attributes` is
    // allowed because the test may already have an `#[ignore]`.
    format!(
        "const _: Option<&str> = option_env!(\"PAXOS_TOOLS\");
        #[allow(unused_attributes)]
        #[ignore = \"needs {names}. Once that is available, rerun with PAXOS_TOOLS=new to detect it\"]"
    )
}

/// Whether `tool` can be used on this machine. See `needs` for the kinds of tool.
fn is_available(tool: &str) -> bool {
    let unshare_args = ["--net", "--pid", "--fork", "--mount-proc", "true"];
    match tool {
        // Debian installs the package only for the system's Python, which may not be the first one on the `PATH`.
        "grpcio" => {
            ["/usr/bin/python3", "python3"].iter().any(|python| runs_successfully(python, &["-c", "import grpc"]))
        }
        "namespaces" => {
            // A user other than root first needs a user namespace in which to be root.
            runs_successfully("unshare", &unshare_args)
                || runs_successfully("unshare", &[&["--map-root-user"], &unshare_args[..]].concat())
        }
        program => {
            let path = env::var_os("PATH").unwrap_or_default();
            // `/usr/sbin` is only on root's `PATH`, but the tests that use namespaces run programs from it.
            let mut directories = env::split_paths(&path).chain([PathBuf::from("/usr/sbin")]);
            directories.any(|directory| directory.join(format!("{program}{}", env::consts::EXE_SUFFIX)).is_file())
        }
    }
}

/// Runs a program silently and returns whether it succeeded.
fn runs_successfully(program: &str, arguments: &[&str]) -> bool {
    let status = Command::new(program).args(arguments).stdout(Stdio::null()).stderr(Stdio::null()).status();
    status.is_ok_and(|status| status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_tool_ignores_the_test_unless_tools_are_required() {
        let tools = r#""cargo", "no-such-tool""#;
        assert!(code_before_test(tools, false).contains(r#"#[ignore = "needs no-such-tool. "#));
        assert!(code_before_test(tools, true).starts_with(r#"compile_error!("this test needs no-such-tool, "#));
        assert_eq!(code_before_test(r#""cargo""#, false), "");
    }
}
