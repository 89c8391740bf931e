//! Turns an entry of `packages` into the folder that goes on a script's `sys.path`.
//!
//! | entry | folder |
//! |---|---|
//! | a wheel, or another zip archive | its files, as pip would install them |
//! | a folder with `__init__.py` | has that folder in it |
//! | any other folder | is that folder |
//! | a `.py` file | has that file in it |

use std::io::{self, Read};

use flate2::bufread::DeflateDecoder;
use job::{
    pieces::PieceList,
    programs::{InvalidTree, is_script},
};
use rawzip::{CompressionMethod, ZipArchive};
use wire::limits::{PROGRAM_TREE_FILES_MAX, PYTHON_WHEEL_BYTES_MAX};

use super::data_folder::{self, FolderError, FolderFile};
use crate::{concatenation::FileContents, local_pieces::LocalPieces};

/// The extensions of machine code that Python loads.
const COMPILED_EXTENSIONS: [&str; 4] = ["so", "pyd", "dylib", "dll"];
/// Fetches the pure wheels of a package and its dependencies, whichever Python and platform pip has.
pub(crate) const PIP_DOWNLOAD: &str = "pip download --only-binary :all: --platform any --python-version 3.11";
const PURE_ONLY: &str =
    "the sandbox runs only pure Python, because machine code may give other bytes on each machine";

/// Why a package cannot be used. Each message continues a sentence that begins with the package's name.
#[derive(Debug, thiserror::Error)]
pub enum PackageError {
    #[error(transparent)]
    Folder(#[from] FolderError),
    #[error(
        "is compiled for {platform}, and {PURE_ONLY}; `{PIP_DOWNLOAD} NAME` fetches a wheel whose name ends with -none-any.whl, if there is one"
    )]
    PlatformTag { platform: String },
    #[error("has the compiled part {path}, and {PURE_ONLY}")]
    CompiledPart { path: String },
    #[error("is neither a wheel, a folder nor a .py file; `{PIP_DOWNLOAD} NAME` fetches a package's wheels")]
    UnknownForm,
    #[error("has no .py file, so nothing can be imported from it; other files belong in `data`")]
    NoModules,
    #[error("is not an intact zip archive ({0}); download it again")]
    Archive(String),
    #[error(
        "has more than {PYTHON_WHEEL_BYTES_MAX} bytes once it is unpacked; name a folder with what the script needs"
    )]
    WheelTooLong,
}

impl From<rawzip::Error> for PackageError {
    fn from(error: rawzip::Error) -> Self {
        Self::Archive(error.to_string())
    }
}

/// Returns whether a file or folder of this name is left out of a package.
#[must_use]
pub fn is_left_out(name: &str) -> bool {
    name == "__pycache__" || name.starts_with('.') || data_folder::is_clutter(name)
}

fn has_extension(name: &str, wanted: &str) -> bool {
    name.rsplit_once('.').is_some_and(|(_, extension)| extension.eq_ignore_ascii_case(wanted))
}

/// Packs a wheel or a module. `name` is its file name.
///
/// # Errors
/// [`PackageError`] if it is neither, is damaged or has compiled parts.
pub fn of_file(
    name: &str,
    contents: FileContents,
    pieces: &mut LocalPieces,
) -> Result<PieceList, PackageError> {
    if is_script(name) {
        return pack(vec![FolderFile { path: name.to_owned(), contents }], pieces);
    }
    if has_extension(name, "whl") {
        check_tags(name)?;
    } else if !has_extension(name, "zip") {
        return Err(PackageError::UnknownForm);
    }
    if contents.length_bytes() > PYTHON_WHEEL_BYTES_MAX {
        return Err(PackageError::WheelTooLong);
    }
    let mut archive = Vec::new();
    contents.read(0..contents.length_bytes(), &mut archive).map_err(FolderError::System)?;
    pack(unpack(&archive)?, pieces)
}

/// Packs the files of a folder of this name.
///
/// # Errors
/// [`PackageError`] if it has no modules, or has compiled parts.
pub fn of_folder(
    name: &str,
    mut files: Vec<FolderFile>,
    pieces: &mut LocalPieces,
) -> Result<PieceList, PackageError> {
    if files.iter().any(|file| file.path == "__init__.py") {
        for file in &mut files {
            file.path = format!("{name}/{}", file.path);
        }
    }
    pack(files, pieces)
}

