//! Words the load of a worker and the rate of a job, for `workers`, `status` and `top`.

use cli::byte_size::ByteSize;
use wire::{
    load::{WorkRate, percent},
    status::WorkerStatus,
};

/// Stands for a figure that the worker has not reported.
const UNKNOWN: &str = "-";

/// Such as `97% of 8`.
#[must_use]
pub fn cores_text(worker: &WorkerStatus) -> String {
    let load = worker.load.as_ref();
    let text = load.and_then(|load| Some(format!("{} of {}", percent(load.busy_permille?), load.cores)));
    text.unwrap_or_else(|| UNKNOWN.to_owned())
}

#[must_use]
pub fn memory_text(worker: &WorkerStatus) -> String {
    let bytes = worker.load.as_ref().and_then(|load| load.resident_bytes);
    bytes.map_or_else(|| UNKNOWN.to_owned(), |bytes| ByteSize(bytes).to_string())
}

/// Empty if nothing advances.
#[must_use]
pub fn rates_text(rates: &[WorkRate]) -> String {
    // The units come from the coordinator.
    rates.iter().map(WorkRate::to_string).collect::<Vec<_>>().join(", ").replace(char::is_control, "")
}

/// Returns a line for each card.
pub fn card_lines(worker: &WorkerStatus) -> impl Iterator<Item = String> {
    worker.load.iter().flat_map(|load| &load.cards).map(|card| card.to_string().replace(char::is_control, ""))
}
