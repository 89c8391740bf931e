//! Lists all fuzz targets and provides their shared checks. The targets cover network messages, stored
//! records, user text and certificates.

mod certificates;
mod digit_files;
mod messages;
mod peers;
mod program_files;
mod programs;
mod records;
mod screenings;
mod statements;
mod texts;

pub use certificates::framed;
use serde::{Serialize, de::DeserializeOwned};
use wire::codec::{self, DecodeError};

use crate::{FuzzResult, FuzzTarget, MemoryBound, seeds};

pub const ALL: &[FuzzTarget] = &[
    messages::FRAMES,
    messages::OPENINGS,
    messages::HELLOS,
    messages::WELCOMES,
    messages::WORKER_MESSAGES,
    messages::COORDINATOR_MESSAGES,
    messages::REQUESTS,
    messages::RESPONSES,
    messages::BLOB_REPLIES,
    messages::STANDINGS,
    messages::GROUP_RESPONSES,
    messages::WRITE_BATCHES,
    messages::PREFIX_UPDATES,
    messages::TIMELINES,
    messages::JOB_WORK,
    peers::REPORTS,
    peers::ORDERS,
    peers::GOSSIP,
    peers::ROSTERS,
    peers::KEY_RESPONSES,
    records::TASKS,
    records::OUTCOMES,
    records::BALLOTS,
    records::TREE_PATHS,
    records::LEDGER_ENTRIES,
    records::LEDGER_HEADS,
    records::KEY_CHAINS,
    certificates::TASK_CERTIFICATES,
    certificates::JOB_CERTIFICATES,
    certificates::SIGNED_LIES,
    texts::JOB_FILES,
    statements::EXPRESSIONS,
    statements::RANGE_BODIES,
    statements::DEFINITIONS,
    texts::EXPRESSION_FILES,
    texts::TOKENS,
    texts::TOKEN_CONTENTS,
    texts::NAMES,
    texts::REPORTS,
    texts::PRINTED_HEADS,
    digit_files::DIGIT_FILES,
    texts::CLAIM_MANIFESTS,
    screenings::WORKER_LISTS,
    screenings::MACHINE_REPORTS,
    programs::HOST_CALLS,
    programs::TREE_INDEXES,
    program_files::WHEELS,
    program_files::SCRIPTS,
    program_files::PACKED_PROGRAMS,
    texts::CLOSED_FORMS,
    statements::VALUE_TABLES,
    certificates::REPORT_PAGES,
];

/// Checks that the error has a message.
fn refused(error: &impl std::error::Error) -> FuzzResult {
    assert!(!error.to_string().is_empty(), "an error has an empty message");
    FuzzResult::Refused
}

/// Decodes a message whose encoding need not be canonical, and checks that the value survives another round
/// trip.
fn message<T>(label: &'static str, bytes: &[u8]) -> Result<T, DecodeError>
where
    T: DeserializeOwned + Serialize + PartialEq + std::fmt::Debug,
{
    let value: T = decode_side_by_side(label, bytes)?;
    let again = codec::encode(&value);
    let reread = codec::decode(label, &again, 2 * crate::INPUT_BYTES_MAX);
    assert_eq!(reread.as_ref(), Ok(&value), "a {label} changed in a round trip");
    Ok(value)
}

/// Decodes a value, and checks that rmp-serde's own reader accepts the same bytes and yields the same value.
fn decode_side_by_side<T>(label: &'static str, bytes: &[u8]) -> Result<T, DecodeError>
where
    T: DeserializeOwned + PartialEq + std::fmt::Debug,
{
    let decoded = codec::decode(label, bytes, bytes.len());
    let mut reference = rmp_serde::Deserializer::new(bytes);
    reference.set_max_depth(wire::limits::DECODE_DEPTH_MAX);
    let expected = T::deserialize(&mut reference).ok().filter(|_| reference.get_ref().is_empty());
    assert_eq!(decoded.as_ref().ok(), expected.as_ref(), "the readers differ on a {label}");
    decoded
}

fn classify<T, E: std::error::Error>(result: &Result<T, E>) -> FuzzResult {
    match result {
        Ok(_) => FuzzResult::Valid,
        Err(error) => refused(error),
    }
}

/// Encodes messages with their fields by position, and by name.
fn encoded_both_ways<T: Serialize>(values: &[T]) -> Vec<Vec<u8>> {
    values.iter().flat_map(|value| [codec::encode(value), codec::encode_message(value)]).collect()
}

fn encoded<T: Serialize>(values: &[T]) -> Vec<Vec<u8>> {
    values.iter().map(codec::encode).collect()
}

/// The memory for decoding a value, encoding it and decoding it again.
const ROUND_TRIP: MemoryBound = MemoryBound::MESSAGE_PACK.and(MemoryBound::MESSAGE_PACK);
