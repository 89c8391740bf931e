//! Serves what the page polls. The gateway selects and sums up, so that an answer stays short in a large cluster.

pub(super) mod jobs;
pub(super) mod overview;
pub(super) mod values;
pub(super) mod work;
pub(super) mod workers;
