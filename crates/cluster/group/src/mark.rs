//! Records the last log entry that this member acknowledged, in a file separate from the log.
//!
//! A log cannot detect that its tail is missing. If a disk loses synced entries, the member could vote for a
//! candidate that lacks committed entries. The mark detects this. It is written after each sync but is not
//! synced itself, which is safe because a stale mark only claims fewer entries.

use std::{
    fs::{File, OpenOptions},
    io,
    path::Path,
};

use journal::EntryId;
use system::files::{is_no_room, read_at, write_all_at};
use wire::merkle::leaf_digest;

const CLEARED: EntryId = (0, 0);

#[derive(Debug)]
pub(crate) struct AckMark(File);

impl AckMark {
    pub(crate) fn open(path: &Path) -> io::Result<Self> {
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path).map(Self)
    }

    /// Returns the marked entry, or `None` if the mark is cleared or unreadable.
    pub(crate) fn read(&self) -> Option<EntryId> {
        let mut bytes = [0; 48];
        read_at(&self.0, &mut bytes, 0).ok().filter(|length| *length == bytes.len())?;
        let (entry, digest) = bytes.split_first_chunk::<16>()?;
        let number = |bytes: &[u8]| bytes.try_into().map(u64::from_le_bytes).ok();
        let found = (number(&entry[..8])?, number(&entry[8..])?);
        (found != CLEARED && leaf_digest(entry).0 == *digest).then_some(found)
    }

    /// Records that this member acknowledges all entries up to the given one. Without room the mark stays stale: btrfs needs
    /// room even to overwrite it.
    pub(crate) fn write(&self, id: EntryId) -> io::Result<()> {
        match self.overwrite(id) {
            Err(error) if is_no_room(&error) => Ok(()),
            written => written,
        }
    }

    fn overwrite(&self, id: EntryId) -> io::Result<()> {
        let (term, index) = id;
        let mut bytes = [term.to_le_bytes(), index.to_le_bytes()].concat();
        bytes.extend(leaf_digest(&bytes).0);
        write_all_at(&self.0, &bytes, 0)
    }

    /// Clears the mark before a legitimate truncation of the log. Blocks on the disk.
    pub(crate) fn clear(&self) -> io::Result<()> {
        self.overwrite(CLEARED)?;
        self.0.sync_data()
    }
}
