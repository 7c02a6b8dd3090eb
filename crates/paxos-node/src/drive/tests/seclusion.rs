//! A test of a process that may have confirmed a lease before its start.

use super::*;
use crate::leases::Quarantine;

/// Stops the process when a message arrives.
struct UntilMessage(Postbox<Scripted, Matching<Scripted>>);

impl Observer<Scripted> for UntilMessage {
    fn stepping(&mut self, event: &EventOf<Scripted>) {
        if matches!(event, Event::Receive { .. }) {
            self.0.stop();
        }
    }
}

#[test]
fn a_secluded_process_answers_and_stops_but_gets_its_own_vote_only_at_the_end() {
    for (length, is_stopped) in [(Duration::from_secs(3600), true), (Duration::from_millis(50), false)] {
        let ((postbox, inbox), end) = (mailbox(MAILBOX), Instant::now() + length);
        let answer = postbox.ask(vec![Do::Vote(NodeSet::only(ME), 7), Do::Output(5)], 0).unwrap();
        if is_stopped {
            postbox.stop();
        }
        let clock = Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO));
        let mut local = Local::new(inbox, clock, Matching::new(|_, _| true), 1).secluded(Quarantine::until(Some(end)));
        let (calls, mut process) = (Calls::default(), Scripted::default());
        let mut disk = TestDisk { calls: &calls, setting: WORKS };
        drive(ME, &mut process, vec![], &mut disk, &mut &calls, &mut local, &mut UntilMessage(postbox)).unwrap();
        assert_eq!(answer.blocking_recv(), Ok(5));
        assert_eq!(process.events, if is_stopped { &["start"][..] } else { &["start", "7 from n1"] });
        assert_eq!(Instant::now() < end, is_stopped);
    }
}
