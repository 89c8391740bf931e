//! Lists the files of a folder that a program sees, and packs them as a tree.
//!
//! A link to a place within the folder stands for what it points to. Any other link is refused, because every worker
//! gets what is packed.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use job::{
    pieces::PieceList,
    programs::{InvalidTree, TreeFile, TreeIndex},
};
use wire::limits::{PROGRAM_DATA_BYTES_MAX, PROGRAM_PATH_BYTES_MAX, PROGRAM_TREE_FILES_MAX};

use crate::{
    concatenation::{Concatenation, FileContents},
    local_pieces::LocalPieces,
};

/// What git and file managers leave in folders. With them, two copies of a folder would have different digests.
const CLUTTER: [&str; 3] = [".git", ".DS_Store", "Thumbs.db"];

/// A file of a folder, or an empty folder in it.
#[derive(Debug)]
pub struct FolderFile {
    /// As [`TreeFile::path`].
    pub path: String,
    pub contents: FileContents,
}

/// Why a folder cannot be packed. Each message continues a sentence that begins with the folder's name.
#[derive(Debug, thiserror::Error)]
pub enum FolderError {
    #[error("cannot be read: {0}")]
    System(#[from] io::Error),
    #[error("has {path}, which cannot be read: {source}")]
    Unreadable { path: String, source: io::Error },
    #[error("has the link {path}, which leads out of it to {}; put a copy of that in its place", target.display())]
    LinkOutside { path: String, target: PathBuf },
    #[error("has the link {path}, which leads to a folder that contains it; remove the link")]
    LinkCycle { path: String },
    #[error("has {path}, which is neither a file nor a folder; remove it")]
    SpecialFile { path: String },
    #[error("has {path}, whose name is not UTF-8; rename it")]
    Name { path: String },
    #[error("has {bytes} bytes and the limit is {PROGRAM_DATA_BYTES_MAX}; split it among several jobs")]
    TooLong { bytes: u64 },
    #[error("cannot be packed: {0}")]
    Tree(#[from] InvalidTree),
}

/// Returns whether a file or folder of this name is left out of a job's data.
#[must_use]
pub fn is_clutter(name: &str) -> bool {
    CLUTTER.contains(&name)
}

/// Lists the files below `folder`, except those for whose name or folder `is_left_out` is true.
///
/// # Errors
/// [`FolderError`] if the folder has too many files, or anything that cannot be packed.
pub fn list(folder: &Path, is_left_out: fn(&str) -> bool) -> Result<Vec<FolderFile>, FolderError> {
    let root = fs::canonicalize(folder)?;
    let mut walk = FolderWalk { is_left_out, open: vec![root.clone()], files: Vec::new() };
    walk.visit(&root, "")?;
    Ok(walk.files)
}

struct FolderWalk {
    is_left_out: fn(&str) -> bool,
    /// The real paths of the folders from the top down to the one that is being listed.
    open: Vec<PathBuf>,
    files: Vec<FolderFile>,
}

impl FolderWalk {
    /// `prefix` is the packed path of `folder`. It is empty or ends with `/`.
    fn visit(&mut self, folder: &Path, prefix: &str) -> Result<(), FolderError> {
        if prefix.len() > PROGRAM_PATH_BYTES_MAX {
            return Err(InvalidTree::Path(prefix.to_owned()).into());
        }
        let listed = fs::read_dir(folder).and_then(|entries| {
            let names = entries.map(|entry| entry.map(|entry| entry.file_name()));
            let is_kept = |name: &std::ffi::OsString| !(self.is_left_out)(&name.to_string_lossy());
            let kept = names.filter(|name| name.as_ref().map_or(true, is_kept));
            kept.take(PROGRAM_TREE_FILES_MAX + 1).collect::<io::Result<Vec<_>>>()
        });
        let mut names = listed.map_err(|source| match prefix {
            "" => FolderError::System(source),
            _ => FolderError::Unreadable { path: prefix.to_owned(), source },
        })?;
        names.sort();
        if names.is_empty() && !prefix.is_empty() {
            return self.add(prefix.to_owned(), FileContents::InMemory(Vec::new()));
        }
        for name in names {
            let path = format!("{prefix}{}", name.to_string_lossy());
            if name.to_str().is_none() {
                return Err(FolderError::Name { path });
            }
            self.visit_entry(folder.join(name), path)?;
        }
        Ok(())
    }

    fn visit_entry(&mut self, mut place: PathBuf, path: String) -> Result<(), FolderError> {
        let unreadable = |source| FolderError::Unreadable { path: path.clone(), source };
        let mut found = fs::symlink_metadata(&place).map_err(unreadable)?;
        if found.is_symlink() {
            place = fs::canonicalize(&place).map_err(unreadable)?;
            if !place.starts_with(&self.open[0]) {
                return Err(FolderError::LinkOutside { path, target: place });
            }
            found = fs::metadata(&place).map_err(unreadable)?;
        }
        if found.is_file() {
            return self.add(path, FileContents::OnDisk { path: place, length_bytes: found.len() });
        }
        if !found.is_dir() {
            return Err(FolderError::SpecialFile { path });
        }
        if self.open.contains(&place) {
            return Err(FolderError::LinkCycle { path });
        }
        self.open.push(place.clone());
        self.visit(&place, &format!("{path}/"))?;
        self.open.pop();
        Ok(())
    }

    fn add(&mut self, path: String, contents: FileContents) -> Result<(), FolderError> {
        if self.files.len() == PROGRAM_TREE_FILES_MAX {
            return Err(InvalidTree::TooManyFiles.into());
        }
        self.files.push(FolderFile { path, contents });
        Ok(())
    }
}

/// Packs the files as a tree, and adds its pieces to `pieces`. It holds one piece in memory at a time.
///
/// # Errors
/// [`FolderError`] if the files form no tree, are too long or cannot be read.
pub fn pack(mut files: Vec<FolderFile>, pieces: &mut LocalPieces) -> Result<PieceList, FolderError> {
    files.sort_by(|one, other| one.path.cmp(&other.path));
    let listed =
        |file: &FolderFile| TreeFile { path: file.path.clone(), length_bytes: file.contents.length_bytes() };
    let index = TreeIndex::new(files.iter().map(listed).collect())?;
    let mut packed = Concatenation::default();
    packed.push(FileContents::InMemory(index.header()));
    for file in files {
        packed.push(file.contents);
    }
    if packed.length_bytes() > PROGRAM_DATA_BYTES_MAX {
        return Err(FolderError::TooLong { bytes: packed.length_bytes() });
    }
    Ok(pieces.add_folder(packed)?)
}
