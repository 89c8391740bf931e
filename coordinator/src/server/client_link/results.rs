//! Sends the result of a job: its ledger entries as they appear in the certificate, and its outcomes. The
//! client renders the report from them. A client that waits for a long job receives most entries while the
//! job is running.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use ledger::{
    ProvenEntries,
    certificate::{CertificateError, Draft, Extent, Signers, Verdicts},
};
use record::{
    ledger::Submitted,
    report::ReportContext,
    state::{JobFacts, Members},
};
use tokio::{
    runtime::Handle,
    sync::watch,
    time::{sleep, timeout},
};
use transport::{Connection, Stream, task};
use wire::{
    codec,
    ids::JobId,
    message::Response,
    status::{JobProgress, JobState},
};

use super::{ClientRequestError, call_core, inspection, outcomes, send_file};
use crate::server::{
    ServerContext,
    core::{CoreRequest, JobDefinition, JobResult, submission_of},
    queries::{self, VALUE_LOST},
    refusal::RequestRefusal,
};

/// The interval at which new entries of a running job are sent to a waiting client.
const STREAM_INTERVAL: Duration = Duration::from_secs(1);
/// How long the result of a fully decided job waits for late ballots. This exceeds the vote's minimum grace
/// period of one second, so that the job does not finish between building the result and building the
/// certificate.
const LATE_BALLOTS_TIMEOUT: Duration = Duration::from_secs(3);

/// Waits for a job to finish on behalf of a client.
struct JobWaiter<'c> {
    connection: &'c Connection,
    /// `None` if the job is unknown.
    progress: Option<watch::Receiver<JobProgress>>,
    interval: Duration,
}

impl<'c> JobWaiter<'c> {
    async fn begin(
        job: JobId,
        connection: &'c Connection,
        shared: &ServerContext,
    ) -> Result<Self, ClientRequestError> {
        let progress = call_core(shared, |reply| CoreRequest::Watch { job, reply }).await?;
        Ok(Self { connection, progress, interval: Duration::ZERO })
    }

    /// Waits for one interval (not at all on the first call), and returns whether the job is still running.
    async fn still_running(&mut self) -> Result<bool, ClientRequestError> {
        let Some(progress) = &mut self.progress else { return Ok(false) };
        tokio::select! {
            decided = progress.wait_for(|progress| progress.state != JobState::Running) => {
                drop(decided.map_err(|_| ClientRequestError::Stopping)?);
            }
            () = sleep(self.interval) => {
                self.interval = STREAM_INTERVAL;
                return Ok(true);
            }
            _ = self.connection.closed() => return Err(ClientRequestError::Gone),
        }
        // After the timeout, continue without the late ballots.
        let _ = timeout(LATE_BALLOTS_TIMEOUT, progress.wait_for(|progress| progress.state.is_over())).await;
        Ok(false)
    }
}

pub(super) async fn until_decided(
    job: JobId,
    connection: &Connection,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let mut waiter = JobWaiter::begin(job, connection, shared).await?;
    while waiter.still_running().await? {}
    Ok(())
}

pub(super) async fn blocking<T: Send + 'static>(
    shared: &ServerContext,
    work: impl FnOnce(&ServerContext) -> Result<T, ClientRequestError> + Send + 'static,
) -> Result<T, ClientRequestError> {
    let shared = shared.clone();
    task::spawn_blocking(move || work(&shared)).await.map_err(|_| ClientRequestError::Stopping)?
}

