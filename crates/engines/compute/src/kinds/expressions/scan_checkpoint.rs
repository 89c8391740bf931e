//! Saves and loads the progress of a scan task.
//!
//! A checkpoint covers the task's first positions, and replaces the one before it. Its words are the number of points
//! of the last block, the length of the encoded blocks, and their bytes.

use std::time::Instant;

use arithmetic::checkpoint::{CheckpointFault, CheckpointStage, Checkpoints, RawCheckpoint};
use evaluator::scan::ScanProgress;
use job::{
    expressions::{ScanTask, ScannedBlocks},
    task::Task,
};
use wire::{codec, domain::Engine};

const WORD_BYTES: usize = size_of::<u64>();
/// The two leading words, and the padding of the last.
const HEADER_BYTES_MAX: u64 = 3 * WORD_BYTES as u64;

pub(super) struct ScanCheckpoints<'c> {
    task: &'c ScanTask,
    stage: CheckpointStage<'c>,
    bytes_max: u64,
    saved_at: Instant,
}

impl<'c> ScanCheckpoints<'c> {
    /// The checkpoints belong to `engine`, because a ballot names one engine for the whole task.
    pub(super) fn new(checkpoints: &'c Checkpoints, task: &'c ScanTask, engine: Engine) -> Self {
        let whole = Task::from(task.clone());
        let release = env!("CARGO_PKG_VERSION");
        let stage = checkpoints.stage("scan", format_args!("{} on the {engine} by {release}", whole.id()));
        let bytes_max = whole.outcome_bytes_max().saturating_add(HEADER_BYTES_MAX);
        Self { task, stage, bytes_max, saved_at: Instant::now() }
    }

    /// Returns the furthest sound checkpoint of an earlier run, or else the start of the task.
    pub(super) fn load(&self) -> ScanProgress {
        // A rejected checkpoint is removed, so this loop ends.
        while let Some(positions) = self.stage.latest_iteration() {
            let decode = |raw: RawCheckpoint, _seed: &[u8]| self.decode(&raw, positions.into());
            if let Some(progress) = self.stage.load(0..positions, self.bytes_max, decode) {
                return progress;
            }
        }
        ScanProgress::default()
    }

    fn decode(&self, raw: &RawCheckpoint, positions: u128) -> Result<ScanProgress, CheckpointFault> {
        let [block_points, length, words @ ..] = &raw.words[..] else {
            return Err(CheckpointFault::Malformed);
        };
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        let bytes = usize::try_from(*length).ok().and_then(|length| bytes.get(..length));
        let bytes = bytes.ok_or(CheckpointFault::Malformed)?;
        let ScannedBlocks(blocks) =
            codec::decode("checkpoint", bytes, bytes.len()).map_err(|_| CheckpointFault::Malformed)?;
        let ScanTask { first, last, .. } = *self.task;
        let begun = self.task.blocks().filter(|block| block.start() - first < positions).count();
        let is_in_task = positions.saturating_sub(1) <= last.saturating_sub(first);
        if !is_in_task || blocks.len() != begun {
            return Err(CheckpointFault::Malformed);
        }
        Ok(ScanProgress { blocks, positions, block_points: *block_points })
    }

    /// Saves `progress` if the interval has passed since the last checkpoint.
    pub(super) fn save_if_due(&mut self, progress: &ScanProgress) {
        if !self.stage.is_due(self.saved_at.elapsed()) {
            return;
        }
        let Ok(positions) = u64::try_from(progress.positions) else { return };
        let mut bytes = codec::encode(&ScannedBlocks(progress.blocks.clone()));
        let mut words = vec![progress.block_points, bytes.len() as u64];
        bytes.resize(bytes.len().next_multiple_of(WORD_BYTES), 0);
        words.extend(bytes.as_chunks().0.iter().map(|word| u64::from_le_bytes(*word)));
        self.stage.save(0..positions, &RawCheckpoint { words, numbers: Vec::new() });
        self.saved_at = Instant::now();
    }

    pub(super) fn discard(&self) {
        self.stage.discard();
    }
}
