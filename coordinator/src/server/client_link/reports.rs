//! Sends a result together with a report that the coordinator renders. Used for questions, for outlines, and for
//! old clients that cannot render the report themselves.

use std::{io, sync::Arc};

use bytes::Bytes;
use client::report::{BallotFiles, ReportPart, Reporter, WrittenReport};
use ledger::certificate::Verdicts;
use record::ledger::Entry;
use transport::Stream;
use wire::{ids::JobId, message::Response, status::JobState};

use super::{
    ClientRequestError, finish, inspection, outcomes,
    results::{blocking, decided_result},
    send_file,
};
use crate::server::{ServerContext, core::JobResult, refusal::RequestRefusal};

pub(super) struct ReadyResult {
    result: JobResult,
    verdicts: Verdicts,
    written: WrittenReport,
}

/// Returns whether the report needs neither the disk nor a worker, so that it can be rendered while the
/// verdict is being committed.
pub(super) fn is_in_memory(result: &JobResult) -> bool {
    result.entries.is_some()
        && !result.definition.plan.may_have_failed_items()
        && result.context.state == JobState::Reconciled
}

pub(super) async fn write(
    result: JobResult,
    shared: &ServerContext,
) -> Result<ReadyResult, ClientRequestError> {
    write_with(BallotFiles::All, result, shared).await
}

/// Serves [`Request::Outline`](wire::message::Request::Outline).
pub(super) async fn send_outline(
    stream: &mut Stream,
    job: JobId,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let result = decided_result(job, None, shared).await?;
    if !result.definition.plan.stages().is_empty() {
        return finish(stream, &Response::Done).await;
    }
    let ready = write_with(BallotFiles::Index, result, shared).await?;
    send(stream, ready, ResultParts { with_file: true, with_brief: true }, shared).await
}

async fn write_with(
    ballot_files: BallotFiles,
    result: JobResult,
    shared: &ServerContext,
) -> Result<ReadyResult, ClientRequestError> {
    let job = result.context.job;
    let in_memory = is_in_memory(&result);
    let write = move |shared: &ServerContext| {
        write_now(ballot_files, result, shared)
            .map_err(|source| RequestRefusal::ReportFailed { job, source }.into())
    };
    if in_memory { write(shared) } else { blocking(shared, write).await }
}

fn write_now(
    ballot_files: BallotFiles,
    mut result: JobResult,
    shared: &ServerContext,
) -> io::Result<ReadyResult> {
    let job = result.context.job;
    let entries = result.entries.take();
    let mut verdicts = Verdicts::default();
    let each_entry = |take: &mut dyn FnMut(Entry) -> io::Result<()>| match &entries {
        Some(entries) => entries.iter().cloned().try_for_each(take),
        None => shared
            .ledger
            .job_entries(job)
            .map_err(io::Error::other)?
            .try_for_each(|found| take(found.map_err(io::Error::other)?.1)),
    };
    let mut reporter = Reporter {
        plan: (*result.definition.plan).clone(),
        policy: result.definition.submitted.policy.clone(),
        context: result.context.clone(),
        ballot_files,
    };
    // The inspection changes only what the report says of lost and undecided tasks. Without them, one pass is enough.
    let mut draft = (result.context.state == JobState::Reconciled).then(|| reporter.begin()).transpose()?;
    each_entry(&mut |entry| {
        verdicts.add(&entry.record);
        draft.as_mut().map_or(Ok(()), |draft| reporter.add(draft, entry))
    })?;
    inspection::inspect(&mut result, &verdicts, shared);
    reporter.context.outcomes.clone_from(&result.context.outcomes);
    let draft = draft.filter(|_| verdicts.undecided.is_empty());
    let written = reporter.finish(draft, |draft| each_entry(&mut |entry| reporter.add(draft, entry)))?;
    Ok(ReadyResult { result, verdicts, written })
}

/// Which optional parts of a result a client wants.
#[derive(Clone, Copy)]
pub(super) struct ResultParts {
    pub(super) with_file: bool,
    pub(super) with_brief: bool,
}

pub(super) async fn send(
    stream: &mut Stream,
    ready: ReadyResult,
    ResultParts { with_file, with_brief }: ResultParts,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let ReadyResult { result, verdicts, written: WrittenReport { brief, report, ballots } } = ready;
    let text = &result.definition.submitted.text;
    let file = result.definition.file.clone().filter(|_| with_file);
    let brief = brief.filter(|_| with_brief);
    let header = Response::Result {
        job_bytes: text.len() as u64,
        file_bytes: file.as_ref().map(|file| file.len() as u64),
        brief_bytes: brief.as_ref().map_or(0, |brief| brief.len() as u64),
        report_bytes: report.iter().map(ReportPart::length_bytes).sum(),
        ballots_bytes: ballots.iter().map(ReportPart::length_bytes).sum(),
        tasks: result.definition.plan.tasks(),
        answers: Some(result.definition.submitted.answers.number()),
    };
    stream.writer.feed(&header).await?;
    stream.writer.feed_bytes(text.as_bytes()).await?;
    if let Some(file) = file {
        stream.writer.send_bytes(Bytes::from_owner(Arc::<[u8]>::from(file))).await?;
    }
    for part in brief.map(ReportPart::Bytes).into_iter().chain(report).chain(ballots) {
        match part {
            ReportPart::Bytes(bytes) => stream.writer.feed_bytes(&bytes).await?,
            ReportPart::File(file, _) => send_file(stream, file).await?,
        }
    }
    outcomes::send(stream, &result.context, result.definition.plan.tasks(), &verdicts, shared).await?;
    Ok(stream.writer.finish().await?)
}
