//! Stands in for `linux.rs` in a build that has no sandbox.

use anyhow::anyhow;

use super::Sandbox;

/// Always fails.
pub(crate) fn check_support() -> anyhow::Result<()> {
    Err(unsupported())
}

/// Returns an error without running anything.
pub(super) fn run(_: &Sandbox) -> anyhow::Error {
    unsupported()
}

fn unsupported() -> anyhow::Error {
    if cfg!(feature = "sandbox") {
        anyhow!("the sandbox needs Linux on x86-64 or AArch64")
    } else {
        anyhow!("this program was built without the `sandbox` feature")
    }
}
