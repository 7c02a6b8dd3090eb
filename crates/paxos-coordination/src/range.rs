//! Reads a range of keys at the current or an earlier revision.
//!
//! A node can't vote while it is reading, so it reads a large range in pages, which the caller joins together. A page's
//! size is limited by its *work*: the bytes that it returns, plus a fixed cost for each key that it visits.

use prost::bytes::Bytes;

use crate::{
    Error, Store,
    api::{KeyValue, RangeRequest, RangeResponse, sort},
    history::{OVERHEAD_BYTES, SKIP_COST, version_size},
    keys::{ChunkSlice, Version},
};

impl Store {
    /// Reads a whole range.
    ///
    /// # Errors
    ///
    /// Returns an error if the requested revision has been compacted or is in the future.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        self.read_page(request, usize::MAX, &mut 0)
    }

    /// Reads a whole range if it is small, and returns `None` otherwise.
    ///
    /// The limit is about 8 MiB, counting an extra 256 bytes per key. The response shares its keys and values with the
    /// store, so a failed attempt costs little.
    ///
    /// # Errors
    ///
    /// Returns an error if the requested revision has been compacted or is in the future.
    pub fn short_range(&self, request: &RangeRequest) -> Result<Option<RangeResponse>, Error> {
        let response = self.read_page(request, MAX_SHORT_RANGE_BYTES, &mut 0)?;
        Ok(response.next.is_empty().then_some(response))
    }

    /// Reads the first page of a range, using the default page size.
    pub(crate) fn first_page(&self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        self.read_page(request, MAX_PAGE_BYTES, &mut 0)
    }

    /// Reads the first page of a range, adding its cost to `work` and stopping when that reaches `budget`. If there are
    /// no more pages, the result is the finished response.
    pub(crate) fn read_page(
        &self,
        request: &RangeRequest,
        budget: usize,
        work: &mut usize,
    ) -> Result<RangeResponse, Error> {
        let mut page = self.scan(request, budget, work)?;
        if page.next.is_empty() {
            request.finish(&mut page);
        }
        Ok(page)
    }

    /// Collects the keys of a range until `work` reaches `budget`. If it stops early, the page's `next` field holds the
    /// key to resume from.
    fn scan(&self, request: &RangeRequest, budget: usize, work: &mut usize) -> Result<RangeResponse, Error> {
        let revision = self.resolve_revision(request.revision)?;
        let mut page = RangeResponse { header: self.header(), ..RangeResponse::default() };

        'slices: for slice in self.history.keys.slices(&request.key, &request.range_end) {
            // If none of these keys can be in the response, just count them.
            let is_all_deleted = slice.live_count == 0 && slice.mod_revision <= revision;
            if *work < budget && (is_all_deleted || request.has_enough_keys(&page)) {
                page.count += slice.count_at(revision, work) as i64;
                continue;
            }
            for entry in slice.entries {
                if *work >= budget {
                    page.next = entry.key.clone();
                    break 'slices;
                }
                let added_bytes = entry.at_revision(revision).map_or(0, |version| request.add_key(version, &mut page));
                *work += OVERHEAD_BYTES + added_bytes;
            }
        }

        if page.kvs.len() > request.limit() {
            request.sort_and_limit(&mut page);
        }
        Ok(page)
    }

    /// Estimates how many bytes a node visits to read a range. This number decides whether a transaction is rejected,
    /// so all versions of the program must compute it in the same way.
    pub(crate) fn estimate_range_bytes(&self, request: &RangeRequest) -> Result<usize, Error> {
        let visited_bytes = |version: Option<&Version>| match version {
            Some(version) if !request.count_only => version_size(version),
            _ => OVERHEAD_BYTES,
        };

        let revision = self.resolve_revision(request.revision)?;
        // At the current revision, only existing keys count. At an earlier one, so do all the other keys in the index.
        if revision == self.revision {
            Ok(self.history.range(&request.key, &request.range_end).map(Some).map(visited_bytes).sum())
        } else {
            let entries = self.history.keys.slices(&request.key, &request.range_end).flat_map(|slice| slice.entries);
            Ok(entries.map(|entry| visited_bytes(entry.at_revision(revision))).sum())
        }
    }
}

impl ChunkSlice<'_> {
    /// Returns how many of these keys existed at `revision`, and adds the cost to `work`.
    fn count_at(&self, revision: i64, work: &mut usize) -> usize {
        let entries = if self.mod_revision <= revision { &[] } else { self.entries };
        *work += SKIP_COST * (1 + entries.len());

        // Start from the current count, and correct it for the keys that have changed since `revision`.
        let mut count = self.live_count;
        for entry in entries.iter().filter(|entry| entry.mod_revision > revision) {
            *work += OVERHEAD_BYTES / 4;
            count = count + usize::from(entry.at_revision(revision).is_some()) - usize::from(entry.exists);
        }
        count
    }
}

