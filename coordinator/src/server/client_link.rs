//! Serves a client's connection. Each stream carries one request, which is handled in its own task.

mod agreed;
mod inspection;
mod job_list;
pub(crate) mod listing;
mod outcomes;
mod participants;
mod pieces;
mod reports;
mod results;
pub(crate) mod standby;
mod verdicts;

use std::{
    io::{self, Seek},
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use cli::byte_size::ByteSize;
use job::{JobSpec, history::reads_as_question, plan::Plan};
use ledger::{
    LedgerError, LedgerReader,
    certificate::{CertificateError, Extent},
};
use record::{agreed::Proposal, ledger::Submitted};
use serde::Serialize;
use tokio::{
    io::AsyncReadExt,
    sync::{oneshot, watch},
};
use tokio_util::task::TaskTracker;
use tracing::debug;
use transport::{
    CloseCode, Connection, FrameError, Opening, Stream, StreamError,
    blob::{self, ServeBlobError},
    task,
};
use wire::{
    agreed::ChangeScope,
    codec,
    digest::{Digest, Domain},
    expiry::ExpiryStatus,
    head::ProvenEntry,
    health::Health,
    identity::NodeId,
    ids::JobId,
    limits::{ATTACHED_FILE_BYTES_MAX, FRAME_BATCH_BYTES_MAX, JOB_FILE_BYTES_MAX},
    message::{BlobName, Request, Response},
    status::JobProgress,
};

use self::{participants::LongStreams, reports::ResultParts};
use super::{
    ServerContext,
    core::{AdmittedJob, CoreEvent, CoreRequest, Requester, Submission, SubmitResult},
    history::{KnownEntries, ReleaseCounts, known_to_all, plan_for_earlier_versions},
    member_group::{MemberChangeError, MemberGroup, RotationError},
    queries,
    refusal::RequestRefusal,
};

/// Why a leader closes a client's connection.
pub(super) const NO_MAJORITY: &str = "no majority of the coordinators confirms this one as their leader";

/// How long a job upload may stall.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// The minimum interval between progress updates for a running job.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(50);

/// Job files up to this size are planned inline, which is cheaper than waking another thread.
const PLAN_INLINE_BYTES_MAX: usize = 4 * 1024;
/// The chunk size for sending a certificate or a report.
const CHUNK_BYTES: usize = 256 * 1024;
/// Short outcomes are buffered up to this size before they are sent.
const SEND_BUFFER_BYTES: usize = 64 * 1024;

/// An attached file up to this size is received without waiting for a permit.
const SHORT_FILE_BYTES_MAX: u64 = 64 * 1024;
/// The maximum number of longer attached files that are received concurrently.
pub(crate) const LONG_FILES_MAX: usize = 8;
/// The maximum number of concurrent requests per client. Further requests wait at the client.
pub(crate) const REQUESTS_MAX: u32 = 48;

#[derive(Debug, thiserror::Error)]
pub(crate) enum ClientRequestError {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error("the coordinator is stopping")]
    Stopping,
    /// The reason is sent to the client.
    #[error(transparent)]
    Refused(#[from] RequestRefusal),
    /// The list is sent to the client.
    #[error("the job reads pieces that have not arrived")]
    MissingPieces(Vec<Digest>),
    #[error("{NO_MAJORITY}")]
    NoMajority,
    #[error("the client left")]
    Gone,
    #[error(transparent)]
    Blob(#[from] ServeBlobError),
    #[error("a client may only send requests and ask for blobs")]
    NoRequest,
    #[error("a temporary file cannot be read: {0}")]
    Temporary(#[source] io::Error),
    #[error("an accepted outcome cannot be read: {0}")]
    Outcome(#[from] io::Error),
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error(transparent)]
    Certificate(#[from] CertificateError),
}

/// Serves an admitted client until its connection ends.
pub(crate) async fn serve(
    connection: Connection,
    reads_codes: bool,
    shared: &ServerContext,
    tasks: &TaskTracker,
) {
    let long_streams = Arc::new(LongStreams::new(connection.clone()));
    loop {
        let mut stream = match connection.accept_stream().await {
            Ok(stream) => stream,
            Err(lost) => return debug!(client = %connection.peer().short(), %lost, "a client left"),
        };
        let shared = shared.clone();
        let connection = connection.clone();
        let long_streams = Arc::clone(&long_streams);
        let watched = connection.clone();
        let stop = shared.stop.clone();
        let answer = task::boxed(async move {
            let answered = match stream.opening().await {
                Ok(Opening::Request(request)) => {
                    let handled =
                        handle_request(&mut stream, request, &connection, &long_streams, &shared).await;
                    match handled.map_err(|error| name_expiry(error, &shared)) {
                        Err(ClientRequestError::Refused(refusal)) => {
                            finish(&mut stream, &refusal.to_response(reads_codes)).await
                        }
                        Err(ClientRequestError::MissingPieces(missing)) => {
                            finish(&mut stream, &Response::MissingPieces(missing)).await
                        }
                        Err(ClientRequestError::NoMajority) => {
                            connection.close(CloseCode::ShuttingDown, NO_MAJORITY);
                            Err(ClientRequestError::NoMajority)
                        }
                        answered => answered,
                    }
                }
                Ok(Opening::Blob(request)) => {
                    let source = outcomes::ClientBlobs(shared);
                    blob::serve(stream, request, &source).await.map(drop).map_err(ClientRequestError::from)
                }
                Ok(_) => Err(ClientRequestError::NoRequest),
                Err(error) => Err(error.into()),
            };
            if let Err(error) = answered {
                debug!(%error, "a request was not answered");
            }
        });
        // A request keeps the ledger open, so the task is tracked and shutdown waits for it.
        tasks.spawn(task::boxed(async move {
            tokio::select! {
                biased;
                () = answer => {}
                _ = async { stop.cancelled().await; watched.closed().await } => {}
            }
        }));
    }
}

fn expiry_status(shared: &ServerContext) -> ExpiryStatus {
    shared.group.as_ref().map_or_default(|group| group.health().expiry)
}

/// Makes sure that the client is told of an expiry, and not of an absent job or a broken stream.
fn name_expiry(error: ClientRequestError, shared: &ServerContext) -> ClientRequestError {
    match error {
        ClientRequestError::Ledger(error)
        | ClientRequestError::Certificate(CertificateError::Ledger(error))
            if error.is_expiry() =>
        {
            RequestRefusal::Ledger(error).into()
        }
        ClientRequestError::Refused(RequestRefusal::UnknownJob(job)) => {
            let expired = expiry_status(shared).expired;
            let remark = expired.and_then(|expired| expired.remark_on_job(&job.to_string()));
            remark.map_or(error, |remark| RequestRefusal::JobMayHaveExpired(remark).into())
        }
        error => error,
    }
}

async fn handle_request(
    stream: &mut Stream,
    request: Request,
    connection: &Connection,
    long_streams: &LongStreams,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let client = connection.peer();
    let requester = Requester { key: client, is_owner: shared.admission.is_owner(client) };
    let response = match request {
        request if shared.read_only && !is_read_only(&request) => return Err(RequestRefusal::ReadOnly.into()),
        Request::Submit { job_bytes, file_bytes, follow, nonce, user, is_question, answers } => {
            let origin = SubmissionOrigin { client, user, nonce, is_question, answers };
            match submit(stream, job_bytes, file_bytes, follow, origin, shared).await? {
                SubmitResult::New(admitted) if follow && admitted.is_question => {
                    return follow_question(stream, admitted, shared).await;
                }
                SubmitResult::New(admitted) if follow => {
                    return follow_job(stream, admitted, shared).await;
                }
                SubmitResult::Duplicate(job) if follow => {
                    return follow_resubmitted(stream, job, shared).await;
                }
                SubmitResult::New(AdmittedJob { job, .. }) | SubmitResult::Duplicate(job) => {
                    Response::Submitted(job)
                }
            }
        }
        Request::Piece { digest, length_bytes } => {
            pieces::receive(stream, digest, length_bytes, shared).await?
        }
        Request::Watch(job) => {
            watch_job(stream, job, shared).await?;
            return Ok(stream.writer.finish().await?);
        }
        Request::Result { job, file, certified: true, interim: true, .. } => {
            return Box::pin(results::send_interim(stream, job, file, shared)).await;
        }
        Request::Result { job, file, awaited, certified: true, .. } => {
            return results::send(stream, job, file, awaited.then_some(connection), shared).await;
        }
        Request::Result { job, file, brief, awaited, .. } => {
            if awaited {
                results::until_decided(job, connection, shared).await?;
            }
            let ready = reports::write(results::decided_result(job, None, shared).await?, shared).await?;
            return reports::send(stream, ready, ResultParts { with_file: file, with_brief: brief }, shared)
                .await;
        }
        Request::Certificate { job, abridged, awaited } => {
            if awaited {
                results::until_decided(job, connection, shared).await?;
            }
            let extent = if abridged { Extent::Abridged } else { Extent::Whole };
            return results::send_certificate(stream, job, extent, shared).await;
        }
        Request::Submission(job) => return results::send_submission(stream, job, shared).await,
        Request::Verdicts { job, after_entries, awaited } => {
            return verdicts::send_verdicts(stream, job, after_entries, awaited, shared).await;
        }
        Request::Outcomes { job, digests, awaited } => {
            return verdicts::send_outcomes(stream, job, digests, awaited, shared).await;
        }
        Request::OpenVotes(job) => {
            let votes = call_core(shared, |reply| CoreRequest::OpenVotes { job, reply }).await?;
            return send_list(stream, votes, Response::OpenVotes).await;
        }
        Request::Timeline(query) => {
            return send_view(stream, shared, |reply| CoreRequest::Timeline { query, reply }).await;
        }
        Request::Replicas { job, task } => {
            return send_view(stream, shared, |reply| CoreRequest::Replicas { job, task, reply }).await;
        }
        Request::Work(job) => {
            return send_view(stream, shared, |reply| CoreRequest::Work { job, reply }).await;
        }
        Request::Outline(job) => return reports::send_outline(stream, job, shared).await,
        Request::Abandon(job) => {
            let by = requester.unless_owner();
            call_core(shared, |reply| CoreRequest::Abandon { job, by, reply }).await??;
            Response::Done
        }
        Request::Forget(job) => {
            call_core(shared, |reply| CoreRequest::Forget { job, by: requester, reply }).await??;
            Response::Done
        }
        Request::Room => {
            let usage =
                |shared: &ServerContext| Ok(queries::storage_usage(&shared.ledger, shared.keep_bytes)?);
            Response::Room(results::blocking(shared, usage).await?)
        }
        Request::Status => return job_list::send_all(stream, shared).await,
        Request::RecentJobs => return job_list::send_recent(stream, shared).await,
        Request::Workers => {
            return send_list(stream, call_core(shared, CoreRequest::Workers).await?, Response::Workers)
                .await;
        }
        Request::Clients => {
            return send_list(stream, call_core(shared, CoreRequest::Clients).await?, Response::Clients)
                .await;
        }
        Request::Revoke(_)
        | Request::Remove(_)
        | Request::Readmit(_)
        | Request::ReadmitUnit { .. }
        | Request::Ledger
        | Request::FollowLedger { .. }
        | Request::FindJob(_)
        | Request::List(_)
        | Request::Archive { .. }
        | Request::HandOver(_)
        | Request::Dismiss(_)
        | Request::Promote(_)
        | Request::RotateKey
            if !requester.is_owner =>
        {
            return Err(RequestRefusal::NotOperator.into());
        }
        Request::FinishScreening(_) if !requester.is_owner => {
            return Err(RequestRefusal::OperatorScreening.into());
        }
        Request::FinishScreening(job) => {
            call_core(shared, |reply| CoreRequest::FinishScreening { job, reply }).await??;
            Response::Done
        }
        Request::Members => {
            Response::Members(shared.group.as_ref().map_or_default(|others| others.members()))
        }
        Request::Peers => {
            let Some(others) = shared.group.clone() else {
                return finish(stream, &Response::Peers(Vec::new())).await;
            };
            return send_list(stream, others.peers().await, Response::Peers).await;
        }
        Request::Health => Response::Health(Box::new(health(shared))),
        Request::HandOver(address) => {
            membership_response(group(shared).and_then(|group| group.hand_over(&address)))?
        }
        Request::Archive { directory, before_ms } => {
            return listing::archive(stream, directory, before_ms, &shared.ledger).await;
        }
        Request::FindJob(text) => return listing::find_job(stream, text, &shared.ledger).await,
        Request::List(selection) => return listing::list(stream, selection, &shared.ledger).await,
        Request::Dismiss(address) => {
            membership_response(async { group(shared)?.dismiss(address).await }.await)?
        }
        Request::Promote(address) => {
            membership_response(async { group(shared)?.promote(address).await }.await)?
        }
        Request::RotateKey => rotate_key(connection, shared).await?,
        Request::Ledger => return send_ledger(stream, &shared.ledger).await,
        Request::FollowLedger { copy, awaited_bytes, reads_units, reads_participants, entry_level } => {
            let _counted =
                shared.followers.count_standby(KnownEntries { reads_units, reads_participants, entry_level });
            let ledger = shared.ledger.clone();
            let progress = shared.progress.clone();
            let source = standby::StandbySource { ledger, progress, outcomes: Arc::clone(&shared.outcomes) };
            let followed = standby::follow(stream, copy, awaited_bytes, connection, source).await;
            if !matches!(followed, Ok(()) | Err(ClientRequestError::Refused(_))) {
                // The client would take a clean end of the stream to mean that the request is not supported.
                stream.writer.reset();
            }
            return followed;
        }
        Request::Propose { key, value, if_version } => {
            shared.room.pace(value.len() as u64).await;
            agreed::propose(Proposal { key, value: Some(value), if_version }, requester, shared).await?
        }
        Request::Delete { key, if_version } => {
            agreed::propose(Proposal { key, value: None, if_version }, requester, shared).await?
        }
        Request::Entry(position) => match prove(shared, position).await? {
            Ok(proven) => Response::Entry(Box::new(proven)),
            Err(error) => return Err(RequestRefusal::Ledger(error).into()),
        },
        Request::Agreed(key) => agreed::get_with_proof(key, shared).await?,
        Request::Changes { prefix, scope } => agreed::send_changes(stream, prefix, scope, shared).await?,
        Request::ListAgreed(prefix) => {
            agreed::history::send_values(stream, prefix, ChangeScope::List, shared).await?
        }
        Request::FollowAgreed(prefix) => {
            agreed::history::send_values(stream, prefix, ChangeScope::Watch { deletions_from: None }, shared)
                .await?
        }
        Request::AgreedHistory { prefix, from } => {
            agreed::history::send_values(stream, prefix, ChangeScope::History { from }, shared).await?
        }
        Request::Participant(request) => {
            return Box::pin(participants::serve_participant(stream, request, client, long_streams, shared))
                .await;
        }
        Request::Locks(request) => {
            return Box::pin(participants::serve_locks(stream, request, requester, shared)).await;
        }
        Request::Prefix(request) => {
            return Box::pin(participants::serve_prefix(stream, request, requester, long_streams, shared))
                .await;
        }
        Request::Units(worker) => {
            let units = call_core(shared, |reply| CoreRequest::Units { worker, reply }).await?;
            return send_list(stream, units, Response::Units).await;
        }
        Request::Activity(worker) => {
            Response::Activity(call_core(shared, |reply| CoreRequest::Activity { worker, reply }).await?)
        }
        Request::Revoke(node) if node == client => return Err(RequestRefusal::OwnKey.into()),
        Request::Revoke(node) => {
            call_core(shared, |reply| CoreRequest::Revoke { node, reply }).await?;
            Response::Done
        }
        Request::Readmit(worker) => {
            call_core(shared, |reply| CoreRequest::Readmit { worker, unit: None, reply }).await??;
            Response::Done
        }
        Request::ReadmitUnit { worker, unit } => {
            call_core(shared, |reply| CoreRequest::Readmit { worker, unit: Some(unit), reply }).await??;
            Response::Done
        }
        Request::Remove(workers) => {
            call_core(shared, |reply| CoreRequest::Remove { workers, reply }).await??;
            Response::Done
        }
    };
    finish(stream, &response).await
}

fn group(shared: &ServerContext) -> Result<&dyn MemberGroup, MemberChangeError> {
    shared.group.as_deref().ok_or(MemberChangeError::NoGroup)
}

async fn rotate_key(connection: &Connection, shared: &ServerContext) -> Result<Response, RequestRefusal> {
    let changed = async {
        let changed =
            Box::new(shared.group.clone().ok_or(RotationError::Embedded)?.prepare_key_change().await?);
        match call_core(shared, |reply| CoreRequest::ChangeKey { changed, reply }).await {
            Ok(recorded) => recorded?,
            // The client asks the next leader whether the entry was committed.
            Err(error) => connection.close(CloseCode::ShuttingDown, &error.to_string()),
        }
        Ok::<_, RotationError>(())
    };
    changed.await.map_err(|error| RequestRefusal::KeyUnchanged(Box::new(error)))?;
    Ok(Response::Done)
}

fn membership_response(changed: Result<(), MemberChangeError>) -> Result<Response, RequestRefusal> {
    changed.map(|()| Response::Done).map_err(|error| RequestRefusal::Members(Box::new(error)))
}

async fn finish(stream: &mut Stream, response: &Response) -> Result<(), ClientRequestError> {
    stream.writer.feed(response).await?;
    Ok(stream.writer.finish().await?)
}

/// Confirms that the core has every entry that was committed before this call.
async fn confirm_current(shared: &ServerContext) -> Result<(), ClientRequestError> {
    let is_current = shared.read_only || shared.confirm_leadership().await;
    if is_current { Ok(()) } else { Err(ClientRequestError::NoMajority) }
}

/// A confirmation may be that of a later term of this coordinator, which begins only after this one has stopped.
fn check_same_term(shared: &ServerContext) -> Result<(), ClientRequestError> {
    if shared.stop.is_cancelled() { Err(ClientRequestError::NoMajority) } else { Ok(()) }
}

async fn call_core<T>(
    shared: &ServerContext,
    make_request: impl FnOnce(oneshot::Sender<T>) -> CoreRequest,
) -> Result<T, ClientRequestError> {
    let (reply, answer) = oneshot::channel();
    shared
        .events
        .send(CoreEvent::Request(make_request(reply)))
        .await
        .map_err(|_| ClientRequestError::Stopping)?;
    answer.await.map_err(|_| ClientRequestError::Stopping)
}

/// Returns the ledger entry at `position` (by default the last one) with its inclusion proof. The inner error
/// is meant for the client.
async fn prove(
    shared: &ServerContext,
    position: Option<u64>,
) -> Result<Result<ProvenEntry, LedgerError>, ClientRequestError> {
    let ledger = shared.ledger.clone();
    let proven = task::spawn_blocking(move || {
        let head = ledger.head()?;
        let size = head.head.tree.size;
        let position = position.unwrap_or_else(|| size.saturating_sub(1));
        let path = ledger.audit_path(position, size)?;
        let entry = ledger.job_rows()?.entry(position)?.to_bytes();
        Ok(ProvenEntry { head, path, entry })
    });
    proven.await.map_err(|_| ClientRequestError::Stopping)
}

/// Sends the core's reply as one value, which may be longer than a frame.
async fn send_view<T: Serialize>(
    stream: &mut Stream,
    shared: &ServerContext,
    make_request: impl FnOnce(oneshot::Sender<T>) -> CoreRequest,
) -> Result<(), ClientRequestError> {
    let bytes = codec::encode_message(&call_core(shared, make_request).await?);
    results::send_framed(stream, |length_bytes| Response::View { length_bytes }, bytes).await?;
    Ok(stream.writer.finish().await?)
}

/// Sends a list in one or more frames. The end of the stream marks the end of the list.
async fn send_list<T: Serialize>(
    stream: &mut Stream,
    items: Vec<T>,
    response: fn(Vec<T>) -> Response,
) -> Result<(), ClientRequestError> {
    let mut part = Vec::new();
    let mut part_bytes = 0;
    let mut is_sent = false;
    for item in items {
        let bytes = codec::encode_message(&item).len();
        if !part.is_empty() && part_bytes + bytes > FRAME_BATCH_BYTES_MAX {
            stream.writer.feed(&response(std::mem::take(&mut part))).await?;
            part_bytes = 0;
            is_sent = true;
        }
        part_bytes += bytes;
        part.push(item);
    }
    if !part.is_empty() || !is_sent {
        stream.writer.feed(&response(part)).await?;
    }
    Ok(stream.writer.finish().await?)
}

fn health(shared: &ServerContext) -> Health {
    let measured = shared.group.as_ref().map_or_default(|others| others.health());
    Health { connected_workers: (!shared.read_only).then(|| shared.worker_releases.total()), ..measured }
}

/// The sender of a [`Request::Submit`], and the fields that say how it is meant.
#[derive(Clone, Copy)]
struct SubmissionOrigin {
    client: NodeId,
    /// Identifies the user among the users of the client.
    user: u64,
    nonce: [u8; 16],
    is_question: Option<bool>,
    /// The highest version of answers that the client can read.
    answers: Option<u32>,
}

/// Receives one file of a submission. `what` names it in a refusal.
async fn receive_file(
    stream: &mut Stream,
    what: &'static str,
    length_bytes: u64,
    limit_bytes: u64,
) -> Result<Vec<u8>, ClientRequestError> {
    stream.reader.exact_bytes(length_bytes, limit_bytes, STALL_TIMEOUT).await.map_err(|error| match error {
        source @ FrameError::OverLimit { .. } => RequestRefusal::OverLimit { what, source }.into(),
        error => error.into(),
    })
}

/// Receives a job within the size limits, plans it outside the core's task, and submits it to the core.
async fn submit(
    stream: &mut Stream,
    job_bytes: u64,
    file_bytes: Option<u64>,
    follow: bool,
    origin: SubmissionOrigin,
    shared: &ServerContext,
) -> Result<SubmitResult, ClientRequestError> {
    // Limits concurrent long uploads, so that many clients cannot exhaust the memory.
    let is_long = file_bytes.is_some_and(|bytes| bytes > SHORT_FILE_BYTES_MAX);
    let _permit = if is_long {
        Some(shared.long_files.acquire().await.map_err(|_| ClientRequestError::Stopping)?)
    } else {
        None
    };
    let text = receive_file(stream, "job file", job_bytes, JOB_FILE_BYTES_MAX as u64).await?;
    let file = match file_bytes {
        None => None,
        Some(count) => Some(receive_file(stream, "expression file", count, ATTACHED_FILE_BYTES_MAX).await?),
    };
    shared.followers.await_first_answers().await;
    let followed = shared.followers.answers().number();
    let origin = SubmissionOrigin { answers: origin.answers.map(|known| known.min(followed)), ..origin };
    let workers = shared.worker_releases.counts();
    let planned = if file.is_none() && text.len() <= PLAN_INLINE_BYTES_MAX {
        plan(text, file, origin, workers)
    } else {
        let planned = task::spawn_blocking(move || plan(text, file, origin, workers)).await;
        planned.map_err(|_| ClientRequestError::Stopping)?
    };
    let mut submission = Box::new(planned?);
    if submission.plan.is_screening() && !shared.admission.is_owner(origin.client) {
        return Err(RequestRefusal::OperatorScreening.into());
    }
    shared.room.pace(job_bytes).await;
    submission.pieces = pieces::hold(&submission.plan, shared).await?;
    if let (Some(digest), Some(text)) = (submission.submitted.file, submission.file.clone()) {
        let length = ByteSize(text.len() as u64);
        if let Some(limit) = expiry_status(shared).limit_bytes.filter(|limit| length.0 > *limit).map(ByteSize)
        {
            return Err(RequestRefusal::ListOverLedgerLimit { length, limit }.into());
        }
        // A job that is submitted again after a broken connection needs no room.
        let is_stored = shared.ledger.files().store().is_held(&digest);
        let mut claim = if is_stored { None } else { Some(shared.claim_upload(text.len()).await?) };
        let files = shared.ledger.files().clone();
        // The file can be 256 MiB, so share the buffer instead of copying it.
        let bytes = Bytes::from_owner(Arc::<[u8]>::from(text));
        let put = task::spawn_blocking(move || files.put(digest, bytes)).await;
        put.map_err(|_| ClientRequestError::Stopping)?.map_err(|error| {
            let no_room =
                claim.as_mut().zip(error.as_io()).and_then(|(claim, error)| claim.note_failure(error));
            no_room.map_or_else(|| RequestRefusal::FileNotStored(error), RequestRefusal::NoRoom)
        })?;
        shared.outcomes.replicate(BlobName::AttachedFile(digest)).await;
    }
    let file = submission.submitted.file;
    let job = submission.submitted.job;
    // The core knows the jobs that have retired too recently to be found here.
    let is_past = move |shared: &ServerContext| Ok(shared.ledger.is_past_job(job)?);
    let admitted = if !submission.submitted.is_question && results::blocking(shared, is_past).await? {
        Ok(SubmitResult::Duplicate(job))
    } else {
        call_core(shared, |reply| CoreRequest::Submit { submission, follow, reply }).await?
    };
    if let (Err(_) | Ok(SubmitResult::Duplicate(_)), Some(file)) = (&admitted, file) {
        shared.ledger.files().store().release(&file);
    }
    Ok(admitted?)
}

fn plan(
    text: Vec<u8>,
    file: Option<Vec<u8>>,
    SubmissionOrigin { client, user, nonce, is_question, answers }: SubmissionOrigin,
    workers: ReleaseCounts,
) -> Result<Submission, RequestRefusal> {
    let text = String::from_utf8(text).map_err(|_| RequestRefusal::NotText("job file"))?;
    let spec = JobSpec::parse(&text)?;
    let file_digest = file.as_ref().map(|bytes| Digest::of(Domain::AttachedFile, bytes));
    let file = match file {
        Some(bytes) => {
            Some(String::from_utf8(bytes).map_err(|_| RequestRefusal::NotText("expression file"))?)
        }
        None => None,
    };
    let file: Option<Arc<str>> = file.map(Into::into);
    let plan = match plan_for_earlier_versions(&spec, file.clone(), answers, workers) {
        Some(plan) => plan,
        None => {
            Plan::new(&spec, file.clone())?.with_all_formulas(&spec.policy, known_to_all(answers, workers))
        }
    };
    let is_question = is_question.unwrap_or_else(|| reads_as_question(&text));
    // The coordinator drops finished questions and cannot detect a resubmission, so each question gets a
    // fresh nonce.
    let nonce = if is_question { crate::nonce::nonce().map_err(RequestRefusal::NoNonce)? } else { nonce };
    let job = JobId::of_submission(&text, file_digest, nonce);
    let policy = spec.policy.clone();
    let answers = plan.answer_version();
    let submitted =
        Submitted { job, nonce, submitter: client, policy, text, file: file_digest, answers, is_question };
    Ok(Submission { submitted, file, spec, plan: Arc::new(plan), pieces: None, user })
}

/// Like `follow_job`, but abandons the question if the client leaves before the answer.
async fn follow_question(
    stream: &mut Stream,
    admitted: AdmittedJob,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let job = admitted.job;
    let cancelled = stream.writer.stopped();
    let answered = tokio::select! {
        biased;
        answered = follow_job(stream, admitted, shared) => answered,
        () = cancelled => Err(ClientRequestError::Gone),
    };
    if answered.is_err() {
        // The question may already be finished and dropped.
        let _ = call_core(shared, |reply| CoreRequest::Abandon { job, by: None, reply }).await?;
    }
    answered
}

/// Sends the job's id, progress and result to the submitter.
async fn follow_job(
    stream: &mut Stream,
    admitted: AdmittedJob,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let AdmittedJob { job, is_durable, mut progress, mut result, .. } = admitted;
    let mut is_durable = std::pin::pin!(is_durable);
    // If the result arrives before the submission is durable and needs no disk access, prepare the report
    // during the write.
    let early = tokio::select! {
        biased;
        durable = &mut is_durable => {
            durable.map_err(|_| ClientRequestError::Stopping)?;
            None
        }
        result = &mut result => Some(result.map_err(|_| ClientRequestError::Stopping)?),
    };
    let ready = match early {
        Some(result) => {
            let in_memory = reports::is_in_memory(&result);
            let ready = if in_memory { Ok(reports::write(*result, shared).await?) } else { Err(result) };
            progress
                .wait_for(|progress| progress.state.is_over())
                .await
                .map_err(|_| ClientRequestError::Stopping)?;
            Some(ready)
        }
        None => None,
    };
    // Buffer without flushing, so that responses that are ready together are sent together.
    stream.writer.feed(&Response::Submitted(job)).await?;
    send_progress(stream, progress).await?;
    let ready = match ready {
        Some(Ok(ready)) => ready,
        Some(Err(result)) => reports::write(*result, shared).await?,
        None => reports::write(*result.await.map_err(|_| ClientRequestError::Stopping)?, shared).await?,
    };
    reports::send(stream, ready, ResultParts { with_file: true, with_brief: false }, shared).await
}

/// Sends the id, progress and result of a job that was submitted a second time.
async fn follow_resubmitted(
    stream: &mut Stream,
    job: JobId,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    // The core replies only after the submission is durable.
    let progress = call_core(shared, |reply| CoreRequest::Watch { job, reply })
        .await?
        .ok_or(ClientRequestError::Stopping)?;
    stream.writer.feed(&Response::Submitted(job)).await?;
    send_progress(stream, progress).await?;
    let ready = reports::write(results::decided_result(job, None, shared).await?, shared).await?;
    reports::send(stream, ready, ResultParts { with_file: false, with_brief: false }, shared).await
}

async fn watch_job(
    stream: &mut Stream,
    job: JobId,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    match call_core(shared, |reply| CoreRequest::Watch { job, reply }).await? {
        Some(progress) => send_progress(stream, progress).await,
        None => Err(RequestRefusal::UnknownJob(job).into()),
    }
}

async fn send_progress(
    stream: &mut Stream,
    mut progress: watch::Receiver<JobProgress>,
) -> Result<(), ClientRequestError> {
    loop {
        let now = progress.borrow_and_update().clone();
        let over = now.state.is_over();
        stream.writer.feed(&Response::Progress(now)).await?;
        if over {
            return Ok(());
        }
        stream.writer.flush().await?;
        next_progress(&mut progress).await?;
    }
}

/// Waits for the next progress update. The end of the job returns immediately, and other updates are
/// rate-limited.
async fn next_progress(progress: &mut watch::Receiver<JobProgress>) -> Result<(), ClientRequestError> {
    progress.changed().await.map_err(|_| ClientRequestError::Stopping)?;
    let over = progress.wait_for(|progress| progress.state.is_over());
    let gone = matches!(tokio::time::timeout(PROGRESS_INTERVAL, over).await, Ok(Err(_)));
    if gone { Err(ClientRequestError::Stopping) } else { Ok(()) }
}

/// Copies the ledger to an anonymous temporary file and sends that file.
pub(crate) async fn send_ledger(
    stream: &mut Stream,
    ledger: &LedgerReader,
) -> Result<(), ClientRequestError> {
    let ledger = ledger.clone();
    let copied = task::spawn_blocking(move || {
        let file = tempfile::tempfile()?;
        ledger.copy_to(file.try_clone()?).map_err(io::Error::other)?;
        let length_bytes = file.metadata()?.len();
        Ok::<_, io::Error>((file, length_bytes))
    });
    match copied.await.map_err(|_| ClientRequestError::Stopping)? {
        Ok((mut file, length_bytes)) => {
            stream.writer.send(&Response::Ledger { length_bytes }).await?;
            file.rewind().map_err(ClientRequestError::Temporary)?;
            send_file(stream, file).await?;
        }
        Err(error) => return Err(RequestRefusal::LedgerNotCopied(error.to_string()).into()),
    }
    Ok(stream.writer.finish().await?)
}

/// Sends a file in chunks, starting at its current offset.
async fn send_file(stream: &mut Stream, file: std::fs::File) -> Result<(), ClientRequestError> {
    let mut file = tokio::fs::File::from_std(file);
    loop {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        let read = (&mut file).take(CHUNK_BYTES as u64).read_to_end(&mut chunk).await;
        if read.map_err(ClientRequestError::Temporary)? == 0 {
            return Ok(());
        }
        stream.writer.send_bytes(Bytes::from(chunk)).await?;
    }
}

/// Returns whether a follower may serve `request`. Only clients that accept stale reads connect to a
/// follower.
fn is_read_only(request: &Request) -> bool {
    match request {
        Request::Result { awaited, .. } | Request::Certificate { awaited, .. } => !awaited,
        Request::Status
        | Request::RecentJobs
        | Request::Room
        | Request::Workers
        | Request::Units(_)
        | Request::Activity(_)
        | Request::Clients
        | Request::Members
        | Request::Peers
        | Request::Agreed(_)
        | Request::Entry(_)
        | Request::Submission(_)
        | Request::Outline(_)
        | Request::FindJob(_)
        | Request::List(_)
        | Request::Ledger
        | Request::Health => true,
        _ => false,
    }
}
