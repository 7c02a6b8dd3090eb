//! Tests that hand-written input is parsed correctly, and that other input produces an error or warning giving the line
//! and the cause.

mod delays;
mod questions;
mod reference;
mod schedules;
mod values;

use std::cell::RefCell;

use paxos_bench::{Cell, Effort, changed_points, contender, scenario};

/// The first point of the scenario `custom` with these changes, which have `&` between them, and the warnings.
fn asked(protocol: &str, changes: &str, schedule: Option<&str>) -> Result<(Cell, Vec<String>), String> {
    let (custom, file) = (scenario("custom").unwrap(), tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&file, schedule.unwrap_or_default()).unwrap();
    let changes: Vec<String> = changes.split_terminator('&').map(String::from).collect();
    let (usual, warnings) = (custom.cells_of(Effort::Quick, &[contender(protocol).unwrap()]), RefCell::new(Vec::new()));
    let warn = |warning| warnings.borrow_mut().push(warning);
    let mut cells = changed_points((custom, usual), &changes, schedule.map(|_| file.path()), &warn)?;
    Ok((cells.remove(0), warnings.take()))
}
