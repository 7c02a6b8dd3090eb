//! Pipelines copies of one request, so that a download doesn't need a full round trip for each page.

use std::{
    thread,
    time::{Duration, Instant},
};

use serde::{Serialize, de::DeserializeOwned};

use super::{Answer, Client, ClientError, HEARTBEAT_INTERVAL};

impl<Q: Serialize, O: DeserializeOwned> Client<Q, O> {
    /// Sends `request` repeatedly and passes each response to `wants_more` until it returns false. Up to
    /// `max_in_flight` requests are outstanding at once, so the node may execute more of them than were needed.
    ///
    /// A node accepts only a few concurrent requests from an operator, but doesn't count those whose responses are
    /// already in flight. To make use of that, the window of outstanding requests grows with each response and shrinks
    /// when the node is busy.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`ask`](Self::ask). `timeout` limits how long the node may stay silent or busy, so a
    /// slow link doesn't trigger it.
    #[doc(hidden)]
    pub fn repeat(
        &mut self,
        request: &Q,
        max_in_flight: usize,
        timeout: Duration,
        wants_more: &mut dyn FnMut(O) -> bool,
    ) -> Result<(), ClientError> {
        let first_id = self.next_id;
        let mut in_flight = 0;
        // `window` is the number of requests that may be in flight.
        let mut window = 1;
        let mut last_response_at = Instant::now();
        let mut next_heartbeat = last_response_at;

        loop {
            while in_flight < window {
                self.send(request, Instant::now() + timeout)?;
                in_flight += 1;
                next_heartbeat = Instant::now() + HEARTBEAT_INTERVAL;
            }

            self.read_with_heartbeats(&mut next_heartbeat, Instant::now() + timeout)?;
            let mut responses = Vec::new();
            self.inbound.for_each_value(|response: Answer<O>, _| responses.push(response.into_result()))?;

            for response in responses {
                let (id, result) = response?;
                if id < first_id {
                    continue; // a surplus response left over from an earlier call
                }

                in_flight -= 1;
                match result {
                    // If the node is busy, shrink the window. If it can't shrink any further, back off until the
                    // timeout.
                    Err(ClientError::Busy) if window > 1 || in_flight > 0 => window = (window - 1).max(1),
                    Err(ClientError::Busy) if last_response_at.elapsed() < timeout => thread::sleep(BUSY_BACKOFF),
                    result => {
                        if !wants_more(result?) {
                            return Ok(());
                        }
                        window = max_in_flight.min(window + 1);
                        last_response_at = Instant::now();
                    }
                }
            }
        }
    }
}

/// How long to wait before retrying a request when the node is busy.
const BUSY_BACKOFF: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use std::{
        io::{Read as _, Write as _},
        net::TcpStream,
    };

    use super::{super::tests::connected_pair, *};
    use crate::link::{Authenticator, Inbound, Outbound};

    /// The node's end of the connection, which the test controls.
    struct FakeNode {
        stream: TcpStream,
        inbound: Inbound,
    }

    impl FakeNode {
        /// Waits for exactly `count` requests, or for a heartbeat if `count` is 0. Returns the request IDs and whether
        /// a heartbeat arrived.
        fn receive(&mut self, count: usize) -> (Vec<u64>, bool) {
            let mut ids = Vec::new();
            let mut has_heartbeat = false;
            while ids.len() < count || (count == 0 && !has_heartbeat) {
                let length = self.stream.read(self.inbound.read_buffer()).unwrap();
                self.inbound.mark_filled(length).unwrap();
                has_heartbeat |= self.inbound.for_each_value(|(id, _): (u64, String), _| ids.push(id)).unwrap();
            }

            assert_eq!(ids.len(), count);
            (ids, has_heartbeat)
        }

        fn respond(&mut self, responses: impl IntoIterator<Item = Answer<u8>>) {
            let mut outbound = Outbound::new(Authenticator::disabled());
            for response in responses {
                outbound.push(&response).unwrap();
            }
            self.stream.write_all(outbound.unwritten()).unwrap();
        }
    }

    /// Downloads from a fake node that `run_node` controls. Returns the responses up to and including the first 0.
    fn download(run_node: impl FnOnce(&mut FakeNode) + Send) -> Vec<u8> {
        let (mut client, stream) = connected_pair();
        stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
        let mut node = FakeNode { stream, inbound: Inbound::new() };
        let mut received = Vec::new();
        node.inbound.finish_handshake(Authenticator::disabled());

        thread::scope(|scope| {
            scope.spawn(|| run_node(&mut node));
            let mut wants_more = |response| {
                received.push(response);
                response != 0
            };
            client.repeat(&String::new(), 8, TEST_TIMEOUT, &mut wants_more).unwrap();
        });
        received
    }

    #[test]
    fn the_window_doubles_each_round_trip_up_to_the_limit() {
        let received = download(|node| {
            // Each round lists the number of requests to expect, and the response to them. A 0 ends the download.
            for (count, response) in [(1, 1), (2, 1), (4, 1), (8, 1), (8, 0)] {
                let (ids, _) = node.receive(count);
                node.respond(ids.into_iter().map(|id| Answer::Reply(id, response)));
            }
        });
        assert_eq!(received, [vec![1; 15], vec![0]].concat());
    }

    #[test]
    fn a_client_waits_for_a_busy_or_slow_node_and_sends_heartbeats() {
        let received = download(|node| {
            node.receive(1);
            node.respond([Answer::Busy(0)]);
            node.receive(1);
            node.respond([Answer::Reply(1, 7)]);
            node.receive(2);
            node.respond([Answer::Busy(3)]);
            let (_, has_heartbeat) = node.receive(0);
            assert!(has_heartbeat);
            node.respond([Answer::Reply(2, 0)]);
        });
        assert_eq!(received, [7, 0]);
    }

    #[test]
    fn a_silent_node_causes_a_timeout() {
        let (mut client, _node) = connected_pair();
        let result = client.repeat(&String::new(), 8, BUSY_BACKOFF, &mut |_| true);
        assert!(matches!(result, Err(ClientError::TimedOut)), "{result:?}");
    }

    const TEST_TIMEOUT: Duration = Duration::from_secs(60);

    #[test]
    fn a_single_request_sends_heartbeats_and_keeps_a_response_that_arrives_with_closing() {
        let (mut client, stream) = connected_pair();
        stream.set_read_timeout(Some(TEST_TIMEOUT)).unwrap();
        let mut node = FakeNode { stream, inbound: Inbound::new() };
        node.inbound.finish_handshake(Authenticator::disabled());

        thread::scope(|scope| {
            scope.spawn(|| {
                node.receive(1);
                let (_, has_heartbeat) = node.receive(0);
                assert!(has_heartbeat);
                node.respond([Answer::Reply(0, 7), Answer::Closing("idle".into())]);
            });
            assert_eq!(client.ask(&String::new(), Instant::now() + TEST_TIMEOUT).unwrap(), 7);
        });
    }
}
