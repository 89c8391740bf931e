//! Reads request bodies as they arrive, so that only what is kept of them takes memory.

use std::{
    cell::Cell,
    fmt::Display,
    io::{self, BufReader, Read},
    time::Duration,
};

use axum::{
    body::{Body, BodyDataStream, Bytes, HttpBody as _, to_bytes},
    http::StatusCode,
};
use futures_util::StreamExt as _;
use tokio::{runtime::Handle, time::timeout};
use wire::limits::{ATTACHED_FILE_BYTES_MAX, JOB_FILE_BYTES_MAX};

use crate::http::error::ApiError;

/// The maximum size of a body: twice the limits on the files, to leave space for JSON escapes.
pub(crate) const BODY_BYTES_MAX: u64 = 2 * (ATTACHED_FILE_BYTES_MAX + JOB_FILE_BYTES_MAX as u64);
/// The longest pause within a body.
pub(crate) const SILENCE_MAX: Duration = Duration::from_mins(1);

/// A body for a blocking thread.
struct BodyReader {
    chunks: BodyDataStream,
    chunk: Bytes,
    received_bytes: u64,
}

impl Read for BodyReader {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.chunk.is_empty() {
            let next = Handle::current().block_on(async { timeout(SILENCE_MAX, self.chunks.next()).await });
            let Some(chunk) = next? else { return Ok(0) };
            self.chunk = chunk.map_err(io::Error::other)?;
            self.received_bytes += self.chunk.len() as u64;
            if self.received_bytes > BODY_BYTES_MAX {
                return Err(io::ErrorKind::FileTooLarge.into());
            }
        }
        let part = self.chunk.split_to(into.len().min(self.chunk.len()));
        into[..part.len()].copy_from_slice(&part);
        Ok(part.len())
    }
}

/// Calls `parse` with the body, on a thread that may block. Its error refuses the request.
pub(crate) async fn parse<T: Send + 'static, E: Display>(
    body: Body,
    parse: impl FnOnce(&mut dyn Read) -> Result<T, E> + Send + 'static,
) -> Result<T, ApiError> {
    let parsed = tokio::task::spawn_blocking(|| {
        let mut reader =
            BodyReader { chunks: body.into_data_stream(), chunk: Bytes::new(), received_bytes: 0 };
        let parsed = parse(&mut reader);
        // A client that is still sending would get a reset instead of the answer.
        let _ = io::copy(&mut reader, &mut io::sink());
        if reader.received_bytes > BODY_BYTES_MAX {
            return Err(ApiError::too_long(BODY_BYTES_MAX));
        }
        parsed.map_err(|error| ApiError::new(StatusCode::BAD_REQUEST, error.to_string()))
    });
    parsed.await.map_err(|error| ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?
}

#[derive(Debug, thiserror::Error)]
enum BodyTextError {
    #[error("{name} did not arrive: {error}")]
    Broken { name: &'static str, error: io::Error },
    #[error("{name} has more than {bytes_max} bytes, which is the limit")]
    TooLong { name: &'static str, bytes_max: usize },
    #[error("{name} is not valid UTF-8")]
    NotUtf8 { name: &'static str },
}

/// Returns a body of at most `bytes_max` bytes of UTF-8. Messages call it `name`.
pub(crate) async fn text(body: Body, name: &'static str, bytes_max: usize) -> Result<String, ApiError> {
    let read = move |reader: &mut dyn Read| {
        let mut bytes = Vec::new();
        let read = reader.take(bytes_max as u64 + 1).read_to_end(&mut bytes);
        if read.map_err(|error| BodyTextError::Broken { name, error })? > bytes_max {
            return Err(BodyTextError::TooLong { name, bytes_max });
        }
        String::from_utf8(bytes).map_err(|_| BodyTextError::NotUtf8 { name })
    };
    parse(body, read).await
}

/// Like [`text`], but saves the other thread if the request announces a length within the limit.
pub(crate) async fn short_text(body: Body, name: &'static str, bytes_max: usize) -> Result<String, ApiError> {
    if body.size_hint().exact().is_none_or(|bytes| bytes > bytes_max as u64) {
        return text(body, name, bytes_max).await;
    }
    let read = async { timeout(SILENCE_MAX, to_bytes(body, bytes_max)).await?.map_err(io::Error::other) };
    let bytes = read.await.map_err(|error| BodyTextError::Broken { name, error });
    let text =
        bytes.and_then(|bytes| String::from_utf8(bytes.into()).map_err(|_| BodyTextError::NotUtf8 { name }));
    text.map_err(|error| ApiError::new(StatusCode::BAD_REQUEST, error.to_string()))
}

/// Fails once it has read `left` bytes. The parser sets `left` for each field, as a string is held whole.
struct RationedReader<'r> {
    reader: &'r mut dyn Read,
    left: &'r Cell<u64>,
}

impl Read for RationedReader<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let count = self.reader.read(into)?;
        let left = self.left.get().checked_sub(count as u64);
        self.left.set(left.ok_or_else(|| io::Error::other("a field is longer than its limit"))?);
        Ok(count)
    }
}

/// Returns a JSON parser that fails after `left` bytes.
pub(crate) fn json_parser<'r>(
    reader: &'r mut dyn Read,
    left: &'r Cell<u64>,
) -> serde_json::Deserializer<impl serde_json::de::Read<'r>> {
    serde_json::Deserializer::from_reader(BufReader::new(RationedReader { reader, left }))
}
