//! A log at a few moments, in the manner of Figure 8 of the Raft paper. Each table has a row for each node, and a
//! column for each slot. Small tables stand side by side and share the names of the nodes. Others stand below each
//! other.

use paxos_board::{Cell, Chosen, Column, Member, View};

use crate::{
    canvas::{Area, Canvas, GAP, HARM, LINE, MARGIN, STAGES, WIDTH, colour, height, width, wrap},
    phrase::{self, quoted},
    run::{Run, Scene},
};

const ROOM: i32 = WIDTH - 2 * MARGIN;
/// The room for the names of the nodes, if tables share them.
const NAME: i32 = 20;
/// The distance between two cells.
const SPACE: i32 = 5;

/// Lines of text, and their class.
type Words = (Vec<String>, String);

/// The texts of one column.
struct Texts {
    name: String,
    head: Vec<String>,
    cells: Vec<Words>,
    foot: Words,
}

pub(crate) fn draw(canvas: &mut Canvas, run: &Run, scenes: &[Scene<'_>]) {
    let room = (ROOM - NAME) / scenes.len() as i32;
    let narrow = |scene| widths(std::slice::from_ref(scene), '\n');
    let fits = |scene| narrow(scene)[1..].iter().sum::<i32>() <= room - SPACE;
    if 1 < scenes.len() && scenes.iter().all(|scene| scene.events.is_empty() && fits(scene)) {
        let (top, lefts) = (canvas.bottom + GAP, (MARGIN + NAME + SPACE..).step_by(room as usize));
        let headings = scenes.iter().zip(lefts.clone());
        let y = headings.map(|(scene, x)| canvas.paragraph(x, top, room - 2 * SPACE, "", &scene.panel.heading)).max();
        let y = y.unwrap_or(top) + 2;
        let names = &texts(&scenes[0], '\n')[..1];
        table(canvas, &scenes[0], names, &[NAME], Area { x: MARGIN, y, width: NAME + SPACE, height: 2 * LINE });
        for (scene, x) in scenes.iter().zip(lefts.clone()) {
            let place = Area { x, y, width: room - SPACE, height: 2 * LINE };
            table(canvas, scene, &texts(scene, '\n')[1..], &narrow(scene)[1..], place);
        }
        lefts
            .take(scenes.len())
            .skip(1)
            .for_each(|x| canvas.line("time", (x - SPACE, top), (x - SPACE, canvas.bottom)));
        return;
    }
    for scene in scenes {
        canvas.line("time", (MARGIN, canvas.bottom + 4), (WIDTH - MARGIN, canvas.bottom + 4));
        canvas.bottom = canvas.paragraph(MARGIN, canvas.bottom + 7, ROOM, "", &scene.panel.heading);
        for event in &scene.events {
            let words = if event.is_message() {
                format!("{} → {}: {}", event.from, event.node, phrase::message(&event.words()))
            } else {
                format!("{}: {}", event.node, phrase::step(run, event))
            };
            let lines = wrap(&words, ROOM - GAP);
            let area =
                Area { x: MARGIN + 2, y: canvas.bottom + 5, width: width(&lines) + 12, height: height(&lines) + 4 };
            canvas.boxed(area, "open", &lines);
            if scene.marks(event) {
                canvas.mark(area);
            }
            canvas.bottom = area.y + area.height + 4;
        }
        let place = Area { x: MARGIN, y: canvas.bottom, width: ROOM + SPACE, height: LINE };
        table(canvas, scene, &texts(scene, ' '), &widths(scenes, ' '), place);
    }
}

/// The legend of these tables. It names *learned* only if a cell shows it.
pub(crate) fn stages(scenes: &[Scene<'_>]) -> Vec<(&'static str, &'static str)> {
    let [voted, chosen, learned] = STAGES;
    // A node of Raft votes for a leader, and stores an entry.
    let voted = if scenes[0].view.protocol.ends_with("raft") { (voted.0, "stored") } else { voted };
    let mut cells = scenes.iter().flat_map(|scene| texts(scene, ' ')).flat_map(|column| column.cells);
    let has_learned = cells.any(|(_, class)| class.contains(learned.0));
    [voted, chosen].into_iter().chain(has_learned.then_some(learned)).collect()
}

/// Draws columns from the top of `place`. Its height is the least height of the text in a row.
fn table(canvas: &mut Canvas, scene: &Scene<'_>, columns: &[Texts], widths: &[i32], place: Area) {
    let spare = ((place.width - widths.iter().sum::<i32>()) / columns.len() as i32).min(24);
    let head = columns.iter().map(|column| height(&column.head)).fold(LINE, i32::max);
    // Where the heads list the voters, a node without a vote needs no row.
    let is_used = |nth: &usize| head == LINE || columns[1..].iter().any(|column| !column.cells[*nth].0.is_empty());
    let mut x = place.x;
    for (column, width) in columns.iter().zip(widths) {
        let (width, mut y) = (width + spare - SPACE, place.y + head + 3);
        canvas.label(Area { x, y: place.y, width, height: height(&column.head) }, "note", &column.head);
        for nth in (0..column.cells.len()).filter(is_used) {
            let high = columns.iter().map(|column| height(&column.cells[nth].0)).fold(place.height, i32::max);
            let (area, (lines, class)) = (Area { x, y, width, height: high + 2 }, &column.cells[nth]);
            if column.name.is_empty() {
                canvas.label(area, class, lines);
            } else {
                canvas.boxed(area, class, lines);
            }
            if scene.panel.mark.contains(&format!("{} {}", scene.view.nodes[nth].name, column.name)) {
                canvas.mark(area);
            }
            y += area.height + SPACE;
        }
        let (foot, class) = &column.foot;
        canvas.label(Area { x, y: y - 1, width, height: height(foot) }, class, foot);
        canvas.bottom = canvas.bottom.max(y - 1 + height(foot));
        x += width + SPACE;
    }
}

/// A column has the same width in all tables, so that the reader can compare them.
fn widths(scenes: &[Scene<'_>], between: char) -> Vec<i32> {
    let needs = |column: &Texts| {
        let cells = column.cells.iter().map(|(lines, _)| width(lines)).max().unwrap_or(0);
        if column.name.is_empty() {
            cells + SPACE
        } else {
            (cells + 9).max(width(&column.head) + 4).max(width(&column.foot.0))
        }
    };
    let tables: Vec<Vec<Texts>> = scenes.iter().map(|scene| texts(scene, between)).collect();
    let widest = |nth: usize| tables.iter().filter_map(|columns| columns.get(nth)).map(needs).max();
    (0..).map_while(widest).collect()
}

/// The first column has the names of the nodes. `between` separates the parts of a cell: a space or a new line.
fn texts(scene: &Scene<'_>, between: char) -> Vec<Texts> {
    let (view, panel) = (scene.view, scene.panel);
    let words = |(text, class): (String, String)| {
        (text.replace('\t', &between.to_string()).lines().map(str::to_owned).collect(), class)
    };
    let of_nodes = |name: &str, class: &str, text: &dyn Fn(&Member) -> String| Texts {
        name: name.to_owned(),
        head: wrap(name, ROOM),
        cells: view.nodes.iter().map(|node| words((text(node), class.to_owned()))).collect(),
        foot: Words::default(),
    };
    let mut columns = vec![of_nodes("", "", &|node| {
        let state = if node.up { node.leads.as_ref().map_or("", |_| " leads") } else { " down" };
        format!("*{}*{}", node.name, if between == ' ' { state } else { "" })
    })];
    if panel.shows("promise") {
        columns.push(of_nodes("promise", "open", &promise));
    }
    for column in view.table.iter().flat_map(|table| &table.columns) {
        let Some(name) = column.slot.clone().filter(|slot| panel.shows(slot)) else { continue };
        let chosen = chosen(view, column);
        let voters = column.voters.iter().map(|it| if column.may_change { "unknown".to_owned() } else { it.join(" ") });
        let cell = |(it, node)| words(cell(it, column, node, &chosen, panel.shows("learned")));
        let is_used = column.cells.iter().any(|cell| *cell != Cell::default());
        columns.push(Texts {
            head: [if column.voters.is_some() { format!("{name}, voters:") } else { name.clone() }]
                .into_iter()
                .chain(voters)
                .collect(),
            name,
            cells: column.cells.iter().zip(&view.nodes).map(cell).collect(),
            foot: if is_used { words(foot(&chosen)) } else { Words::default() },
        });
    }
    if panel.shows("text") {
        let text = |text: &String| if text.is_empty() { "empty".to_owned() } else { format!("\"{text}\"") };
        columns.push(of_nodes("text", "open", &|node| node.text.iter().map(text).collect()));
    }
    columns
}

/// The last promise on the disk of a node. A mutant may have forgotten it.
fn promise(node: &Member) -> String {
    node.disk.iter().rev().find_map(|record| record.text.strip_prefix("Promised ")).unwrap_or_default().to_owned()
}

/// The values that are chosen in a slot, the first one first.
fn chosen<'a>(view: &'a View, column: &Column) -> Vec<&'a Chosen> {
    let mut chosen: Vec<&Chosen> = view.chosen.iter().flatten().filter(|it| it.slot == column.slot).collect();
    chosen.sort_by_key(|it| it.since);
    chosen
}

/// Shows the vote of a node, and what it has learned. A table of voters has no room for both.
fn cell(cell: &Cell, column: &Column, node: &Member, chosen: &[&Chosen], prefers_learned: bool) -> (String, String) {
    let learned = cell.learned.as_ref().filter(|_| prefers_learned || cell.vote.is_none());
    let ballot =
        |ballot: &str| ballot.strip_prefix('t').map_or_else(|| format!("in {ballot}"), |it| format!("term {it}"));
    let stage = if cell.is_delivered { "executed" } else { "learned" };
    let (value, state) = match (learned, &cell.vote) {
        (Some(value), _) => {
            // A node can drop the vote for a learned value, but its disk still has the record.
            let end = format!(" {} {value}", column.slot.as_deref().unwrap_or_default());
            let voted = node.disk.iter().rev().find_map(|it| it.text.strip_prefix("Accepted ")?.strip_suffix(&end));
            let voted = voted.filter(|_| column.voters.is_none());
            (value, voted.map_or_else(|| stage.to_owned(), |it| format!("{}\n{stage}", ballot(it))))
        }
        (None, Some(vote)) if short(&vote.value) != vote.value => (&vote.value, String::new()),
        (None, Some(vote)) => (&vote.value, ballot(&vote.ballot)),
        (None, None) => return (String::new(), "empty".to_owned()),
    };
    let is_voter = column.voters.as_ref().is_none_or(|voters| voters.contains(&node.name));
    let is_chosen = (is_voter || learned.is_some()) && chosen.iter().any(|it| it.value == *value);
    let (text, colour) = (format!("*{}*\t{state}", short(value)).trim_end().to_owned(), colour(short(value)));
    match (is_chosen, learned) {
        (true, Some(_)) => (text, format!("{colour} learned")),
        (true, None) => (text, format!("{colour} chosen")),
        (false, Some(_)) => (format!("{HARM} {text}"), "bad".to_owned()),
        (false, None) => (text, colour.to_owned()),
    }
}

fn foot(chosen: &[&Chosen]) -> (String, String) {
    let Some(first) = chosen.first() else { return ("none\tchosen".to_owned(), "note".to_owned()) };
    match chosen.iter().find(|it| it.value != first.value) {
        None => (quoted(&format!("*{}*\tchosen", short(&first.value))), String::new()),
        Some(second) => {
            (quoted(&format!("{HARM} *{}* and\t*{}*\tchosen", first.value, second.value)), "bad".to_owned())
        }
    }
}

/// The head of a column already shows the voters that a change names.
fn short(value: &str) -> &str {
    if value.starts_with("members ") { "new voters" } else { value }
}
