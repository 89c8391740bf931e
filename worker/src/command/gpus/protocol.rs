//! Defines the messages between a worker and the process of one of its cards. Both run one executable, so the messages
//! have no version.
//!
//! A message belongs to a *channel*, which is a thread of the card's process. It answers its requests in order, each with
//! one reply. A failure has no reply, and ends the process.

use std::{
    io::{self, Read, Write},
    num::NonZeroUsize,
    ops::Range,
    time::Duration,
};

use arithmetic::{
    card::{CardOperation, CardRoom},
    residues::{HypergeometricSeries, RangeResidues},
};
use evaluator::scan::ScanProgress;
use gpu::{
    GpuChoice, KernelFamily, Variant,
    screening::{CardScreeningOptions, CardTestPlan},
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_bytes::ByteBuf;
use wire::codec;

use super::{
    failure::CardFailure,
    listing::{AdapterListing, ListedAdapter},
};
use crate::rates::kernels::KernelRate;

/// The main thread, which opens the card and runs the known-answer tests.
pub(super) const MAIN_CHANNEL: usize = 0;
/// The most requests of a channel that await their replies.
pub(super) const UNANSWERED_MAX: usize = 4;
/// The card's process sends a notice at least this often.
pub(super) const PULSE_INTERVAL: Duration = Duration::from_secs(1);
/// No buffer of a card is larger.
const PART_BYTES_MAX: usize = 1 << 31;

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum CardRequest {
    List(Vec<GpuChoice>),
    /// Precedes all requests below.
    Select(Box<CardSelection>),
    RankVariants,
    Admit(KernelFamily, Variant),
    /// The drill `gpu-lost`.
    Destroy(Variant),
    Compute {
        variant: Variant,
        task: ByteBuf,
        resumed: ScanProgress,
    },
    SumSeries {
        variant: Variant,
        series: HypergeometricSeries,
        terms: Range<u64>,
        moduli: Vec<u64>,
    },
    /// Replaces the channel's memory for long integers.
    Reserve {
        variant: Variant,
        product_words: u64,
        /// What the machine can spare, if the card shares its memory.
        bytes_max: Option<u64>,
    },
    /// The words of each write are attached.
    Operate {
        operations: Vec<CardOperation>,
        reads: Vec<Range<u32>>,
    },
    OpenTester(CardScreeningOptions),
    TestRound {
        test: usize,
        seed: u32,
        number: u64,
    },
    MeasurePeak(Variant),
    MeasureKernel {
        variant: Variant,
        kernel: usize,
        after: u64,
    },
    /// Cancels the channel's requests. It is not queued, and has no reply of its own.
    Cancel,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct CardSelection {
    pub(super) adapter: ListedAdapter,
    /// The threads for the points of a range that the card leaves to the CPU. `None` stands for all cores.
    pub(super) threads: Option<NonZeroUsize>,
    /// The drill `gpu-bit-flip`.
    pub(super) flips_bits: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum CardReply {
    Done,
    /// No kernel does this work, or it was cancelled.
    Declined,
    /// The task is declined, since the CPU of the card's process differs from the reference evaluator here.
    Differs(Box<job::comparison::ComparedPlace>),
    Listing(AdapterListing),
    /// The fastest first.
    Variants(Vec<Variant>),
    Computed {
        outcome: ByteBuf,
        card_work: u64,
        host_work: u64,
    },
    Residues(Vec<RangeResidues>),
    Room {
        room: CardRoom,
        allocated_bytes: u64,
    },
    /// The time that the operations took. The words of each read are attached.
    Operated(Duration),
    Tests(CardTestPlan),
    Words(Vec<u64>),
    Peak(f64),
    Rates(Vec<KernelRate>),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum CardNotice {
    Reply(CardReply),
    /// A scan could resume from here.
    Resumable(ScanProgress),
    /// A compilation begins, or has succeeded.
    Compiling(bool),
    /// Each busy channel, with the finished thousandths of its request.
    Pulse(Vec<(usize, u16)>),
    Failed(CardFailure),
}

#[derive(Debug)]
pub(super) struct CardMessage<T> {
    pub(super) channel: usize,
    pub(super) body: T,
    /// The words of long integers, which are copied as they are.
    pub(super) attached: Vec<Vec<u32>>,
}

pub(super) fn write_message(
    mut socket: impl Write,
    channel: usize,
    body: &impl Serialize,
    attached: &[&[u32]],
) -> io::Result<()> {
    let lengths: Vec<usize> = attached.iter().map(|words| words.len()).collect();
    let head = codec::encode(&(channel, body, lengths));
    socket.write_all(&[&head.len().to_ne_bytes()[..], &head].concat())?;
    attached.iter().try_for_each(|words| socket.write_all(bytemuck::cast_slice(words)))
}

pub(super) fn read_message<T: DeserializeOwned>(socket: &mut impl Read) -> io::Result<CardMessage<T>> {
    let mut length = [0; size_of::<usize>()];
    socket.read_exact(&mut length)?;
    let head: Vec<u8> = read_part(socket, usize::from_ne_bytes(length))?;
    let (channel, body, lengths): (usize, T, Vec<usize>) = codec::decode("message", &head, head.len())
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
    let attached = lengths.into_iter().map(|length| read_part(socket, length)).collect::<io::Result<_>>()?;
    Ok(CardMessage { channel, body, attached })
}

fn read_part<T: bytemuck::Pod>(socket: &mut impl Read, length: usize) -> io::Result<Vec<T>> {
    if length > PART_BYTES_MAX / size_of::<T>() {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "a message is too long"));
    }
    let mut part = bytemuck::try_zeroed_vec(length).map_err(|()| io::ErrorKind::OutOfMemory)?;
    socket.read_exact(bytemuck::cast_slice_mut(&mut part))?;
    Ok(part)
}
