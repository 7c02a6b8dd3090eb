//! Requests whose callers have gone while they were in the mailbox.

use super::*;

/// Passes all requests on. Those with one instruction end with their caller.
struct Impatient;

impl Answers<Scripted> for Impatient {
    type Ask = Vec<Do>;
    type Reply = u8;

    fn ends_with_caller(&self, ask: &Vec<Do>) -> bool {
        ask.len() == 1
    }

    fn ask(&mut self, _: u64, ask: Vec<Do>) -> Vec<Do> {
        ask
    }

    fn answered(&mut self, _: u8, _: &mut dyn FnMut(u64, u8)) {}
}

#[test]
fn a_request_can_end_with_its_caller() {
    let (postbox, inbox) = mailbox(MAILBOX);
    drop(postbox.ask(vec![Do::Send(PEER, 1)], 0));
    drop(postbox.ask(vec![Do::Send(PEER, 2), Do::Output(0)], 0));
    let _waits = postbox.ask(vec![Do::Send(PEER, 3)], 0);
    postbox.stop();
    let mut local = Local::new(inbox, Clock::new(0, Box::new(|_| Duration::ZERO..=Duration::ZERO)), Impatient, 1);
    let calls = Calls::default();
    let mut disk = TestDisk { calls: &calls, setting: WORKS };
    drive(ME, &mut Scripted::default(), Vec::new(), &mut disk, &mut &calls, &mut local, &mut ()).unwrap();
    assert_eq!(calls.take(), ["send 2 to {n2}", "send 3 to {n2}"]);
}
