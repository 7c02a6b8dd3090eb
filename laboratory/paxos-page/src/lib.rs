//! The engine behind the `paxos play` page, compiled to WebAssembly. `page/program.js` in `paxos-play` calls these
//! functions from a web worker.
//!
//! The page writes a request into the buffer returned by [`question`], calls [`answer`], and reads the response from
//! [`text`].

use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use paxos_board::Engine;
use paxos_play::OFFER;

static ENGINE: LazyLock<Engine> = LazyLock::new(|| Engine::new(OFFER, String::new()));
static QUESTION: Mutex<Vec<u8>> = Mutex::new(Vec::new());
static TEXT: Mutex<String> = Mutex::new(String::new());

/// The memory for a question of this length in bytes.
#[unsafe(no_mangle)]
pub extern "C" fn question(length: usize) -> *mut u8 {
    let mut question = lock(&QUESTION);
    *question = vec![0; length];
    question.as_mut_ptr()
}

/// Answers the question. Returns whether there is an answer. If not, the text is the reason.
#[unsafe(no_mangle)]
pub extern "C" fn answer() -> bool {
    let question = String::from_utf8_lossy(&lock(&QUESTION)).into_owned();
    let answer = ENGINE.respond(&question, &|| true);
    let is_answered = answer.is_ok();
    *lock(&TEXT) = answer.unwrap_or_else(|problem| problem);
    is_answered
}

/// The text of the last answer, in UTF-8.
#[unsafe(no_mangle)]
pub extern "C" fn text() -> *const u8 {
    lock(&TEXT).as_ptr()
}

/// The length of this text in bytes.
#[unsafe(no_mangle)]
pub extern "C" fn length() -> usize {
    lock(&TEXT).len()
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
