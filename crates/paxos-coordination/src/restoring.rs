//! How the keys and leases of a backup enter a new store.
//!
//! The store is closed to clients from the first step of a restore to the last one. This is replicated state, so it
//! holds on all nodes, and after an interruption. The last step moves the revision to the time in microseconds
//! since 1970. No cluster makes a million revisions in a second, so this is above all revisions of the lost cluster,
//! and of an earlier restore from the same backup. The time comes through the log, so all nodes agree on it.
//!
//! The answers to the parts do not prove that the store has them: a half can be removed, and a lease can be refused. So
//! the caller compares the store with the backup before the last step, and loads the [`Difference`].

use core::{num::NonZeroU64, time::Duration};

use paxos_kv::Operation;
use paxos_process::{NodeId, NodeSet};
use prost::Message as _;

use crate::{
    Call, Error, Load, MIN_TTL, Store,
    api::{KeyValue, LeaseGrantRequest, LeaseStatus},
    envelope::{Label, Step},
    history::{hash, size},
};

/// A restore. Its commands are [`begin`](Self::begin), a [`Load`] for each part of the backup, and [`end`](Self::end).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Restore(u64);

impl Restore {
    /// The restore of a [prepared](Store::prepared) store, which lacks only its end.
    pub const PREPARED: Self = Self(0);
    /// The error in the status of a prepared store.
    pub const STARTING: &str = "etcdserver: the restored cluster is starting";
    /// The error in the status during any other restore.
    pub const LOADING: &str =
        "etcdserver: a backup is being restored. If `paxos-etcd restore` was interrupted, repeat it with the same file";

    /// The restore of the backup with this checksum.
    #[must_use]
    pub const fn of(checksum: NonZeroU64) -> Self {
        Self(checksum.get())
    }

    /// Closes the store for a backup with this revision. Fails with `NotEmpty` if the store has other data, and with
    /// `Compacted` if this restore has ended. The leader answers `Failure::Unreadable` while a member has an older
    /// program.
    #[must_use]
    pub fn begin(self, revision: i64) -> Operation {
        Step { backup: self.0, revision, is_end: false }.into_command()
    }

    /// Opens the store. `now` is the time since 1970. A repetition has no effect.
    #[must_use]
    pub fn end(self, now: Duration) -> Operation {
        Step { backup: self.0, revision: now.as_micros() as i64, is_end: true }.into_command()
    }
}

/// How a store differs from a backup.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Difference {
    /// The keys and leases that the store lacks.
    pub missing: Load,
    /// The number of keys and leases that no load can repair: other versions, other durations, and further keys.
    pub conflicts: usize,
}

impl Step {
    fn into_command(self) -> Operation {
        Operation::Custom { command: Label { step: Some(self), ..Label::default() }.encode_to_vec().into() }
    }
}

impl Store {
    /// The first state of a new cluster. It is closed until the end of [`Restore::PREPARED`].
    ///
    /// # Errors
    ///
    /// If the keys do not fit the revision or are too large for a store, or if a lease cannot be granted.
    pub fn prepared(backup: Load) -> Result<Self, Error> {
        let mut store = Self { restore: Some(Step::default()), ..Self::default() };
        store.load(backup.clone())?;
        if store.difference(&backup).is_none() { Ok(store) } else { Err(Error::Unreadable) }
    }

    /// Compares the current keys and leases with a backup, also during a restore. Returns `None` if the store has all
    /// of them, and no other key. Other leases do not count, because they have no keys then.
    #[must_use]
    pub fn difference(&self, backup: &Load) -> Option<Difference> {
        let (mut missing, mut equal) = (Load { revision: backup.revision, ..Load::default() }, 0);
        for kv in &backup.kvs {
            match self.history.now(&kv.key) {
                Some(now) => equal += usize::from(**now == *kv),
                None => missing.kvs.push(kv.clone()),
            }
        }
        let mut conflicts = self.key_count().saturating_sub(equal);
        for lease in &backup.leases {
            match self.lease(lease.id) {
                Some(now) => conflicts += usize::from(now.ttl != lease.ttl.max(MIN_TTL)),
                None => missing.leases.push(lease.clone()),
            }
        }
        (0 < conflicts + missing.kvs.len() + missing.leases.len()).then_some(Difference { missing, conflicts })
    }

