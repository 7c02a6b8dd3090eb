//! Reads a range of keys, now or at an earlier revision.
//!
//! While a node reads, it does not vote. So it reads a long range in pages, and the caller joins them.

use alloc::vec::Vec;
use core::iter::successors;

use prost::bytes::Bytes;

use crate::{
    Error, Store,
    api::{KeyValue, RangeRequest, RangeResponse, contains, sort},
    history::{OVERHEAD, Version, size},
};

impl Store {
    /// Reads a whole range.
    ///
    /// # Errors
    ///
    /// If the store does not have the revision.
    pub fn range(&self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        let mut response = self.scan(request, usize::MAX)?;
        request.finish(&mut response);
        Ok(response)
    }

    /// Reads the first page of a range. If it is the only one, it is the finished response.
    pub(crate) fn page(&self, request: &RangeRequest) -> Result<RangeResponse, Error> {
        let mut page = self.scan(request, PAGE)?;
        if page.next.is_empty() {
            request.finish(&mut page);
        }
        Ok(page)
    }

    fn scan(&self, request: &RangeRequest, budget: usize) -> Result<RangeResponse, Error> {
        let (revision, history) = (self.check_revision(request.revision)?, &self.history);
        let (start, end) = (&request.key, &request.range_end);
        let mut response = if revision == self.revision {
            request.collect(history.range(start, end).map(|version| (&version.key, Some(version))), budget)
        } else {
            request.collect(self.earlier(request, revision), budget)
        };
        response.header = self.header();
        Ok(response)
    }

    /// About the bytes that a node visits to read a range.
    pub(crate) fn bytes_of(&self, request: &RangeRequest) -> Result<usize, Error> {
        let bytes = |version: Option<&Version>| version.filter(|_| !request.count_only).map_or(OVERHEAD, |it| size(it));
        Ok(match self.check_revision(request.revision)? {
            now if now == self.revision => {
                self.history.range(&request.key, &request.range_end).map(Some).map(bytes).sum()
            }
            revision => self.earlier(request, revision).map(|(_, version)| bytes(version)).sum(),
        })
    }

    /// The keys of a range that have any version, each with the one that it had at `revision`.
    fn earlier<'a>(
        &'a self,
        request: &'a RangeRequest,
        revision: i64,
    ) -> impl Iterator<Item = (&'a Bytes, Option<&'a Version>)> {
        let (history, start, end) = (&self.history, &request.key, &request.range_end);
        let after = |key: &&Bytes| history.first_key(&[key, &[0][..]].concat().into());
        let keys = successors(history.first_key(start), after).take_while(|key| contains(start, end, key));
        keys.map(move |key| (key, history.at(key, revision)))
    }
}

impl RangeRequest {
    /// The request for the page after `sofar`, which has all earlier pages. `None` if there is no further page. The request
    /// must go to the same node.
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

    /// Makes a page from the keys of the range, each with its version at the revision of the request.
    fn collect<'a>(
        &self,
        keys: impl Iterator<Item = (&'a Bytes, Option<&'a Version>)>,
        mut budget: usize,
    ) -> RangeResponse {
        let mut page = RangeResponse { kvs: Vec::new(), ..RangeResponse::default() };
        let has_values = !self.keys_only || self.sort_target == sort::VALUE;
        for (key, version) in keys {
            if budget == 0 {
                page.next = key.clone();
                break;
            }
            budget = budget.saturating_sub(OVERHEAD);
            let Some(version) = version else { continue };
            page.count += 1; // before the filters and the limit, as in etcd
            let is_enough = self.is_in_key_order() && self.limit() < page.kvs.len();
            if !self.count_only && !is_enough && self.accepts(version) {
                let value = if has_values { version.value.clone() } else { Bytes::new() };
                budget = budget.saturating_sub(key.len() + value.len());
                page.kvs.push(KeyValue { key: key.clone(), value, ..**version });
            }
        }
        if self.limit() < page.kvs.len() {
            self.sort(&mut page);
        }
        page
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

    fn limit(&self) -> usize {
        usize::try_from(self.limit).ok().filter(|limit| 0 < *limit).unwrap_or(usize::MAX)
    }

    const fn is_in_key_order(&self) -> bool {
        self.sort_target == sort::KEY && self.sort_order != sort::DESCEND
    }
}

/// The size of a page in bytes. Each key that is visited counts, so a page takes a few milliseconds at most.
const PAGE: usize = 2 << 20;
