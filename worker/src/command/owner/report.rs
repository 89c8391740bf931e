//! Defines the details with which a worker answers a question, and keeps the last ones in the file `status`.
//!
//! The worker overwrites the file in place, which works on most full disks, and on Windows while a command reads it. The
//! first line is the digest of the second, so that a reader can tell a write that is under way.

use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
};

use serde::{Deserialize, Serialize};
use system::files;
use worker::activity::Activity;

use super::contribution::Contribution;

const REPORT_FILE: &str = "status";
const FORMAT: u32 = 1;
/// The space that a worker takes for the file at its start.
const RESERVED_BYTES: usize = 16 * 1024;
const READ_BYTES_MAX: u64 = 256 * 1024;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "each is a field of `--json`")]
pub(super) struct WorkerReport {
    pub(super) name: String,
    pub(super) process: u32,
    pub(super) threads: usize,
    /// Whether the worker still opens its cards and its state.
    pub(super) is_starting: bool,
    pub(super) is_paused_by_battery: bool,
    pub(super) has_low_priority: bool,
    /// Whether the system has granted the request to stay awake.
    pub(super) keeps_machine_awake: bool,
    #[serde(flatten)]
    pub(super) activity: Activity,
    pub(super) cards: Vec<CardReport>,
    pub(super) contribution: Contribution,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct CardReport {
    /// Such as `gpu0`.
    pub(super) card: String,
    pub(super) model: String,
    pub(super) state: CardState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum CardState {
    Open,
    Closed,
    OutOfService,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct StoredReport {
    format: u32,
    /// The number of the question that this answers.
    pub(super) question: u64,
    pub(super) report: WorkerReport,
}

fn overwrite(state_dir: &Path, bytes: &[u8]) -> io::Result<()> {
    let file = files::open_or_create_private(&state_dir.join(REPORT_FILE))?;
    files::write_all_at(&file, bytes, 0)
}

/// Erases the last report, and takes the space for later ones.
pub(super) fn reserve(state_dir: &Path) -> io::Result<()> {
    overwrite(state_dir, &vec![b'\n'; RESERVED_BYTES])
}

pub(super) fn write(state_dir: &Path, question: u64, report: WorkerReport) -> io::Result<()> {
    let line = serde_json::to_string(&StoredReport { format: FORMAT, question, report })?;
    overwrite(state_dir, format!("{}\n{line}\n", blake3::hash(line.as_bytes())).as_bytes())
}

/// Returns `None` unless the file holds a whole report of this version.
pub(super) fn read(state_dir: &Path) -> Option<StoredReport> {
    let file = files::open_plain_file(&state_dir.join(REPORT_FILE), File::options().read(true)).ok()?;
    let mut bytes = Vec::new();
    file.take(READ_BYTES_MAX).read_to_end(&mut bytes).ok()?;
    let mut lines = bytes.split(|byte| *byte == b'\n');
    let digest = lines.next()?;
    let line = lines.next().filter(|line| blake3::hash(line).to_hex().as_bytes() == digest)?;
    serde_json::from_slice(line).ok().filter(|stored: &StoredReport| stored.format == FORMAT)
}
