//! Checks the files of a new `program` job, and packs them for submission.

use wire::limits::{
    ATTACHED_FILE_BYTES_MAX, PROGRAM_BYTES_MAX, PROGRAM_DATA_BYTES_MAX, PROGRAM_INPUT_BYTES_MAX,
};

use super::{
    Inputs, InvalidArguments, LongFiles, NamedPieces, Program, ProgramFiles, PythonFiles,
    fault::ProgramFault,
    history,
    placeholders::{ArgumentTemplate, Placeholder},
    python::is_script,
    task::RunFacts,
    tree::{is_plain_name, last_part},
};
use crate::{
    file::quoted,
    kinds::{AttachmentData, NormalizedInput},
    pieces::PieceList,
};

/// An error, and the path of the file that it is about.
type FaultIn<'p> = (ProgramFault, &'p str);

/// `files` are the contents of the job's attachments, in order. Inputs are packed with the program if they fit,
/// so that the certificate holds them, and otherwise travel in pieces.
pub(super) fn pack(job: &Program, files: Vec<AttachmentData>) -> Result<NormalizedInput, FaultIn<'_>> {
    let mut files = files.into_iter();
    let mut next_program = |key, path| program_bytes(files.next(), key, path).map_err(|fault| (fault, path));
    let program = next_program("file", &job.file)?;
    let check = job.check.as_deref().map(|path| next_program("check", path)).transpose()?;
    let mut long = shared_files(job, &mut files)?;
    let contents = files.next();
    let mut names = match &contents {
        Some(AttachmentData::Directory(files)) => files.iter().map(|file| file.name.clone()).collect(),
        _ => Vec::new(),
    };
    let mut inputs = contents.map_or_default(|contents| job.inputs_of(contents));
    // Earlier releases refuse a file with names, so a job that they can run has none.
    if !history::is_known_earlier(job, &long) {
        long.input_names = std::mem::take(&mut names);
    }
    if let Inputs::Lines(path) | Inputs::Directory(path) = &job.inputs {
        check_inputs(job, &inputs, &long.input_names).map_err(|fault| (fault, path.as_str()))?;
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
    Ok(NormalizedInput { file: Some(text.into()), pieces, item_names: names, notes: Vec::new() })
}

/// Takes the packages, the runtime and the data from `files`.
fn shared_files<'j>(
    job: &'j Program,
    files: &mut impl Iterator<Item = AttachmentData>,
) -> Result<LongFiles, FaultIn<'j>> {
    let mut next = |path: &'j String| {
        let name = last_part(path).to_owned();
        match files.next() {
            Some(AttachmentData::Pieces(list)) => Ok(NamedPieces { name, is_tree: false, list }),
            Some(AttachmentData::Tree(list)) => Ok(NamedPieces { name, is_tree: true, list }),
            _ => Err((ProgramFault::FilesNotGiven, path.as_str())),
        }
    };
    let mut long = LongFiles::default();
    if job.has_script() {
        let packages = job.packages.iter().map(&mut next).collect::<Result<_, _>>()?;
        let interpreter = next(&job.file)?.list;
        let library = next(&job.file)?.list;
        long.python = Some(PythonFiles { interpreter, library, packages });
    }
    long.data = job.data.iter().map(next).collect::<Result<_, _>>()?;
    Ok(long)
}

fn check_inputs(job: &Program, inputs: &[Vec<u8>], names: &[String]) -> Result<(), ProgramFault> {
    if inputs.is_empty() {
        return Err(ProgramFault::NoInputs);
    }
    if let Some((number, input)) = (1..).zip(inputs).find(|(_, input)| input.len() > PROGRAM_INPUT_BYTES_MAX)
    {
        return Err(ProgramFault::InputTooLong { number, bytes: input.len() });
    }
    if let Some(name) = names.iter().find(|name| !is_plain_name(name)) {
        return Err(ProgramFault::InputName { name: quoted(name) });
    }
    let template = ArgumentTemplate::parse(&job.arguments, job.has_placeholders)?;
    if !template.uses_any(&[Placeholder::Line, Placeholder::File, Placeholder::Name]) {
        return Ok(());
    }
    let mut names = names.iter().map(String::as_str);
    for (number, input) in (0..).zip(inputs) {
        let facts = RunFacts { number, numbers: None, input, name: names.next() };
        let in_input =
            |source: InvalidArguments| ProgramFault::InputAsArgument { number: number + 1, source };
        template.fill(|placeholder| facts.value_of(placeholder)).map_err(in_input)?;
    }
    Ok(())
}

/// Returns the bytes of a program after checking its size, and that it is a script or starts like WebAssembly.
fn program_bytes(
    contents: Option<AttachmentData>,
    key: &'static str,
    path: &str,
) -> Result<Vec<u8>, ProgramFault> {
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
    if is_script(path) {
        return Ok(bytes);
    }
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
