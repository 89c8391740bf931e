//! Reads and sets the cores on which a thread may run.
//!
//! The C library's `cpu_set_t` has 1,024 bits, and Linux refuses to fill it on a machine that could have more CPUs. The
//! masks here have a bit for every `u16`.
#![cfg(target_os = "linux")]

use std::io;

use libc::c_ulong;

const WORD_BITS: usize = c_ulong::BITS as usize;
const MASK_WORDS: usize = (1 << u16::BITS) / WORD_BITS;

fn word_and_bit(core: u16) -> (usize, c_ulong) {
    (usize::from(core) / WORD_BITS, 1 << (usize::from(core) % WORD_BITS))
}

/// Returns the cores of the thread with this id, ascending.
///
/// # Errors
/// If the system refuses.
pub(crate) fn cores_of(thread: i32) -> io::Result<Vec<u16>> {
    let mut mask: [c_ulong; MASK_WORDS] = [0; MASK_WORDS];
    // SAFETY: the call writes at most the given number of bytes, which `mask` has.
    if unsafe { libc::sched_getaffinity(thread, size_of_val(&mask), mask.as_mut_ptr().cast()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    let is_set = |core: &u16| {
        let (word, bit) = word_and_bit(*core);
        mask[word] & bit != 0
    };
    Ok((0..=u16::MAX).filter(is_set).collect())
}

/// Keeps the thread with this id on `cores`.
///
/// # Errors
/// If the system refuses, or the thread has ended.
pub(crate) fn set_cores_of(thread: i32, cores: &[u16]) -> io::Result<()> {
    let mut mask: [c_ulong; MASK_WORDS] = [0; MASK_WORDS];
    for (word, bit) in cores.iter().copied().map(word_and_bit) {
        mask[word] |= bit;
    }
    // SAFETY: the call reads at most the given number of bytes, which `mask` has.
    if unsafe { libc::sched_setaffinity(thread, size_of_val(&mask), mask.as_ptr().cast()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(())
}

/// Returns the core on which the calling thread runs, if the system tells.
#[must_use]
pub(crate) fn current_core() -> Option<u16> {
    // SAFETY: the call has no arguments and no preconditions.
    u16::try_from(unsafe { libc::sched_getcpu() }).ok()
}
