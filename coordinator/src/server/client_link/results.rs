//! The result and the certificate of a job: written from the ledger to nameless files, whose lengths are known then, and sent from
//! there. Whoever waits for the end of a long job has most of that written while the job runs.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{
    runtime::Handle,
    sync::watch,
    time::{sleep, timeout},
};
use transport::{Connection, Stream, task};
use wire::{
    message::Response,
    names::JobId,
    status::{JobProgress, JobState},
};

use super::{Unanswered, answers, ask, outcomes, send_file};
use crate::{
    ledger::certificate::{self, Extent, Signers},
    server::{
        Shared,
        core::{Asked, Draft, JobResult, Part, ResultError, WrittenResult},
    },
};

/// So often it is written what was decided meanwhile.
const EARLY_PAUSE: Duration = Duration::from_secs(1);
/// A job of which every task is decided may take so long to be over before its result is told without the last votes. Longer than
/// the second that the vote gives them at least, so that result and certificate are not made on two sides of the end.
const LAST_VOTES_PAUSE: Duration = Duration::from_secs(3);

/// Somebody waits for the end of a job.
struct Waiting<'c> {
    connection: &'c Connection,
    /// None where the job is not known.
    progress: Option<watch::Receiver<JobProgress>>,
    pause: Duration,
}

impl<'c> Waiting<'c> {
    async fn begin(job: JobId, connection: &'c Connection, shared: &Shared) -> Result<Self, Unanswered> {
        let progress = ask(shared, |reply| Asked::Watch { job, reply }).await?;
        Ok(Self { connection, progress, pause: Duration::ZERO })
    }

    /// Lets some time pass, but for the first time; whether the job still runs then.
    async fn goes_on(&mut self) -> Result<bool, Unanswered> {
        let Some(progress) = &mut self.progress else { return Ok(false) };
        tokio::select! {
            decided = progress.wait_for(|progress| progress.state != JobState::Running) => {
                drop(decided.map_err(|_| Unanswered::Stopping)?);
            }
            () = sleep(self.pause) => {
                self.pause = EARLY_PAUSE;
                return Ok(true);
            }
            _ = self.connection.closed() => return Err(Unanswered::Gone),
        }
        // Whether it is over by then or not.
        let _ = timeout(LAST_VOTES_PAUSE, progress.wait_for(|progress| progress.state.is_over())).await;
        Ok(false)
    }
}

/// Waits for the end of a job, and writes meanwhile what its result says of the tasks. What cannot be written now is tried once more
/// when the job is over.
pub(super) async fn write_early(
    job: JobId,
    connection: &Connection,
    shared: &Shared,
) -> Result<Option<Early>, Unanswered> {
    let mut waiting = Waiting::begin(job, connection, shared).await?;
    let (mut early, mut has_failed) = (None, false);
    while waiting.goes_on().await? {
        if has_failed {
            continue;
        }
        let Some(known) = ask(shared, |reply| Asked::Running { job, reply }).await? else { continue };
        let draft = early.take().map(|(_, draft)| draft);
        let (shared, runtime) = (shared.clone(), Handle::current());
        let written = task::spawn_blocking(move || {
            let obtain = |sides, limit_bytes| runtime.block_on(answers::obtain(&shared, sides, limit_bytes));
            let draft = known.write_early(draft, &shared.ledger, &shared.outcomes, &obtain);
            draft.map(|draft| (known, draft))
        });
        early = written.await.map_err(|_| Unanswered::Stopping)?.ok();
        has_failed = early.is_none();
    }
    Ok(early)
}

/// Waits for the end of a job, and sends its certificate's entries meanwhile.
pub(super) async fn certify_early(
    stream: &mut Stream,
    job: JobId,
    connection: &Connection,
    shared: &Shared,
) -> Result<certificate::Draft, Unanswered> {
    let mut waiting = Waiting::begin(job, connection, shared).await?;
    let mut draft = certificate::Draft::of(job);
    while waiting.goes_on().await? {
        let ledger = shared.ledger.clone();
        let followed = task::spawn_blocking(move || draft.follow(&ledger).map(|_| draft));
        draft = followed.await.map_err(|_| Unanswered::Stopping)??;
        loop {
            let given = task::spawn_blocking(move || draft.give().map(|piece| (piece, draft)));
            let (piece, rest) = given.await.map_err(|_| Unanswered::Stopping)??;
            draft = rest;
            if piece.is_empty() {
                break;
            }
            stream.writer.feed(&Response::Entries { length_bytes: piece.len() as u64 }).await?;
            stream.writer.send_bytes(Bytes::from(piece)).await?;
        }
    }
    Ok(draft)
}

