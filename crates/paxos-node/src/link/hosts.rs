//! The host name under which this program has found an IP address.
//!
//! A certificate must contain the name that the user has given. But clients connect to a `SocketAddr`, which they have got
//! from `Address::resolve` before. So that method notes the name here.

use std::{collections::BTreeMap, net::SocketAddr, sync::Mutex};

/// Notes that `HOST:PORT` has these addresses.
pub(super) fn note(text: &str, addresses: &[SocketAddr]) {
    let hosts = addresses.iter().map(|address| (*address, host(text)));
    HOSTS.lock().expect("the lock is never poisoned").extend(hosts);
}

/// The host that was last noted for `address`, or else its IP address.
pub(crate) fn host_at(address: SocketAddr) -> String {
    let noted = HOSTS.lock().expect("the lock is never poisoned").get(&address).cloned();
    noted.unwrap_or_else(|| address.ip().to_string())
}

/// The host in `HOST:PORT`, as a certificate contains it.
pub(crate) fn host(text: &str) -> String {
    match text.parse::<SocketAddr>() {
        Ok(address) => address.ip().to_string(),
        Err(_) => text.rsplit_once(':').map_or(text, |(host, _)| host).to_owned(),
    }
}

static HOSTS: Mutex<BTreeMap<SocketAddr, String>> = Mutex::new(BTreeMap::new());
