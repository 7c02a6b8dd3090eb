//! Tests for the durable benchmark's clients and for the framing of messages on its sockets.

use std::{
    sync::{Arc, mpsc::channel},
    thread,
};

use bytes::Bytes;

use super::{
    clients::Clients,
    wire::{self, Mail, WireMessage as _, next_message},
};
use crate::{counters::WorkCounters, node::Network, settings::RunSettings};

#[test]
fn clients_wait_for_responses_and_respect_the_pipeline_depth() {
    // Four clients, and at most two groups of commands pending at once.
    let settings = RunSettings {
        workload: (3, 32, 4),
        measured_commands: 16,
        batched: false,
        pipeline_depth: 2,
        check_every_byte: true,
    };
    let mut clients = Clients::new(settings, Arc::default());
    clients.start();
    assert_eq!(clients.take_entries().len(), 4, "the first command of each client");

    clients.on_applied_by_leader(1);
    assert_eq!(clients.take_entries().len(), 0, "the other nodes have not applied these commands");

    clients.on_applied_everywhere(4);
    assert_eq!(clients.take_entries().len(), 1, "one client has an answer");

    clients.on_applied_by_leader(3);
    assert_eq!(clients.take_entries().len(), 0, "two groups are in progress");

    clients.on_applied_by_leader(5);
    assert_eq!(clients.take_entries().len(), 4);

    assert_eq!(
        clients.into_outcome().latencies.len(),
        0,
        "the {} commands of the warm-up are not measured",
        settings.warm_up_commands()
    );
}

#[test]
fn large_batch_is_split_across_frames() {
    let counters = Arc::new(WorkCounters::default());
    let mut endpoints = wire::connect(2, &counters).expect("sockets on loopback").into_iter();
    let (mut network, _) = endpoints.next().expect("a node");
    let (_receiver_sockets, streams) = endpoints.next().expect("another");
    let (from, stream) = streams.into_iter().next().expect("a connection");
    let (sender, mailbox) = channel();
    let reader = thread::spawn(move || wire::forward_to_mailbox(from, stream, &sender));

    // A frame has room for only two of these messages.
    let sent = [0, 1, 2, 3, 4].map(|number| Bytes::from(vec![number; 400_000]));
    for message in &sent {
        network.send([1], message.clone());
    }
    Network::<Bytes>::flush(&mut network);
    drop(network);
    reader.join().expect("whole frames");

    let mut received = Vec::new();
    for mail in mailbox {
        let Mail::Messages { from: 0, mut messages } = mail else { panic!("messages of node 0") };
        while let Some(message) = next_message(&mut messages) {
            received.push(Bytes::decode_from(message));
        }
    }

    assert_eq!(received, sent);
    let [_syncs, _log_bytes, messages, socket_writes] = counters.since([0; 4]);
    assert_eq!([messages, socket_writes], [5, 3]);
}
