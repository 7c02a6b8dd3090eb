//! etcd's auto-compaction options, which control how much history is kept.

use std::{path::Path, time::Duration};

use crate::{
    cluster::DESCRIPTION_FILE,
    options::args::duration,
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
    /// Returns the flags to pass to the nodes of the cluster in `directory`. Options that weren't given keep their
    /// values from the cluster's last start.
    ///
    /// # Errors
    ///
    /// Fails if the options are invalid or conflict with `keep_history`, or if the directory contains a cluster whose
    /// files are invalid. The error message is meant for the user.
    pub fn for_nodes(self, directory: &Path, keep_history: bool) -> Result<Vec<String>, String> {
        let file = directory.join(DESCRIPTION_FILE);
        let merged = if file.exists() { self.or(Self::from_file(&file::read(&file)?)) } else { self };
        merged.retention(keep_history)?; // only validates the options

        let retention = merged.auto_compaction_retention.map(|text| format!("--auto-compaction-retention={text}"));
        let mode = merged.auto_compaction_mode.map(|mode| format!("--auto-compaction-mode={mode}"));
        Ok(retention.into_iter().chain(mode).collect())
    }

    /// Extracts the compaction options from a configuration file.
    pub(super) fn from_file(file_options: &file::Written) -> Self {
        let auto_compaction_retention =
            file_options.auto_compaction_retention.as_ref().map(|retention| match retention {
                WrittenRetention::Number(number) => number.to_string(),
                WrittenRetention::Text(text) => text.clone(),
            });
        Self { auto_compaction_retention, auto_compaction_mode: file_options.auto_compaction_mode.clone() }
    }

    /// Fills in each missing option from `fallback`.
    pub(crate) fn or(self, fallback: Self) -> Self {
        Self {
            auto_compaction_retention: self.auto_compaction_retention.or(fallback.auto_compaction_retention),
            auto_compaction_mode: self.auto_compaction_mode.or(fallback.auto_compaction_mode),
        }
    }

    /// Returns the retention policy that these options and `--keep-history` select, if any. The error message is meant
    /// for the user.
    pub(crate) fn retention(&self, keep_history: bool) -> Result<Option<Retention>, String> {
        let mode = self.auto_compaction_mode.as_deref().map(str::to_lowercase);
        if let Some(mode) = mode.as_deref().filter(|mode| !["periodic", "revision"].contains(mode)) {
            return Err(format!("invalid --auto-compaction-mode {mode:?}: expected periodic or revision"));
        }

        let Some(text) = self.auto_compaction_retention.as_deref() else {
            return Ok(keep_history.then_some(Retention::All));
        };

        let invalid_value_error =
            |expected| format!("invalid --auto-compaction-retention {text:?}: expected {expected}");
        // 0 keeps all history in either mode. In periodic mode, any other bare number means hours.
        let retention = match (mode.as_deref(), text.parse::<u32>()) {
            (_, Ok(0)) => return Ok(Some(Retention::All)),
            (Some("revision"), number) => {
                Retention::Revisions(number.map_err(|_| invalid_value_error("a number of revisions"))?)
            }
            (_, Ok(hours)) => Retention::Time(Duration::from_hours(hours.into())),
            (_, Err(_)) => {
                let time = duration(text).ok().filter(|time| !time.is_zero());
                Retention::Time(time.ok_or_else(|| invalid_value_error("a time such as 30m or 24h, or 0"))?)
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
    fn options_have_the_same_meaning_as_in_etcd() {
        let parse_retention = |mode: Option<&str>, text: &str, keep_history| {
            let auto_compaction_retention = Some(text.to_owned());
            Compaction { auto_compaction_retention, auto_compaction_mode: mode.map(Into::into) }.retention(keep_history)
        };

        assert_eq!(parse_retention(None, "2", false), Ok(Some(Retention::Time(Duration::from_hours(2)))));
        assert_eq!(
            parse_retention(Some("periodic"), "1h30m", false),
            Ok(Some(Retention::Time(Duration::from_mins(90))))
        );
        assert_eq!(parse_retention(Some("revision"), "1000", false), Ok(Some(Retention::Revisions(1_000))));
        assert_eq!(parse_retention(None, "0", true), Ok(Some(Retention::All)));
        assert_eq!(
            [false, true].map(|keep_history| Compaction::default().retention(keep_history)),
            [Ok(None), Ok(Some(Retention::All))]
        );

        for (mode, text) in [(None, ""), (None, "-1"), (None, "soon"), (Some("revision"), "1h"), (Some("size"), "1")] {
            assert!(
                parse_retention(mode, text, false).unwrap_err().starts_with("invalid --auto-compaction-"),
                "{mode:?} {text}"
            );
        }
        assert!(parse_retention(None, "1h", true).unwrap_err().contains("cannot combine"));
    }

    #[test]
    fn the_file_accepts_quoted_and_unquoted_numbers() {
        for value in ["2", "'2'", "'120m'"] {
            let file_options = toml::from_str(&format!("auto-compaction-retention = {value}")).unwrap();
            let retention = Compaction::from_file(&file_options).retention(false);
            assert_eq!(retention, Ok(Some(Retention::Time(Duration::from_hours(2)))), "{value}");
        }
    }
}
