//! Remembers, for the whole process, which nodes were last reached over TCP, and tells the user once.

use std::{
    collections::BTreeSet,
    sync::{Mutex, MutexGuard, PoisonError},
};

use tracing::warn;

/// The maximum number of addresses that are remembered. Forgetting one only costs the wait for UDP.
const REMEMBERED_MAX: usize = 256;

static FALLBACKS: Mutex<Fallbacks> =
    Mutex::new(Fallbacks { addresses: BTreeSet::new(), routes: BTreeSet::new() });

struct Fallbacks {
    addresses: BTreeSet<String>,
    /// The proxies that the user has been told of. `None` is the direct route.
    routes: BTreeSet<Option<String>>,
}

fn fallbacks() -> MutexGuard<'static, Fallbacks> {
    FALLBACKS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Returns whether the last connection to the node at the UDP address `udp` ran over TCP.
pub(crate) fn needed_tcp(udp: &str) -> bool {
    fallbacks().addresses.contains(udp)
}

/// Returns the words with which a message names the proxy, if there is one.
pub(crate) fn route(proxy: Option<&str>) -> String {
    proxy.map_or_default(|proxy| format!(" through the proxy at {proxy}"))
}

pub(crate) fn record_udp(udp: &str) {
    fallbacks().addresses.remove(udp);
}

pub(crate) fn record_tcp(udp: &str, tcp: &str, proxy: Option<&str>) {
    let mut fallbacks = fallbacks();
    if fallbacks.addresses.len() >= REMEMBERED_MAX {
        fallbacks.addresses.pop_first();
    }
    fallbacks.addresses.insert(udp.to_owned());
    let is_new_route = fallbacks.routes.insert(proxy.map(str::to_owned));
    drop(fallbacks);
    if is_new_route {
        warn!("UDP does not reach {udp}; using TCP to {tcp}{}", route(proxy));
    }
}
