//! Draws `messages` panels as a message sequence diagram, with a lane for each node and time running downwards.
//!
//! An arrow starts where its message was sent and ends where it arrives. A broadcast is drawn as a *fan* of arrows with
//! a single label. A message is *slow* if other events overtake it. Its arrow bends downwards between two lanes, and
//! bends again in the row where it arrives. A duplicate branches off in the same way.

pub(crate) mod order;

use crate::{
    canvas::{
        Area, Canvas, GAP, LINE_HEIGHT, MARGIN, Point, WARNING_SIGN, WIDTH, box_class, text_height, text_width, wrap,
    },
    phrase::{self, quote_letters},
    run::{Event, EventKind, Run, Scene},
};
use order::{Fan, Row};

/// The vertical distance between the start and the tip of an arrow.
const ARROW_DROP: i32 = 12;
const CONTENT_WIDTH: i32 = WIDTH - 2 * MARGIN;

/// Draws `scenes` (the panels, each with its events) as one diagram at the bottom of the canvas.
pub(crate) fn draw(canvas: &mut Canvas, run: &Run, scenes: &[Scene<'_>]) {
    let nodes = run.node_names();
    let top = canvas.bottom + GAP;
    let lane_width = CONTENT_WIDTH / nodes.len() as i32;
    let mut diagram = Diagram { canvas, run, lane_width, send_points: Vec::new(), vertical_segments: Vec::new() };

    for node in &nodes {
        let x = diagram.lane_centre(node);
        diagram.canvas.draw_label(Area { x, y: top, width: 0, height: LINE_HEIGHT }, "", &[format!("*{node}*")]);
    }
    diagram.canvas.bottom = top + LINE_HEIGHT;

    let mut next_scene = 0;
    for row in order::arrange_rows(run, scenes) {
        // A panel's heading goes above the first row that contains one of its events.
        let is_in_row = |scene: &Scene<'_>| row.events().iter().any(|event| scene.shows(event));
        if let Some(index) = scenes.iter().position(is_in_row).filter(|index| *index >= next_scene) {
            diagram.draw_heading(&scenes[index].panel.heading);
            next_scene = index + 1;
        }

        let areas = diagram.draw_row(&row);
        for (event, area) in areas {
            diagram.canvas.bottom = diagram.canvas.bottom.max(area.y + area.height);
            if scenes.iter().any(|scene| scene.marks(event)) {
                diagram.canvas.mark(area);
            }
        }
    }

    // Draw the vertical lines last, so that they leave gaps for the labels and boxes.
    diagram.canvas.bottom += 3;
    for (from, to) in std::mem::take(&mut diagram.vertical_segments) {
        diagram.canvas.draw_line_behind("arrow", from, to);
    }
    let timeline_xs: Vec<_> = nodes.iter().map(|node| diagram.lane_centre(node)).collect();
    for x in timeline_xs {
        canvas.draw_timeline((x, top + LINE_HEIGHT), (x, canvas.bottom));
    }
}

/// A sequence diagram that is being drawn on a canvas.
struct Diagram<'a> {
    canvas: &'a mut Canvas,
    run: &'a Run,
    lane_width: i32,
    /// The point at which each message drawn so far starts, for arrivals in later rows.
    send_points: Vec<(&'a Event, Point)>,
    /// The vertical parts of slow arrows. They are drawn last because they pass behind labels and boxes.
    vertical_segments: Vec<(Point, Point)>,
}

impl<'a> Diagram<'a> {
    /// Returns the x coordinate of a node's timeline.
    fn lane_centre(&self, node: &str) -> i32 {
        let lane_index = self.run.node_names().iter().position(|name| *name == node).unwrap_or(0);
        MARGIN + self.lane_width / 2 + self.lane_width * lane_index as i32
    }

    fn draw_heading(&mut self, heading: &str) {
        if !heading.is_empty() {
            let top = self.canvas.bottom + GAP;
            self.canvas.bottom = self.canvas.draw_paragraph(MARGIN, top, CONTENT_WIDTH, "note", heading) - 2;
        }
    }

    /// Draws a row at the bottom of the diagram, and returns the area that each of its events covers.
    fn draw_row(&mut self, row: &Row<'a>) -> Vec<(&'a Event, Area)> {
        let y = self.canvas.bottom + GAP;
        match row {
            Row::Boxes(events) => {
                let draw_event = |event: &&'a Event| {
                    let x = self.lane_centre(&event.node);
                    (*event, draw_event_box(self.canvas, self.run, event, (x, y), self.lane_width - GAP))
                };
                events.iter().map(draw_event).collect()
            }
            Row::Fans(fans) => {
                let mut areas = Vec::new();
                for fan in fans {
                    let shares_row = fans.len() > 1;
                    let area = self.draw_fan(fan, shares_row, y);
                    areas.extend(fan.events().map(|event| (event, area)));
                }
                areas
            }
            Row::LateArrival { arrival, is_duplicate } => {
                vec![(*arrival, self.draw_late_arrival(arrival, *is_duplicate, y))]
            }
        }
    }

    /// Draws a message's label with its arrows below it, and returns the area that they cover. `shares_row` says
    /// whether the row contains another fan.
    fn draw_fan(&mut self, fan: &Fan<'a>, shares_row: bool, y: i32) -> Area {
        let from = (self.lane_centre(&fan.send.node), y + LINE_HEIGHT + 1);
        self.send_points.push((fan.send, from));
        let mut end_xs = self.draw_fan_arrows(fan, from);

        let text = quote_letters(&phrase::describe_message(&fan.send.description()["sends ".len()..]));
        let label_text = if !fan.arrivals.is_empty() {
            text
        } else if shares_row {
            // The neighbouring fan shows the full text and needs the space, so this one shows only the message type.
            end_xs.truncate(1);
            format!("slow {}", text.split(' ').next().unwrap_or_default())
        } else {
            format!("slow {text}")
        };

        let min_x = end_xs.iter().copied().fold(WIDTH, i32::min);
        let max_x = end_xs.iter().copied().fold(0, i32::max);
        let label_width = text_width(&[&label_text]);
        let centred_x = (min_x + max_x - label_width) / 2;
        let label_x = centred_x.min(WIDTH - MARGIN - GAP - label_width).max(MARGIN + GAP);
        self.canvas.draw_label(Area { x: label_x, y, width: label_width, height: LINE_HEIGHT }, "", &[label_text]);

        let left = min_x.min(label_x) - 4;
        let right = max_x.max(label_x + label_width) + 4;
        let arrow_height = if fan.arrivals.is_empty() { ARROW_DROP / 2 } else { ARROW_DROP };
        Area { x: left, y: y - 1, width: right - left, height: LINE_HEIGHT + arrow_height + 6 }
    }

    /// Draws a fan's arrows, and returns the x coordinates between which its label is centred, starting with the
    /// sender's.
    fn draw_fan_arrows(&mut self, fan: &Fan<'a>, from @ (from_x, from_y): Point) -> Vec<i32> {
        let mut end_xs = vec![from_x];
        for arrival in &fan.arrivals {
            let to @ (to_x, _) = (self.lane_centre(&arrival.node), from_y + ARROW_DROP);
            if arrival.is_lost() {
                draw_lost_arrow(self.canvas, from, to);
            } else {
                draw_arrow(self.canvas, from, to);
            }
            end_xs.push(to_x);
        }

        for receiver in &fan.slow_receivers {
            let bend @ (bend_x, _) = self.bend_point(from, receiver);
            // If no later row continues the arrow, it ends here, between the lanes.
            if fan.arrives_later {
                self.canvas.draw_line("arrow", from, bend);
            } else {
                draw_arrow(self.canvas, from, bend);
            }
            end_xs.push(2 * bend_x - from_x); // centres the label on the bend
        }
        end_xs
    }

    /// Returns the point at which a slow arrow bends downwards. This is where a straight arrow to `receiver` would
    /// leave the sender's lane.
    fn bend_point(&self, (from_x, from_y): Point, receiver: &str) -> Point {
        let dx = self.lane_centre(receiver) - from_x;
        let bend_x = from_x + dx.signum() * self.lane_width / 2;
        let bend_y = from_y + ARROW_DROP * self.lane_width / 2 / dx.abs().max(1);
        (bend_x, bend_y)
    }

    /// Completes the arrow of a slow or duplicated message, and returns the area that its arrival covers.
    fn draw_late_arrival(&mut self, arrival: &Event, is_duplicate: bool, y: i32) -> Area {
        let send = self.run.find_send(arrival);
        let send_point = self.send_points.iter().find(|(event, _)| std::ptr::eq(*event, send));
        let (_, from @ (from_x, _)) = *send_point.expect("an earlier row");

        let bend @ (bend_x, _) = self.bend_point(from, &arrival.node);
        let corner = (bend_x, y + ARROW_DROP / 2);
        let to_x = self.lane_centre(&arrival.node);

        self.vertical_segments.push((bend, corner));
        draw_arrow(self.canvas, corner, (to_x, y + ARROW_DROP));

        let area = Area { x: to_x.min(bend_x) - 4, y, width: (to_x - bend_x).abs() + 8, height: ARROW_DROP + 4 };
        if !is_duplicate {
            return area;
        }

        let label_area = Area { x: (from_x + bend_x) / 2, y, width: 0, height: LINE_HEIGHT };
        area.union(self.canvas.draw_label(label_area, "", &["copy"]))
    }
}

