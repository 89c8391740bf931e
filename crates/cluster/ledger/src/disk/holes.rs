//! Finds the holes in the database's file. redb doubles the file's length without writing to it, so filling the holes
//! may need as much space as the ledger itself.

use std::{fs::File, ops::Range, path::Path};

/// A file that cannot be examined has no holes.
pub(super) struct FileHoles(Option<File>);

impl FileHoles {
    pub(super) fn of(path: &Path) -> Self {
        Self(File::open(path).ok())
    }

    /// Returns whether the file system stores nothing for this range.
    pub(super) fn cover(&self, range: Range<u64>) -> bool {
        self.0.as_ref().is_some_and(|file| system::files::is_hole(file, range))
    }
}
