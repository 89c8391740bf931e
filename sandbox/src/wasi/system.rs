//! Holds everything that a program can see or change through host calls, apart from its own memory.

use std::{io::BufReader, sync::Arc};

use blake3::OutputReader;
use job::programs::{Bounds, Run, RunInput, RunSetup, RunTraces};
use wire::limits::PROGRAM_PREPARE_SCRATCH_MIB;

use super::{
    budget::HostBudget,
    descriptors::{Descriptor, DescriptorTable, OpenObject},
    devices::RULES_WITH_DEVICES,
    file_system::{FileSystem, GivenFile},
    streams::StandardStreams,
};
use crate::data_files::{DATA_FOLDER, MappedFiles};
use crate::failure::SandboxFailure;
use crate::inodes::{InodeId, START_TIME_NS};

/// Random bytes are generated in blocks, so that a call for a few of them is cheap.
const RANDOM_BLOCK_BYTES: usize = 256;

/// Which function of the program is called.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallPurpose {
    Run,
    /// No limit of the job may shape the state that `prepare` leaves. So its output is dropped, and its room for
    /// files is fixed.
    Prepare,
}

pub(super) struct GuestSystem {
    purpose: CallPurpose,
    /// Each ends with a zero byte.
    pub(super) arguments: Vec<Vec<u8>>,
    /// Each ends with a zero byte.
    pub(super) environment: Vec<Vec<u8>>,
    pub(super) streams: StandardStreams,
    pub(super) random: BufReader<OutputReader>,
    pub(super) has_drawn_random: bool,
    pub(super) now_ns: u64,
    pub(super) files: FileSystem,
    pub(super) has_devices: bool,
    pub(super) descriptors: DescriptorTable,
    pub(super) budget: HostBudget,
}

impl GuestSystem {
    pub(super) fn new(
        input: RunInput,
        bounds: &Bounds,
        setup: &RunSetup,
        data: Arc<MappedFiles>,
        purpose: CallPurpose,
    ) -> Result<Self, SandboxFailure> {
        let RunInput { arguments, input, input_path, files, seed } = input;
        let input = Arc::new(input);
        let is_run = purpose == CallPurpose::Run;
        let scratch_mib = if is_run { setup.scratch_mib } else { PROGRAM_PREPARE_SCRATCH_MIB };
        let as_file = |path: String| GivenFile {
            path: path.trim_start_matches('/').to_owned(),
            bytes: Arc::clone(&input),
        };
        let further =
            files.into_iter().map(|file| GivenFile { path: file.path, bytes: Arc::new(file.bytes) });
        let given = input_path.map(as_file).into_iter().chain(further);
        let mut files = FileSystem::new(data, given, (scratch_mib as usize) << 20)?;
        let terminated = |text: &str| [text.as_bytes(), b"\0"].concat();
        // `argv[0]` is fixed, so that the file name cannot affect the outcome.
        let arguments = std::iter::once("program").chain(arguments.iter().map(String::as_str));
        let random = blake3::Hasher::new_keyed(&seed).finalize_xof();
        Ok(Self {
            purpose,
            arguments: arguments.map(terminated).collect(),
            environment: setup.environment.iter().map(|variable| terminated(variable)).collect(),
            streams: StandardStreams::new(input, is_run.then_some(bounds.output_kib as usize * 1024)),
            random: BufReader::with_capacity(RANDOM_BLOCK_BYTES, random),
            has_drawn_random: false,
            now_ns: START_TIME_NS,
            descriptors: first_descriptors(&mut files),
            files,
            has_devices: setup.rules >= RULES_WITH_DEVICES,
            budget: HostBudget::of(bounds.instructions),
        })
    }

    /// Returns the result of a program that has exited, and takes its output.
    pub(super) fn run_that_exited(&mut self, code: u32, setup: &RunSetup) -> Run {
        let output = std::mem::take(&mut self.streams.output);
        let Some(output_bytes_max) = self.streams.output_bytes_max else {
            return Run::Ended { code, output };
        };
        let outputs = if setup.exit_codes.contains(&code) { setup.outputs.as_slice() } else { &[] };
        match self.files.collect(outputs, output_bytes_max - output.len(), &mut self.budget) {
            Ok(files) => setup.run_that_exited(code, output, files),
            Err(abort) => Run::Stopped(abort),
        }
    }

    pub(super) fn traces(&self) -> RunTraces {
        let has_read = self.streams.read_bytes > 0 || self.files.has_read_input;
        RunTraces {
            has_unread_input: !self.streams.input.is_empty() && !has_read,
            has_drawn_random: self.has_drawn_random && self.purpose == CallPurpose::Run,
            has_prepared_random: self.has_drawn_random && self.purpose == CallPurpose::Prepare,
            has_filled_scratch: self.files.has_filled_scratch,
        }
    }
}

/// Opens the standard streams, `/data` if the job has any read-only file, and `/`. Go and Zig look relative paths up
/// in descriptor 3.
fn first_descriptors(files: &mut FileSystem) -> DescriptorTable {
    let streams = [OpenObject::Input, OpenObject::Output, OpenObject::Error].map(Descriptor::new);
    let data = files.folder(InodeId::ROOT).ok().and_then(|root| root.entries.get(&DATA_FOLDER[1..]).copied());
    let data = data.filter(|data| matches!(data, InodeId::Shared(_)));
    let folders = data.map(|data| (DATA_FOLDER, data)).into_iter().chain([("/", InodeId::ROOT)]);
    let preopen = |(path, folder)| {
        files.hold(folder);
        Descriptor { preopened_as: Some(path), ..Descriptor::new(OpenObject::Folder(folder)) }
    };
    DescriptorTable::of(streams.into_iter().chain(folders.map(preopen)))
}
