//! Compares files on this machine with the digests in a certificate: a job's data and inputs, and a
//! script's runtime and packages.

use std::path::Path;

use client::exit::CommandError;
use job::{
    Attachment, AttachmentData,
    pieces::PieceList,
    programs::{
        INTERPRETER_FILE, Inputs, LIBRARY_FILE, LongFiles, NamedPieces, Program, PythonFiles, is_script,
    },
    strict_toml::quoted,
};
use user_files::{
    job_file::{UnusableJob, read_attachment},
    kinds::python_runtime,
    local_pieces::LocalPieces,
};
use wire::{
    digest::{Digest, Domain},
    thousands::with_commas,
};

/// Returns the pieces of the file or folder at `path`.
fn list_of(path: &Path, wanted: Attachment<'_>, pieces: &mut LocalPieces) -> Result<PieceList, UnusableJob> {
    Ok(match read_attachment(path, wanted, pieces)? {
        AttachmentData::Pieces(list) | AttachmentData::Tree(list) => list,
        _ => PieceList::default(),
    })
}

fn is_runtime_of(python: &PythonFiles, folder: &Path, pieces: &mut LocalPieces) -> Result<bool, UnusableJob> {
    let mut read = |name| list_of(&folder.join(name), Attachment::Runtime(name), pieces);
    Ok(read(INTERPRETER_FILE)? == python.interpreter && read(LIBRARY_FILE)? == python.library)
}

fn is_given(list: &PieceList, given: &LocalPieces) -> bool {
    list.digests.iter().all(|piece| given.contains(piece))
}

fn is_runtime_given(python: &PythonFiles, given: &LocalPieces) -> bool {
    is_given(&python.interpreter, given) && is_given(&python.library, given)
}

/// Returns whether `path` has one of the long files, under any name, or all the inputs.
pub(super) fn check(
    program: &Program,
    long: &LongFiles,
    path: &Path,
    pieces: &mut LocalPieces,
) -> Result<bool, CommandError> {
    // Only a path that can be read as none of them is an error of its own.
    let mut attempts = Vec::new();
    if let Some(python) = &long.python {
        if python_runtime::is_runtime(path) && is_runtime_of(python, path, pieces)? {
            return Ok(true);
        }
        // The recorded name says how a package is packed.
        for package in &python.packages {
            let found = list_of(path, Attachment::Package(&package.name), pieces);
            if found.as_ref().is_ok_and(|found| *found == package.list) {
                return Ok(true);
            }
        }
    }
    let is_folder = path.is_dir();
    if !is_folder || long.data.iter().any(|data| data.is_tree) {
        let runtime = long.python.iter().flat_map(|python| [&python.interpreter, &python.library]);
        let data = long.data.iter().filter(|data| data.is_tree == is_folder).map(|data| &data.list);
        let mut lists = runtime.filter(|_| !is_folder).chain(data);
        let found = list_of(path, Attachment::Data(""), pieces);
        attempts.push(found.map(|found| lists.any(|list| *list == found)));
    }
    let inputs = match program.inputs {
        Inputs::Directory(_) if is_folder => Some(Attachment::Directory("")),
        Inputs::Lines(_) if !is_folder => Some(Attachment::Text("")),
        _ => None,
    };
    if let (Some((recorded, _)), Some(attachment)) = (&long.inputs, inputs)
        && !matches!(attempts[..], [Ok(true)])
    {
        attempts.push(read_attachment(path, attachment, pieces).map(|contents| {
            let (found, cut) = PieceList::cut(program.inputs_of(contents));
            pieces.extend(cut);
            found == *recorded
        }));
    }
    if attempts.iter().any(Result::is_ok) {
        return Ok(attempts.iter().any(|attempt| matches!(attempt, Ok(true))));
    }
    Ok(attempts.into_iter().next().unwrap_or(Ok(false))?)
}

/// Adds this machine's runtime to `pieces`, unless they have the job's.
pub(super) fn add_runtime(python: &PythonFiles, pieces: &mut LocalPieces) -> Result<(), CommandError> {
    if is_runtime_given(python, pieces) {
        return Ok(());
    }
    let name = runtime_name(python);
    let advice = "or give the folder of the job's runtime with --data";
    let folder = python_runtime::folder().map_err(|error| {
        CommandError::Unchecked(format!("the script ran in Python's runtime {name}. {error}; {advice}"))
    })?;
    if is_runtime_of(python, &folder, pieces)? {
        return Ok(());
    }
    Err(CommandError::Unchecked(format!(
        "the script ran in Python's runtime {name}, and the one in {} is another; use the build of Quorate that has \
         submitted the job, {advice}",
        folder.display()
    )))
}

/// Returns a short digest that tells runtimes apart.
fn runtime_name(python: &PythonFiles) -> String {
    const DIGITS: usize = 16;
    let digests = python.interpreter.digests.iter().chain(&python.library.digests);
    let bytes: Vec<u8> = digests.flat_map(|digest| digest.0).collect();
    Digest::of(Domain::AttachedFile, &bytes).to_string().chars().take(DIGITS).collect()
}

/// Returns a sentence on each long file. `given` has the pieces of the files from `--data`.
pub(super) fn describe(program: &Program, long: &LongFiles, given: &LocalPieces) -> Vec<String> {
    let describe = |subject: String, named: &NamedPieces, noun: &str| {
        let state = if is_given(&named.list, given) {
            format!("the {noun} given with --data has them")
        } else {
            format!("--data {} compares a {noun} with them", noun.to_uppercase())
        };
        format!(
            "{subject}, whose {} bytes are named by digests; {state}",
            with_commas(named.list.length_bytes)
        )
    };
    let mut sentences = Vec::new();
    if let Some(python) = &long.python {
        sentences
            .push("the certificate holds the script's source; --extract FOLDER writes it out".to_owned());
        sentences.push(describe_runtime(program, python, given));
    }
    for package in long.packages() {
        sentences.push(describe(
            format!("the script had the package {}", quoted(&package.name)),
            package,
            "package",
        ));
    }
    for data in &long.data {
        let noun = if data.is_tree { "folder" } else { "file" };
        sentences.push(describe(format!("the program had /data/{}", quoted(&data.name)), data, noun));
    }
    sentences
}

/// The submitter chooses the runtime, so only a comparison shows that it is Python.
fn describe_runtime(program: &Program, python: &PythonFiles, given: &LocalPieces) -> String {
    let is_installed =
        |folder: std::path::PathBuf| is_runtime_of(python, &folder, &mut LocalPieces::default());
    let state = if python_runtime::folder().is_ok_and(|folder| is_installed(folder).unwrap_or(false)) {
        "this machine's runtime has them"
    } else if is_runtime_given(python, given) {
        "the runtime given with --data has them"
    } else {
        "this machine has no such runtime, so nothing shows that it is Python; --data FOLDER compares one with them"
    };
    let scripts = [&program.file].into_iter().chain(&program.check).filter(|path| is_script(path));
    let scripts: Vec<String> = scripts.map(|path| quoted(path)).collect();
    let bytes = with_commas(python.interpreter.length_bytes + python.library.length_bytes);
    format!(
        "{} ran in the runtime {}, whose {bytes} bytes are named by digests; {state}",
        scripts.join(" and "),
        runtime_name(python)
    )
}
