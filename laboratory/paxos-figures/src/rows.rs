//! Draws a `rows` panel, which shows how a single value is decided, in the style of Ongaro's Paxos slides. Each node
//! has a row of promises and votes, and time runs from left to right. The replies to one broadcast form a column.

use crate::{
    canvas::{
        Area, Canvas, GAP, LINE_HEIGHT, MARGIN, WARNING_SIGN, WIDTH, box_class, colour_class, text_height, text_width,
    },
    run::{Event, EventKind, Run, Scene},
};

/// The width reserved for the node names on the left.
const NAME_WIDTH: i32 = 20;
const MAX_BOX_PADDING: i32 = 12;

/// The text below a column, which says what the column means for the whole cluster.
struct Footer {
    lines: Vec<String>,
    /// The CSS classes. A footer with the class `result` is drawn in a box.
    class: String,
}

/// Draws `scene` (a panel with its events) at the bottom of the canvas.
pub(crate) fn draw(canvas: &mut Canvas, run: &Run, scene: &Scene<'_>) {
    let top = canvas.draw_paragraph(MARGIN, canvas.bottom + GAP, WIDTH - 2 * MARGIN, "", &scene.panel.heading);
    let nodes = run.node_names();
    let columns = scene.groups();
    let box_height = scene.events.iter().map(|event| text_height(&box_lines(run, event))).max().unwrap_or(0) + 4;
    // The rows start below the two-line column headers.
    let row_top = |row: usize| top + 2 * LINE_HEIGHT + GAP + row as i32 * (box_height + GAP);

    // Measure the columns. Any spare width goes into padding inside the boxes first, and then into the gaps between
    // them.
    let footers: Vec<_> = columns.iter().map(|column| column_footer(run, scene, column)).collect();
    let min_width = |(column, footer): (&Vec<&Event>, &Footer)| {
        let widest_box = column.iter().map(|event| text_width(&box_lines(run, event)) + 6).max().unwrap_or(0);
        widest_box.max(text_width(&column_header(column[0]))).max(text_width(&footer.lines) + 4)
    };

    let widths: Vec<i32> = columns.iter().zip(&footers).map(min_width).collect();
    let spare_width = WIDTH - 2 * MARGIN - NAME_WIDTH - widths.iter().sum::<i32>();
    let spare_per_column = spare_width / widths.len().max(1) as i32;
    let padding = (spare_per_column - GAP).clamp(0, MAX_BOX_PADDING);
    let gap = (spare_per_column - padding).max(GAP - 1);

    let mut x = MARGIN + NAME_WIDTH + gap / 2;
    canvas.bottom = row_top(nodes.len());
    for ((column, footer), width) in columns.iter().zip(&footers).zip(widths) {
        let width = width + padding;
        canvas.draw_label(Area { x, y: top, width, height: 2 * LINE_HEIGHT }, "note", &column_header(column[0]));

        for event in column {
            let row = nodes.iter().position(|node| *node == event.node).unwrap_or_default();
            let area = Area { x, y: row_top(row), width, height: box_height };
            canvas.draw_box(area, &box_class(event), &box_lines(run, event));
            if scene.marks(event) {
                canvas.mark(area);
            }
        }

        let footer_area = Area { x, y: row_top(nodes.len()) + 2, width, height: text_height(&footer.lines) + 4 };
        if footer.class.contains("result") {
            canvas.draw_box(footer_area, &footer.class, &footer.lines);
        } else {
            canvas.draw_label(footer_area, &footer.class, &footer.lines);
        }

        canvas.bottom = canvas.bottom.max(footer_area.y + footer_area.height);
        x += width + gap;
    }

    // Draw the timelines last, so that they leave gaps for the boxes.
    for (index, node) in nodes.iter().enumerate() {
        let name_area = Area { x: MARGIN, y: row_top(index), width: NAME_WIDTH - 2, height: box_height };
        canvas.draw_label(name_area, "", &[format!("*{node}*")]);
        let y = row_top(index) + box_height / 2;
        canvas.draw_timeline((MARGIN + NAME_WIDTH, y), (WIDTH - 3, y));
    }
}

