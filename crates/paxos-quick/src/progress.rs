//! Support for long-running commands: progress bars, and a Ctrl-C handler that lets a command stop early and keep its
//! results.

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

/// The exit code that shells report for a program terminated by SIGINT.
const SIGINT_EXIT_CODE: i32 = 128 + 2;

/// Creates a progress bar for `total` steps, labelled with an `activity` such as "sweeping" and a `unit` such as
/// "seeds". The bar is hidden if `quiet` is set or stderr isn't a terminal.
///
/// # Panics
///
/// If `activity` or `unit` contains a brace.
#[must_use]
pub fn bar(activity: &str, unit: &str, total: u64, quiet: bool) -> ProgressBar {
    let template = format!("{activity} {{bar:30}} {{pos}}/{{len}} {unit}, {{per_sec}}, {{eta}} remaining{{msg}}");
    styled_bar(&template, total, quiet)
}

/// Creates a progress bar like [`bar`], but from a custom `indicatif` template.
///
/// # Panics
///
/// If the template is invalid.
#[must_use]
pub fn styled_bar(template: &str, total: u64, quiet: bool) -> ProgressBar {
    if quiet || !is_screen(&io::stderr()) {
        return ProgressBar::hidden();
    }
    ProgressBar::new(total).with_style(style(template))
}

/// Creates a style from an `indicatif` template. Panics if the template is invalid.
pub(crate) fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("a valid template")
}

/// Installs a Ctrl-C handler and returns the flag that it sets. Searches and load generators poll this flag so that
/// they can stop and report their results so far. A second Ctrl-C exits immediately.
///
/// # Errors
///
/// If the process already has a Ctrl-C handler.
pub fn stop_on_interrupt() -> anyhow::Result<Arc<AtomicBool>> {
    let interrupted = Arc::new(AtomicBool::new(false));
    let handler_flag = Arc::clone(&interrupted);
    let handler = move || {
        let was_already_interrupted = handler_flag.swap(true, Ordering::Relaxed);
        if was_already_interrupted {
            exit(SIGINT_EXIT_CODE);
        }
    };
    ctrlc::set_handler(handler).context("cannot install a handler for Ctrl-C")?;
    Ok(interrupted)
}
