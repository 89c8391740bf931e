//! Bounds the maps that hold the recent past of each worker.

use std::collections::BTreeMap;

use wire::{identity::NodeId, limits::REMEMBERED_WORKERS_MAX};

/// If the map is full, evicts the sixteenth of its workers that was updated least recently.
pub(super) fn make_room<T>(map: &mut BTreeMap<NodeId, T>, updated_ms: impl Fn(&T) -> u64) {
    if map.len() < REMEMBERED_WORKERS_MAX {
        return;
    }
    let mut ages: Vec<(u64, NodeId)> = map.iter().map(|(worker, past)| (updated_ms(past), *worker)).collect();
    ages.sort_unstable();
    for (_, worker) in &ages[..REMEMBERED_WORKERS_MAX / 16] {
        map.remove(worker);
    }
}
