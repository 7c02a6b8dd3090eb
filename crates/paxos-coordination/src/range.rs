//! Reads a range of keys, now or at an earlier revision.
//!
//! While a node reads, it does not vote. So it reads a long range in pages, and the caller joins them.

use prost::bytes::Bytes;

use crate::{
    Error, Store,
    api::{KeyValue, RangeRequest, RangeResponse, sort},
    history::{GLANCE, OVERHEAD, size},
    keys::{Run, Version},
};

impl Store {
    /// Reads a whole range.
    ///
    /// # Errors
    ///
    /// If the store does not have the revision.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        self.page(request, usize::MAX, &mut 0)
    }

    /// Reads a whole range if it is short, which means about 8 MiB, counting 256 bytes more for each key. Otherwise,
    /// returns `None`. The response shares its keys and values with the store, so a failed attempt costs little.
    ///
    /// # Errors
    ///
    /// If the store does not have the revision.
    pub fn short_range(&self, request: &RangeRequest) -> Result<Option<RangeResponse>, Error> {
        let response = self.page(request, SHORT_RANGE, &mut 0)?;
        Ok(response.next.is_empty().then_some(response))
    }

    /// The first page of a range, of the usual size.
    pub(crate) fn first_page(&self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        self.page(request, PAGE, &mut 0)
    }

    /// Reads the first page of a range. If it is the only one, it is the finished response.
    pub(crate) fn page(&self, request: &RangeRequest, budget: usize, work: &mut usize) -> Result<RangeResponse, Error> {
        let mut page = self.scan(request, budget, work)?;
        if page.next.is_empty() {
            request.finish(&mut page);
        }
        Ok(page)
    }

    /// Reads a range until `work` reaches `budget`.
    fn scan(&self, request: &RangeRequest, budget: usize, work: &mut usize) -> Result<RangeResponse, Error> {
        let revision = self.check_revision(request.revision)?;
        let mut page = RangeResponse { header: self.header(), ..RangeResponse::default() };
        'runs: for run in self.history.keys.runs(&request.key, &request.range_end) {
            let is_gone = run.existing == 0 && run.changed <= revision;
            if *work < budget && (is_gone || request.has_enough(&page)) {
                page.count += run.count_at(revision, work) as i64;
                continue;
            }
            for entry in run.entries {
                if budget <= *work {
                    page.next = entry.key.clone();
                    break 'runs;
                }
                *work += OVERHEAD + entry.at(revision).map_or(0, |version| request.add(version, &mut page));
            }
        }
        if request.limit() < page.kvs.len() {
            request.sort(&mut page);
        }
        Ok(page)
    }

    /// About the bytes that a node visits to read a range. Transactions are refused by this number, so it must be the
    /// same in all versions of the program.
    pub(crate) fn bytes_of(&self, request: &RangeRequest) -> Result<usize, Error> {
        let bytes = |version: Option<&Version>| version.filter(|_| !request.count_only).map_or(OVERHEAD, |it| size(it));
        Ok(match self.check_revision(request.revision)? {
            now if now == self.revision => {
                self.history.range(&request.key, &request.range_end).map(Some).map(bytes).sum()
            }
            revision => {
                let entries = self.history.keys.runs(&request.key, &request.range_end).flat_map(|run| run.entries);
                entries.map(|entry| bytes(entry.at(revision))).sum()
            }
        })
    }
}

impl Run<'_> {
    /// How many of the keys existed at `revision`.
    fn count_at(&self, revision: i64, work: &mut usize) -> usize {
        let entries = if self.changed <= revision { &[] } else { self.entries };
        *work += GLANCE * (1 + entries.len());
        entries.iter().filter(|entry| revision < entry.changed).fold(self.existing, |count, entry| {
            *work += OVERHEAD / 4;
            count + usize::from(entry.at(revision).is_some()) - usize::from(entry.exists)
        })
    }
}

