//! The `paxos play` command, which serves the interactive page and opens it in a browser.

use std::process::ExitCode;

use paxos_board::{Engine, Replay};
use paxos_quick::{flags::play::Play, progress::stop_on_interrupt};
use paxos_server::args::usage;
use paxos_site::serve;
use paxos_text::{MAX_TEXT, read_file};

use crate::OFFER;

/// Serves the page until the user presses Ctrl-C. If `flags` names a script, the page starts with that script.
///
/// # Errors
///
/// Fails if the port is in use or the Ctrl-C handler can't be installed.
pub fn run(flags: &Play) -> anyhow::Result<ExitCode> {
    let script = match &flags.script {
        None => None,
        Some(file) => match read_file(file, MAX_TEXT) {
            Ok(script) => Some(script),
            Err(error) => return Ok(usage(format!("cannot read {}: {error}", file.display()))),
        },
    };

    // Load the script without applying any commands, so that an invalid header is reported in the terminal.
    if let Some(script) = &script
        && let Err(error) = Replay::new(OFFER).show(script, Some(0), &[])
    {
        return Ok(usage(error));
    }

    let stop_flag = stop_on_interrupt()?;
    let engine = Engine::new(OFFER, script.unwrap_or_default());
    serve(&flags.page, &stop_flag, move |request, should_continue| engine.respond(request, should_continue))?;
    Ok(ExitCode::SUCCESS)
}
