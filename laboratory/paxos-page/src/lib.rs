//! The engine behind the `paxos play` page, compiled to WebAssembly. `page/program.js` in `paxos-play` calls these
//! functions from a web worker.
//!
//! The page writes a request into the buffer returned by [`question`] and calls [`answer`]. It then reads [`length`]
//! bytes of response from the address returned by [`text`].

use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

use paxos_board::Engine;
use paxos_play::OFFER;

static ENGINE: LazyLock<Engine> = LazyLock::new(|| Engine::new(OFFER, String::new()));
/// The next request, which the page writes directly into this buffer.
static REQUEST: Mutex<Vec<u8>> = Mutex::new(Vec::new());
/// The response to the last request, or the error message if that request failed.
static RESPONSE: Mutex<String> = Mutex::new(String::new());

/// Allocates a buffer for a request of `length` bytes and returns its address. The page fills it with JSON in UTF-8.
#[unsafe(no_mangle)]
pub extern "C" fn question(length: usize) -> *mut u8 {
    let mut request = lock(&REQUEST);
    *request = vec![0; length];
    request.as_mut_ptr()
}

/// Handles the request in the buffer and returns whether it succeeded. Afterwards, [`text`] points to either the
/// response or an error message.
#[unsafe(no_mangle)]
pub extern "C" fn answer() -> bool {
    let request = String::from_utf8_lossy(&lock(&REQUEST)).into_owned();

    // The engine never has to abandon a request, because the page cancels one by terminating the whole worker.
    let should_continue = || true;
    let result = ENGINE.respond(&request, &should_continue);

    let succeeded = result.is_ok();
    *lock(&RESPONSE) = result.unwrap_or_else(|error| error);
    succeeded
}

/// Returns the address of the last response or error message, which is in UTF-8.
#[unsafe(no_mangle)]
pub extern "C" fn text() -> *const u8 {
    lock(&RESPONSE).as_ptr()
}

/// Returns the length of [`text`] in bytes.
#[unsafe(no_mangle)]
pub extern "C" fn length() -> usize {
    lock(&RESPONSE).len()
}

/// Locks `mutex`, even if it is poisoned.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