impl RangeRequest {
    /// Returns the request for the next page, given the `joined` pages so far, or `None` if there are no more pages.
    /// Send it to the same node as the earlier requests.
    #[must_use]
    pub fn after(&self, joined: &RangeResponse) -> Option<Self> {
        if joined.next.is_empty() {
            return None;
        }

        // All pages are read at the same revision. This node already has that revision, so it needn't contact the
        // leader again.
        let first_page_revision = joined.header.as_ref().map_or(0, |header| header.revision);
        Some(Self {
            key: joined.next.clone(),
            revision: if self.revision > 0 { self.revision } else { first_page_revision },
            serializable: true,
            keys_only: self.keys_only && self.sort_target != sort::VALUE, // the joined pages are sorted again
            count_only: self.count_only || (joined.more && self.is_in_key_order()), // the limit has been reached
            ..self.clone()
        })
    }

    /// Appends the next `page` to the `joined` pages so far. Once [`after`](Self::after) returns `None`, call
    /// [`finish`](Self::finish).
    pub fn join(&self, joined: &mut RangeResponse, mut page: RangeResponse) {
        joined.kvs.append(&mut page.kvs);
        joined.count += page.count;
        joined.more |= page.more;
        joined.next = page.next;
        if joined.kvs.len() > self.limit() {
            self.sort_and_limit(joined);
        }
    }

    /// Turns the joined pages into the final response, by applying the sort order, the limit and `keys_only`.
    pub fn finish(&self, response: &mut RangeResponse) {
        self.sort_and_limit(response);
        if self.keys_only {
            for kv in &mut response.kvs {
                kv.value.clear();
            }
        }
    }

    /// Counts a key and, if the request selects it, adds it to `page`. Returns the number of bytes added.
    fn add_key(&self, version: &KeyValue, page: &mut RangeResponse) -> usize {
        page.count += 1; // counted before the filters and the limit apply, as in etcd
        if self.has_enough_keys(page) || !self.passes_revision_filters(version) {
            return 0;
        }

        let value = if self.needs_values() { version.value.clone() } else { Bytes::new() };
        let bytes = version.key.len() + value.len();
        page.kvs.push(KeyValue { key: version.key.clone(), value, ..*version });
        bytes
    }

    /// Whether the remaining keys only need to be counted. A page holds one key beyond the limit to show that there are
    /// more.
    fn has_enough_keys(&self, page: &RangeResponse) -> bool {
        self.count_only || (self.is_in_key_order() && page.kvs.len() > self.limit())
    }

    /// Whether the values must be read, either for the response or for sorting.
    pub(crate) const fn needs_values(&self) -> bool {
        !self.keys_only || self.sort_target == sort::VALUE
    }

    /// Whether a key's revisions are within the request's bounds. A maximum of 0 means no bound.
    fn passes_revision_filters(&self, kv: &KeyValue) -> bool {
        let is_within = |min: i64, revision: i64, max: i64| min <= revision && (max == 0 || revision <= max);
        is_within(self.min_mod_revision, kv.mod_revision, self.max_mod_revision)
            && is_within(self.min_create_revision, kv.create_revision, self.max_create_revision)
    }

    /// Sorts the keys and applies the limit. Keys that are equal in the sort target keep their relative order.
    fn sort_and_limit(&self, response: &mut RangeResponse) {
        response.kvs.sort_by(|left, right| {
            let order = match self.sort_target {
                sort::VERSION => left.version.cmp(&right.version),
                sort::CREATE => left.create_revision.cmp(&right.create_revision),
                sort::MOD => left.mod_revision.cmp(&right.mod_revision),
                sort::VALUE => left.value.cmp(&right.value),
                _ => left.key.cmp(&right.key),
            };
            if self.sort_order == sort::DESCEND { order.reverse() } else { order }
        });

        response.more |= response.kvs.len() > self.limit();
        response.kvs.truncate(self.limit());
    }

    /// Returns the maximum number of keys in the response. Zero or a negative `limit` means no limit.
    pub(crate) fn limit(&self) -> usize {
        usize::try_from(self.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX)
    }

    const fn is_in_key_order(&self) -> bool {
        self.sort_target == sort::KEY && self.sort_order != sort::DESCEND
    }
}

/// The size of a page. Every visited key counts towards it, so reading a page takes at most a few milliseconds.
pub(crate) const MAX_PAGE_BYTES: usize = 2 << 20;
/// The size of the largest range that [`Store::short_range`] reads.
const MAX_SHORT_RANGE_BYTES: usize = 4 * MAX_PAGE_BYTES;
