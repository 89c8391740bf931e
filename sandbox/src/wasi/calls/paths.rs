//! Implements the functions that take a path, which starts in the folder of a descriptor.

use super::{HostCall, descriptors::descriptor_flags};
use crate::inodes::{InodeContent, InodeId};
use crate::wasi::{
    budget::HostWork,
    descriptors::{Descriptor, OpenObject},
    devices,
    errno::{CallFailure, CallResult, Errno, require},
    file_system::{LastLink, PathTarget},
    guest_memory::GuestMemory,
    rights,
};

/// The longest path that a program may pass, as on Linux.
const PASSED_PATH_BYTES_MAX: u32 = 4096;

/// WASI's `oflags`.
const CREATE: u32 = 1;
const FOLDER: u32 = 2;
const EXCLUSIVE: u32 = 4;
const TRUNCATE: u32 = 8;

/// A path as a program passes it.
#[derive(Clone, Copy)]
struct GuestPath {
    fd: u32,
    address: u32,
    length: u32,
}

/// What a path that a program opens or inspects leads to.
enum PathEnd {
    Entry(PathTarget),
    Device(OpenObject),
}

impl HostCall<'_> {
    pub(in crate::wasi) fn path_open(
        &mut self,
        fd: u32,
        lookup: u32,
        address: u32,
        length: u32,
        how: u32,
        wanted_rights: u64,
        _inherited_rights: u64,
        flags: u32,
        result: u32,
    ) -> CallResult {
        let has = |bits| how & bits == bits;
        let mut needed = rights::OPEN;
        if has(CREATE) {
            needed |= rights::CREATE_FILE;
        }
        if has(TRUNCATE) {
            needed |= rights::PATH_SET_SIZE;
        }
        let last_link = if has(CREATE | EXCLUSIVE) { LastLink::Keep } else { last_link(lookup) };
        let end = self.resolve_with_devices(GuestPath { fd, address, length }, needed, last_link)?;
        require(!has(CREATE | FOLDER), Errno::Invalid)?;
        let flags = descriptor_flags(flags)?;
        self.memory.check::<u32>(result)?;
        let number = self.system.descriptors.lowest_free(&mut self.system.budget)?;
        let writes = wanted_rights & rights::WRITE != 0;
        let object = match end {
            PathEnd::Entry(target) => self.open(&target, how, writes)?,
            PathEnd::Device(device) => {
                require(!has(CREATE | EXCLUSIVE), Errno::Exists)?;
                require(!has(FOLDER), Errno::NotFolder)?;
                device
            }
        };

        let mut granted = self.system.descriptors.get(fd)?.inherited_rights;
        let mut descriptor = Descriptor { flags, ..Descriptor::new(object) };
        descriptor.inherited_rights &= granted;
        if !writes {
            granted &= !rights::FOR_WRITING;
        } else if wanted_rights & rights::READ == 0 {
            granted &= !rights::READ;
        }
        descriptor.rights &= granted;
        self.system.descriptors.insert(number, descriptor);
        self.memory.write_size(result, number)
    }

    /// Creates or truncates the file as `how` says, and holds it for a descriptor.
    fn open(&mut self, target: &PathTarget, how: u32, writes: bool) -> CallResult<OpenObject> {
        let system = &mut *self.system;
        let has = |bits| how & bits == bits;
        let id = if has(CREATE) && (target.inode.is_none() || target.must_be_folder) {
            system.budget.spend(HostWork::Change, 1)?;
            system.files.create_file(target, system.now_ns)?
        } else {
            require(!has(CREATE | EXCLUSIVE), Errno::Exists)?;
            system.files.existing(target)?
        };
        let object = match system.files.inode(id).content {
            InodeContent::Folder(_) if writes || has(CREATE) || has(TRUNCATE) => {
                return Err(Errno::IsFolder.into());
            }
            InodeContent::Folder(_) => OpenObject::Folder(id),
            _ if has(FOLDER) => return Err(Errno::NotFolder.into()),
            InodeContent::Link(_) => return Err(Errno::Loop.into()),
            _ => OpenObject::File(id),
        };
        if writes {
            system.files.writable(id)?;
        }
        if has(TRUNCATE) {
            system.files.set_length(id, 0, system.now_ns, &mut system.budget)?;
        }
        system.files.hold(id);
        Ok(object)
    }

    pub(in crate::wasi) fn path_filestat_get(
        &mut self,
        fd: u32,
        lookup: u32,
        address: u32,
        length: u32,
        result: u32,
    ) -> CallResult {
        let path = GuestPath { fd, address, length };
        let status = match self.resolve_with_devices(path, rights::PATH_STATUS, last_link(lookup))? {
            PathEnd::Entry(target) => self.system.files.status(self.system.files.existing(&target)?),
            PathEnd::Device(_) => devices::STATUS,
        };
        self.memory.write_words(result, status)
    }

    pub(in crate::wasi) fn path_filestat_set_times(
        &mut self,
        fd: u32,
        lookup: u32,
        address: u32,
        length: u32,
        accessed: u64,
        modified: u64,
        flags: u32,
    ) -> CallResult {
        let id = self.find(GuestPath { fd, address, length }, rights::PATH_SET_TIMES, last_link(lookup))?;
        self.set_times(id, accessed, modified, flags)
    }

    pub(in crate::wasi) fn path_readlink(
        &mut self,
        fd: u32,
        address: u32,
        length: u32,
        buffer: u32,
        buffer_length: u32,
        result: u32,
    ) -> CallResult {
        let id = self.find(GuestPath { fd, address, length }, rights::READ_LINK, LastLink::FollowAsFolder)?;
        let InodeContent::Link(text) = &self.system.files.inode(id).content else {
            return Err(Errno::Invalid.into());
        };
        let count = text.len().min(buffer_length as usize);
        self.system.budget.spend(HostWork::Byte, count)?;
        self.memory.write(buffer, &text.as_bytes()[..count])?;
        self.memory.write_size(result, count)
    }

    pub(in crate::wasi) fn path_create_directory(
        &mut self,
        fd: u32,
        address: u32,
        length: u32,
    ) -> CallResult {
        let target = self.entry_to_change(GuestPath { fd, address, length }, rights::CREATE_FOLDER)?;
        self.system.files.create_folder(&target, self.system.now_ns)
    }

    pub(in crate::wasi) fn path_remove_directory(
        &mut self,
        fd: u32,
        address: u32,
        length: u32,
    ) -> CallResult {
        let target = self.entry_to_change(GuestPath { fd, address, length }, rights::REMOVE_FOLDER)?;
        self.system.files.remove_folder(&target, self.system.now_ns)
    }

    pub(in crate::wasi) fn path_unlink_file(&mut self, fd: u32, address: u32, length: u32) -> CallResult {
        let target = self.entry_to_change(GuestPath { fd, address, length }, rights::UNLINK)?;
        self.system.files.remove_file(&target, self.system.now_ns)
    }

    pub(in crate::wasi) fn path_symlink(
        &mut self,
        text: u32,
        text_length: u32,
        fd: u32,
        address: u32,
        length: u32,
    ) -> CallResult {
        let target = self.entry_to_change(GuestPath { fd, address, length }, rights::SYMLINK)?;
        self.spend(HostWork::Byte, text_length.min(PASSED_PATH_BYTES_MAX) as usize)?;
        let text = path_text(&self.memory, text, text_length)?;
        self.system.files.create_link(text, &target, self.system.now_ns)
    }

    pub(in crate::wasi) fn path_link(
        &mut self,
        fd: u32,
        lookup: u32,
        address: u32,
        length: u32,
        new_fd: u32,
        new_address: u32,
        new_length: u32,
    ) -> CallResult {
        let id = self.find(GuestPath { fd, address, length }, rights::LINK_SOURCE, last_link(lookup))?;
        let new_path = GuestPath { fd: new_fd, address: new_address, length: new_length };
        let target = self.entry_to_change(new_path, rights::LINK_TARGET)?;
        self.system.files.link(id, &target, self.system.now_ns)
    }

    pub(in crate::wasi) fn path_rename(
        &mut self,
        fd: u32,
        address: u32,
        length: u32,
        new_fd: u32,
        new_address: u32,
        new_length: u32,
    ) -> CallResult {
        let source = self.entry_to_change(GuestPath { fd, address, length }, rights::RENAME_SOURCE)?;
        let new_path = GuestPath { fd: new_fd, address: new_address, length: new_length };
        let target = self.entry_to_change(new_path, rights::RENAME_TARGET)?;
        self.system.files.rename(&source, &target, self.system.now_ns, &mut self.system.budget)
    }

    fn resolve(&mut self, path: GuestPath, needed: u64, last_link: LastLink) -> CallResult<PathTarget> {
        let folder = self.system.descriptors.get(path.fd)?.folder(needed)?;
        self.spend(HostWork::Byte, path.length.min(PASSED_PATH_BYTES_MAX) as usize)?;
        let text = path_text(&self.memory, path.address, path.length)?;
        self.system.files.resolve(folder, text, last_link, &mut self.system.budget)
    }

    fn resolve_with_devices(
        &mut self,
        path: GuestPath,
        needed: u64,
        last_link: LastLink,
    ) -> CallResult<PathEnd> {
        match self.resolve(path, needed, last_link) {
            Err(missing @ CallFailure::Errno(Errno::NoEntry)) if self.system.has_devices => {
                let starts_at_root = self.system.descriptors.get(path.fd)?.inode() == Some(InodeId::ROOT);
                let device = devices::at(path_text(&self.memory, path.address, path.length)?);
                device.filter(|_| starts_at_root).map(PathEnd::Device).ok_or(missing)
            }
            resolved => resolved.map(PathEnd::Entry),
        }
    }

    fn find(&mut self, path: GuestPath, needed: u64, last_link: LastLink) -> CallResult<InodeId> {
        let target = self.resolve(path, needed, last_link)?;
        self.system.files.existing(&target)
    }

    fn entry_to_change(&mut self, path: GuestPath, needed: u64) -> CallResult<PathTarget> {
        let target = self.resolve(path, needed, LastLink::Keep)?;
        self.spend(HostWork::Change, 1).map(|()| target)
    }
}

/// Decodes WASI's `lookupflags`.
fn last_link(lookup: u32) -> LastLink {
    if lookup & 1 == 1 { LastLink::Follow } else { LastLink::FollowAsFolder }
}

fn path_text<'m>(memory: &'m GuestMemory<'_>, address: u32, length: u32) -> CallResult<&'m str> {
    require(length <= PASSED_PATH_BYTES_MAX, Errno::NameTooLong)?;
    let text = str::from_utf8(memory.bytes(address, length as usize)?).map_err(|_| Errno::NotUtf8)?;
    require(!text.contains('\0'), Errno::Invalid).map(|()| text)
}
