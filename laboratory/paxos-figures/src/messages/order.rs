//! Arranges the events of a message sequence diagram into rows.
//!
//! The rows must show each node's events in the order in which they happened. That includes the sending of a message,
//! even if the figure's plan names only its arrival. To save space, an event may move up into an earlier row, but never
//! past another event at the same node.

use crate::{
    phrase,
    run::{Event, Run, Scene},
};

/// The events that a diagram draws at the same height.
pub(crate) enum Row<'a> {
    /// The same event at different nodes, such as the votes for one proposal.
    Boxes(Vec<&'a Event>),
    /// The sending of a message. If another node sends the same message and it is *slow* (it doesn't arrive in the row
    /// where it is sent), the two share a row.
    Fans(Vec<Fan<'a>>),
    /// The arrival of a slow or duplicated message that was sent in an earlier row.
    LateArrival { arrival: &'a Event, is_duplicate: bool },
}

/// A message sent to one or more nodes, which is drawn as a fan of arrows.
pub(crate) struct Fan<'a> {
    pub(crate) send: &'a Event,
    /// The arrivals and losses that are drawn in the same row as the send.
    pub(crate) arrivals: Vec<&'a Event>,
    /// The receivers that the message doesn't reach in this row.
    pub(crate) slow_receivers: Vec<&'a str>,
    /// Whether a later row shows the message arriving.
    pub(crate) arrives_later: bool,
}

/// Assigns each event of `scenes` to a row, and returns the rows from top to bottom.
pub(crate) fn arrange_rows<'a>(run: &'a Run, scenes: &[Scene<'a>]) -> Vec<Row<'a>> {
    let mut rows: Vec<Row<'a>> = Vec::new();
    for event in events_with_sends(run, scenes) {
        // The event can't move above the last row that involves its node.
        let involves_node = |row: &Row<'_>| row.events().iter().any(|other| involves(run, other, &event.node));
        let first_free_row = rows.iter().rposition(involves_node).map_or(0, |index| index + 1);

        if event.is_send() {
            let fan = Fan { send: event, arrivals: vec![], slow_receivers: vec![], arrives_later: false };
            rows.push(Row::Fans(vec![fan]));
        } else if event.is_delivery() {
            place_arrival(&mut rows, first_free_row, run.find_send(event), event);
        } else {
            place_box(&mut rows, first_free_row, event);
        }
    }

    merge_slow_sends(run, rows)
}

/// Returns the events that `scenes` show, plus the send of each delivered or lost message, in the order of the run.
pub(crate) fn events_with_sends<'a>(run: &'a Run, scenes: &[Scene<'a>]) -> Vec<&'a Event> {
    let mut events: Vec<&Event> = scenes.iter().flat_map(|scene| scene.events.iter().copied()).collect();
    let sends: Vec<&Event> =
        events.iter().filter(|event| event.is_delivery()).map(|event| run.find_send(event)).collect();
    events.extend(sends);

    events.sort_by_key(|event| run.position(event));
    events.dedup_by_key(|event| run.position(event));
    events
}

/// Whether `event` is ordered relative to the other events at `node`. An event that concerns the whole cluster involves
/// the nodes that its label names, such as the voters of a chosen value. A lost message doesn't involve any node.
pub(crate) fn involves(run: &Run, event: &Event, node: &str) -> bool {
    if event.node.is_empty() {
        phrase::describe_event(run, event).contains(node)
    } else {
        event.node == node && !event.is_lost()
    }
}

/// Adds an event to the last row, from `first_free_row` on, whose boxes it can be grouped with, or else to a new row.
fn place_box<'a>(rows: &mut Vec<Row<'a>>, first_free_row: usize, event: &'a Event) {
    for row in rows[first_free_row..].iter_mut().rev() {
        if let Row::Boxes(group) = row
            && group.iter().all(|other| event.can_group_with(other))
        {
            group.push(event);
            return;
        }
    }
    rows.push(Row::Boxes(vec![event]));
}

/// Adds an arrival to the row in which its message was sent. If the receiver already has an event in that row or a
/// later one, the arrival gets a new row instead.
fn place_arrival<'a>(rows: &mut Vec<Row<'a>>, first_free_row: usize, send: &Event, arrival: &'a Event) {
    let mut fans = rows.iter_mut().enumerate().filter_map(|(index, row)| match row {
        Row::Fans(fans) => Some((index, &mut fans[0])),
        _ => None,
    });
    let (send_row, fan) = fans.find(|(_, fan)| std::ptr::eq(fan.send, send)).expect("each message has its departure");

    if send_row >= first_free_row || arrival.is_lost() {
        fan.arrivals.push(arrival);
        return;
    }

    let is_duplicate = fan.slow_receivers.contains(&arrival.node.as_str())
        || fan.arrivals.iter().any(|other| other.node == arrival.node);
    if !is_duplicate {
        fan.slow_receivers.push(&arrival.node);
    }
    fan.arrives_later = true;
    rows.push(Row::LateArrival { arrival, is_duplicate });
}

/// Moves each slow message up into the previous row, if that row shows another node sending the same message and
/// doesn't involve this sender.
fn merge_slow_sends<'a>(run: &Run, rows: Vec<Row<'a>>) -> Vec<Row<'a>> {
    let mut merged: Vec<Row<'a>> = Vec::new();
    for mut row in rows {
        if let Row::Fans(fans) = &mut row
            && let [fan] = &mut fans[..]
            && fan.arrivals.is_empty()
        {
            // If the figure shows no arrival at all, the arrow points towards the first receiver.
            if fan.slow_receivers.is_empty() {
                fan.slow_receivers.push(&fan.send.peer);
            }

            if let Some(Row::Fans(previous_fans)) = merged.last_mut()
                && previous_fans[0].send.description() == fan.send.description()
                && !previous_fans.iter().flat_map(Fan::events).any(|other| involves(run, other, &fan.send.node))
            {
                previous_fans.append(fans);
                continue;
            }
        }
        merged.push(row);
    }
    merged
}

impl<'a> Row<'a> {
    pub(crate) fn events(&self) -> Vec<&'a Event> {
        match self {
            Self::Boxes(events) => events.clone(),
            Self::Fans(fans) => fans.iter().flat_map(Fan::events).collect(),
            Self::LateArrival { arrival, .. } => vec![arrival],
        }
    }
}

impl<'a> Fan<'a> {
    /// Returns the send, followed by the arrivals in the same row.
    pub(crate) fn events(&self) -> impl Iterator<Item = &'a Event> {
        std::iter::once(self.send).chain(self.arrivals.iter().copied())
    }
}
