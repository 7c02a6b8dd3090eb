//! Repeats one request without waiting for each answer, so that a download does not take a round trip for each page.

use std::{
    thread,
    time::{Duration, Instant},
};

use serde::{Serialize, de::DeserializeOwned};

use super::{Answer, Client, ClientError, read};

impl<Q: Serialize, O: DeserializeOwned> Client<Q, O> {
    /// Sends `request` again and again, and passes the answers to `wants_more` until it returns false. Up to `most`
    /// requests are open, so the node can execute more of them than were needed.
    ///
    /// A node takes only a few requests of an operator at once, but it does not count those whose answers are on their
    /// way. So the number of open requests grows with each answer, and shrinks when the node is busy.
    ///
    /// # Errors
    ///
    /// Those of [`ask`](Self::ask). The time limit `patience` is for a silent or busy node, and not for a slow link.
    #[doc(hidden)]
    pub fn repeat(
        &mut self,
        request: &Q,
        most: usize,
        patience: Duration,
        wants_more: &mut dyn FnMut(O) -> bool,
    ) -> Result<(), ClientError> {
        let (first, mut open, mut window) = (self.next, 0, 1);
        let mut answered = Instant::now();
        let mut heartbeat = answered;
        loop {
            while open < window {
                self.send(request, Instant::now() + patience)?;
                (open, heartbeat) = (open + 1, Instant::now() + HEARTBEAT);
            }
            self.wait(&mut heartbeat, patience)?;
            let mut answers = Vec::new();
            self.inbound.for_each_value(|answer: Answer<O>, _| answers.push(answer.result()))?;
            for answer in answers {
                let (id, answer) = answer?;
                if id < first {
                    continue; // an earlier call has not needed this answer
                }
                open -= 1;
                match answer {
                    Err(ClientError::Busy) if 1 < window || 0 < open => window = (window - 1).max(1),
                    Err(ClientError::Busy) if answered.elapsed() < patience => thread::sleep(PAUSE),
                    answer => {
                        if !wants_more(answer?) {
                            return Ok(());
                        }
                        (window, answered) = (most.min(window + 1), Instant::now());
                    }
                }
            }
        }
    }

    /// Waits for the next bytes, and sends the heartbeats that are due. Without them, the node would close the
    /// connection of an operator while a long answer is on its way.
    fn wait(&mut self, heartbeat: &mut Instant, patience: Duration) -> Result<(), ClientError> {
        let deadline = Instant::now() + patience;
        loop {
            if *heartbeat <= Instant::now() {
                self.out.push_frame(&[]);
                self.flush(deadline)?;
                *heartbeat = Instant::now() + HEARTBEAT;
            }
            match read(&mut self.stream, &mut self.inbound, deadline.min(*heartbeat)) {
                Err(ClientError::TimedOut) if Instant::now() < deadline => {}
                result => return result,
            }
        }
    }
}

/// The longest time without a frame to the node.
const HEARTBEAT: Duration = Duration::from_secs(1);
/// The pause before a request is sent to a busy node again.
const PAUSE: Duration = Duration::from_millis(10);

#[cfg(test)]
mod tests {
    use std::{
        io::{Read as _, Write as _},
        net::TcpStream,
    };

    use super::{super::tests::connected, *};
    use crate::link::{Authenticator, Inbound, Outbound};

    /// The other end of a client, which the test controls.
    struct Node(TcpStream, Inbound);

    impl Node {
        /// Waits for this many requests. Also returns whether a heartbeat has arrived.
        fn receive(&mut self, count: usize) -> (Vec<u64>, bool) {
            let (mut ids, mut has_heartbeat) = (Vec::new(), false);
            while ids.len() < count || (count == 0 && !has_heartbeat) {
                let length = self.0.read(self.1.read_buffer()).unwrap();
                self.1.mark_filled(length).unwrap();
                has_heartbeat |= self.1.for_each_value(|(id, _): (u64, String), _| ids.push(id)).unwrap();
            }
            assert_eq!(ids.len(), count);
            (ids, has_heartbeat)
        }

        fn send(&mut self, answers: impl IntoIterator<Item = Answer<u8>>) {
            let mut out = Outbound::new(Authenticator::disabled());
            answers.into_iter().for_each(|answer| out.push(&answer).unwrap());
            self.0.write_all(out.unwritten()).unwrap();
        }
    }

    /// The answers that a client gets from `node`, up to the answer 0.
    fn download(node: impl FnOnce(&mut Node) + Send) -> Vec<u8> {
        let (mut client, stream) = connected();
        stream.set_read_timeout(Some(PATIENCE)).unwrap();
        let (mut end, mut received) = (Node(stream, Inbound::new()), Vec::new());
        end.1.finish_handshake(Authenticator::disabled());
        thread::scope(|scope| {
            scope.spawn(|| node(&mut end));
            let mut wants_more = |answer| {
                received.push(answer);
                answer != 0
            };
            client.repeat(&String::new(), 8, PATIENCE, &mut wants_more).unwrap();
        });
        received
    }

    #[test]
    fn the_open_requests_double_in_each_round_trip_up_to_the_limit() {
        let received = download(|node| {
            for (count, answer) in [(1, 1), (2, 1), (4, 1), (8, 1), (8, 0)] {
                let (ids, _) = node.receive(count);
                node.send(ids.into_iter().map(|id| Answer::Reply(id, answer)));
            }
        });
        assert_eq!(received, [vec![1; 15], vec![0]].concat());
    }

    #[test]
    fn a_client_waits_for_a_busy_or_slow_node_and_sends_heartbeats() {
        let received = download(|node| {
            node.receive(1);
            node.send([Answer::Busy(0)]);
            node.receive(1);
            node.send([Answer::Reply(1, 7)]);
            node.receive(2);
            node.send([Answer::Busy(3)]);
            assert!(node.receive(0).1);
            node.send([Answer::Reply(2, 0)]);
        });
        assert_eq!(received, [7, 0]);
    }

    #[test]
    fn a_silent_node_is_a_timeout() {
        let (mut client, _node) = connected();
        let result = client.repeat(&String::new(), 8, PAUSE, &mut |_| true);
        assert!(matches!(result, Err(ClientError::TimedOut)), "{result:?}");
    }

    const PATIENCE: Duration = Duration::from_secs(60);
}