/// Returns the header for the column that contains `event`, which names the message that the nodes reply to.
fn column_header(event: &Event) -> Vec<String> {
    let message = match event.kind {
        EventKind::Promise { .. } => "Prepare",
        EventKind::Vote { .. } | EventKind::Refusal { .. } => "Accept",
        _ => return Vec::new(),
    };
    vec![message.to_owned(), format!("from {}", event.peer)]
}

/// Returns the lines of text in an event's box.
fn box_lines(run: &Run, event: &Event) -> Vec<String> {
    let text = match &event.kind {
        EventKind::Promise { ballot, reply: None } => format!("promise\n{ballot}\n*not sent*"),
        EventKind::Promise { ballot, .. } if event.is_lost_in_crash => format!("promise\n{ballot}\n*sent*"),
        EventKind::Promise { ballot, reply: Some(report) } => match report.split(' ').collect::<Vec<_>>()[..] {
            ["voted", value, "in", vote_ballot] => format!("promise {ballot}\nreports *{value}*\nof {vote_ballot}"),
            _ => format!("promise\n{ballot}"),
        },
        EventKind::Vote { ballot, value } => {
            let send_name = format!("{} sends Accepted {ballot}", event.node);
            let was_sent = run.events.iter().any(|other| other.matches(&send_name));
            let sent_note = if event.is_lost_in_crash && was_sent { "\n*sent*" } else { "" };
            format!("vote\n*{value}*\n{ballot}{sent_note}")
        }
        EventKind::Refusal { ballot } if event.peer == event.node => format!("*refuse*\nits own\n{ballot}"),
        EventKind::Refusal { ballot } => format!("*refuse*\n{ballot}"),
        EventKind::Learned { value } => format!("learn\n*{value}*"),
        _ => event.description().replace("crashes", "*crash*").replace(", restarts", "\nand\nrestart"),
    };

    text.lines().map(str::to_owned).collect()
}

/// Returns a column's footer, which says whether its value is chosen and warns if that violates safety.
fn column_footer(run: &Run, scene: &Scene<'_>, column: &[&Event]) -> Footer {
    let last_event = column[column.len() - 1];
    let decisions = scene.view.chosen.as_deref().unwrap_or_default();
    let note = |text: &str| (text.to_owned(), "note".to_owned());
    let violation = |text: String| (text, "bad result".to_owned());

    let (text, class) = match &last_event.kind {
        EventKind::Vote { ballot, value } => {
            let is_later_vote =
                |event: &&Event| event.step > last_event.step && event.description() == last_event.description();
            let has_later_vote = scene.events.iter().any(is_later_vote);
            let success = |text: String| (text, format!("{} chosen result", colour_class(value)));

            match decisions.iter().find(|decision| decision.ballot == *ballot && decision.value == *value) {
                None => note("not\nchosen"),
                // `since` counts commands from 1, and `step` from 0.
                Some(decision) if decision.since > last_event.step + 1 && has_later_vote => note("not yet\nchosen"),
                Some(decision) => {
                    let earlier_decisions = decisions.iter().filter(|other| other.since < decision.since);
                    match earlier_decisions.min_by_key(|other| other.since) {
                        None => success(format!("*{value}*\nchosen")),
                        Some(first) if first.value == *value => success(format!("*{value}*\nstays\nchosen")),
                        Some(_) => violation(format!("{WARNING_SIGN} *{value}*\nchosen\ntoo")),
                    }
                }
            }
        }
        EventKind::Refusal { .. } if decisions.is_empty() => note("not\nchosen"),
        _ if run.learns_unchosen_value(last_event) => violation(format!("{WARNING_SIGN} not\nchosen")),
        _ => note(""),
    };

    Footer { lines: text.lines().map(str::to_owned).collect(), class }
}
