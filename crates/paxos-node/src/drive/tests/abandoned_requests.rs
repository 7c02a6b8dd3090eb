//! Tests what happens to a request whose caller stops waiting while the request is still queued for the process.

use super::*;

/// Passes requests through unchanged, but allows those with a single instruction to be dropped once their caller has
/// gone.
struct CancellableAnswers;

impl Answers<ScriptedProcess> for CancellableAnswers {
    type Ask = Vec<Instruction>;
    type Reply = u8;

    /// Returns whether the request is cancellable, meaning that it may be dropped if its caller has gone.
    fn ends_with_caller(&self, request: &Vec<Instruction>) -> bool {
        request.len() == 1
    }

    fn ask(&mut self, _: u64, request: Vec<Instruction>) -> Vec<Instruction> {
        request
    }

    fn answered(&mut self, _: u8, _: &mut dyn FnMut(u64, u8)) {}
}

#[test]
fn only_cancellable_requests_are_dropped_when_their_caller_leaves() {
    let (mailbox_sender, inbox) = mailbox(MAILBOX_BYTES);

    // Requests 1 and 2 are abandoned, but only request 1 is cancellable. The caller of request 3 keeps waiting.
    drop(mailbox_sender.ask(vec![Instruction::Send(PEER, 1)], REQUEST_BYTES));
    drop(mailbox_sender.ask(vec![Instruction::Send(PEER, 2), Instruction::Output(0)], REQUEST_BYTES));
    let _awaited_response = mailbox_sender.ask(vec![Instruction::Send(PEER, 3)], REQUEST_BYTES);
    mailbox_sender.stop();

    let clock = Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO));
    let mut local = Local::new(inbox, clock, CancellableAnswers, UNBATCHED);
    let calls = CallLog::default();
    let mut disk = TestDisk { calls: &calls, config: HEALTHY_DISK };
    drive(THIS_NODE, &mut ScriptedProcess::default(), Vec::new(), &mut disk, &mut &calls, &mut local, &mut ()).unwrap();

    assert_eq!(calls.take(), ["send 2 to {n2}", "send 3 to {n2}"]);
}
