//! Fuzzes the frame reader and the decoder of each network message.

use transport::{Opening, frame::FrameBuffer};
use wire::{
    codec,
    group::{GroupResponse, LeaderStatus},
    identity::SecretKey,
    job_work::JobWork,
    limits::FRAME_BYTES_MAX,
    message::{BlobReply, CoordinatorMessage, Hello, Request, Response, Welcome, WorkerMessage},
    participant::WriteBatch,
    shards::PrefixUpdate,
    timeline::TimelineView,
};

use super::{FuzzResult, FuzzTarget, ROUND_TRIP, classify, encoded_both_ways, message, refused, seeds};

pub(super) const FRAMES: FuzzTarget =
    FuzzTarget { name: "frames", read: frames, seeds: frame_seeds, memory: ROUND_TRIP };
pub(super) const OPENINGS: FuzzTarget = FuzzTarget {
    name: "openings",
    read: |bytes| classify(&message::<Opening>("opening", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::openings()),
    memory: ROUND_TRIP,
};
pub(super) const HELLOS: FuzzTarget = FuzzTarget {
    name: "hellos",
    read: |bytes| classify(&message::<Hello>("hello", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::hellos()),
    memory: ROUND_TRIP,
};
pub(super) const WELCOMES: FuzzTarget = FuzzTarget {
    name: "welcomes",
    read: |bytes| classify(&message::<Welcome>("welcome", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::welcomes()),
    memory: ROUND_TRIP,
};
pub(super) const WORKER_MESSAGES: FuzzTarget = FuzzTarget {
    name: "worker_messages",
    read: worker_message,
    seeds: || encoded_both_ways(&seeds::messages::worker_messages()),
    memory: ROUND_TRIP,
};
pub(super) const COORDINATOR_MESSAGES: FuzzTarget = FuzzTarget {
    name: "coordinator_messages",
    read: |bytes| classify(&message::<CoordinatorMessage>("message of the coordinator", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::coordinator_messages()),
    memory: ROUND_TRIP,
};
pub(super) const REQUESTS: FuzzTarget = FuzzTarget {
    name: "requests",
    read: |bytes| classify(&message::<Request>("request", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::requests()),
    memory: ROUND_TRIP,
};
pub(super) const RESPONSES: FuzzTarget = FuzzTarget {
    name: "responses",
    read: |bytes| classify(&message::<Response>("response", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::responses()),
    memory: ROUND_TRIP,
};
pub(super) const BLOB_REPLIES: FuzzTarget = FuzzTarget {
    name: "blob_replies",
    read: |bytes| classify(&message::<BlobReply>("blob reply", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::blobs().1),
    memory: ROUND_TRIP,
};
pub(super) const STANDINGS: FuzzTarget = FuzzTarget {
    name: "standings",
    read: |bytes| classify(&message::<LeaderStatus>("standing", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::leader_statuses()),
    memory: ROUND_TRIP,
};
pub(super) const GROUP_RESPONSES: FuzzTarget = FuzzTarget {
    name: "group_responses",
    read: |bytes| classify(&message::<GroupResponse>("answer of a coordinator", bytes)),
    seeds: || encoded_both_ways(&seeds::messages::group_responses()),
    memory: ROUND_TRIP,
};
pub(super) const WRITE_BATCHES: FuzzTarget = FuzzTarget {
    name: "write_batches",
    read: |bytes| classify(&message::<WriteBatch>("batch of writes", bytes)),
    seeds: || encoded_both_ways(&[seeds::participants::batch()]),
    memory: ROUND_TRIP,
};
pub(super) const PREFIX_UPDATES: FuzzTarget = FuzzTarget {
    name: "prefix_updates",
    read: |bytes| classify(&message::<PrefixUpdate>("update", bytes)),
    seeds: || encoded_both_ways(&[seeds::participants::update()]),
    memory: ROUND_TRIP,
};
pub(super) const TIMELINES: FuzzTarget = FuzzTarget {
    name: "timelines",
    read: |bytes| classify(&message::<TimelineView>("timeline", bytes)),
    seeds: || encoded_both_ways(&[seeds::live_work::timeline()]),
    memory: ROUND_TRIP,
};
pub(super) const JOB_WORK: FuzzTarget = FuzzTarget {
    name: "job_work",
    read: |bytes| classify(&message::<JobWork>("work of a job", bytes)),
    seeds: || encoded_both_ways(&[seeds::live_work::job_work()]),
    memory: ROUND_TRIP,
};

/// Feeds a stream of frames to the reader in chunks of varying size.
fn frames(bytes: &[u8]) -> FuzzResult {
    let mut buffer = FrameBuffer::new();
    let mut rest = bytes;
    let mut chunk_bytes = 1;
    let mut decoded = 0;
    while !rest.is_empty() {
        let chunk = &rest[..rest.len().min(chunk_bytes)];
        let count = buffer.push(chunk);
        assert!(count > 0, "a drained buffer has no free space");
        rest = &rest[count..];
        chunk_bytes = chunk_bytes * 3 % 5003;
        loop {
            match buffer.next_frame::<WorkerMessage>() {
                Ok(None) => break,
                Ok(Some(_)) => decoded += 1,
                Err(error) => {
                    assert!(error.is_bad_input(), "{error}: an undecodable frame must count as bad input");
                    return refused(&error);
                }
            }
        }
        assert!(
            buffer.capacity_bytes() <= 2 * FRAME_BYTES_MAX,
            "the buffer holds {}",
            buffer.capacity_bytes()
        );
    }
    match buffer.truncation() {
        Some(error) => refused(&error),
        None if decoded == 0 => FuzzResult::Refused,
        None => FuzzResult::Valid,
    }
}

fn frame_seeds() -> Vec<Vec<u8>> {
    let with_length = |bytes: Vec<u8>| {
        let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        [length.to_be_bytes().to_vec(), bytes].concat()
    };
    let frames: Vec<Vec<u8>> =
        seeds::messages::worker_messages().iter().map(codec::encode).map(with_length).collect();
    let together = frames.concat();
    frames.into_iter().chain([together]).collect()
}

/// Decodes a worker's message. If it is a bundle that opens, checks that every ballot has a valid signature.
fn worker_message(bytes: &[u8]) -> FuzzResult {
    let result = message::<WorkerMessage>("message of a worker", bytes);
    if let Ok(WorkerMessage::Cast(bundle)) = &result {
        let worker = SecretKey::from_seed(&[1; 32]).node_id();
        if let Ok(ballots) = bundle.clone().open(worker) {
            assert!(ballots.iter().all(|ballots| ballots.ballot.signed().is_authentic()));
        }
    }
    classify(&result)
}
