//! Reads and writes lists of addresses, as they stand in tokens, welcomes, leader statuses and state files.
//!
//! A list is a text of entries that are separated by commas. An entry `HOST:PORT` is where a node listens on UDP. An entry
//! `tcp://HOST:PORT/` belongs to the entry before it, and is where the same node also takes connections over TCP. An
//! *address* is the first kind of entry together with its TCP entry, and is what [`connect()`](crate::connect()) takes.
//!
//! The closing slash makes a TCP entry an invalid address for a node that does not know TCP, which then skips it without
//! a name look-up.

use std::net::SocketAddr;

const PLACEHOLDER_PREFIX: &str = "unknown-";
/// No name in this domain resolves (RFC 6761).
const PLACEHOLDER_SUFFIX: &str = ".invalid:1";
const TCP_PREFIX: &str = "tcp://";
const TCP_SUFFIX: &str = "/";

/// Splits a list into its addresses, each with its TCP entry if it has one.
pub fn addresses(list: &str) -> impl Iterator<Item = &str> {
    let mut rest = list;
    std::iter::from_fn(move || {
        rest = rest.trim_start_matches(|character: char| character == ',' || character.is_whitespace());
        let mut commas = rest.match_indices(',').map(|(comma, _)| comma);
        let end = commas.find(|comma| !rest[comma + 1..].trim_start().starts_with(TCP_PREFIX));
        let (address, after) = rest.split_at(end.unwrap_or(rest.len()));
        rest = after;
        (!address.is_empty()).then(|| address.trim_end())
    })
}

/// Returns whether the list names more than one node.
#[must_use]
pub fn names_several(list: &str) -> bool {
    addresses(list).nth(1).is_some()
}

/// Returns the `HOST:PORT` at which the node of `address` listens on UDP.
#[must_use]
pub fn udp_of(address: &str) -> &str {
    entries(address).next().unwrap_or_default()
}

/// Returns the `HOST:PORT` at which the node of `address` also takes connections over TCP.
#[must_use]
pub fn tcp_of(address: &str) -> Option<&str> {
    let entry = entries(address).nth(1)?.strip_prefix(TCP_PREFIX)?;
    Some(entry.strip_suffix(TCP_SUFFIX).unwrap_or(entry))
}

/// Returns the host of `HOST:PORT`. An IPv6 address keeps its brackets.
#[must_use]
pub fn host_of(place: &str) -> &str {
    place.rsplit_once(':').map_or(place, |(host, _)| host)
}

/// Returns the address of a node that listens at `udp`, and at `tcp` if that is given.
#[must_use]
pub fn with_tcp(udp: &str, tcp: Option<&str>) -> String {
    tcp.map_or_else(|| udp.to_owned(), |tcp| format!("{udp},{TCP_PREFIX}{tcp}{TCP_SUFFIX}"))
}

/// Returns the list without its TCP entries, as messages show it.
#[must_use]
pub fn without_tcp(list: &str) -> String {
    addresses(list).map(udp_of).collect::<Vec<_>>().join(",")
}

/// Splits a list into single entries. Welcomes and leader statuses hold a list in this form, because a node that does not
/// know TCP takes each of their elements for one `HOST:PORT`. Joining the entries with commas gives the list again.
pub fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}

/// Returns the leading addresses of `list` that fit in `bytes_max`. An address is never parted from its TCP entry, so the
/// result is `None` if the first address does not fit.
#[must_use]
pub fn shortened(list: &str, bytes_max: usize) -> Option<String> {
    let mut kept = String::new();
    for address in addresses(list) {
        let separator = if kept.is_empty() { "" } else { "," };
        if kept.len() + separator.len() + address.len() > bytes_max {
            break;
        }
        kept.push_str(separator);
        kept.push_str(address);
    }
    (!kept.is_empty()).then_some(kept)
}

/// Returns whether `HOST:PORT` has a wildcard such as `0.0.0.0`, which another machine cannot call.
#[must_use]
pub fn is_unspecified(place: &str) -> bool {
    place.parse::<SocketAddr>().is_ok_and(|place| place.ip().is_unspecified())
}

/// Returns whether `HOST:PORT` names the machine that uses it.
#[must_use]
pub fn is_loopback(place: &str) -> bool {
    host_of(place) == "localhost"
        || place.parse::<SocketAddr>().is_ok_and(|place| place.ip().to_canonical().is_loopback())
}

/// Returns whether `HOST:PORT` has a host name, other than `localhost`, in place of an IP address.
#[must_use]
pub fn is_name(place: &str) -> bool {
    place.parse::<SocketAddr>().is_err() && !is_loopback(place)
}

/// Returns the `HOST:PORT` under which an absent member is listed after another one was given its address.
#[must_use]
pub fn placeholder(member: u64) -> String {
    let key = format!("{member:x}");
    format!("{PLACEHOLDER_PREFIX}{key:.8}{PLACEHOLDER_SUFFIX}")
}

/// Returns whether `place` comes from [`placeholder`].
#[must_use]
pub fn is_placeholder(place: &str) -> bool {
    place.starts_with(PLACEHOLDER_PREFIX) && place.ends_with(PLACEHOLDER_SUFFIX)
}
