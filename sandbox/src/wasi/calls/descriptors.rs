//! Implements the functions that inspect or change a descriptor or its file, and refuses those of sockets.

use super::{HostCall, transfers::file_offset};
use crate::inodes::InodeId;
use crate::wasi::{
    budget::HostWork,
    descriptors::OpenObject,
    errno::{CallResult, Errno, require},
    guest_memory::size_bytes,
    rights,
};

/// All of WASI's `fdflags`. Only that for appending has an effect, since nothing blocks and nothing is durable.
const FLAGS: u16 = 0b1_1111;
/// The number of WASI's kinds of `advice`.
const ADVICES: u32 = 6;
/// The `filetype` of the standard streams. They are no terminals, so programs buffer their output.
const UNKNOWN_TYPE: u8 = 0;

/// WASI's `whence`.
const FROM_START: u32 = 0;
const FROM_CURRENT: u32 = 1;
const FROM_END: u32 = 2;

impl HostCall<'_> {
    pub(in crate::wasi) fn fd_close(&mut self, fd: u32) -> CallResult {
        if let Some(id) = self.system.descriptors.remove(fd)?.inode() {
            self.system.files.release(id);
        }
        Ok(())
    }

    pub(in crate::wasi) fn fd_renumber(&mut self, fd: u32, to: u32) -> CallResult {
        self.system.descriptors.get(fd)?;
        if fd == to {
            return Ok(());
        }
        self.fd_close(to)?;
        let descriptor = self.system.descriptors.remove(fd)?;
        self.system.descriptors.insert(to as usize, descriptor);
        Ok(())
    }

    pub(in crate::wasi) fn fd_prestat_get(&mut self, fd: u32, result: u32) -> CallResult {
        let path = self.preopened_path(fd)?;
        self.memory.write(result, [[0; 4], size_bytes(path.len())].as_flattened())
    }

    pub(in crate::wasi) fn fd_prestat_dir_name(&mut self, fd: u32, buffer: u32, length: u32) -> CallResult {
        let path = self.preopened_path(fd)?;
        require(path.len() <= length as usize, Errno::NameTooLong)?;
        self.memory.write(buffer, path.as_bytes())
    }

    fn preopened_path(&mut self, fd: u32) -> CallResult<&'static str> {
        Ok(self.system.descriptors.get(fd)?.preopened_as.ok_or(Errno::BadDescriptor)?)
    }

    pub(in crate::wasi) fn fd_fdstat_get(&mut self, fd: u32, result: u32) -> CallResult {
        let descriptor = self.system.descriptors.get(fd)?;
        let file_type = descriptor.inode().map_or(UNKNOWN_TYPE, |id| self.system.files.file_type(id));
        let type_and_flags = u64::from(file_type) | u64::from(descriptor.flags) << 16;
        self.memory.write_words(result, [type_and_flags, descriptor.rights, descriptor.inherited_rights])
    }

    pub(in crate::wasi) fn fd_fdstat_set_flags(&mut self, fd: u32, flags: u32) -> CallResult {
        let descriptor = self.system.descriptors.get(fd)?;
        descriptor.require(rights::SET_FLAGS)?;
        descriptor.flags = descriptor_flags(flags)?;
        Ok(())
    }

    pub(in crate::wasi) fn fd_fdstat_set_rights(
        &mut self,
        fd: u32,
        rights: u64,
        inherited: u64,
    ) -> CallResult {
        let descriptor = self.system.descriptors.get(fd)?;
        require(rights & !descriptor.rights == 0, Errno::NotCapable)?;
        require(inherited & !descriptor.inherited_rights == 0, Errno::NotCapable)?;
        descriptor.rights = rights;
        descriptor.inherited_rights = inherited;
        Ok(())
    }

    pub(in crate::wasi) fn fd_filestat_get(&mut self, fd: u32, result: u32) -> CallResult {
        let status = self.inode_of(fd, rights::STATUS)?.map(|id| self.system.files.status(id));
        self.memory.write_words(result, status.unwrap_or_default())
    }

    pub(in crate::wasi) fn fd_filestat_set_size(&mut self, fd: u32, length: u64) -> CallResult {
        let system = &mut *self.system;
        let id = system.descriptors.get(fd)?.file(rights::SET_SIZE)?;
        system.files.set_length(id, file_offset(length)?, system.now_ns, &mut system.budget)
    }

    pub(in crate::wasi) fn fd_allocate(&mut self, fd: u32, offset: u64, length: u64) -> CallResult {
        let system = &mut *self.system;
        let id = system.descriptors.get(fd)?.file(rights::ALLOCATE)?;
        require(length > 0, Errno::Invalid)?;
        let end = file_offset(offset)? + file_offset(length)?;
        if end <= system.files.inode(id).length_bytes() {
            return Ok(());
        }
        system.files.set_length(id, end, system.now_ns, &mut system.budget)
    }

    pub(in crate::wasi) fn fd_filestat_set_times(
        &mut self,
        fd: u32,
        accessed: u64,
        modified: u64,
        flags: u32,
    ) -> CallResult {
        let id = self.inode_of(fd, rights::SET_TIMES)?.ok_or(Errno::Invalid)?;
        self.set_times(id, accessed, modified, flags)
    }

    /// `flags` has two bits for each time: to take the given value, or to take the clock's.
    pub(super) fn set_times(&mut self, id: InodeId, accessed: u64, modified: u64, flags: u32) -> CallResult {
        let now_ns = self.system.now_ns;
        let inode = self.system.files.writable(id)?;
        let chosen = |bits, old_ns, given_ns| match bits {
            0b00 => Ok(old_ns),
            0b01 => Ok(given_ns),
            0b10 => Ok(now_ns),
            _ => Err(Errno::Invalid),
        };
        let accessed_ns = chosen(flags & 0b11, inode.accessed_ns, accessed)?;
        inode.modified_ns = chosen(flags >> 2, inode.modified_ns, modified)?;
        inode.accessed_ns = accessed_ns;
        inode.changed_ns = now_ns;
        Ok(())
    }

    pub(in crate::wasi) fn fd_seek(
        &mut self,
        fd: u32,
        distance: u64,
        whence: u32,
        result: u32,
    ) -> CallResult {
        let descriptor = self.system.descriptors.get(fd)?;
        if matches!(descriptor.object, OpenObject::Device(_)) {
            return self.memory.write_words(result, [0]);
        }
        let stays = whence == FROM_CURRENT && distance == 0;
        let id = descriptor.file(if stays { rights::TELL } else { rights::SEEK })?;
        let origin = match whence {
            FROM_START => 0,
            FROM_CURRENT => descriptor.offset,
            FROM_END => self.system.files.inode(id).length_bytes(),
            _ => return Err(Errno::Invalid.into()),
        };
        let offset = file_offset(origin.checked_add_signed(distance.cast_signed()).ok_or(Errno::Invalid)?)?;
        self.memory.write_words(result, [offset])?;
        descriptor.offset = offset;
        Ok(())
    }

    pub(in crate::wasi) fn fd_tell(&mut self, fd: u32, result: u32) -> CallResult {
        self.fd_seek(fd, 0, FROM_CURRENT, result)
    }

    pub(in crate::wasi) fn fd_advise(
        &mut self,
        fd: u32,
        _offset: u64,
        _length: u64,
        advice: u32,
    ) -> CallResult {
        self.system.descriptors.get(fd)?.file(rights::ADVISE)?;
        require(advice < ADVICES, Errno::Invalid)
    }

    pub(in crate::wasi) fn fd_sync(&mut self, fd: u32) -> CallResult {
        require(self.inode_of(fd, rights::SYNC)?.is_some(), Errno::Invalid)
    }

    pub(in crate::wasi) fn fd_datasync(&mut self, fd: u32) -> CallResult {
        require(self.inode_of(fd, rights::DATASYNC)?.is_some(), Errno::Invalid)
    }

    /// Returns `None` for a standard stream or a device.
    fn inode_of(&mut self, fd: u32, needed: u64) -> CallResult<Option<InodeId>> {
        self.spend(HostWork::Element, 1)?;
        let descriptor = self.system.descriptors.get(fd)?;
        descriptor.require(needed).map(|()| descriptor.inode())
    }

    pub(in crate::wasi) fn sock_accept(&mut self, fd: u32, _: u32, _: u32) -> CallResult {
        self.refuse_as_socket(fd)
    }

    pub(in crate::wasi) fn sock_recv(
        &mut self,
        fd: u32,
        _: u32,
        _: u32,
        _: u32,
        _: u32,
        _: u32,
    ) -> CallResult {
        self.refuse_as_socket(fd)
    }

    pub(in crate::wasi) fn sock_send(&mut self, fd: u32, _: u32, _: u32, _: u32, _: u32) -> CallResult {
        self.refuse_as_socket(fd)
    }

    pub(in crate::wasi) fn sock_shutdown(&mut self, fd: u32, _: u32) -> CallResult {
        self.refuse_as_socket(fd)
    }

    fn refuse_as_socket(&mut self, fd: u32) -> CallResult {
        self.system.descriptors.get(fd)?;
        Err(Errno::NotSocket.into())
    }
}

/// Checks WASI's `fdflags`.
pub(super) fn descriptor_flags(flags: u32) -> CallResult<u16> {
    Ok(u16::try_from(flags).ok().filter(|flags| flags & !FLAGS == 0).ok_or(Errno::Invalid)?)
}
