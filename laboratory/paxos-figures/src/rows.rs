//! One decision, in the manner of Ongaro's slides on Paxos: a row of promises and votes for each node. The answers to
//! one broadcast are one column.

use crate::{
    canvas::{Area, Canvas, GAP, HARM, LINE, MARGIN, WIDTH, colour, height, look, width},
    run::{Event, Kind, Run, Scene},
};

/// The room for the name of a node.
const NAME: i32 = 20;

pub(crate) fn draw(canvas: &mut Canvas, run: &Run, scene: &Scene<'_>) {
    let top = canvas.paragraph(MARGIN, canvas.bottom + GAP, WIDTH - 2 * MARGIN, "", &scene.panel.heading);
    let (nodes, columns) = (run.nodes(), scene.groups());
    let high = scene.events.iter().map(|event| height(&words(run, event))).max().unwrap_or(0) + 4;
    let row = |nth: usize| top + 2 * LINE + GAP + nth as i32 * (high + GAP);
    let feet: Vec<_> = columns.iter().map(|column| foot(run, scene, column)).collect();
    let needs = |(column, (foot, _)): (&Vec<&Event>, &(Vec<String>, _))| {
        let boxes = column.iter().map(|event| width(&words(run, event)) + 6).max().unwrap_or(0);
        boxes.max(width(&head(column[0]))).max(width(foot) + 4)
    };
    let widths: Vec<i32> = columns.iter().zip(&feet).map(needs).collect();
    let spare = (WIDTH - 2 * MARGIN - NAME - widths.iter().sum::<i32>()) / widths.len().max(1) as i32;
    let padding = (spare - GAP).clamp(0, 12);
    let gap = (spare - padding).max(GAP - 1);
    let mut x = MARGIN + NAME + gap / 2;
    canvas.bottom = row(nodes.len());
    for ((column, (foot, class)), width) in columns.iter().zip(&feet).zip(widths) {
        let width = width + padding;
        canvas.label(Area { x, y: top, width, height: 2 * LINE }, "note", &head(column[0]));
        for event in column {
            let nth = nodes.iter().position(|node| *node == event.node).unwrap_or_default();
            let area = Area { x, y: row(nth), width, height: high };
            canvas.boxed(area, &look(event), &words(run, event));
            if scene.marks(event) {
                canvas.mark(area);
            }
        }
        let area = Area { x, y: row(nodes.len()) + 2, width, height: height(foot) + 4 };
        if class.contains("result") {
            canvas.boxed(area, class, foot);
        } else {
            canvas.label(area, class, foot);
        }
        canvas.bottom = canvas.bottom.max(area.y + area.height);
        x += width + gap;
    }
    for (nth, node) in nodes.iter().enumerate() {
        canvas.label(Area { x: MARGIN, y: row(nth), width: NAME - 2, height: high }, "", &[format!("*{node}*")]);
        let (y, end) = (row(nth) + high / 2, WIDTH - 3);
        canvas.time_line((MARGIN + NAME, y), (end, y));
    }
}

/// The message that the nodes of a column answer.
fn head(event: &Event) -> Vec<String> {
    let message = match event.kind {
        Kind::Promise { .. } => "Prepare",
        Kind::Vote { .. } | Kind::Refusal { .. } => "Accept",
        _ => return Vec::new(),
    };
    vec![message.to_owned(), format!("from {}", event.from)]
}

fn words(run: &Run, event: &Event) -> Vec<String> {
    let text = match &event.kind {
        Kind::Promise { ballot, answer } => match answer.as_ref().map(|it| it.split(' ').collect::<Vec<_>>()) {
            None => format!("promise\n{ballot}\n*not sent*"),
            Some(_) if event.is_forgotten => format!("promise\n{ballot}\n*sent*"),
            Some(answer) => match answer[..] {
                ["voted", value, "in", voted] => format!("promise {ballot}\nreports *{value}*\nof {voted}"),
                _ => format!("promise\n{ballot}"),
            },
        },
        Kind::Vote { ballot, value } => {
            let is_sent = run.events.iter().any(|it| it.is(&format!("{} sends Accepted {ballot}", event.node)));
            format!("vote\n*{value}*\n{ballot}{}", if event.is_forgotten && is_sent { "\n*sent*" } else { "" })
        }
        Kind::Refusal { ballot } if event.from == event.node => format!("*refuse*\nits own\n{ballot}"),
        Kind::Refusal { ballot } => format!("*refuse*\n{ballot}"),
        Kind::Learned { value } => format!("learn\n*{value}*"),
        _ => event.words().replace("crashes", "*crash*").replace(", restarts", "\nand\nrestart"),
    };
    text.lines().map(str::to_owned).collect()
}

/// What the column means for the whole cluster, and the class of these words.
fn foot(run: &Run, scene: &Scene<'_>, column: &[&Event]) -> (Vec<String>, String) {
    let last = column[column.len() - 1];
    let all = scene.view.chosen.as_deref().unwrap_or_default();
    let note = |text: &str| (text.to_owned(), "note".to_owned());
    let harm = |text: String| (text, "bad result".to_owned());
    let (text, class) = match &last.kind {
        Kind::Vote { ballot, value } => {
            let is_last = !scene.events.iter().any(|it| last.step < it.step && it.words() == last.words());
            let good = |text: String| (text, format!("{} chosen result", colour(value)));
            match all.iter().find(|it| it.ballot == *ballot && it.value == *value) {
                None => note("not\nchosen"),
                Some(this) if last.step + 1 < this.since && !is_last => note("not yet\nchosen"),
                Some(this) => match all.iter().filter(|it| it.since < this.since).min_by_key(|it| it.since) {
                    None => good(format!("*{value}*\nchosen")),
                    Some(first) if first.value == *value => good(format!("*{value}*\nstays\nchosen")),
                    Some(_) => harm(format!("{HARM} *{value}*\nchosen\ntoo")),
                },
            }
        }
        Kind::Refusal { .. } if all.is_empty() => note("not\nchosen"),
        _ if run.is_wrong(last) => harm(format!("{HARM} not\nchosen")),
        _ => note(""),
    };
    (text.lines().map(str::to_owned).collect(), class)
}
