//! Tests the quarantine after a restart, during which a process receives no messages because a lease that it confirmed
//! earlier may still be valid.

use super::*;
use crate::leases::Quarantine;

/// An observer that stops the process as soon as it receives a message.
struct StopOnMessage {
    mailbox_sender: MailboxSender<ScriptedProcess, Matching<ScriptedProcess>>,
}

impl Observer<ScriptedProcess> for StopOnMessage {
    fn stepping(&mut self, event: &EventOf<ScriptedProcess>) {
        if matches!(event, Event::Receive { .. }) {
            self.mailbox_sender.stop();
        }
    }
}

/// The process sends itself vote 7 and responds with 5. In the first case it is stopped during the quarantine and never
/// receives the vote. In the second, the vote arrives once the quarantine is over.
#[test]
fn a_quarantined_process_responds_and_stops_but_its_own_vote_is_withheld() {
    for (quarantine_duration, stops_during_quarantine) in
        [(Duration::from_secs(3600), true), (Duration::from_millis(50), false)]
    {
        let (mailbox_sender, inbox) = mailbox(MAILBOX_BYTES);
        let quarantine_end = Instant::now() + quarantine_duration;
        let response = mailbox_sender
            .ask(vec![Instruction::Vote(NodeSet::only(THIS_NODE), 7), Instruction::Output(5)], REQUEST_BYTES)
            .unwrap();
        if stops_during_quarantine {
            mailbox_sender.stop();
        }

        let clock = Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO));
        let mut local = Local::new(inbox, clock, Matching::new(|_, _| true), UNBATCHED)
            .with_quarantine(Quarantine::until(Some(quarantine_end)));
        let calls = CallLog::default();
        let mut process = ScriptedProcess::default();
        let mut disk = TestDisk { calls: &calls, config: HEALTHY_DISK };
        drive(
            THIS_NODE,
            &mut process,
            vec![],
            &mut disk,
            &mut &calls,
            &mut local,
            &mut StopOnMessage { mailbox_sender },
        )
        .unwrap();

        assert_eq!(response.blocking_recv(), Ok(5));
        assert_eq!(process.events, if stops_during_quarantine { &["start"][..] } else { &["start", "7 from n1"] });
        assert_eq!(Instant::now() < quarantine_end, stops_during_quarantine);
    }
}