impl RangeRequest {
    /// The request for the page after `sofar`, which has all earlier pages. `None` if there is no further page. The
    /// request must go to the same node.
    #[must_use]
    pub fn after(&self, sofar: &RangeResponse) -> Option<Self> {
        let first = sofar.header.as_ref().map_or(0, |header| header.revision);
        (!sofar.next.is_empty()).then(|| Self {
            key: sofar.next.clone(),
            revision: if 0 < self.revision { self.revision } else { first },
            serializable: true,
            keys_only: self.keys_only && self.sort_target != sort::VALUE, // the joined pages are sorted again
            count_only: self.count_only || (sofar.more && self.is_in_key_order()),
            ..self.clone()
        })
    }

    /// Adds the next page to the earlier ones. When there is no page [after](Self::after) them, call
    /// [`finish`](Self::finish).
    pub fn join(&self, sofar: &mut RangeResponse, mut page: RangeResponse) {
        sofar.kvs.append(&mut page.kvs);
        (sofar.count, sofar.more, sofar.next) = (sofar.count + page.count, sofar.more || page.more, page.next);
        if self.limit() < sofar.kvs.len() {
            self.sort(sofar);
        }
    }

    /// Makes the response to this request from all its pages.
    pub fn finish(&self, response: &mut RangeResponse) {
        self.sort(response);
        response.kvs.iter_mut().filter(|_| self.keys_only).for_each(|kv| kv.value.clear());
    }

    /// Adds a key of the range to a page. Returns by how many bytes the page has grown.
    fn add(&self, version: &KeyValue, page: &mut RangeResponse) -> usize {
        page.count += 1; // before the filters and the limit, as in etcd
        if self.has_enough(page) || !self.accepts(version) {
            return 0;
        }
        let value = if self.needs_values() { version.value.clone() } else { Bytes::new() };
        let bytes = version.key.len() + value.len();
        page.kvs.push(KeyValue { key: version.key.clone(), value, ..*version });
        bytes
    }

    /// Whether the further keys are only counted. One key above the limit shows that there are more.
    fn has_enough(&self, page: &RangeResponse) -> bool {
        self.count_only || (self.is_in_key_order() && self.limit() < page.kvs.len())
    }

    pub(crate) const fn needs_values(&self) -> bool {
        !self.keys_only || self.sort_target == sort::VALUE
    }

    fn accepts(&self, kv: &KeyValue) -> bool {
        let is_within = |least: i64, revision: i64, most: i64| least <= revision && (most == 0 || revision <= most);
        is_within(self.min_mod_revision, kv.mod_revision, self.max_mod_revision)
            && is_within(self.min_create_revision, kv.create_revision, self.max_create_revision)
    }

    /// Sorts the keys, and applies the limit. Keys that are equal in the target stay in their own order.
    fn sort(&self, response: &mut RangeResponse) {
        response.kvs.sort_by(|one, other| {
            let order = match self.sort_target {
                sort::VERSION => one.version.cmp(&other.version),
                sort::CREATE => one.create_revision.cmp(&other.create_revision),
                sort::MOD => one.mod_revision.cmp(&other.mod_revision),
                sort::VALUE => one.value.cmp(&other.value),
                _ => one.key.cmp(&other.key),
            };
            if self.sort_order == sort::DESCEND { order.reverse() } else { order }
        });
        response.more |= self.limit() < response.kvs.len();
        response.kvs.truncate(self.limit());
    }

    pub(crate) fn limit(&self) -> usize {
        usize::try_from(self.limit).ok().filter(|limit| 0 < *limit).unwrap_or(usize::MAX)
    }

    const fn is_in_key_order(&self) -> bool {
        self.sort_target == sort::KEY && self.sort_order != sort::DESCEND
    }
}

/// The size of a page in bytes. Each key that is visited counts, so a page takes a few milliseconds at most.
pub(crate) const PAGE: usize = 2 << 20;
/// The size in bytes up to which [`Store::short_range`] reads a range.
const SHORT_RANGE: usize = 4 * PAGE;
