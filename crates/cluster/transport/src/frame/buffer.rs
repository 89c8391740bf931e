//! Decodes frames from buffered bytes, without I/O.

use serde::de::DeserializeOwned;
use wire::{codec, limits::FRAME_BYTES_MAX};

use super::{FrameError, LENGTH_BYTES, name_of};

/// The initial capacity. Most streams carry only a few small frames.
const CAPACITY_BYTES_MIN: usize = 1024;
/// Enough for the longest frame, or for thousands of small ones at once.
const CAPACITY_BYTES_MAX: usize = 2 * FRAME_BYTES_MAX;

/// Buffers received bytes until they are consumed. It never grows beyond twice [`FRAME_BYTES_MAX`], whatever
/// length a frame declares.
#[derive(Debug, Default)]
pub struct FrameBuffer {
    /// Initialised memory, of which `start..end` is unconsumed.
    bytes: Vec<u8>,
    start: usize,
    end: usize,
    /// The number of bytes received since the last [`FrameBuffer::shrink_if_idle`].
    received_bytes: usize,
}

impl FrameBuffer {
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Returns the number of unconsumed bytes.
    #[must_use]
    pub fn buffered_bytes(&self) -> usize {
        self.end - self.start
    }

    #[must_use]
    pub fn capacity_bytes(&self) -> usize {
        self.bytes.len()
    }

    /// Returns free space to read into. Fill it from the start and then call [`FrameBuffer::filled`]. The
    /// slice is never empty if all complete frames have been consumed. A full buffer doubles in size, up to
    /// the limit.
    pub fn free_space(&mut self) -> &mut [u8] {
        if self.start == self.end {
            self.start = 0;
            self.end = 0;
        }
        if self.end == self.bytes.len() {
            // Compact first, and grow only if the buffer is still more than half full.
            if self.start > 0 {
                self.bytes.copy_within(self.start..self.end, 0);
                self.end -= self.start;
                self.start = 0;
            }
            if self.end > self.bytes.len() / 2 || self.bytes.is_empty() {
                let capacity = (self.bytes.len() * 2).clamp(CAPACITY_BYTES_MIN, CAPACITY_BYTES_MAX);
                self.bytes.resize(capacity, 0);
            }
        }
        &mut self.bytes[self.end..]
    }

    /// Marks the first `count` bytes of [`FrameBuffer::free_space`] as received.
    pub fn filled(&mut self, count: usize) {
        self.end = (self.end + count).min(self.bytes.len());
        self.received_bytes = self.received_bytes.saturating_add(count);
    }

    /// Frees the memory if the buffer is empty and has received less than half its capacity since the last
    /// call. Call this when the stream has no more data for now. An idle stream then holds no memory, and a
    /// busy one retains its buffer.
    pub fn shrink_if_idle(&mut self) {
        let received_bytes = std::mem::take(&mut self.received_bytes);
        if self.start == self.end && received_bytes < self.bytes.len() / 2 {
            *self = Self::new();
        }
    }

    /// Appends as much of `bytes` as fits, and returns the number of bytes appended.
    pub fn push(&mut self, bytes: &[u8]) -> usize {
        let space = self.free_space();
        let count = space.len().min(bytes.len());
        space[..count].copy_from_slice(&bytes[..count]);
        self.filled(count);
        count
    }

    /// Consumes and decodes the next frame. Returns `None` if it is incomplete.
    ///
    /// # Errors
    /// [`FrameError::TooLong`] as soon as the length is known. Every later call fails in the same way.
    /// [`FrameError::Undecodable`] if the body is not a `T`, in which case the frame is consumed.
    pub fn next_frame<T: DeserializeOwned>(&mut self) -> Result<Option<T>, FrameError> {
        let buffered = &self.bytes[self.start..self.end];
        let Some((length, rest)) = buffered.split_first_chunk::<LENGTH_BYTES>() else { return Ok(None) };
        let claimed = u32::from_be_bytes(*length);
        let length = checked_length(claimed)?;
        let Some(body) = rest.get(..length) else { return Ok(None) };
        let value = codec::decode(name_of::<T>(), body, FRAME_BYTES_MAX);
        self.start += LENGTH_BYTES + length;
        Ok(Some(value?))
    }

    /// Consumes up to `count_max` raw bytes. The slice is empty if none are buffered.
    pub fn take(&mut self, count_max: usize) -> &[u8] {
        let count = count_max.min(self.buffered_bytes());
        let start = self.start;
        self.start += count;
        &self.bytes[start..start + count]
    }

    /// Returns the error for a stream that ends now, or `None` if the buffer is at a frame boundary.
    #[must_use]
    pub fn truncation(&self) -> Option<FrameError> {
        let buffered = &self.bytes[self.start..self.end];
        if buffered.is_empty() {
            return None;
        }
        let expected = match buffered.first_chunk::<LENGTH_BYTES>() {
            Some(length) => LENGTH_BYTES as u64 + u64::from(u32::from_be_bytes(*length)),
            None => LENGTH_BYTES as u64,
        };
        Some(FrameError::Truncated { received_bytes: buffered.len() as u64, expected_bytes: expected })
    }
}

fn checked_length(claimed: u32) -> Result<usize, FrameError> {
    usize::try_from(claimed)
        .ok()
        .filter(|length| *length <= FRAME_BYTES_MAX)
        .ok_or(FrameError::TooLong { claimed_bytes: u64::from(claimed) })
}
