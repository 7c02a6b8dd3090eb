//! Draws `table` panels, which show the log at a few moments, in the style of Figure 8 of the Raft paper. Each table
//! has a row for each node and a column for each slot. Small tables are placed side by side and share one column of
//! node names. Larger ones are stacked vertically.

use paxos_board::{Cell, Chosen, Column, Member, View};

use crate::{
    canvas::{
        Area, Canvas, GAP, LINE_HEIGHT, MARGIN, VALUE_STAGES, WARNING_SIGN, WIDTH, colour_class, text_height,
        text_width, wrap,
    },
    phrase::{self, quote_letters},
    run::{Run, Scene},
};

const CONTENT_WIDTH: i32 = WIDTH - 2 * MARGIN;
/// The width of the column of node names, when side-by-side tables share it.
const NAME_WIDTH: i32 = 20;
const CELL_GAP: i32 = 5;
const MAX_COLUMN_PADDING: i32 = 24;

/// Lines of text and their CSS classes.
#[derive(Default)]
struct StyledText {
    lines: Vec<String>,
    class: String,
}

/// The text in one column of a table.
struct ColumnContent {
    /// The name by which a plan refers to this column, such as `s0`. It is empty for the column of node names.
    name: String,
    header: Vec<String>,
    /// One cell for each node.
    cells: Vec<StyledText>,
    footer: StyledText,
}

