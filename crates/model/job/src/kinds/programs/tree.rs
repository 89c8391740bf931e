//! Packs a folder into one sequence of bytes, which travels in pieces as a data file does. The same paths and
//! contents give the same bytes.
//!
//! The bytes begin with the length of the index. The index has, for each file, the length of its path, the path, and the
//! length of its contents. The contents follow in the same order. Lengths are big-endian numbers of eight bytes. Paths are
//! UTF-8, have `/` between their parts, and ascend by their bytes. A path that ends with `/` is an empty folder.

use std::collections::BTreeSet;

use wire::limits::{PROGRAM_PATH_BYTES_MAX, PROGRAM_TREE_FILES_MAX};

/// The size of a length.
const LENGTH_BYTES: usize = 8;

/// A file of a folder, or an empty folder in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TreeFile {
    /// Relative to the folder.
    pub path: String,
    pub length_bytes: u64,
}

/// The checked list of a folder's files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TreeIndex {
    files: Vec<TreeFile>,
}

/// Why files cannot form a packed folder.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTree {
    #[error("it has more than {PROGRAM_TREE_FILES_MAX} files; leave out what the program does not read")]
    TooManyFiles,
    #[error("`{0}` is not a plain relative path of at most {PROGRAM_PATH_BYTES_MAX} bytes")]
    Path(String),
    #[error("it has `{0}` twice")]
    Twice(String),
    #[error("its index is damaged")]
    Damaged,
}

impl TreeIndex {
    /// Orders and checks the files.
    ///
    /// # Errors
    /// [`InvalidTree`] if there are too many, if a path is not plain, or if two have the same path.
    pub fn new(mut files: Vec<TreeFile>) -> Result<Self, InvalidTree> {
        if files.len() > PROGRAM_TREE_FILES_MAX {
            return Err(InvalidTree::TooManyFiles);
        }
        files.sort_by(|one, other| one.path.cmp(&other.path));
        let mut paths = BTreeSet::new();
        for file in &files {
            if !is_plain(file) {
                return Err(InvalidTree::Path(file.path.clone()));
            }
            // A file sorts before everything below a folder of the same name.
            let mut folders = file.path.match_indices('/').map(|(end, _)| &file.path[..end]);
            if let Some(folder) = folders.find(|folder| paths.contains(folder)) {
                return Err(InvalidTree::Twice(folder.to_owned()));
            }
            if !paths.insert(file.path.as_str()) {
                return Err(InvalidTree::Twice(file.path.clone()));
            }
        }
        Ok(Self { files })
    }

    /// Reads the index of a packed folder of `total_bytes`. `read` fills a buffer from an offset within it.
    ///
    /// # Errors
    /// [`InvalidTree`] unless the folder begins with the [`TreeIndex::header`] of an index, and has its contents.
    pub fn read(total_bytes: u64, mut read: impl FnMut(u64, &mut [u8])) -> Result<Self, InvalidTree> {
        let mut offset = 0_u64;
        let mut take = |count: u64| {
            let is_within = count <= PROGRAM_PATH_BYTES_MAX as u64 && count <= total_bytes - offset;
            let count = usize::try_from(count).ok().filter(|_| is_within).ok_or(InvalidTree::Damaged)?;
            let mut bytes = vec![0; count];
            read(offset, &mut bytes);
            offset += count as u64;
            Ok::<_, InvalidTree>(bytes)
        };
        let number = |bytes: Vec<u8>| bytes.into_iter().fold(0, |number, byte| number << 8 | u64::from(byte));
        let mut left = number(take(LENGTH_BYTES as u64)?);
        let mut files = Vec::new();
        while left > 0 {
            if files.len() == PROGRAM_TREE_FILES_MAX {
                return Err(InvalidTree::TooManyFiles);
            }
            let path_bytes = number(take(LENGTH_BYTES as u64)?);
            let path = String::from_utf8(take(path_bytes)?).map_err(|_| InvalidTree::Damaged)?;
            let length_bytes = number(take(LENGTH_BYTES as u64)?);
            left = left.checked_sub(path_bytes + 2 * LENGTH_BYTES as u64).ok_or(InvalidTree::Damaged)?;
            files.push(TreeFile { path, length_bytes });
        }
        let end = files.iter().try_fold(offset, |end, file| end.checked_add(file.length_bytes));
        if end != Some(total_bytes) || !files.is_sorted_by_key(|file| &file.path) {
            return Err(InvalidTree::Damaged);
        }
        Self::new(files)
    }

    /// The files, in the order of their contents.
    #[must_use]
    pub fn files(&self) -> &[TreeFile] {
        &self.files
    }

    /// Returns the bytes that precede the contents.
    #[must_use]
    pub fn header(&self) -> Vec<u8> {
        let mut index = Vec::new();
        for file in &self.files {
            index.extend_from_slice(&(file.path.len() as u64).to_be_bytes());
            index.extend_from_slice(file.path.as_bytes());
            index.extend_from_slice(&file.length_bytes.to_be_bytes());
        }
        [&(index.len() as u64).to_be_bytes()[..], &index].concat()
    }
}

fn is_plain(file: &TreeFile) -> bool {
    let folder = file.path.strip_suffix('/');
    file.path.len() <= PROGRAM_PATH_BYTES_MAX
        && folder.unwrap_or(&file.path).split('/').all(is_plain_name)
        && (folder.is_none() || file.length_bytes == 0)
}

/// Returns whether `name` can be a part of a path.
pub(super) fn is_plain_name(name: &str) -> bool {
    !matches!(name, "" | "." | "..") && !name.contains(['/', '\0']) && name.len() <= PROGRAM_PATH_BYTES_MAX
}

/// Returns the name of the file or folder at `path`.
pub(super) fn last_part(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}
