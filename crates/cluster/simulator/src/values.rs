//! Derives simulated ids, correct digests and wrong digests directly from numbers, in place of real
//! computation.
//!
//! No cryptographic hash is used. A simulated task costs a few multiplications, so nearly all the time is
//! spent in the vote.

use wire::{
    digest::Digest,
    identity::NodeId,
    ids::{JobId, TaskId},
};

#[must_use]
pub fn job_id(number: u32) -> JobId {
    let mut bytes = [0; 16];
    bytes[..4].copy_from_slice(&number.to_be_bytes());
    JobId(bytes)
}

/// The inverse of [`job_id`].
#[must_use]
pub fn job_number(job: JobId) -> u32 {
    let [a, b, c, d, ..] = job.0;
    u32::from_be_bytes([a, b, c, d])
}

/// `inputs` has the accepted digest of each task that this one reads, or `None` where there is none.
#[must_use]
pub fn task_id(job: JobId, index: u64, inputs: impl Iterator<Item = Option<Digest>>) -> TaskId {
    let alone = Digest(spread((u64::from(job_number(job)) << 32) | index, 0));
    TaskId(inputs.fold(alone, |id, input| Digest(spread(first_lane(id), input.map_or(0, first_lane)))))
}

/// The correct digest of a task.
#[must_use]
pub fn truth(task: TaskId) -> Digest {
    Digest(spread(first_lane(task.0), 1))
}

/// A wrong digest, which differs for each `liar`.
#[must_use]
pub fn lie(task: TaskId, liar: u32) -> Digest {
    Digest(spread(first_lane(task.0), 2 + u64::from(liar)))
}

/// Workers are numbered from 0, whereas [`worker_name`] counts from 1.
#[must_use]
pub fn node_id(worker: u32) -> NodeId {
    let mut bytes = [0; 32];
    bytes[..4].copy_from_slice(&worker.to_be_bytes());
    NodeId(bytes)
}

/// The inverse of [`node_id`].
#[must_use]
pub fn worker_number(id: &NodeId) -> u32 {
    let [a, b, c, d, ..] = id.0;
    u32::from_be_bytes([a, b, c, d])
}

/// The display name of a worker, counting from 1.
#[must_use]
pub fn worker_name(worker: u32) -> String {
    format!("node {}", u64::from(worker) + 1)
}

fn first_lane(digest: Digest) -> u64 {
    let mut lane = [0; 8];
    lane.copy_from_slice(&digest.0[..8]);
    u64::from_le_bytes(lane)
}

/// Expands a number to four outputs of `SplitMix64` (Steele, Lea and Flood, 2014). Each 64-bit lane is a
/// bijection of the number.
pub(crate) fn spread(number: u64, kind: u64) -> [u8; 32] {
    let mut bytes = [0; 32];
    let mut state = number ^ kind.wrapping_mul(0xd1b5_4a32_d192_ed03);
    for lane in bytes.as_chunks_mut::<8>().0 {
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = state;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        lane.copy_from_slice(&(mixed ^ (mixed >> 31)).to_le_bytes());
    }
    bytes
}
