//! Lists the workers that a screening covers, with their units.

use std::collections::BTreeMap;

use glob::Pattern;
use job::screening::{ListedWorker, WorkerPresence};
use wire::{identity::NodeId, topology::CoreTopology, unit::UnitIdentity};

use crate::{client::Client, exit::CommandError};

/// Returns the workers whose names match, ordered by name.
pub(super) async fn matching(
    client: &Client,
    names: Option<&Pattern>,
) -> Result<Vec<ListedWorker>, CommandError> {
    // A worker that connects between the two requests has units in the second answer.
    let workers = client.workers().await?;
    let mut units: BTreeMap<NodeId, Vec<UnitIdentity>> = BTreeMap::new();
    let mut topologies: BTreeMap<NodeId, CoreTopology> = BTreeMap::new();
    for status in client.units(None).await? {
        if let Some((thread, first)) = status.unit.core().zip(status.first_thread) {
            topologies.entry(status.worker).or_default().insert(thread, first);
        }
        units.entry(status.worker).or_default().push(UnitIdentity { unit: status.unit, card: status.card });
    }
    let matching = workers.into_iter().filter(|worker| names.is_none_or(|names| names.matches(&worker.name)));
    let mut listed: Vec<ListedWorker> = matching
        .map(|worker| {
            let units = units.remove(&worker.worker).unwrap_or_default();
            let presence = match (worker.connected, units.is_empty()) {
                (false, _) => WorkerPresence::Disconnected,
                (true, true) => WorkerPresence::TooOld,
                (true, false) => WorkerPresence::Ready,
            };
            let topology = topologies.remove(&worker.worker).unwrap_or_default();
            ListedWorker { key: worker.worker, name: worker.name, presence, units, topology }
        })
        .collect();
    listed.sort_by(|one, other| (&one.name, one.key).cmp(&(&other.name, other.key)));
    Ok(listed)
}
