//! Handles the page's JSON requests. The page either sends them over HTTP or, when it runs entirely in the browser,
//! calls this code directly.

use std::sync::{Mutex, PoisonError};

use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::{Offer, Replay, Tick};

/// Responds to requests from all the browser windows that show the page.
pub struct Engine {
    offer: Offer,
    /// The script that the page opens first. If it is empty, the page opens a cluster with its clock running.
    initial_script: String,
    /// Each window's replay, from least to most recently used.
    replays: Mutex<Vec<(WindowId, Replay)>>,
}

/// A random ID that each browser window picks, so that windows don't evict each other's cached boards.
type WindowId = Option<u32>;

/// A request from the page. Both requests and responses are encoded as JSON.
#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Question {
    /// Returns the initial script, and the protocols and broken rules that the page offers.
    Start,
    /// Shows the cluster after the first `at` commands of `script`. `held` lists the messages that the student is
    /// holding back.
    Show { script: String, at: Option<usize>, held: Vec<String>, window: WindowId },
    /// Syncs all disks and delivers all messages that aren't in `held`.
    Finish { script: String, held: Vec<String>, window: WindowId },
    /// Delivers only the heartbeats and the replies to them.
    Quiet { script: String, held: Vec<String>, window: WindowId },
    /// Advances the clock.
    Tick { tick: Tick, window: WindowId },
    /// Converts `script` into a golden test, which lists the expected effects below each command.
    Test { script: String },
    /// Searches for a run of at most `depth` steps that violates an invariant. `mutant` names a version of the protocol
    /// with a deliberate bug.
    Search { protocol: String, mutant: Option<String>, depth: usize },
}

impl Engine {
    /// Creates an engine for a page that starts by opening `script`.
    #[must_use]
    pub const fn new(offer: Offer, script: String) -> Self {
        Self { offer, initial_script: script, replays: Mutex::new(Vec::new()) }
    }

    /// Handles a JSON `request` and returns the JSON response. A long search stops early if `should_continue` returns
    /// false.
    ///
    /// # Errors
    ///
    /// If the request fails, returns a message to show to the student.
    pub fn respond(&self, request: &str, should_continue: &dyn Fn() -> bool) -> Result<String, String> {
        match serde_json::from_str(request).map_err(|error| error.to_string())? {
            Question::Start => {
                let protocols: Vec<_> = (self.offer.protocols)()
                    .into_iter()
                    .map(|(name, about)| json!({ "name": name, "about": about }))
                    .collect();
                let rules = (self.offer.rules)();
                to_json(&json!({ "script": self.initial_script, "protocols": protocols, "rules": rules }))
            }
            Question::Show { script, at: position, held, window } => {
                to_json(&self.with_replay(window, |replay| replay.show(&script, position, &held))?)
            }
            Question::Finish { script, held, window } => {
                to_json(&self.with_replay(window, |replay| replay.finish(&script, &held))?)
            }
            Question::Quiet { script, held, window } => {
                to_json(&self.with_replay(window, |replay| replay.deliver_routine(&script, &held))?)
            }
            Question::Tick { tick, window } => to_json(&self.with_replay(window, |replay| replay.tick(tick))),
            Question::Test { script } => to_json(&Replay::new(self.offer).golden(&script)?),
            Question::Search { protocol, mutant, depth } => {
                (self.offer.search)(&protocol, mutant.as_deref(), depth, should_continue)
            }
        }
    }

    /// Calls `action` with the window's replay, which is created if it isn't in the cache.
    fn with_replay<T>(&self, window: WindowId, action: impl FnOnce(&mut Replay) -> T) -> T {
        let mut replays = self.replays.lock().unwrap_or_else(PoisonError::into_inner);

        // Take the replay out of the cache while it is in use. If a mutant panics on an assertion, the replay is
        // dropped and the next request starts afresh.
        let mut replay = match replays.iter().position(|(id, _)| *id == window) {
            Some(index) => {
                let (_, cached) = replays.remove(index);
                cached
            }
            None => Replay::new(self.offer),
        };
        let response = action(&mut replay);

        replays.push((window, replay));
        if replays.len() > MAX_CACHED_WINDOWS {
            replays.remove(0);
        }
        response
    }
}

fn to_json(response: &impl Serialize) -> Result<String, String> {
    serde_json::to_string(response).map_err(|error| error.to_string())
}

/// The number of replays that the engine caches. More windows still work, but get slower responses.
const MAX_CACHED_WINDOWS: usize = 4;