/// Returns the result of a job whose tasks are all decided. Plans the job again unless the caller passes its
/// `definition`, and that cannot have grown since.
pub(super) async fn decided_result(
    job: JobId,
    definition: Option<JobDefinition>,
    shared: &ServerContext,
) -> Result<JobResult, ClientRequestError> {
    let mut context = *call_core(shared, |reply| CoreRequest::Result { job, reply }).await??;
    let definition = match definition.filter(|definition| !definition.plan.may_grow()) {
        None => {
            restore_files(job, shared).await?;
            if blocking(shared, move |shared| Ok(shared.ledger.is_value_lost(job)?)).await? {
                context.removed = Some(VALUE_LOST.to_owned());
            }
            blocking(shared, move |shared| load_definition(job, shared)).await?
        }
        definition => definition,
    };
    let definition = definition.ok_or_else(|| match context.removed.clone() {
        Some(why) => RequestRefusal::FileRemoved { job, why },
        None => RequestRefusal::SubmissionMissing(job),
    })?;
    Ok(JobResult { definition, context, entries: None })
}

/// Checks the files of a job, and replaces missing or damaged ones from other members.
pub(super) async fn restore_files(job: JobId, shared: &ServerContext) -> Result<(), ClientRequestError> {
    let Some(group) = &shared.group else { return Ok(()) };
    // If the ledger cannot be read, the request fails later, with a better message.
    if let Ok(files) = blocking(shared, move |shared| Ok(shared.ledger.files_of(job))).await? {
        group.restore_files(files).await;
    }
    Ok(())
}

fn no_certificate(job: JobId) -> impl Fn(CertificateError) -> ClientRequestError {
    move |error| RequestRefusal::NoCertificate { job, source: Box::new(error) }.into()
}

