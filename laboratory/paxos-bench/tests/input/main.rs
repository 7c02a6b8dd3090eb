//! Tests how the benchmark parses hand-written input: `--set` values, fault schedules and files of round-trip times.
//! Valid input must be read correctly, and anything else must produce an error or warning that gives the line and the
//! cause.

mod delays;
mod limits;
mod overrides;
mod reference;
mod schedules;
mod values;

use std::cell::RefCell;

use paxos_bench::{Backend, Cell, Effort, changed_points, contender, scenario};

/// Applies user input to the `custom` scenario, and returns its first point (a protocol with its settings) and any
/// warnings.
///
/// `changes` holds `--set` arguments separated by `&`, because a value may contain spaces. `schedule` is the text of a
/// `--schedule` file.
fn apply_input(protocol: &str, changes: &str, schedule: Option<&str>) -> Result<(Cell, Vec<String>), String> {
    let changes: Vec<String> = changes.split_terminator('&').map(String::from).collect();
    let schedule_file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&schedule_file, schedule.unwrap_or_default()).unwrap();
    let schedule_path = schedule.map(|_| schedule_file.path());

    let custom = scenario("custom").unwrap();
    let default_cells = custom.cells_of(Effort::Quick, &[contender(protocol).unwrap()]);

    let warnings = RefCell::new(Vec::new());
    let warn = |warning| warnings.borrow_mut().push(warning);
    let mut cells = changed_points(&Backend::Simulator, (custom, default_cells), &changes, schedule_path, &warn)?;
    Ok((cells.remove(0), warnings.take()))
}
