//! Writes frames and raw bytes to a QUIC stream.

use bytes::{BufMut, Bytes, BytesMut};
use quinn::{SendStream, VarInt};
use serde::Serialize;
use wire::{codec, limits::FRAME_BYTES_MAX};

use super::LENGTH_BYTES;
use crate::close::{ConnectionLost, StreamError};

/// The batch is flushed once it reaches this size.
const BATCH_BYTES: usize = 64 * 1024;

/// The sending half of a stream. Dropping it finishes the stream cleanly but discards unflushed frames.
/// [`FrameWriter::reset`] resets the stream instead.
#[derive(Debug)]
pub struct FrameWriter {
    stream: SendStream,
    /// The bytes that were fed but not flushed.
    batch: BytesMut,
    /// The unwritten remainder of the batch that is being flushed.
    writing: Bytes,
}

impl FrameWriter {
    pub(crate) fn new(stream: SendStream) -> Self {
        Self { stream, batch: BytesMut::new(), writing: Bytes::new() }
    }

    /// Completes when the peer stops reading or the connection is closed.
    pub fn stopped(&self) -> impl Future<Output = ()> + Send + use<> {
        let stopped = self.stream.stopped();
        async move {
            if stopped.await == Ok(None) {
                // The peer has received the whole stream.
                std::future::pending::<()>().await;
            }
        }
    }

    /// Adds a frame to the batch, flushing first if the batch is full. Cancel-safe: a dropped call adds
    /// nothing.
    ///
    /// # Errors
    /// [`StreamError::OwnFrameTooLong`], in which case nothing is added, or an error of the stream.
    pub async fn feed<T: Serialize>(&mut self, value: &T) -> Result<(), StreamError> {
        if self.batch.len() >= BATCH_BYTES {
            self.flush().await?;
        }
        self.append(value)
    }

    /// Writes the batch. Returns once QUIC has accepted the bytes, which does not mean that the peer has read
    /// them. Cancel-safe: the next flush continues where this one stopped.
    ///
    /// # Errors
    /// If the stream is closed.
    pub async fn flush(&mut self) -> Result<(), StreamError> {
        loop {
            while !self.writing.is_empty() {
                // `write_chunks` advances `writing` by the accepted bytes, and only when it completes.
                self.stream.write_chunks(std::slice::from_mut(&mut self.writing)).await?;
            }
            if self.batch.is_empty() {
                return Ok(());
            }
            self.writing = self.batch.split().freeze();
        }
    }

    /// Feeds and flushes one value. A dropped call may already have added the value.
    ///
    /// # Errors
    /// As [`FrameWriter::feed`].
    pub async fn send<T: Serialize>(&mut self, value: &T) -> Result<(), StreamError> {
        self.feed(value).await?;
        self.flush().await
    }

    /// Feeds and flushes many values, in as few writes as possible.
    ///
    /// # Errors
    /// As [`FrameWriter::feed`]. The values before a failure may have been sent.
    pub async fn send_many<'a, T: Serialize + 'a>(
        &mut self,
        values: impl IntoIterator<Item = &'a T>,
    ) -> Result<(), StreamError> {
        for value in values {
            self.feed(value).await?;
        }
        self.flush().await
    }

    /// Adds raw bytes to the batch, or writes them directly if they are long. A frame must have announced
    /// their number.
    ///
    /// # Errors
    /// If the stream is closed.
    pub async fn feed_bytes(&mut self, bytes: &[u8]) -> Result<(), StreamError> {
        if bytes.len() >= BATCH_BYTES {
            return self.send_bytes(Bytes::copy_from_slice(bytes)).await;
        }
        if self.batch.len() >= BATCH_BYTES {
            self.flush().await?;
        }
        self.batch.put_slice(bytes);
        Ok(())
    }

    /// Like [`FrameWriter::feed_bytes`], but does not copy long input.
    ///
    /// # Errors
    /// If the stream is closed.
    pub async fn feed_owned(&mut self, bytes: Bytes) -> Result<(), StreamError> {
        if bytes.len() < BATCH_BYTES { self.feed_bytes(&bytes).await } else { self.send_bytes(bytes).await }
    }

    /// Flushes, and then writes raw bytes without copying them. A frame must have announced their number.
    ///
    /// # Errors
    /// If the stream is closed.
    pub async fn send_bytes(&mut self, bytes: Bytes) -> Result<(), StreamError> {
        self.flush().await?;
        self.writing = bytes;
        self.flush().await
    }

    /// Flushes and finishes the stream.
    ///
    /// # Errors
    /// If the stream is closed.
    pub async fn finish(&mut self) -> Result<(), StreamError> {
        self.flush().await?;
        self.stream.finish().map_err(|_| StreamError::Finished)
    }

    /// Waits, after [`FrameWriter::finish`], until the peer has acknowledged all data. Closing the connection
    /// earlier loses the data that is still in flight.
    ///
    /// # Errors
    /// If the peer stopped the stream or the connection is closed.
    pub async fn delivered(&mut self) -> Result<(), StreamError> {
        match self.stream.stopped().await {
            Ok(None) => Ok(()),
            Ok(Some(code)) => Err(StreamError::StoppedByPeer(code.into_inner())),
            Err(quinn::StoppedError::ConnectionLost(lost)) => Err(ConnectionLost::from(lost).into()),
            Err(quinn::StoppedError::ZeroRttRejected) => Err(StreamError::Finished),
        }
    }

    /// Resets the stream and discards unsent data.
    pub fn reset(&mut self) {
        self.batch.clear();
        self.writing.clear();
        // This fails only if the stream is already closed.
        let _ = self.stream.reset(VarInt::from_u32(1));
    }

    /// Streams with a higher priority are sent first. The default is 0.
    pub(crate) fn set_priority(&mut self, priority: i32) {
        // This fails only if the stream is already closed.
        let _ = self.stream.set_priority(priority);
    }

    fn append<T: Serialize>(&mut self, value: &T) -> Result<(), StreamError> {
        let body = codec::encode_message(value);
        let length = u32::try_from(body.len()).ok().filter(|_| body.len() <= FRAME_BYTES_MAX);
        let Some(length) = length else {
            return Err(StreamError::OwnFrameTooLong { length_bytes: body.len() });
        };
        self.batch.reserve(LENGTH_BYTES + body.len());
        self.batch.put_u32(length);
        self.batch.put_slice(&body);
        Ok(())
    }
}
