//! Remembers the host name that each IP address was resolved from.
//!
//! Clients and tools keep only the `SocketAddr` that `Address::resolve` returns. They still need the name that the user
//! gave, because the node's certificate must contain it and because the node may move to a new address under the same
//! name. `Address::resolve` therefore records each name in this global table.

use std::{collections::BTreeMap, net::SocketAddr, sync::Mutex};

/// Records that `name`, which has the form `HOST:PORT`, resolves to `addresses`.
pub(super) fn remember(name: &str, addresses: &[SocketAddr]) {
    let entries = addresses.iter().map(|address| (*address, name.to_owned()));
    NAMES_BY_ADDRESS.lock().expect("the lock is never poisoned").extend(entries);
}

/// Returns the `HOST:PORT` that was last recorded for `address`, or the address itself if there is none.
pub(super) fn remembered_name(address: SocketAddr) -> String {
    let name = NAMES_BY_ADDRESS.lock().expect("the lock is never poisoned").get(&address).cloned();
    name.unwrap_or_else(|| address.to_string())
}

/// Returns the host part of the [name recorded](remembered_name) for `address`.
pub(crate) fn remembered_host(address: SocketAddr) -> String {
    host_part(&remembered_name(address))
}

/// Returns the host part of `HOST:PORT`, in the form that appears in a certificate.
pub(crate) fn host_part(text: &str) -> String {
    match text.parse::<SocketAddr>() {
        Ok(address) => address.ip().to_string(),
        Err(_) => text.rsplit_once(':').map_or(text, |(host, _)| host).to_owned(),
    }
}

static NAMES_BY_ADDRESS: Mutex<BTreeMap<SocketAddr, String>> = Mutex::new(BTreeMap::new());
