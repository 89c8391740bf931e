//! Assembles the certificate in a results directory. The coordinator sends it without the attached file and
//! the outcomes, and the client inserts them as they arrive.

use std::{
    fs::File,
    io::{BufWriter, Read, Seek, SeekFrom, Write},
    path::{Path, PathBuf},
};

use record::certificate::{
    ABRIDGED_HEADER_BYTES, BuildError, Completion, CompletionError, SIGNATURE_BYTES, preamble_bytes,
};
use wire::{identity::Signature, ids::JobId};

use super::FILE_BUFFER_BYTES;
use crate::{CHUNK_BYTES_MAX, Client, certificate::CertificateStream, exit::CommandError};

/// A certificate file whose outcomes are still to be written.
pub struct CertificateFile<'c> {
    client: &'c Client,
    job: JobId,
    path: PathBuf,
    completion: Completion<BufWriter<File>>,
    signature: Signature,
    /// Whether the outcomes go into the certificate. If the value is the outcome itself, it is stored only in
    /// the value file.
    holds_outcomes: bool,
    /// The number of bytes before the outcomes.
    length_bytes: u64,
}

impl<'c> CertificateFile<'c> {
    /// Writes the certificate up to its outcomes. `file` is the attached file.
    ///
    /// # Errors
    /// If the connection breaks or writing fails.
    pub async fn begin(
        client: &'c Client,
        job: JobId,
        mut stream: CertificateStream,
        file: Option<&[u8]>,
        holds_outcomes: bool,
        path: PathBuf,
    ) -> Result<Self, CommandError> {
        let damaged = || CommandError::Broken("the certificate is damaged".to_owned());
        let header = stream.take(ABRIDGED_HEADER_BYTES).await?;
        let preamble_length = preamble_bytes(&header).ok_or_else(damaged)?;
        let mut preamble = Vec::new();
        while let left @ 1.. = preamble_length - preamble.len() as u64 {
            preamble.extend(stream.take(left.min(CHUNK_BYTES_MAX)).await?);
        }
        let failed = |error| failed(error, &path);
        let out = File::create(&path).map_err(|error| failed(error.into()))?;
        let mut completion = Completion::begin(BufWriter::with_capacity(FILE_BUFFER_BYTES, out));
        let mut length_bytes = 0;
        for bytes in [&header, &preamble, file.unwrap_or_default()] {
            completion.bytes(bytes).map_err(failed)?;
            length_bytes += bytes.len() as u64;
        }
        let mut chunk = vec![0; FILE_BUFFER_BYTES];
        loop {
            let read_error =
                |source| CommandError::File { action: "read", path: tempfile::env::temp_dir(), source };
            let read = stream.entries().read(&mut chunk).map_err(read_error)?;
            if read == 0 {
                break;
            }
            completion.bytes(&chunk[..read]).map_err(failed)?;
            length_bytes += read as u64;
        }
        while let Some(chunk) = stream.next_chunk().await? {
            completion.bytes(&chunk).map_err(failed)?;
            length_bytes += chunk.len() as u64;
        }
        let signature = stream.take(SIGNATURE_BYTES).await?;
        let signature = Signature(signature.try_into().map_err(|_| damaged())?);
        Ok(Self { client, job, path, completion, signature, holds_outcomes, length_bytes })
    }

    /// Returns the offset at which the outcomes begin.
    pub fn length_bytes(&self) -> u64 {
        self.length_bytes
    }

    /// Copies all outcomes from an `earlier` certificate of the job, in which they begin at offset `from`.
    ///
    /// # Errors
    /// If reading or writing fails.
    pub fn copy_outcomes(&mut self, earlier: &Path, from: u64) -> Result<(), CommandError> {
        let read_error = |source| CommandError::File { action: "read", path: earlier.to_owned(), source };
        let mut file = File::open(earlier).map_err(read_error)?;
        let end = file.metadata().map_err(read_error)?.len().saturating_sub(SIGNATURE_BYTES);
        file.seek(SeekFrom::Start(from)).map_err(read_error)?;
        let mut left = file.take(end.saturating_sub(from));
        let mut chunk = vec![0; FILE_BUFFER_BYTES];
        loop {
            let read = left.read(&mut chunk).map_err(read_error)?;
            if read == 0 {
                return Ok(());
            }
            self.completion.bytes(&chunk[..read]).map_err(|error| failed(error, &self.path))?;
        }
    }

    /// Appends the next task's outcome. `None` means that the task has none.
    ///
    /// # Errors
    /// If writing fails.
    pub fn outcome(&mut self, bytes: Option<&[u8]>) -> Result<(), CommandError> {
        match bytes {
            Some(bytes) if self.holds_outcomes => {
                self.completion.outcome(bytes).map_err(|error| failed(error, &self.path))
            }
            Some(_) => Ok(()),
            None => {
                self.absent(1);
                Ok(())
            }
        }
    }

    /// Records that the next `tasks` tasks have no outcome.
    pub fn absent(&mut self, tasks: u64) {
        if self.holds_outcomes {
            self.completion.absent(tasks);
        }
    }

    /// Completes the file. Returns `false` if the coordinator's signature does not match its content.
    ///
    /// # Errors
    /// If writing fails.
    pub fn try_finish(self) -> Result<bool, CommandError> {
        match self.completion.finish(self.client.coordinator(), self.signature) {
            Ok(_) => Ok(true),
            Err(CompletionError::Build(error)) => Err(failed(error, &self.path)),
            Err(CompletionError::Unsigned) => Ok(false),
        }
    }

    /// Completes the file. If the signature does not match because an outcome was lost in the meantime,
    /// downloads the whole certificate instead.
    ///
    /// # Errors
    /// If the connection breaks or writing fails.
    pub async fn finish(self) -> Result<(), CommandError> {
        let client = self.client;
        let job = self.job;
        let path = self.path.clone();
        if self.try_finish()? {
            return Ok(());
        }
        let failed = |error| failed(BuildError::Write(error), &path);
        let mut whole = client.certificate(job, false).await?;
        let mut file = BufWriter::with_capacity(FILE_BUFFER_BYTES, File::create(&path).map_err(failed)?);
        while let Some(chunk) = whole.next_chunk().await? {
            file.write_all(&chunk).map_err(failed)?;
        }
        file.write_all(&whole.take(SIGNATURE_BYTES).await?).map_err(failed)?;
        file.flush().map_err(failed)
    }
}

fn failed(error: BuildError, path: &Path) -> CommandError {
    match error {
        BuildError::Write(source) => CommandError::File { action: "write", path: path.to_owned(), source },
        other => CommandError::Broken(other.to_string()),
    }
}
