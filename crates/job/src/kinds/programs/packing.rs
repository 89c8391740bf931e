//! Checks the files of a new `program` job, and packs them for submission.

use wire::limits::{
    ATTACHED_FILE_BYTES_MAX, PROGRAM_BYTES_MAX, PROGRAM_DATA_BYTES_MAX, PROGRAM_INPUT_BYTES_MAX,
};

use super::{Inputs, LongFiles, Program, ProgramFiles, fault::ProgramFault};
use crate::{
    kinds::{AttachmentData, NormalizedInput},
    pieces::PieceList,
};

/// An error, and the path of the file that it is about.
type FaultIn<'p> = (ProgramFault, &'p str);

/// Splits the contents of `lines` or `folder` into the inputs of the runs.
#[must_use]
pub fn inputs_of(contents: AttachmentData) -> Vec<Vec<u8>> {
    match contents {
        AttachmentData::Text(text) => {
            let lines = text.lines().filter(|line| !line.trim().is_empty());
            lines.map(|line| format!("{line}\n").into_bytes()).collect()
        }
        AttachmentData::Directory(files) => files,
        _ => Vec::new(),
    }
}

/// `files` are the contents of the job's attachments, in order. Inputs are packed with the program if they fit,
/// so that the certificate holds them, and otherwise travel in pieces.
pub(super) fn pack(job: &Program, files: Vec<AttachmentData>) -> Result<NormalizedInput, FaultIn<'_>> {
    let mut files = files.into_iter();
    let program = program_bytes(files.next(), "file").map_err(|fault| (fault, job.file.as_str()))?;
    let check =
        job.check.as_deref().map(|path| program_bytes(files.next(), "check").map_err(|fault| (fault, path)));
    let check = check.transpose()?;
    let mut long = LongFiles::default();
    for path in &job.data {
        let Some(AttachmentData::Pieces(list)) = files.next() else {
            return Err((ProgramFault::FilesNotGiven, path));
        };
        long.data.push((data_name(path).to_owned(), list));
    }
    let mut inputs = files.next().map(inputs_of).unwrap_or_default();
    if let Inputs::Lines(path) | Inputs::Directory(path) = &job.inputs {
        if inputs.is_empty() {
            return Err((ProgramFault::NoInputs, path));
        }
        if let Some((number, input)) =
            (1..).zip(&inputs).find(|(_, input)| input.len() > PROGRAM_INPUT_BYTES_MAX)
        {
            return Err((ProgramFault::InputTooLong { number, bytes: input.len() }, path));
        }
    }
    let line_bytes = |bytes: &[u8]| bytes.len().div_ceil(3) as u64 * 4 + 1;
    let lines = [&program[..], check.as_deref().unwrap_or_default()]
        .into_iter()
        .chain(inputs.iter().map(Vec::as_slice));
    let mut pieces = Vec::new();
    if lines.map(line_bytes).sum::<u64>() + long.to_string().len() as u64 > ATTACHED_FILE_BYTES_MAX {
        let add = |end: &mut u64, input: &Vec<u8>| {
            *end += input.len() as u64;
            Some(*end)
        };
        let ends = inputs.iter().scan(0, add).collect();
        let list;
        (list, pieces) = PieceList::cut(std::mem::take(&mut inputs));
        long.inputs = Some((list, ends));
    }
    if long.bytes() > PROGRAM_DATA_BYTES_MAX {
        return Err((ProgramFault::DataTooLong { bytes: long.bytes() }, &job.file));
    }
    let text = ProgramFiles::pack(&program, check.as_deref(), &inputs) + &long.to_string();
    if text.len() as u64 > ATTACHED_FILE_BYTES_MAX {
        return Err((ProgramFault::TooManyInputs, &job.file));
    }
    Ok(NormalizedInput { file: Some(text.into()), pieces, notes: Vec::new() })
}

/// Returns the name under which a program finds the data file at `path`.
pub(super) fn data_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// Returns the bytes of a program after checking its size and that it starts like WebAssembly.
fn program_bytes(contents: Option<AttachmentData>, key: &'static str) -> Result<Vec<u8>, ProgramFault> {
    let bytes = match contents {
        Some(AttachmentData::Text(text)) => text.into_bytes(),
        Some(AttachmentData::Bytes(bytes)) => bytes,
        _ => return Err(ProgramFault::FilesNotGiven),
    };
    if bytes.len() > PROGRAM_BYTES_MAX {
        return Err(ProgramFault::ProgramTooLong { bytes: bytes.len() });
    }
    let Some(first) = bytes.iter().find(|byte| !byte.is_ascii_whitespace()) else {
        return Err(ProgramFault::NoProgram { key });
    };
    // The upper half of the version field tells a component from a module.
    if matches!(bytes[..], [0, b'a', b's', b'm', _, _, 1, 0, ..]) {
        return Err(ProgramFault::Component);
    }
    if bytes.starts_with(b"\0asm") || matches!(first, b'(' | b';') {
        return Ok(bytes);
    }
    let hint = match &bytes[..bytes.len().min(4)] {
        b"\x7fELF" => "this is a program for Linux; build it for wasm32-wasip1",
        [b'M', b'Z', ..] => "this is a program for Windows; build it for wasm32-wasip1",
        [0xcf, 0xfa, 0xed, 0xfe] => "this is a program for a Mac; build it for wasm32-wasip1",
        _ => "build the program for wasm32-wasip1, and name the resulting file",
    };
    Err(ProgramFault::ForeignProgram { hint })
}