fn with_signers<T>(shared: &ServerContext, write: impl FnOnce(Signers<'_>) -> T) -> T {
    let cosign = |tree| Handle::current().block_on(shared.group.as_ref()?.cosign(tree));
    write(Signers { coordinator: shared.admission.key(), cosign: &cosign })
}

/// Serves a request for a certified result. `awaited_by` is the client's connection if the client waits for
/// the job.
pub(super) async fn send(
    stream: &mut Stream,
    job: JobId,
    with_file: bool,
    awaited_by: Option<&Connection>,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let mut draft = Draft::of(job);
    let mut sent_work = None;
    if let Some(connection) = awaited_by {
        let mut waiter = JobWaiter::begin(job, connection, shared).await?;
        while waiter.still_running().await? {
            draft = update_draft(job, draft, shared).await?;
            let Some(running) = call_core(shared, |reply| CoreRequest::Running { job, reply }).await? else {
                continue;
            };
            if sent_work.is_none() {
                send_job(stream, sent_work.insert(running.definition), with_file).await?;
            }
            // This context is provisional, so the client may have to rewrite the output that it renders from
            // it.
            send_context(
                stream,
                &ReportContext { state: JobState::Running, ..running.context },
                &draft.verdicts,
            )
            .await?;
            draft = send_entries(stream, draft, shared).await?;
        }
    }
    let is_job_sent = sent_work.is_some();
    let mut result = decided_result(job, sent_work, shared).await?;
    if !is_job_sent {
        send_job(stream, &result.definition, with_file).await?;
    }
    draft = update_draft(job, draft, shared).await?;
    (result, draft) = blocking(shared, move |shared| {
        inspection::inspect(&mut result, &draft.verdicts, shared);
        Ok((result, draft))
    })
    .await?;
    send_context(stream, &result.context, &draft.verdicts).await?;
    draft = send_entries(stream, draft, shared).await?;
    let SignedEnd { entries, certificate, verdicts } = blocking(shared, move |shared| {
        let end = draft.update(&shared.ledger).map_err(no_certificate(job))?;
        sign(job, draft, &end, shared).map_err(no_certificate(job))
    })
    .await?;
    send_framed(stream, |length_bytes| Response::Entries { length_bytes }, entries).await?;
    send_framed(stream, |length_bytes| Response::Certificate { length_bytes }, certificate).await?;
    outcomes::send(stream, &result.context, result.definition.plan.tasks(), &verdicts, shared).await?;
    Ok(stream.writer.finish().await?)
}

/// Like [`send`], but a running job with searches gives its results so far. They come from the ledger alone, so a
/// follower has them too.
pub(super) async fn send_interim(
    stream: &mut Stream,
    job: JobId,
    with_file: bool,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let Some(context) = blocking(shared, move |shared| uncontested_context(job, shared)).await? else {
        return send(stream, job, with_file, None, shared).await;
    };
    let definition = blocking(shared, move |shared| load_definition(job, shared)).await?;
    let definition =
        definition.filter(|it| it.plan.may_have_searches()).ok_or(RequestRefusal::NoResultYet(job))?;
    send_job(stream, &definition, with_file).await?;
    let mut draft = update_draft(job, Draft::of(job), shared).await?;
    send_context(stream, &context, &draft.verdicts).await?;
    draft = send_entries(stream, draft, shared).await?;
    let (tasks, SignedEnd { entries, certificate, verdicts }) = blocking(shared, move |shared| {
        let end = draft.update(&shared.ledger).map_err(no_certificate(job))?;
        // An objection may have come in the meantime.
        uncontested_context(job, shared)?.ok_or(RequestRefusal::NoResultYet(job))?;
        // The job goes on, and the client must get exactly the tasks and outcomes that are signed.
        draft.verdicts.accepted.retain(|_, digest| shared.outcomes.holds(job, digest));
        let tasks = draft.extended_tasks().unwrap_or(definition.plan.tasks());
        Ok((tasks, sign(job, draft, &end, shared).map_err(no_certificate(job))?))
    })
    .await?;
    send_framed(stream, |length_bytes| Response::Entries { length_bytes }, entries).await?;
    send_framed(stream, |length_bytes| Response::Certificate { length_bytes }, certificate).await?;
    outcomes::send(stream, &context, tasks, &verdicts, shared).await?;
    Ok(stream.writer.finish().await?)
}

/// Returns `None` unless the job is open, and no objection puts its verdicts in doubt.
fn uncontested_context(
    job: JobId,
    shared: &ServerContext,
) -> Result<Option<ReportContext>, ClientRequestError> {
    Ok(shared.ledger.with_applied(|applied| {
        let facts = applied.state.job(job).filter(|facts| facts.end.is_none() && !facts.is_contested())?;
        Some(queries::report_context(&applied.state, job, facts, JobState::Running))
    })?)
}

fn load_definition(job: JobId, shared: &ServerContext) -> Result<Option<JobDefinition>, ClientRequestError> {
    let loaded = JobDefinition::load(job, &shared.ledger);
    Ok(loaded.map_err(|error| RequestRefusal::DefinitionUnreadable { job, source: Box::new(error) })?)
}

/// The end of a certified result.
struct SignedEnd {
    /// The late entries, which the client does not have yet.
    entries: Vec<u8>,
    /// The abridged certificate without its entries.
    certificate: Vec<u8>,
    verdicts: Verdicts,
}

fn sign(
    job: JobId,
    mut draft: Draft,
    end: &ProvenEntries,
    shared: &ServerContext,
) -> Result<SignedEnd, CertificateError> {
    let mut entries = Vec::new();
    while let chunk = draft.take_chunk()?
        && !chunk.is_empty()
    {
        entries.extend(chunk);
    }
    let outcome = |digest: &_| shared.outcomes.get(job, digest);
    let (certificate, verdicts) = with_signers(shared, |signers| {
        draft.write_up_to(&shared.ledger, end, signers, Extent::Abridged, outcome, Vec::new())
    })?;
    Ok(SignedEnd { entries, certificate, verdicts })
}

async fn update_draft(
    job: JobId,
    mut draft: Draft,
    shared: &ServerContext,
) -> Result<Draft, ClientRequestError> {
    blocking(shared, move |shared| draft.update(&shared.ledger).map(|_| draft).map_err(no_certificate(job)))
        .await
}

pub(super) async fn send_framed(
    stream: &mut Stream,
    header: fn(u64) -> Response,
    bytes: Vec<u8>,
) -> Result<(), ClientRequestError> {
    stream.writer.feed(&header(bytes.len() as u64)).await?;
    Ok(stream.writer.send_bytes(bytes.into()).await?)
}

/// Serves a request for a job's submission alone.
pub(super) async fn send_submission(
    stream: &mut Stream,
    job: JobId,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let submitted = blocking(shared, move |shared| Ok(submission_of(job, &shared.ledger)?)).await?;
    let submitted = submitted.ok_or(RequestRefusal::UnknownJob(job))?;
    send_submitted(stream, &submitted, None).await?;
    Ok(stream.writer.finish().await?)
}

async fn send_job(
    stream: &mut Stream,
    work: &JobDefinition,
    with_file: bool,
) -> Result<(), ClientRequestError> {
    send_submitted(stream, &work.submitted, work.file.clone().filter(|_| with_file)).await
}

async fn send_submitted(
    stream: &mut Stream,
    submitted: &Submitted,
    file: Option<Arc<str>>,
) -> Result<(), ClientRequestError> {
    let submitted = codec::encode(submitted);
    let file_bytes = file.as_ref().map(|file| file.len() as u64);
    stream.writer.feed(&Response::Job { submitted_bytes: submitted.len() as u64, file_bytes }).await?;
    stream.writer.feed_bytes(&submitted).await?;
    Ok(stream.writer.send_bytes(Bytes::from_owner(Arc::<[u8]>::from(file.unwrap_or_default()))).await?)
}

async fn send_context(
    stream: &mut Stream,
    context: &ReportContext,
    verdicts: &Verdicts,
) -> Result<(), ClientRequestError> {
    // A finished job may still get late ballots from workers that have not voted on it, so its context lists
    // all workers.
    let is_named = |worker| context.state != JobState::Running || verdicts.voters.contains(worker);
    let workers = context.members.workers.iter().filter(|(worker, _)| is_named(*worker));
    let members = Members {
        workers: workers.map(|(worker, enrolment)| (*worker, enrolment.clone())).collect(),
        unlisted: context.members.unlisted.clone(),
        revoked: context
            .members
            .revoked
            .iter()
            .copied()
            .filter(|key| context.members.workers.contains_key(key))
            .collect(),
        ..Members::default()
    };
    let bytes = codec::encode_message(&ReportContext { members: Arc::new(members), ..context.clone() });
    send_framed(stream, |length_bytes| Response::Context { length_bytes }, bytes).await
}

async fn send_entries(
    stream: &mut Stream,
    mut draft: Draft,
    shared: &ServerContext,
) -> Result<Draft, ClientRequestError> {
    loop {
        let chunk;
        (chunk, draft) = blocking(shared, move |_| Ok((draft.take_chunk()?, draft))).await?;
        if chunk.is_empty() {
            return Ok(draft);
        }
        send_framed(stream, |length_bytes| Response::Entries { length_bytes }, chunk).await?;
    }
}

/// Sends only the certificate, staging it in a temporary file.
pub(super) async fn send_certificate(
    stream: &mut Stream,
    job: JobId,
    extent: Extent,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    // The verdicts so far would look like an answer.
    let has_objection = |facts: &JobFacts| facts.is_contested() && facts.end.is_none();
    let is_held = move |shared: &ServerContext| {
        Ok(shared.ledger.with_applied(|applied| applied.state.job(job).is_some_and(has_objection))?)
    };
    if blocking(shared, is_held).await? {
        return Err(RequestRefusal::NoResultYet(job).into());
    }
    restore_files(job, shared).await?;
    let (file, length_bytes) = blocking(shared, move |shared| {
        let outcome = |digest: &_| shared.outcomes.get(job, digest);
        with_signers(shared, |signers| Draft::of(job).write_to_file(&shared.ledger, signers, extent, outcome))
            .map_err(no_certificate(job))
    })
    .await?;
    stream.writer.send(&Response::Certificate { length_bytes }).await?;
    send_file(stream, file).await?;
    Ok(stream.writer.finish().await?)
}
