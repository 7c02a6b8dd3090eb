//! The host name under which this program has found an IP address.
//!
//! Clients and tools keep the `SocketAddr` that they have got from `Address::resolve`. But a certificate must contain
//! the name that the user has given, and a node can move together with its name. So that method notes the name here.

use std::{collections::BTreeMap, net::SocketAddr, sync::Mutex};

/// Notes that `HOST:PORT` has these addresses.
pub(super) fn note(text: &str, addresses: &[SocketAddr]) {
    let names = addresses.iter().map(|address| (*address, text.to_owned()));
    NAMES.lock().expect("the lock is never poisoned").extend(names);
}

/// The `HOST:PORT` that was last noted for `address`, or else the address itself.
pub(super) fn name_of(address: SocketAddr) -> String {
    let noted = NAMES.lock().expect("the lock is never poisoned").get(&address).cloned();
    noted.unwrap_or_else(|| address.to_string())
}

/// The host in the [name](name_of) of `address`.
pub(crate) fn host_at(address: SocketAddr) -> String {
    host(&name_of(address))
}

/// The host in `HOST:PORT`, as a certificate contains it.
pub(crate) fn host(text: &str) -> String {
    match text.parse::<SocketAddr>() {
        Ok(address) => address.ip().to_string(),
        Err(_) => text.rsplit_once(':').map_or(text, |(host, _)| host).to_owned(),
    }
}

static NAMES: Mutex<BTreeMap<SocketAddr, String>> = Mutex::new(BTreeMap::new());