/// Draws a table for each of `scenes` (the panels, each with its part of the run) at the bottom of the canvas.
pub(crate) fn draw(canvas: &mut Canvas, run: &Run, scenes: &[Scene<'_>]) {
    // The tables go side by side if they all fit when their cells use two lines, and there are no events to list.
    let table_width = (CONTENT_WIDTH - NAME_WIDTH) / scenes.len() as i32;
    let fits = |scene| narrow_widths(scene).iter().sum::<i32>() <= table_width - CELL_GAP;

    if scenes.len() > 1 && scenes.iter().all(|scene| scene.events.is_empty() && fits(scene)) {
        draw_side_by_side(canvas, scenes, table_width);
    } else {
        draw_stacked(canvas, run, scenes);
    }
}

/// Returns a table's column widths when its cells use two lines, leaving out the column of node names.
fn narrow_widths(scene: &Scene<'_>) -> Vec<i32> {
    column_widths(std::slice::from_ref(scene), '\n')[1..].to_vec()
}

fn draw_side_by_side(canvas: &mut Canvas, scenes: &[Scene<'_>], table_width: i32) {
    let top = canvas.bottom + GAP;
    let left_edges = (MARGIN + NAME_WIDTH + CELL_GAP..).step_by(table_width as usize);

    let mut headings_bottom = top;
    for (scene, x) in scenes.iter().zip(left_edges.clone()) {
        let bottom = canvas.draw_paragraph(x, top, table_width - 2 * CELL_GAP, "", &scene.panel.heading);
        headings_bottom = headings_bottom.max(bottom);
    }

    // Column 0 holds the node names, which are drawn only once.
    let y = headings_bottom + 2;
    let name_column = &column_contents(&scenes[0], '\n')[..1];
    let name_area = Area { x: MARGIN, y, width: NAME_WIDTH + CELL_GAP, height: 2 * LINE_HEIGHT };
    draw_table(canvas, &scenes[0], name_column, &[NAME_WIDTH], name_area);

    for (scene, x) in scenes.iter().zip(left_edges.clone()) {
        let bounds = Area { x, y, width: table_width - CELL_GAP, height: 2 * LINE_HEIGHT };
        draw_table(canvas, scene, &column_contents(scene, '\n')[1..], &narrow_widths(scene), bounds);
    }

    // Separate the tables with vertical lines.
    for x in left_edges.take(scenes.len()).skip(1) {
        canvas.draw_line("time", (x - CELL_GAP, top), (x - CELL_GAP, canvas.bottom));
    }
}

/// Draws the tables one below the other. Each one comes after a horizontal line, its heading and its events.
fn draw_stacked(canvas: &mut Canvas, run: &Run, scenes: &[Scene<'_>]) {
    for scene in scenes {
        let line_y = canvas.bottom + 4;
        canvas.draw_line("time", (MARGIN, line_y), (WIDTH - MARGIN, line_y));
        canvas.bottom = canvas.draw_paragraph(MARGIN, line_y + 3, CONTENT_WIDTH, "", &scene.panel.heading);

        draw_events(canvas, run, scene);

        let bounds = Area { x: MARGIN, y: canvas.bottom, width: CONTENT_WIDTH + CELL_GAP, height: LINE_HEIGHT };
        draw_table(canvas, scene, &column_contents(scene, ' '), &column_widths(scenes, ' '), bounds);
    }
}

fn draw_events(canvas: &mut Canvas, run: &Run, scene: &Scene<'_>) {
    for event in &scene.events {
        let text = if event.is_delivery() {
            format!("{} → {}: {}", event.peer, event.node, phrase::describe_message(&event.description()))
        } else {
            format!("{}: {}", event.node, phrase::describe_event(run, event))
        };
        let lines = wrap(&text, CONTENT_WIDTH - GAP);

        let width = text_width(&lines) + 12;
        let height = text_height(&lines) + 4;
        let area = Area { x: MARGIN + 2, y: canvas.bottom + 5, width, height };
        canvas.draw_box(area, "open", &lines);
        if scene.marks(event) {
            canvas.mark(area);
        }
        canvas.bottom = area.y + area.height + 4;
    }
}

/// Returns the entries for the legend of these tables. *Learned* is included only if a cell shows a learned value.
pub(crate) fn legend_stages(scenes: &[Scene<'_>]) -> Vec<(&'static str, &'static str)> {
    let [voted @ (voted_class, _), chosen, learned @ (learned_class, _)] = VALUE_STAGES;
    // In Raft, a node votes for a leader but *stores* an entry.
    let voted = if scenes[0].view.protocol.ends_with("raft") { (voted_class, "stored") } else { voted };

    let mut cells = scenes.iter().flat_map(|scene| column_contents(scene, ' ')).flat_map(|column| column.cells);
    let has_learned = cells.any(|cell| cell.class.contains(learned_class));
    [voted, chosen].into_iter().chain(has_learned.then_some(learned)).collect()
}

/// Draws one table, starting at the top left of `bounds`. The height of `bounds` is the minimum text height of a row.
fn draw_table(canvas: &mut Canvas, scene: &Scene<'_>, columns: &[ColumnContent], widths: &[i32], bounds: Area) {
    let spare_width = bounds.width - widths.iter().sum::<i32>();
    let padding = (spare_width / columns.len() as i32).min(MAX_COLUMN_PADDING);
    let header_height = columns.iter().map(|column| text_height(&column.header)).fold(LINE_HEIGHT, i32::max);

    // Headers with a second line list the voters. A node without any votes then doesn't need a row.
    let is_row_shown = |row: &usize| {
        header_height == LINE_HEIGHT || columns[1..].iter().any(|column| !column.cells[*row].lines.is_empty())
    };

    let mut x = bounds.x;
    for (column, min_width) in columns.iter().zip(widths) {
        let width = min_width + padding - CELL_GAP;
        let header_area = Area { x, y: bounds.y, width, height: text_height(&column.header) };
        canvas.draw_label(header_area, "note", &column.header);

        let mut y = bounds.y + header_height + 3;
        for row in (0..column.cells.len()).filter(is_row_shown) {
            let text_heights = columns.iter().map(|column| text_height(&column.cells[row].lines));
            let area = Area { x, y, width, height: text_heights.fold(bounds.height, i32::max) + 2 };
            let StyledText { lines, class } = &column.cells[row];

            if column.name.is_empty() {
                canvas.draw_label(area, class, lines);
            } else {
                canvas.draw_box(area, class, lines);
            }

            let cell_name = format!("{} {}", scene.view.nodes[row].name, column.name);
            if scene.panel.marked_names.contains(&cell_name) {
                canvas.mark(area);
            }
            y += area.height + CELL_GAP;
        }

        let StyledText { lines, class } = &column.footer;
        canvas.draw_label(Area { x, y: y - 1, width, height: text_height(lines) }, class, lines);
        canvas.bottom = canvas.bottom.max(y - 1 + text_height(lines));
        x += width + CELL_GAP;
    }
}

/// Returns the width that each column needs. A column is equally wide in the tables of all `scenes`, so that they are
/// easy to compare.
fn column_widths(scenes: &[Scene<'_>], separator: char) -> Vec<i32> {
    let min_width = |column: &ColumnContent| {
        let widest_cell = column.cells.iter().map(|cell| text_width(&cell.lines)).max().unwrap_or(0);
        if column.name.is_empty() {
            widest_cell + CELL_GAP
        } else {
            (widest_cell + 9).max(text_width(&column.header) + 4).max(text_width(&column.footer.lines))
        }
    };

    let tables: Vec<Vec<ColumnContent>> = scenes.iter().map(|scene| column_contents(scene, separator)).collect();
    let max_width = |index: usize| tables.iter().filter_map(|columns| columns.get(index)).map(min_width).max();
    (0..).map_while(max_width).collect()
}

/// Returns the text of a table, starting with the column of node names. `separator` is a space or a newline. It
/// replaces the tabs that mark where a cell may be broken.
fn column_contents(scene: &Scene<'_>, separator: char) -> Vec<ColumnContent> {
    let view = scene.view;
    let panel = scene.panel;
    let to_styled_text = |(text, class): (String, String)| StyledText {
        lines: text.replace('\t', &separator.to_string()).lines().map(str::to_owned).collect(),
        class,
    };
    let node_column = |name: &str, class: &str, cell_text: &dyn Fn(&Member) -> String| ColumnContent {
        name: name.to_owned(),
        header: wrap(name, CONTENT_WIDTH),
        cells: view.nodes.iter().map(|node| to_styled_text((cell_text(node), class.to_owned()))).collect(),
        footer: StyledText::default(),
    };

    let mut columns = vec![node_column("", "", &|node| {
        let status = match (node.up, &node.leads) {
            (false, _) => " down",
            (true, Some(_)) => " leads",
            (true, None) => "",
        };
        format!("*{}*{}", node.name, if separator == ' ' { status } else { "" })
    })];
    if panel.shows("promise") {
        columns.push(node_column("promise", "open", &last_promise));
    }

    for column in view.table.iter().flat_map(|table| &table.columns) {
        let Some(name) = column.slot.clone().filter(|slot| panel.shows(slot)) else { continue };
        let decisions = decisions_in_slot(view, column);

        let header = match &column.voters {
            Some(voters) => {
                let voter_list = if column.may_change { "unknown".to_owned() } else { voters.join(" ") };
                vec![format!("{name}, voters:"), voter_list]
            }
            None => vec![name.clone()],
        };

        let prefers_learned = panel.shows("learned");
        let format_cell = |(cell, node)| to_styled_text(describe_cell(cell, column, node, &decisions, prefers_learned));
        let cells = column.cells.iter().zip(&view.nodes).map(format_cell).collect();

        let is_used = column.cells.iter().any(|cell| *cell != Cell::default());
        let footer = if is_used { to_styled_text(describe_outcome(&decisions)) } else { StyledText::default() };
        columns.push(ColumnContent { name, header, cells, footer });
    }

    // This column shows each node's application state: the text that the clients' writes append to.
    if panel.shows("text") {
        let quote = |text: &String| if text.is_empty() { "empty".to_owned() } else { format!("\"{text}\"") };
        columns.push(node_column("text", "open", &|node| node.text.iter().map(quote).collect()));
    }
    columns
}

/// Returns the last promise on a node's disk. A mutant may no longer have this promise in memory.
fn last_promise(node: &Member) -> String {
    node.disk.iter().rev().find_map(|record| record.text.strip_prefix("Promised ")).unwrap_or_default().to_owned()
}

/// Returns the values that are chosen in a slot, oldest first.
fn decisions_in_slot<'a>(view: &'a View, column: &Column) -> Vec<&'a Chosen> {
    let mut decisions: Vec<&Chosen> =
        view.chosen.iter().flatten().filter(|decision| decision.slot == column.slot).collect();
    decisions.sort_by_key(|decision| decision.since);
    decisions
}

/// Returns the text and CSS classes for a node's cell in a slot. The cell shows the learned value if the node has no
/// vote there or if `prefers_learned` is set, and otherwise the vote. A learned value also shows the ballot of its
/// vote, except in a table that lists the voters, which has no space for both.
fn describe_cell(
    cell: &Cell,
    column: &Column,
    node: &Member,
    decisions: &[&Chosen],
    prefers_learned: bool,
) -> (String, String) {
    let learned = cell.learned.as_ref().filter(|_| prefers_learned || cell.vote.is_none());
    let stage = if cell.is_delivered { "executed" } else { "learned" };
    // Raft's terms are written as `t1`, `t2` and so on.
    let describe_ballot = |ballot: &str| match ballot.strip_prefix('t') {
        Some(term) => format!("term {term}"),
        None => format!("in {ballot}"),
    };

    let (value, detail) = match (learned, &cell.vote) {
        (Some(value), _) => {
            // A node may drop its vote once it has learned the value, but the record is still on its disk.
            let suffix = format!(" {} {value}", column.slot.as_deref().unwrap_or_default());
            let mut records = node.disk.iter().rev();
            match records.find_map(|record| record.text.strip_prefix("Accepted ")?.strip_suffix(&suffix)) {
                Some(ballot) if column.voters.is_none() => (value, format!("{}\n{stage}", describe_ballot(ballot))),
                _ => (value, stage.to_owned()),
            }
        }
        // A membership change is shown without its ballot.
        (None, Some(vote)) if abbreviate(&vote.value) != vote.value => (&vote.value, String::new()),
        (None, Some(vote)) => (&vote.value, describe_ballot(&vote.ballot)),
        (None, None) => return (String::new(), "empty".to_owned()),
    };

    let is_voter = column.voters.as_ref().is_none_or(|voters| voters.contains(&node.name));
    let is_chosen = (is_voter || learned.is_some()) && decisions.iter().any(|decision| decision.value == *value);

    let text = format!("*{}*\t{detail}", abbreviate(value)).trim_end().to_owned();
    let colour = colour_class(abbreviate(value));
    match (is_chosen, learned) {
        (true, Some(_)) => (text, format!("{colour} learned")),
        (true, None) => (text, format!("{colour} chosen")),
        (false, Some(_)) => (format!("{WARNING_SIGN} {text}"), "bad".to_owned()),
        (false, None) => (text, colour.to_owned()),
    }
}

/// Returns the text and CSS class for a slot's footer, which names the chosen value and warns if there are two.
fn describe_outcome(decisions: &[&Chosen]) -> (String, String) {
    let Some(first) = decisions.first() else { return ("none\tchosen".to_owned(), "note".to_owned()) };
    match decisions.iter().find(|decision| decision.value != first.value) {
        None => (quote_letters(&format!("*{}*\tchosen", abbreviate(&first.value))), String::new()),
        Some(second) => (
            quote_letters(&format!("{WARNING_SIGN} *{}* and\t*{}*\tchosen", first.value, second.value)),
            "bad".to_owned(),
        ),
    }
}

/// Shortens a membership change to "new voters", because the column headers already list the voters.
fn abbreviate(value: &str) -> &str {
    if value.starts_with("members ") { "new voters" } else { value }
}
