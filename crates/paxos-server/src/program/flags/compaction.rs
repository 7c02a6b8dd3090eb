//! The options of etcd for the length of the history.

use std::{path::Path, time::Duration};

use crate::{
    cluster::DESCRIPTION,
    options::args::interval,
    program::{
        client_port::Retention,
        flags::file::{self, WrittenRetention},
    },
};

/// The options `--auto-compaction-retention` and `--auto-compaction-mode`.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct Compaction {
    /// Keep the history for this long, such as 30m, instead of keeping the last 64 MiB. A number without a unit means
    /// hours, and 0 keeps all history. With this option, the store can fill up
    #[arg(long, env = "PAXOS_AUTO_COMPACTION_RETENTION", value_name = "TIME")]
    auto_compaction_retention: Option<String>,
    /// With `revision`, --auto-compaction-retention is a number of revisions [default: periodic]
    #[arg(long, env = "PAXOS_AUTO_COMPACTION_MODE", value_name = "MODE", value_parser = ["periodic", "revision"])]
    auto_compaction_mode: Option<String>,
}

impl Compaction {
    /// The options for the nodes of the cluster in `directory`: the given ones, or those of its last start.
    ///
    /// # Errors
    ///
    /// If they are invalid or contradict `keep_history`, or if there is a cluster whose files are invalid. The error is
    /// for the user.
    pub fn for_nodes(self, directory: &Path, keep_history: bool) -> Result<Vec<String>, String> {
        let file = directory.join(DESCRIPTION);
        let all = if file.exists() { self.or(Self::of_file(&file::read(&file)?)) } else { self };
        all.retention(keep_history)?;
        let retention = all.auto_compaction_retention.map(|text| format!("--auto-compaction-retention={text}"));
        let mode = all.auto_compaction_mode.map(|mode| format!("--auto-compaction-mode={mode}"));
        Ok(retention.into_iter().chain(mode).collect())
    }

    /// The options in a configuration file.
    pub(super) fn of_file(written: &file::Written) -> Self {
        let auto_compaction_retention = written.auto_compaction_retention.as_ref().map(|retention| match retention {
            WrittenRetention::Number(number) => number.to_string(),
            WrittenRetention::Text(text) => text.clone(),
        });
        Self { auto_compaction_retention, auto_compaction_mode: written.auto_compaction_mode.clone() }
    }

    /// Takes each missing option from `other`.
    pub(crate) fn or(self, other: Self) -> Self {
        Self {
            auto_compaction_retention: self.auto_compaction_retention.or(other.auto_compaction_retention),
            auto_compaction_mode: self.auto_compaction_mode.or(other.auto_compaction_mode),
        }
    }

    /// What these options and `--keep-history` ask for. The error is for the user.
    pub(crate) fn retention(&self, keep_history: bool) -> Result<Option<Retention>, String> {
        let mode = self.auto_compaction_mode.as_deref().map(str::to_lowercase);
        if let Some(mode) = mode.as_deref().filter(|mode| !["periodic", "revision"].contains(mode)) {
            return Err(format!("invalid --auto-compaction-mode {mode:?}: expected periodic or revision"));
        }
        let Some(text) = self.auto_compaction_retention.as_deref() else {
            return Ok(keep_history.then_some(Retention::All));
        };
        let invalid = |expected| format!("invalid --auto-compaction-retention {text:?}: expected {expected}");
        let retention = match (mode.as_deref(), text.parse::<u32>()) {
            (_, Ok(0)) => return Ok(Some(Retention::All)),
            (Some("revision"), number) => Retention::Revisions(number.map_err(|_| invalid("a number of revisions"))?),
            (_, Ok(hours)) => Retention::Time(Duration::from_hours(hours.into())),
            (_, Err(_)) => {
                let time = interval(text).ok().filter(|time| !time.is_zero());
                Retention::Time(time.ok_or_else(|| invalid("a time such as 30m or 24h, or 0"))?)
            }
        };
        if keep_history {
            return Err("cannot combine --keep-history with --auto-compaction-retention\n\
                        help: remove one of them from both the command line and the cluster's configuration files"
                .into());
        }
        Ok(Some(retention))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_options_mean_what_they_mean_in_etcd() {
        let of = |mode: Option<&str>, text: &str, keep_history| {
            let auto_compaction_retention = Some(text.to_owned());
            Compaction { auto_compaction_retention, auto_compaction_mode: mode.map(Into::into) }.retention(keep_history)
        };
        assert_eq!(of(None, "2", false), Ok(Some(Retention::Time(Duration::from_hours(2)))));
        assert_eq!(of(Some("periodic"), "1h30m", false), Ok(Some(Retention::Time(Duration::from_mins(90)))));
        assert_eq!(of(Some("revision"), "1000", false), Ok(Some(Retention::Revisions(1_000))));
        assert_eq!(of(None, "0", true), Ok(Some(Retention::All)));
        assert_eq!([false, true].map(|it| Compaction::default().retention(it)), [Ok(None), Ok(Some(Retention::All))]);
        for (mode, text) in [(None, ""), (None, "-1"), (None, "soon"), (Some("revision"), "1h"), (Some("size"), "1")] {
            assert!(of(mode, text, false).unwrap_err().starts_with("invalid --auto-compaction-"), "{mode:?} {text}");
        }
        assert!(of(None, "1h", true).unwrap_err().contains("cannot combine"));
    }

    #[test]
    fn a_number_in_a_file_needs_no_quotes() {
        for value in ["2", "'2'", "'120m'"] {
            let written = toml::from_str(&format!("auto-compaction-retention = {value}")).unwrap();
            let retention = Compaction::of_file(&written).retention(false);
            assert_eq!(retention, Ok(Some(Retention::Time(Duration::from_hours(2)))), "{value}");
        }
    }
}
