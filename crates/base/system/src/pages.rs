//! Takes memory straight from the system.

use std::{
    io,
    ops::{Deref, DerefMut},
};

use crate::native::pages as native;

/// Zero bytes that begin at a page, and return to the system when they are dropped. On Linux the pages are huge if possible.
#[derive(Debug)]
pub struct FreshPages(native::Pages);

impl FreshPages {
    /// # Errors
    /// If the system has too little memory.
    pub fn new(length_bytes: usize) -> io::Result<Self> {
        native::allocate(length_bytes).map(Self)
    }

    /// Returns pages of another length, whose bytes are unspecified. On Linux, the pages in use are kept.
    ///
    /// # Errors
    /// If the system has too little memory.
    pub fn resized(self, length_bytes: usize) -> io::Result<Self> {
        #[cfg(target_os = "linux")]
        return native::resized(self.0, length_bytes).map(Self);
        #[cfg(not(target_os = "linux"))]
        {
            drop(self);
            Self::new(length_bytes)
        }
    }
}

impl Deref for FreshPages {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        self.0.as_ref()
    }
}

impl DerefMut for FreshPages {
    #[inline]
    fn deref_mut(&mut self) -> &mut [u8] {
        self.0.as_mut()
    }
}