fn pack(mut files: Vec<FolderFile>, pieces: &mut LocalPieces) -> Result<PieceList, PackageError> {
    // Python leaves a folder with only `__pycache__` behind, and an archive need not list folders.
    files.retain(|file| !file.path.ends_with('/'));
    let is_compiled =
        |file: &&FolderFile| COMPILED_EXTENSIONS.iter().any(|wanted| has_extension(&file.path, wanted));
    if let Some(file) = files.iter().find(is_compiled) {
        return Err(PackageError::CompiledPart { path: job::strict_toml::quoted(&file.path) });
    }
    if !files.iter().any(|file| is_script(&file.path)) {
        return Err(PackageError::NoModules);
    }
    Ok(data_folder::pack(files, pieces)?)
}

/// A wheel's name is `NAME-VERSION[-BUILD]-PYTHON-ABI-PLATFORM.whl`. A wheel with another name is judged by its files.
fn check_tags(name: &str) -> Result<(), PackageError> {
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    match stem.split('-').collect::<Vec<_>>()[..] {
        [_, _, .., python, _, platform] if python.starts_with(['p', 'c']) && !platform.starts_with("any") => {
            Err(PackageError::PlatformTag { platform: platform.to_owned() })
        }
        _ => Ok(()),
    }
}

fn unpack(bytes: &[u8]) -> Result<Vec<FolderFile>, PackageError> {
    let archive = ZipArchive::from_slice(bytes)?;
    let mut files = Vec::new();
    // Entries may overlap, so the limit counts both compressed and unpacked bytes.
    let mut packed_left = PYTHON_WHEEL_BYTES_MAX;
    let mut unpacked_left = PYTHON_WHEEL_BYTES_MAX;
    let mut count = 0;
    for header in archive.entries() {
        let header = header?;
        count += 1;
        if count > PROGRAM_TREE_FILES_MAX {
            return Err(FolderError::Tree(InvalidTree::TooManyFiles).into());
        }
        let name = header.file_path().as_bytes();
        let invalid_name = || FolderError::Name { path: String::from_utf8_lossy(name).into_owned() };
        let name = str::from_utf8(name).map_err(|_| invalid_name())?;
        let Some(path) = installed_path(name).filter(|_| !header.is_dir()) else { continue };
        let entry = archive.get_entry(header.wayfinder())?;
        let length_bytes = header.uncompressed_size_hint();
        packed_left = packed_left.checked_sub(entry.data().len() as u64).ok_or(PackageError::WheelTooLong)?;
        unpacked_left = unpacked_left.checked_sub(length_bytes).ok_or(PackageError::WheelTooLong)?;
        let reader: Box<dyn Read> = match header.compression_method() {
            CompressionMethod::STORE => Box::new(entry.data()),
            CompressionMethod::DEFLATE => Box::new(DeflateDecoder::new(entry.data())),
            method => return Err(PackageError::Archive(format!("it uses the compression {method}"))),
        };
        // The verifier fails unless the size and the checksum are those of the header.
        let mut contents = Vec::new();
        let damaged = |error: io::Error| PackageError::Archive(error.to_string());
        entry.verifying_reader(reader.take(length_bytes + 1)).read_to_end(&mut contents).map_err(damaged)?;
        files.push(FolderFile { path: path.to_owned(), contents: FileContents::InMemory(contents) });
    }
    if count as u64 != archive.entries_hint() {
        return Err(PackageError::Archive("its list of files is incomplete".to_owned()));
    }
    Ok(files)
}

/// Returns where pip puts a file of a wheel among the modules, or `None` if it goes elsewhere or is left out.
fn installed_path(path: &str) -> Option<&str> {
    // The index refuses a path with `.` or `..`.
    if path.split('/').any(|name| is_left_out(name) && !matches!(name, "." | "..")) {
        return None;
    }
    match path.split_once('/') {
        Some((top, rest)) if has_extension(top, "data") => {
            rest.strip_prefix("purelib/").or_else(|| rest.strip_prefix("platlib/"))
        }
        _ => Some(path),
    }
}