    /// The current keys and leases, or `None` if a restore has loaded only a part of them. The members, the leader and
    /// the alarms belong to this cluster, so they are left out.
    #[must_use]
    pub fn backup(&self) -> Option<Load> {
        (self.why_closed() != Some(Restore::LOADING)).then(|| Load {
            revision: self.revision,
            leases: self.leases().map(|(id, lease)| LeaseStatus { id, ttl: lease.ttl }).collect(),
            kvs: self.history.range(&[0], &[0]).map(|version| KeyValue::clone(version)).collect(),
        })
    }

    pub(crate) fn why_closed(&self) -> Option<&'static str> {
        let begun = self.restore.as_ref().filter(|step| !step.is_end)?;
        Some(if Restore(begun.backup) == Restore::PREPARED { Restore::STARTING } else { Restore::LOADING })
    }

    /// Refuses all calls about keys and leases during a restore. After `NoLeader`, clients know that they can try
    /// again.
    pub(crate) fn admit(&self, call: &Call) -> Result<(), Error> {
        match call {
            _ if self.why_closed().is_none() => Ok(()),
            Call::Load(_) | Call::Lead(_) | Call::Publish(_) | Call::Published(_) | Call::Alarm(_) => Ok(()),
            Call::Status(_) | Call::Poll(_) | Call::Close(_) => Ok(()),
            _ => Err(Error::NoLeader),
        }
    }

    /// Whether `command` begins a restore, although one of these outdated nodes has run and could not read it.
    pub(crate) fn would_stop(&self, outdated: NodeSet, command: &[u8]) -> bool {
        let has_run = |node: NodeId| self.published.get(&node.0.into()).is_some_and(|it| !it.client_urls.is_empty());
        self.restore.is_none()
            && outdated.iter().any(has_run)
            && Label::decode(command).is_ok_and(|it| it.step.is_some())
    }

    pub(crate) fn take_step(&mut self, step: Step) -> Result<(), Error> {
        match &self.restore {
            _ if !(0..LAST).contains(&step.revision) => return Err(Error::Unreadable),
            Some(last) if last.backup != step.backup => return Err(Error::NotEmpty),
            Some(last) if last.is_end == step.is_end => return Ok(()),
            Some(_) if step.is_end => {
                let is_clock_ahead = self.revision < step.revision;
                self.continue_at(if is_clock_ahead { step.revision } else { self.revision + WITHOUT_CLOCK });
            }
            Some(_) if self.history.changes.is_empty() => return Err(Error::Compacted),
            None if !step.is_end && self.can_load(step.revision) => {}
            _ => return Err(Error::NotEmpty),
        }
        self.restore = Some(step);
        Ok(())
    }

    /// Adds a part of a backup. The logs of the first release have such parts without a beginning and an end.
    pub(crate) fn load(&mut self, Load { revision, leases, mut kvs }: Load) -> Result<(), Error> {
        let is_valid = |kv: &KeyValue| 0 < kv.version && (1..=revision).contains(&kv.mod_revision);
        if !(1..LAST).contains(&revision) || !kvs.iter().all(is_valid) || !kvs.is_sorted_by(|a, b| a.key < b.key) {
            return Err(Error::Unreadable);
        }
        if !self.can_load(revision) {
            return Err(Error::NotEmpty);
        }
        kvs.retain(|kv| self.history.now(&kv.key).is_none()); // an interrupted restore begins again
        self.check_room(kvs.iter().map(size).sum())?;
        self.continue_at(revision + 1);
        // All versions must execute this command alike, so a refused lease does not fail it. `difference` shows the
        // lease.
        leases.iter().for_each(|lease| _ = self.grant(&LeaseGrantRequest { id: lease.id, ttl: lease.ttl }));
        for kv in kvs {
            self.history.hash = hash(self.history.hash, &kv);
            self.history.insert(kv.into());
        }
        Ok(())
    }

    fn can_load(&self, revision: i64) -> bool {
        self.history.changes.is_empty() && [1, revision + 1].contains(&self.revision)
    }

    /// A backup has no history, so all earlier revisions count as compacted.
    const fn continue_at(&mut self, revision: i64) {
        [self.revision, self.compacted, self.history.freed] = [revision; 3];
    }
}

/// How far the revision moves if the clock is behind it.
const WITHOUT_CLOCK: i64 = 1_000_000_000;
/// A restored revision is below this one, so that it cannot overflow later.
const LAST: i64 = i64::MAX / 2;