/// Writes the certificate to a nameless file, whose length is known then, and sends it from there.
pub(super) async fn send_certificate(
    stream: &mut Stream,
    (job, extent): (JobId, Extent),
    draft: certificate::Draft,
    shared: &Shared,
) -> Result<(), Unanswered> {
    let (ledger, admission) = (shared.ledger.clone(), Arc::clone(&shared.admission));
    let (outcomes, colleagues) = (Arc::clone(&shared.outcomes), shared.colleagues.clone());
    let runtime = Handle::current();
    let written = task::spawn_blocking(move || {
        let cosign = |tree| runtime.block_on(colleagues.as_ref()?.cosign(tree));
        let signers = Signers { coordinator: admission.key(), others: &cosign };
        draft.write_to_file(&ledger, signers, extent, |digest| outcomes.get(job, digest))
    });
    let (file, length_bytes) = match written.await.map_err(|_| Unanswered::Stopping)? {
        Ok(written) => written,
        Err(error) => {
            let reason = format!("job {job} has no certificate: {error}");
            stream.writer.send(&Response::Error(reason)).await?;
            return Ok(stream.writer.finish().await?);
        }
    };
    stream.writer.send(&Response::Certificate { length_bytes }).await?;
    send_file(stream, file).await?;
    Ok(stream.writer.finish().await?)
}

/// What was written of a result while its job ran, and the job as it was then.
type Early = (Box<JobResult>, Draft);

/// Sends the result of a job, with the expression file and the brief where they are wanted.
pub(super) async fn send(
    stream: &mut Stream,
    (job, file, brief): (JobId, bool, bool),
    early: Option<Early>,
    shared: &Shared,
) -> Result<(), Unanswered> {
    let (known, draft) = early.unzip();
    let recalled = match (ask(shared, |reply| Asked::Result { job, reply }).await?, known) {
        (Ok(past), Some(known)) => Ok(known.renewed(*past)),
        (Ok(past), None) => {
            let ledger = shared.ledger.clone();
            let recalled = task::spawn_blocking(move || past.recall(&ledger));
            let recalled = recalled.await.map_err(|_| Unanswered::Stopping)?;
            recalled.map_err(|error| format!("job {job} has no result: {error}"))
        }
        (Err(reason), _) => Err(reason),
    };
    match recalled {
        Ok(mut result) => {
            result.file = result.file.filter(|_| file);
            let ready = write(Box::new(result), draft, shared).await?;
            send_written(stream, (job, brief), ready, shared).await
        }
        Err(reason) => Ok(stream.writer.send(&Response::Error(reason)).await?),
    }
}

/// A result, and what was written of it.
pub(super) type Ready = (Arc<JobResult>, Result<WrittenResult, ResultError>);

/// Writes the result of a job that is over, behind what was written of it before.
pub(super) async fn write(
    result: Box<JobResult>,
    draft: Option<Draft>,
    shared: &Shared,
) -> Result<Ready, Unanswered> {
    let (ledger, result) = (shared.ledger.clone(), Arc::new(*result));
    let written = if result.is_short() && result.is_at_hand() {
        result.write(&ledger, &shared.outcomes, &|_, _| None)
    } else {
        let (writer, shared, runtime) = (Arc::clone(&result), shared.clone(), Handle::current());
        let written = task::spawn_blocking(move || {
            let obtain = |sides, limit_bytes| runtime.block_on(answers::obtain(&shared, sides, limit_bytes));
            match draft {
                Some(draft) => writer.complete(draft, &ledger, &shared.outcomes, &obtain),
                None => writer.write(&ledger, &shared.outcomes, &obtain),
            }
        });
        written.await.map_err(|_| Unanswered::Stopping)?
    };
    Ok((result, written))
}

pub(super) async fn send_written(
    stream: &mut Stream,
    (job, is_brief_wanted): (JobId, bool),
    (result, written): Ready,
    shared: &Shared,
) -> Result<(), Unanswered> {
    let WrittenResult { brief, report, ballots, outcomes } = match written {
        Ok(written) => written,
        Err(error) => {
            let reason = format!("job {job} has no result: {error}");
            return Ok(stream.writer.send(&Response::Error(reason)).await?);
        }
    };
    let brief = brief.filter(|_| is_brief_wanted);
    let header = Response::Result {
        job_bytes: result.text.len() as u64,
        file_bytes: result.file.as_ref().map(|file| file.len() as u64),
        brief_bytes: brief.as_ref().map_or(0, |brief| brief.len() as u64),
        report_bytes: report.iter().map(Part::length_bytes).sum(),
        ballots_bytes: ballots.iter().map(Part::length_bytes).sum(),
        tasks: outcomes.tasks(),
    };
    stream.writer.feed(&header).await?;
    stream.writer.feed_bytes(result.text.as_bytes()).await?;
    if let Some(file) = &result.file {
        stream.writer.send_bytes(Bytes::from_owner(Arc::<[u8]>::from(Arc::clone(file)))).await?;
    }
    for part in brief.map(Part::Bytes).into_iter().chain(report).chain(ballots) {
        send_part(stream, part).await?;
    }
    outcomes::send(stream, (job, outcomes), shared).await
}

async fn send_part(stream: &mut Stream, part: Part) -> Result<(), Unanswered> {
    match part {
        Part::Bytes(bytes) => stream.writer.feed_bytes(&bytes).await?,
        Part::File(file, _) => send_file(stream, file).await?,
    }
    Ok(())
}
