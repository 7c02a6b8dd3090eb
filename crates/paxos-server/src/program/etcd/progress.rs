//! The option that sets the interval between progress notifications, which tell an idle etcd watch (a client's
//! subscription to changes) that it is still up to date.

use std::{path::Path, time::Duration};

use crate::{cluster::DESCRIPTION_FILE, program::flags::file};

/// The option `--watch-progress-notify-interval`.
#[derive(Clone, Copy, Debug, clap::Args)]
pub struct Progress {
    /// Interval between progress notifications to an idle watch that has requested them, such as 5s or 1m30s. It is
    /// rounded up to a multiple of 100ms [default, also used for 0: 10m]
    #[arg(long, env = "PAXOS_WATCH_PROGRESS_NOTIFY_INTERVAL", value_name = "TIME", value_parser = crate::options::args::duration)]
    #[arg(visible_alias = "experimental-watch-progress-notify-interval")]
    pub(super) watch_progress_notify_interval: Option<Duration>,
}

impl Progress {
    /// Returns the flag to pass to the nodes of the cluster in `directory`. If the option wasn't given, the value from
    /// the cluster's last start is used. Returns `None` if the nodes should use the default interval.
    ///
    /// # Errors
    ///
    /// Fails if the directory contains a cluster whose files are invalid. The error message is meant for the user.
    pub fn for_nodes(self, directory: &Path) -> Result<Option<String>, String> {
        let file = directory.join(DESCRIPTION_FILE);
        let stored_interval = if file.exists() { file::read(&file)?.progress_interval()? } else { None };
        let interval = self.watch_progress_notify_interval.or(stored_interval).filter(|interval| !interval.is_zero());
        Ok(interval.map(|interval| format!("--watch-progress-notify-interval={interval:?}")))
    }
}
