//! The options `--set` and `--schedule`, which each program of the comparison reads in the same way.

use std::path::Path;

use paxos_text::{MAX_TEXT, read_file};

use crate::{Cell, Network, Question, Scenario, Setting};

/// Applies the `changes` and the file with a `schedule` to points of a scenario. `warn` gets a sentence for each input
/// that has no effect, or that may mean something else than its author wanted.
///
/// # Errors
///
/// When the file cannot be read, or a change or a line is not possible. The error is for the user.
pub fn changed_points(
    (scenario, cells): (&Scenario, Vec<Cell>),
    changes: &[String],
    schedule: Option<&Path>,
    warn: &dyn Fn(String),
) -> Result<Vec<Cell>, String> {
    changes.iter().filter_map(|change| Setting::note_on_unit(change)).for_each(warn);
    changes.iter().flat_map(|change| Network::warnings_on(change)).for_each(warn);
    let read = |file: &Path| match read_file(file, MAX_TEXT) {
        Ok(lines) => Ok((file.display().to_string(), lines)),
        Err(error) => Err(format!("cannot read {}: {error}", file.display())),
    };
    let schedule = schedule.map(read).transpose()?;
    if schedule.is_some() && changes.iter().any(|change| crate::change::key_of(change) == "faults") {
        return Err("cannot combine --schedule with --set faults: the schedule would replace those faults\n\
            help: put all the faults in the schedule"
            .into());
    }
    let cells = Question::new(changes, schedule.clone())?.points(scenario, cells)?;
    if let Some((file, lines)) = schedule {
        // A line that does nothing only for some points is named below their table.
        let mut idle = cells.iter().map(|cell| cell.idle_lines(&lines));
        let first = idle.next().unwrap_or_default();
        let common = idle.fold(first, |common, its| common.into_iter().filter(|line| its.contains(line)).collect());
        common.into_iter().for_each(|line| warn(format!("warning: {file}: {line}")));
    }
    Ok(cells)
}
