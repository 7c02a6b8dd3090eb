//! Long commands: a progress bar, and Ctrl-C, which stops the command but keeps its results.

use std::{
    io,
    process::exit,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use anyhow::Context as _;
use indicatif::{ProgressBar, ProgressStyle};
use paxos_server::logging::is_screen;

/// The exit code of a program that SIGINT has ended, as shells report it.
const INTERRUPTED: i32 = 128 + 2;

/// Creates a progress bar for `many` steps. It is hidden if `quiet` is set, or if stderr is not a screen.
///
/// # Panics
///
/// If `doing` or `things` contains a brace.
#[must_use]
pub fn bar(doing: &str, things: &str, many: u64, quiet: bool) -> ProgressBar {
    let style = format!("{doing} {{bar:30}} {{pos}}/{{len}} {things}, {{per_sec}}, {{eta}} remaining{{msg}}");
    styled_bar(&style, many, quiet)
}

/// Creates a progress bar like [`bar`], with a template of `indicatif`.
///
/// # Panics
///
/// If the template is invalid.
#[must_use]
pub fn styled_bar(template: &str, many: u64, quiet: bool) -> ProgressBar {
    if quiet || !is_screen(&io::stderr()) {
        return ProgressBar::hidden();
    }
    ProgressBar::new(many).with_style(style(template))
}

/// The style with this template.
pub(crate) fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("a valid template")
}

/// Returns a flag that Ctrl-C sets. Searches and loads check this flag, stop, and report their results so far. A second
/// Ctrl-C ends the program immediately.
///
/// # Errors
///
/// If the process already has a handler for Ctrl-C.
pub fn stop_on_interrupt() -> anyhow::Result<Arc<AtomicBool>> {
    let stop = Arc::new(AtomicBool::new(false));
    let flag = Arc::clone(&stop);
    let interrupted = move || {
        if flag.swap(true, Ordering::Relaxed) {
            exit(INTERRUPTED);
        }
    };
    ctrlc::set_handler(interrupted).context("cannot install a handler for Ctrl-C")?;
    Ok(stop)
}
