//! Reads frames and raw bytes from a QUIC stream.

use std::{
    future::poll_fn,
    mem::MaybeUninit,
    task::{Context, Poll, Waker, ready},
    time::Duration,
};

use bytes::Bytes;
use quinn::{ReadError, RecvStream};
use serde::de::DeserializeOwned;
use tokio::io::ReadBuf;

use super::{FrameBuffer, FrameError, append_within, name_of};
use crate::close::StreamError;

/// The maximum number of bytes that [`FrameReader::next_bytes`] returns at once.
const CHUNK_BYTES_MAX: usize = 256 * 1024;
/// The size of the stack buffer that is read into while no heap buffer is allocated.
const STACK_BUFFER_BYTES: usize = 4 * 1024;

/// The receiving half of a stream. Dropping it before the end of the stream asks the peer to stop sending.
#[derive(Debug)]
pub struct FrameReader {
    stream: RecvStream,
    buffer: FrameBuffer,
    ended: bool,
}

impl Drop for FrameReader {
    fn drop(&mut self) {
        if !self.ended {
            // Consume an end-of-stream that arrived with the last frame. Otherwise the peer would be asked to
            // stop a stream that it has already finished.
            let _ = self.stream.poll_read(&mut Context::from_waker(Waker::noop()), &mut [0]);
        }
    }
}

impl FrameReader {
    pub(crate) fn new(stream: RecvStream) -> Self {
        Self { stream, buffer: FrameBuffer::new(), ended: false }
    }

    /// Returns the next value, or `None` if the peer finished the stream at a frame boundary. Cancel-safe.
    ///
    /// # Errors
    /// [`FrameError`]. The stream is unusable after an error that [is bad input](FrameError::is_bad_input).
    pub async fn next<T: DeserializeOwned>(&mut self) -> Result<Option<T>, FrameError> {
        loop {
            if let Some(value) = self.buffer.next_frame()? {
                return Ok(Some(value));
            }
            if !self.fill().await? {
                return self.buffer.truncation().map_or(Ok(None), Err);
            }
        }
    }

    /// Returns the next value, and treats the end of the stream as an error. Cancel-safe.
    ///
    /// # Errors
    /// As [`FrameReader::next`], and [`FrameError::Ended`].
    pub async fn require<T: DeserializeOwned>(&mut self) -> Result<T, FrameError> {
        self.next().await?.ok_or(FrameError::Ended { what: name_of::<T>() })
    }

    /// Like [`FrameReader::require`], with a timeout. Cancel-safe.
    ///
    /// # Errors
    /// As [`FrameReader::require`], and [`FrameError::TimedOut`].
    pub async fn require_within<T: DeserializeOwned>(&mut self, limit: Duration) -> Result<T, FrameError> {
        tokio::time::timeout(limit, self.require())
            .await
            .map_err(|_| FrameError::timed_out(name_of::<T>(), limit))?
    }

    /// Returns the next value if it is already buffered, without waiting. Use this after
    /// [`FrameReader::next`] to drain a batch.
    ///
    /// # Errors
    /// [`FrameError::TooLong`] or [`FrameError::Undecodable`].
    pub fn next_ready<T: DeserializeOwned>(&mut self) -> Result<Option<T>, FrameError> {
        self.buffer.next_frame()
    }

    /// Returns from 1 to `count_max` raw bytes, or `None` at the end of the stream. Cancel-safe.
    ///
    /// # Errors
    /// [`FrameError::Stream`].
    pub async fn next_bytes(&mut self, count_max: u64) -> Result<Option<Bytes>, FrameError> {
        let count_max = usize::try_from(count_max).unwrap_or(usize::MAX).clamp(1, CHUNK_BYTES_MAX);
        if self.buffer.buffered_bytes() > 0 {
            return Ok(Some(Bytes::copy_from_slice(self.buffer.take(count_max))));
        }
        if self.ended {
            return Ok(None);
        }
        let chunk = self.stream.read_chunk(count_max, true).await.map_err(StreamError::from)?;
        self.ended = chunk.is_none();
        Ok(chunk.map(|chunk| chunk.bytes))
    }

    /// Reads exactly the `count` raw bytes that the peer announced, if `count` is at most `count_max`. Memory
    /// is allocated as the bytes arrive. `stall` is the timeout for each chunk.
    ///
    /// # Errors
    /// [`FrameError::OverLimit`] before anything is read, [`FrameError::Truncated`], [`FrameError::TimedOut`] or
    /// [`FrameError::Stream`].
    pub async fn exact_bytes(
        &mut self,
        count: u64,
        count_max: u64,
        stall: Duration,
    ) -> Result<Vec<u8>, FrameError> {
        if count > count_max {
            return Err(FrameError::OverLimit { claimed_bytes: count, limit_bytes: count_max });
        }
        let mut bytes = Vec::new();
        loop {
            let missing = count - bytes.len() as u64;
            if missing == 0 {
                return Ok(bytes);
            }
            let piece = tokio::time::timeout(stall, self.next_bytes(missing)).await;
            let piece = piece.map_err(|_| FrameError::timed_out("piece of the announced bytes", stall))??;
            let Some(piece) = piece else {
                let received_bytes = bytes.len() as u64;
                return Err(FrameError::Truncated { received_bytes, expected_bytes: count });
            };
            append_within(&mut bytes, &piece, count);
        }
    }

    /// Reads more bytes into the buffer. Returns `false` at the end of the stream.
    async fn fill(&mut self) -> Result<bool, FrameError> {
        if self.ended {
            return Ok(false);
        }
        let count = poll_fn(|context| self.poll_fill(context)).await.map_err(StreamError::from)?;
        self.ended = count == 0;
        Ok(!self.ended)
    }

    /// Reads the available bytes and returns their number, which is 0 at the end of the stream. Most streams
    /// are idle most of the time and have no heap buffer, so their next bytes are read through a stack
    /// buffer.
    fn poll_fill(&mut self, context: &mut Context<'_>) -> Poll<Result<usize, ReadError>> {
        if self.buffer.capacity_bytes() > 0 {
            let read = self.stream.poll_read(context, self.buffer.free_space());
            match read {
                Poll::Ready(Ok(count)) => self.buffer.filled(count),
                Poll::Ready(Err(_)) => {}
                Poll::Pending => self.buffer.shrink_if_idle(),
            }
            return read;
        }
        let mut first = [const { MaybeUninit::uninit() }; STACK_BUFFER_BYTES];
        let mut first = ReadBuf::uninit(&mut first);
        ready!(self.stream.poll_read_buf(context, &mut first))?;
        let mut rest = first.filled();
        while !rest.is_empty() {
            rest = &rest[self.buffer.push(rest)..];
        }
        Poll::Ready(Ok(first.filled().len()))
    }
}