fn draw_arrow(canvas: &mut Canvas, from @ (from_x, _): Point, to @ (to_x, to_y): Point) {
    canvas.draw_line("arrow", from, to);

    // The arrowhead is two short strokes that meet at the tip.
    let head_x = to_x + (from_x - to_x).signum() * 8;
    for dy in [-4, 3] {
        canvas.draw_line("arrow", (head_x, to_y + dy), to);
    }
}

/// Draws a lost message as a dashed line that ends in a cross, three quarters of the way to its receiver.
fn draw_lost_arrow(canvas: &mut Canvas, from @ (from_x, _): Point, (to_x, to_y): Point) {
    let x = to_x + (from_x - to_x) / 4;
    let y = to_y - ARROW_DROP / 4;

    canvas.draw_line("lost", from, (x, y));
    for dy in [-4, 4] {
        canvas.draw_line("cross", (x - 4, y - dy), (x + 4, y + dy));
    }
}

/// Draws an event as a box on its node's timeline, or across all timelines if it concerns the whole cluster. Returns
/// the area of the box.
fn draw_event_box(canvas: &mut Canvas, run: &Run, event: &Event, (x, y): Point, max_width: i32) -> Area {
    let text = phrase::describe_event(run, event);
    let is_violation = matches!(event.kind, EventKind::Chosen { is_conflicting: true, .. })
        || event.matches("violates")
        || run.learns_unchosen_value(event);
    let (text, class) =
        if is_violation { (format!("{WARNING_SIGN} {text}"), "bad".to_owned()) } else { (text, box_class(event)) };

    let (lines, x, width) = if event.node.is_empty() {
        (vec![quote_letters(&text)], MARGIN + GAP, CONTENT_WIDTH - 2 * GAP)
    } else {
        let lines = wrap(&text, max_width - 4);
        let width = text_width(&lines) + 8;
        (lines, x - width / 2, width)
    };

    let area = Area { x, y, width, height: text_height(&lines) + 4 };
    canvas.draw_box(area, &class, &lines);
    area
}
