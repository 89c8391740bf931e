//! Commits private pages. memmap2 would make a shareable section, which does not count as this process's memory.

use std::{
    io,
    ptr::{NonNull, null},
};

use windows_sys::Win32::System::Memory::{
    MEM_COMMIT, MEM_RELEASE, MEM_RESERVE, PAGE_READWRITE, VirtualAlloc, VirtualFree,
};

#[derive(Debug)]
pub(crate) struct Pages(NonNull<[u8]>);

// SAFETY: it owns its bytes, as a `Box` does.
unsafe impl Send for Pages {}
// SAFETY: as for `Send`.
unsafe impl Sync for Pages {}

pub(crate) fn allocate(length_bytes: usize) -> io::Result<Pages> {
    // SAFETY: the system chooses a free address.
    let first =
        unsafe { VirtualAlloc(null(), length_bytes.max(1), MEM_RESERVE | MEM_COMMIT, PAGE_READWRITE) };
    let first = NonNull::new(first.cast()).ok_or_else(io::Error::last_os_error)?;
    Ok(Pages(NonNull::slice_from_raw_parts(first, length_bytes)))
}

impl AsRef<[u8]> for Pages {
    fn as_ref(&self) -> &[u8] {
        // SAFETY: the system has zeroed the bytes, and they stay until the drop.
        unsafe { self.0.as_ref() }
    }
}

impl AsMut<[u8]> for Pages {
    fn as_mut(&mut self) -> &mut [u8] {
        // SAFETY: as for `as_ref`.
        unsafe { self.0.as_mut() }
    }
}

impl Drop for Pages {
    fn drop(&mut self) {
        // SAFETY: `VirtualAlloc` has returned this address, and nothing borrows the bytes.
        unsafe { VirtualFree(self.0.as_ptr().cast(), 0, MEM_RELEASE) };
    }
}
