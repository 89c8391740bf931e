//! Receives a job's entries once and uses them twice: it stores them for the certificate, and builds the
//! report from them as they arrive.

use std::{
    io::{self, Read, Seek, Write},
    sync::Arc,
    time::Duration,
};

use job::plan::Plan;
use record::{
    certificate::take_entries,
    ledger::{Entry, Submitted},
};
use serde::de::DeserializeOwned;
use tempfile::SpooledTempFile;
use transport::{Connection, FrameError, Stream, task};
use wire::{codec, limits::ATTACHED_FILE_BYTES_MAX, message::Response};

use crate::{
    CHUNK_BYTES_MAX, RESPONSE_TIMEOUT, accepted,
    certificate::{CertificateStream, SPOOLED_BYTES},
    exit::CommandError,
    report::{BallotFiles, Reporter, StageEntries},
    result::{ResultStream, next_chunk, temp_file_error},
    unexpected,
};

async fn bytes(stream: &mut Stream, length_bytes: u64) -> Result<Vec<u8>, FrameError> {
    stream.reader.exact_bytes(length_bytes, ATTACHED_FILE_BYTES_MAX, RESPONSE_TIMEOUT).await
}

pub(super) async fn value<T: DeserializeOwned>(
    stream: &mut Stream,
    length_bytes: u64,
) -> Result<T, FrameError> {
    let bytes = bytes(stream, length_bytes).await?;
    Ok(codec::decode("part of a result", &bytes, bytes.len())?)
}

/// What a [`Response::Job`] header announces.
pub(super) struct JobLengths {
    pub(super) submitted_bytes: u64,
    pub(super) file_bytes: Option<u64>,
}

/// Reads the part of a result that follows the [`Response::Job`] header and precedes the outcomes.  `plan`
/// is the job's plan, if the caller has it.
pub(super) async fn receive(
    connection: Connection,
    mut stream: Stream,
    JobLengths { submitted_bytes, file_bytes }: JobLengths,
    plan: Option<Plan>,
    ballot_files: BallotFiles,
    timeout: Duration,
) -> Result<(ResultStream, CertificateStream), CommandError> {
    let damaged = || CommandError::Broken("the result is damaged".to_owned());
    let submitted: Submitted = value(&mut stream, submitted_bytes).await?;
    let file: Option<Arc<str>> = match file_bytes {
        Some(length) => {
            Some(String::from_utf8(bytes(&mut stream, length).await?).map_err(|_| damaged())?.into())
        }
        None => None,
    };
    let plan =
        match plan.filter(|plan| plan.answer_version() == submitted.answers || submitted.file.is_some()) {
            Some(plan) => plan.as_recorded(submitted.answers),
            None => submitted.plan(file.clone()).map(|(_, plan)| plan),
        };
    let mut plan = plan.map_err(|errors| CommandError::Broken(errors.to_string()))?;
    let mut entries = SpooledTempFile::new(SPOOLED_BYTES);
    let mut unread = Vec::new();
    let mut writing = None;
    let mut stages = StageEntries::default();
    let rest = loop {
        match accepted(stream.reader.require_within(timeout).await?)? {
            Response::Context { length_bytes } => {
                let context = value(&mut stream, length_bytes).await?;
                let reporter =
                    Reporter { plan: plan.clone(), policy: submitted.policy.clone(), context, ballot_files };
                let draft = writing
                    .map_or_else(|| reporter.begin(), |(_, draft)| Ok(draft))
                    .map_err(temp_file_error)?;
                writing = Some((reporter, draft));
            }
            Response::Entries { mut length_bytes } => {
                let (reporter, draft) = writing.as_mut().ok_or_else(damaged)?;
                while let Some(chunk) = next_chunk(&mut stream, &mut length_bytes).await? {
                    entries.write_all(&chunk).map_err(temp_file_error)?;
                    unread.extend(chunk);
                    for entry in entries_in(&mut unread).map_err(temp_file_error)? {
                        stages.add(&entry, &mut plan).map_err(|_| damaged())?;
                        reporter.add(draft, entry).map_err(temp_file_error)?;
                    }
                }
            }
            Response::Certificate { length_bytes } => break bytes(&mut stream, length_bytes).await?,
            other => return Err(unexpected(&other)),
        }
    };
    let (reporter, draft) = writing.filter(|_| unread.is_empty()).ok_or_else(damaged)?;
    let reporter = Reporter { plan: plan.clone(), ..reporter };
    let finished = task::spawn_blocking(move || {
        let written = reporter.finish(Some(draft), |draft| {
            entries.rewind()?;
            while (&mut entries).take(CHUNK_BYTES_MAX).read_to_end(&mut unread)? > 0 {
                entries_in(&mut unread)?.into_iter().try_for_each(|entry| reporter.add(draft, entry))?;
            }
            Ok(())
        })?;
        let of_stages = stages.reports(&reporter)?;
        entries.rewind().map(|()| (written, of_stages, entries))
    });
    let (written, of_stages, entries) =
        finished.await.map_err(io::Error::other).flatten().map_err(temp_file_error)?;
    Ok((
        ResultStream::with_report(connection, stream, submitted.text, file, plan, written, of_stages),
        CertificateStream::arrived(entries, rest),
    ))
}

/// Removes and decodes the complete entries at the front of `parts`.
fn entries_in(parts: &mut Vec<u8>) -> io::Result<Vec<Entry>> {
    take_entries(parts).map_err(io::Error::other)
}
