//! The command `paxos play`: serves the page, and opens it in a browser.

use std::process::ExitCode;

use paxos_board::{Engine, Replay};
use paxos_quick::{flags::play::Play, progress::stop_on_interrupt};
use paxos_server::args::usage;
use paxos_site::serve;
use paxos_text::{MAX_TEXT, read_file};

use crate::OFFER;

/// Runs the command until Ctrl-C.
///
/// # Errors
///
/// If the port is in use, or if the program cannot handle Ctrl-C.
pub fn run(flags: &Play) -> anyhow::Result<ExitCode> {
    let script = match flags.script.as_ref().map(|file| read_file(file, MAX_TEXT).map_err(|error| (file, error))) {
        None => None,
        Some(Ok(script)) => Some(script),
        Some(Err((file, error))) => return Ok(usage(format!("cannot read {}: {error}", file.display()))),
    };
    if let Some(Err(problem)) = script.as_ref().map(|script| Replay::new(OFFER).show(script, Some(0), &[])) {
        return Ok(usage(problem));
    }
    let (stop, engine) = (stop_on_interrupt()?, Engine::new(OFFER, script.unwrap_or_default()));
    serve(&flags.page, &stop, move |question, is_wanted| engine.respond(question, is_wanted))?;
    Ok(ExitCode::SUCCESS)
}
