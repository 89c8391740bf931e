//! Implements reading and writing, for streams and files.

use super::HostCall;
use crate::inodes::InodeId;
use crate::wasi::{
    budget::HostWork,
    descriptors::{OpenObject, PseudoDevice},
    errno::{CallFailure, CallResult, Errno, require},
    guest_memory::field,
    rights,
};

/// The flag of a descriptor that writes at the end of its file.
const APPEND: u16 = 1;

/// An entry of an array of iovecs.
#[derive(Clone, Copy)]
struct GuestBuffer {
    address: u32,
    length: usize,
}

/// The parameters that all transfers have.
#[derive(Clone, Copy)]
struct IovecList {
    address: u32,
    count: u32,
    /// Where the number of transferred bytes goes.
    result: u32,
}

impl HostCall<'_> {
    pub(in crate::wasi) fn fd_read(&mut self, fd: u32, iovecs: u32, count: u32, result: u32) -> CallResult {
        let iovecs = IovecList { address: iovecs, count, result };
        let descriptor = self.system.descriptors.get(fd)?;
        require(!matches!(descriptor.object, OpenObject::Folder(_)), Errno::IsFolder)?;
        descriptor.require(rights::READ)?;
        if let OpenObject::Device(device) = descriptor.object {
            return self.transfer(iovecs, |call, buffer, _| call.read_device(device, buffer)).map(drop);
        }
        let OpenObject::File(id) = descriptor.object else {
            return self.transfer(iovecs, |call, buffer, _| call.read_input(buffer)).map(drop);
        };
        let offset = descriptor.offset;
        let total = self.read_file(id, offset, iovecs)?;
        self.system.descriptors.get(fd)?.offset = offset + total as u64;
        Ok(())
    }

    pub(in crate::wasi) fn fd_pread(
        &mut self,
        fd: u32,
        iovecs: u32,
        count: u32,
        offset: u64,
        result: u32,
    ) -> CallResult {
        let id = self.system.descriptors.get(fd)?.file(rights::READ | rights::SEEK)?;
        self.read_file(id, file_offset(offset)?, IovecList { address: iovecs, count, result }).map(drop)
    }

    pub(in crate::wasi) fn fd_write(&mut self, fd: u32, iovecs: u32, count: u32, result: u32) -> CallResult {
        let iovecs = IovecList { address: iovecs, count, result };
        let descriptor = self.system.descriptors.get(fd)?;
        descriptor.require(rights::WRITE)?;
        let object = descriptor.object;
        let OpenObject::File(id) = object else {
            return self.transfer(iovecs, |call, buffer, _| call.write_stream(object, buffer)).map(drop);
        };
        let appends = descriptor.flags & APPEND != 0;
        let offset = if appends { self.system.files.inode(id).length_bytes() } else { descriptor.offset };
        let total = self.write_file(id, offset, iovecs)?;
        if total > 0 {
            self.system.descriptors.get(fd)?.offset = offset + total as u64;
        }
        Ok(())
    }

    /// Writes at `offset` also if the descriptor appends, as POSIX says.
    pub(in crate::wasi) fn fd_pwrite(
        &mut self,
        fd: u32,
        iovecs: u32,
        count: u32,
        offset: u64,
        result: u32,
    ) -> CallResult {
        let id = self.system.descriptors.get(fd)?.file(rights::WRITE | rights::SEEK)?;
        self.write_file(id, file_offset(offset)?, IovecList { address: iovecs, count, result }).map(drop)
    }

    /// Calls `step` with each buffer and the number of bytes before it, until one is not transferred whole. Returns the
    /// total. An error is reported only if no byte was transferred. The array is never copied, because it may fill
    /// the program's whole memory.
    #[inline]
    fn transfer(
        &mut self,
        iovecs: IovecList,
        step: impl Fn(&mut Self, GuestBuffer, u64) -> CallResult<usize>,
    ) -> CallResult<usize> {
        self.count(HostWork::Element, iovecs.count as usize)?;
        self.memory.check::<u32>(iovecs.result)?;
        self.memory.bytes(iovecs.address, 8 * iovecs.count as usize)?;
        let mut total = 0;
        for index in 0..iovecs.count as usize {
            let iovec: &[u8; 8] = self.memory.element(iovecs.address, index)?;
            let address = u32::from_le_bytes(field(iovec, 0));
            let length = u32::from_le_bytes(field(iovec, 4)) as usize;
            // The total must fit in 32 bits.
            let buffer = GuestBuffer { address, length: length.min(u32::MAX as usize - total) };
            let done = match step(self, buffer, total as u64) {
                Err(CallFailure::Errno(_)) if total > 0 => break,
                done => done?,
            };
            total += done;
            if done < length {
                break;
            }
        }
        self.memory.write_size(iovecs.result, total).map(|()| total)
    }

    /// Checks the first `length` bytes of a buffer, and pays for their transfer.
    #[inline]
    fn count_bytes(&mut self, buffer: GuestBuffer, length: usize) -> CallResult {
        self.memory.bytes(buffer.address, length)?;
        self.count(HostWork::Byte, length)
    }

    fn read_input(&mut self, buffer: GuestBuffer) -> CallResult<usize> {
        let length = buffer.length.min(self.system.streams.unread().len());
        self.count_bytes(buffer, length)?;
        self.memory.write(buffer.address, &self.system.streams.unread()[..length])?;
        self.system.streams.read_bytes += length;
        Ok(length)
    }

    fn read_device(&mut self, device: PseudoDevice, buffer: GuestBuffer) -> CallResult<usize> {
        match device {
            PseudoDevice::Null => return Ok(0),
            PseudoDevice::Zero => {
                self.count_bytes(buffer, buffer.length)?;
                self.memory.bytes_mut(buffer.address, buffer.length)?.fill(0);
            }
            PseudoDevice::Random => {
                self.random_get(buffer.address, u32::try_from(buffer.length).expect("an iovec has 32 bits"))?;
            }
        }
        Ok(buffer.length)
    }

    /// A device drops the bytes.
    fn write_stream(&mut self, stream: OpenObject, buffer: GuestBuffer) -> CallResult<usize> {
        let bytes = self.memory.bytes(buffer.address, buffer.length)?;
        if stream == OpenObject::Output {
            self.system.streams.write_output(bytes).map_err(CallFailure::Stop)?;
        } else if stream == OpenObject::Error {
            self.system.streams.write_error(bytes);
        }
        self.count(HostWork::Byte, buffer.length).map(|()| buffer.length)
    }

    fn read_file(&mut self, id: InodeId, offset: u64, iovecs: IovecList) -> CallResult<usize> {
        self.transfer(iovecs, |call, buffer, before| {
            let length = buffer.length.min(call.system.files.bytes_after(id, offset + before));
            call.count_bytes(buffer, length)?;
            call.system.files.read(id, offset + before, call.memory.bytes_mut(buffer.address, length)?);
            Ok(length)
        })
    }

    fn write_file(&mut self, id: InodeId, offset: u64, iovecs: IovecList) -> CallResult<usize> {
        self.transfer(iovecs, |call, buffer, before| {
            call.count_bytes(buffer, buffer.length)?;
            let bytes = call.memory.bytes(buffer.address, buffer.length)?;
            let system = &mut *call.system;
            system.files.write(id, offset + before, bytes, system.now_ns, &mut system.budget)
        })
    }
}

/// Checks a position or a length in a file, which C takes as signed.
pub(super) fn file_offset(offset: u64) -> CallResult<u64> {
    require(i64::try_from(offset).is_ok(), Errno::Invalid).map(|()| offset)
}
