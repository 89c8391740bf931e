//! Receives a job's results in chunks, because the report and ballots of a million tasks take gigabytes. Only
//! the job's text is held in memory in full.

use std::{
    io::{self, Read, Seek as _, Write as _},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use job::{answers::Version, outcome::ValueHeader, plan::Plan};
use transport::{
    Connection, Stream,
    blob::{self, BlobError, PartialBlob},
};
use wire::{
    digest::Digest,
    limits::{ATTACHED_FILE_BYTES_MAX, BLOB_PART_BYTES},
    message::{BlobName, NO_OUTCOME, OUTCOME_BY_NAME, Response},
};

use super::{CHUNK_BYTES_MAX, RESPONSE_TIMEOUT, accepted, unexpected};
use crate::{
    exit::CommandError,
    history,
    report::{ReportPart, WrittenReport},
};

/// The results of a job, in order of arrival: its text, the report, the signed ballots and the outcomes of
/// its tasks.
pub struct ResultStream {
    /// The job file's text.
    pub text: String,
    /// The attached file's text, if the job names one and it was requested.
    pub file: Option<Arc<str>>,
    /// The job's plan with its stages, if it was needed for the report.
    pub plan: Option<Plan>,
    /// The version of the job's answers, if the coordinator has named it.
    answers: Option<u32>,
    /// A copy of a long report with only the first few verdicts, for display. `None` if the report is short.
    pub brief: Option<Vec<u8>>,
    /// The number of tasks whose outcomes follow.
    pub tasks: u64,
    /// The report of each stage in `plan`.
    pub(super) stage_reports: Vec<WrittenReport>,
    /// Used to fetch long outcomes as blobs.
    connection: Connection,
    stream: Stream,
    report: JsonSource,
    ballots: JsonSource,
    /// The number of upcoming tasks that are known to have no outcome.
    absent: u64,
}

/// An accepted outcome as the stream has it.
pub(super) enum ListedOutcome {
    Whole(Bytes),
    /// A long outcome, which is fetched as a blob.
    Named(Digest),
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn broken(error: BlobError) -> CommandError {
    CommandError::Broken(error.to_string())
}

/// The unread part of the report or of the ballots.
enum JsonSource {
    /// The coordinator has this number of bytes still to send.
    Arriving(u64),
    /// This client generated the JSON itself.
    Local(Vec<ReportPart>),
}

impl JsonSource {
    async fn next_chunk(&mut self, stream: &mut Stream) -> Result<Option<Vec<u8>>, CommandError> {
        let parts = match self {
            Self::Arriving(left_bytes) => return next_chunk(stream, left_bytes).await,
            Self::Local(parts) => parts,
        };
        let mut chunk = Vec::new();
        while let Some(part) = parts.first_mut() {
            match part {
                ReportPart::Bytes(bytes) => chunk.append(bytes),
                ReportPart::File(file, _) => {
                    file.take(CHUNK_BYTES_MAX).read_to_end(&mut chunk).map(drop).map_err(temp_file_error)?;
                }
            }
            if !chunk.is_empty() {
                return Ok(Some(chunk));
            }
            parts.remove(0);
        }
        Ok(None)
    }
}

pub(super) fn temp_file_error(source: io::Error) -> CommandError {
    CommandError::File { action: "write the report in", path: tempfile::env::temp_dir(), source }
}

impl ResultStream {
    /// Creates a stream whose report was built locally, so that only the outcomes are still to be received.
    pub(super) fn with_report(
        connection: Connection,
        stream: Stream,
        text: String,
        file: Option<Arc<str>>,
        plan: Plan,
        written: WrittenReport,
        stage_reports: Vec<WrittenReport>,
    ) -> Self {
        let report = JsonSource::Local(written.report);
        let ballots = JsonSource::Local(written.ballots);
        Self {
            text,
            file,
            brief: written.brief,
            tasks: plan.tasks(),
            answers: Some(plan.answer_version().number()),
            plan: Some(plan),
            stage_reports,
            connection,
            stream,
            report,
            ballots,
            absent: 0,
        }
    }

    /// Waits up to `timeout` for the response header, then reads the job's text.
    pub(super) async fn begin(
        connection: &Connection,
        mut stream: Stream,
        timeout: Duration,
    ) -> Result<Self, CommandError> {
        let header = accepted(stream.reader.require_within(timeout).await?)?;
        Self::with_header(header, connection, stream).await
    }

    pub(super) async fn with_header(
        header: Response,
        connection: &Connection,
        mut stream: Stream,
    ) -> Result<Self, CommandError> {
        let Response::Result {
            job_bytes,
            file_bytes,
            brief_bytes,
            report_bytes,
            ballots_bytes,
            tasks,
            answers,
        } = header
        else {
            return Err(unexpected(&header));
        };
        let mut text_of = async |count| {
            let bytes = stream.reader.exact_bytes(count, ATTACHED_FILE_BYTES_MAX, RESPONSE_TIMEOUT).await?;
            let damaged = |_| CommandError::Broken("the job's text is damaged".to_owned());
            String::from_utf8(bytes).map_err(damaged)
        };
        let text = text_of(job_bytes).await?;
        let file = match file_bytes {
            Some(count) => Some(text_of(count).await?.into()),
            None => None,
        };
        let brief = match brief_bytes {
            0 => None,
            count => Some(stream.reader.exact_bytes(count, ATTACHED_FILE_BYTES_MAX, RESPONSE_TIMEOUT).await?),
        };
        Ok(Self {
            text,
            file,
            brief,
            tasks,
            connection: connection.clone(),
            stream,
            plan: None,
            answers,
            stage_reports: Vec::new(),
            report: JsonSource::Arriving(report_bytes),
            ballots: JsonSource::Arriving(ballots_bytes),
            absent: 0,
        })
    }

    /// Takes the plan by which the outcomes are read. `own` is the plan that this client would make of the job. A
    /// coordinator may have chosen an earlier version of answers.
    pub(super) fn take_plan(&mut self, own: &Plan) -> Result<Plan, CommandError> {
        if let Some(plan) = self.plan.take() {
            return Ok(plan);
        }
        let answers = self.answers.map_or_else(|| Ok(history::unnamed_version(own)), Version::try_from);
        let answers = answers.map_err(|error| CommandError::refused(error.to_string()))?;
        // Such a plan may have stages, which must stay.
        if answers == own.answer_version() {
            return Ok(own.clone());
        }
        own.as_recorded(answers).map_err(|errors| CommandError::Broken(errors.to_string()))
    }

    /// Returns the next chunk of the report's JSON, or `None` at its end.
    ///
    /// # Errors
    /// If the connection breaks.
    pub async fn next_report_chunk(&mut self) -> Result<Option<Vec<u8>>, CommandError> {
        self.report.next_chunk(&mut self.stream).await
    }

    /// Removes the whole report from the stream, so that it can be written after the outcomes have been read.
    pub(super) async fn take_report(&mut self) -> Result<Vec<ReportPart>, CommandError> {
        let length_bytes = match &mut self.report {
            JsonSource::Local(parts) => return Ok(std::mem::take(parts)),
            JsonSource::Arriving(length_bytes) => *length_bytes,
        };
        let mut file = tempfile::tempfile().map_err(temp_file_error)?;
        while let Some(chunk) = self.next_report_chunk().await? {
            file.write_all(&chunk).map_err(temp_file_error)?;
        }
        file.rewind().map_err(temp_file_error)?;
        Ok(vec![ReportPart::File(file, length_bytes)])
    }

    /// Returns the next chunk of the signed ballots' JSON, or `None` at its end. Skips any unread part of the
    /// report.
    ///
    /// # Errors
    /// If the connection breaks.
    pub async fn next_ballots_chunk(&mut self) -> Result<Option<Vec<u8>>, CommandError> {
        while self.next_report_chunk().await?.is_some() {}
        self.ballots.next_chunk(&mut self.stream).await
    }

    /// Returns the next task's accepted outcome, if it has one. Skips any unread part of the report and the
    /// ballots.
    ///
    /// # Errors
    /// If the connection breaks.
    pub async fn next_outcome(&mut self, limit_bytes: u64) -> Result<Option<Bytes>, CommandError> {
        match self.next_listed(limit_bytes).await? {
            None => Ok(None),
            Some(ListedOutcome::Whole(bytes)) => Ok(Some(bytes)),
            Some(ListedOutcome::Named(digest)) => Ok(Some(
                blob::fetch(&self.connection, BlobName::Outcome(digest), limit_bytes)
                    .await
                    .map_err(broken)?,
            )),
        }
    }

    /// Like [`ResultStream::next_outcome`], but leaves a long outcome at the coordinator.
    pub(super) async fn next_listed(
        &mut self,
        limit_bytes: u64,
    ) -> Result<Option<ListedOutcome>, CommandError> {
        while self.next_ballots_chunk().await?.is_some() {}
        if self.absent == 0 {
            let length = self.read_u64().await?;
            if length == OUTCOME_BY_NAME {
                let mut digest = Digest([0; 32]);
                digest.0.copy_from_slice(&self.stream.reader.exact_bytes(32, 32, RESPONSE_TIMEOUT).await?);
                return Ok(Some(ListedOutcome::Named(digest)));
            }
            if length != NO_OUTCOME {
                let bytes = self.stream.reader.exact_bytes(length, limit_bytes, RESPONSE_TIMEOUT).await?;
                return Ok(Some(ListedOutcome::Whole(bytes.into())));
            }
            self.absent = self.read_u64().await?.max(1);
        }
        self.absent -= 1;
        Ok(None)
    }

    /// Fetches an outcome that is its job's value, and passes the value to `write` in parts. After an error the caller
    /// must discard what was written.
    pub(super) async fn copy_value(
        &self,
        digest: Digest,
        limit_bytes: u64,
        mut write: impl FnMut(&[u8]) -> Result<(), CommandError>,
    ) -> Result<(), CommandError> {
        let damaged =
            || CommandError::Broken("the accepted outcome is damaged: it holds no digits".to_owned());
        let mut blob = PartialBlob::new(BlobName::Outcome(digest), limit_bytes);
        let mut transfer = blob.begin(&self.connection).await.map_err(broken)?;
        let mut part = transfer.next_part(BLOB_PART_BYTES).await.map_err(broken)?;
        let (header, mut digits) = ValueHeader::split(&part.bytes).ok_or_else(damaged)?;
        if header.outcome_bytes() != transfer.length_bytes() {
            return Err(damaged());
        }
        loop {
            if !digits.is_ascii() {
                return Err(damaged());
            }
            write(digits)?;
            if part.is_last {
                return Ok(());
            }
            part = transfer.next_part(BLOB_PART_BYTES).await.map_err(broken)?;
            digits = &part.bytes;
        }
    }

    /// Skips the upcoming tasks that are known to have no outcome, and returns their number.
    pub fn skip_absent(&mut self) -> u64 {
        std::mem::take(&mut self.absent)
    }

    async fn read_u64(&mut self) -> Result<u64, CommandError> {
        let bytes = self.stream.reader.exact_bytes(8, 8, RESPONSE_TIMEOUT).await?;
        Ok(bytes.try_into().map_or(0, u64::from_be_bytes))
    }
}

/// Reads the next chunk of a payload with `left_bytes` remaining. Returns `None` at its end.
pub(super) async fn next_chunk(
    stream: &mut Stream,
    left_bytes: &mut u64,
) -> Result<Option<Vec<u8>>, CommandError> {
    let bytes = (*left_bytes).min(CHUNK_BYTES_MAX);
    if bytes == 0 {
        return Ok(None);
    }
    *left_bytes -= bytes;
    Ok(Some(stream.reader.exact_bytes(bytes, CHUNK_BYTES_MAX, RESPONSE_TIMEOUT).await?))
}
