//! Keeps a run's descriptors.

use std::{collections::BTreeSet, sync::Arc};

use wire::limits::PROGRAM_DESCRIPTORS_MAX;

use super::{
    budget::{HostBudget, HostWork},
    errno::{CallResult, Errno, require},
    rights,
};
use crate::inodes::InodeId;

/// What a descriptor refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OpenObject {
    Input,
    Output,
    Error,
    File(InodeId),
    Folder(InodeId),
    Device(PseudoDevice),
}

/// A device that drops what is written to it. Its name says what reading gives.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PseudoDevice {
    Null,
    Zero,
    Random,
}

/// The last entry that a listing delivered whole. A listing that goes on from there skips and repeats nothing,
/// also if the program has removed or added entries meanwhile.
pub(super) struct ListingBookmark {
    pub(super) cookie: u64,
    pub(super) name: Arc<str>,
}

pub(super) struct Descriptor {
    pub(super) object: OpenObject,
    pub(super) rights: u64,
    /// The most rights that a descriptor gets that is opened through this one.
    pub(super) inherited_rights: u64,
    /// WASI's `fdflags`.
    pub(super) flags: u16,
    /// The position in a file.
    pub(super) offset: u64,
    /// The path of a folder that was open at the start.
    pub(super) preopened_as: Option<&'static str>,
    pub(super) bookmark: Option<ListingBookmark>,
}

impl Descriptor {
    /// Returns a descriptor with all rights that apply to `object`.
    pub(super) fn new(object: OpenObject) -> Self {
        let rights = match object {
            OpenObject::Input => rights::OF_FILE & !rights::FOR_WRITING,
            OpenObject::Output | OpenObject::Error => rights::OF_FILE & !rights::READ,
            OpenObject::File(_) | OpenObject::Device(_) => rights::OF_FILE,
            OpenObject::Folder(_) => rights::OF_FOLDER,
        };
        let inherited_rights =
            if matches!(object, OpenObject::Folder(_)) { rights::ALL } else { rights::NONE };
        Self { object, rights, inherited_rights, flags: 0, offset: 0, preopened_as: None, bookmark: None }
    }

    pub(super) fn inode(&self) -> Option<InodeId> {
        match self.object {
            OpenObject::File(inode) | OpenObject::Folder(inode) => Some(inode),
            OpenObject::Input | OpenObject::Output | OpenObject::Error | OpenObject::Device(_) => None,
        }
    }

    /// Fails unless it has all of `needed`. The wrong direction is `EBADF`, as in POSIX.
    #[inline]
    pub(super) fn require(&self, needed: u64) -> CallResult {
        let missing = needed & !self.rights;
        require(missing & (rights::READ | rights::FOR_WRITING) == 0, Errno::BadDescriptor)?;
        require(missing == 0, Errno::NotCapable)
    }

    /// Returns its file, for a call that needs positions.
    pub(super) fn file(&self, needed: u64) -> CallResult<InodeId> {
        match self.object {
            OpenObject::File(inode) => self.require(needed).map(|()| inode),
            OpenObject::Folder(_) => Err(Errno::IsFolder.into()),
            OpenObject::Input | OpenObject::Output | OpenObject::Error | OpenObject::Device(_) => {
                Err(Errno::NotSeekable.into())
            }
        }
    }

    pub(super) fn folder(&self, needed: u64) -> CallResult<InodeId> {
        let OpenObject::Folder(inode) = self.object else { return Err(Errno::NotFolder.into()) };
        self.require(needed).map(|()| inode)
    }
}

pub(super) struct DescriptorTable {
    open: Vec<Option<Descriptor>>,
    /// How many descriptors were open at the start.
    preopened: usize,
    /// The numbers that `prepare` left open. The program's memory may still hold them, so no other file gets one.
    reserved: BTreeSet<usize>,
}

impl DescriptorTable {
    /// Numbers the descriptors from 0.
    pub(super) fn of(descriptors: impl Iterator<Item = Descriptor>) -> Self {
        let open: Vec<_> = descriptors.map(Some).collect();
        Self { preopened: open.len(), open, reserved: BTreeSet::new() }
    }

    pub(super) fn reserve(&mut self, numbers: &[usize]) {
        self.reserved.extend(numbers);
    }

    /// Returns the numbers that are reserved or that the program has opened.
    pub(super) fn taken(&self) -> Vec<usize> {
        let opened = (self.preopened..self.open.len()).filter(|number| self.open[*number].is_some());
        self.reserved.iter().copied().chain(opened).collect()
    }

    #[inline]
    pub(super) fn get(&mut self, fd: u32) -> CallResult<&mut Descriptor> {
        Ok(self.open.get_mut(fd as usize).and_then(Option::as_mut).ok_or(Errno::BadDescriptor)?)
    }

    pub(super) fn lowest_free(&self, budget: &mut HostBudget) -> CallResult<usize> {
        let is_free = |number: &usize| {
            self.open.get(*number).is_none_or(Option::is_none) && !self.reserved.contains(number)
        };
        let number = (0..PROGRAM_DESCRIPTORS_MAX).find(is_free);
        budget.spend(HostWork::Byte, number.unwrap_or(PROGRAM_DESCRIPTORS_MAX))?;
        Ok(number.ok_or(Errno::TooManyOpen)?)
    }

    /// `number` comes from [`Self::lowest_free`].
    pub(super) fn insert(&mut self, number: usize, descriptor: Descriptor) {
        if number >= self.open.len() {
            self.open.resize_with(number + 1, || None);
        }
        assert!(self.open[number].replace(descriptor).is_none(), "the number is free");
    }

    pub(super) fn remove(&mut self, fd: u32) -> CallResult<Descriptor> {
        Ok(self.open.get_mut(fd as usize).and_then(Option::take).ok_or(Errno::BadDescriptor)?)
    }
}
