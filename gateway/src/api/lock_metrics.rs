//! Renders the locks as Prometheus metrics.

use std::time::Duration;

use wire::locks::{LockPlace, PlaceState};

use super::metrics::write_metric;

/// Clients choose the names of locks freely, so no metric has them as labels.
pub(super) fn text(places: &[LockPlace]) -> String {
    let waiters = || places.iter().filter(|place| place.state == PlaceState::Waits);
    let waiting = waiters().count();
    let longest = Duration::from_millis(waiters().filter_map(|place| place.age_ms).max().unwrap_or(0));
    let mut text = String::new();
    for (name, help, value) in [
        ("locks_held", "The locks that have a holder.", (places.len() - waiting) as u64),
        ("lock_waiters", "The participants that wait for a lock.", waiting as u64),
        ("lock_longest_wait_seconds", "How long the earliest of those has waited.", longest.as_secs()),
    ] {
        write_metric(&mut text, name, "gauge", help, &[(String::new(), value)]);
    }
    text
}
