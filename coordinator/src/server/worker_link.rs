//! Serves a worker's connection. Each connection validates its messages in its own task before it passes them
//! to the core, which owns the vote.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use job::outcome::Outcome;
use tokio::sync::{mpsc, oneshot};
use tracing::{debug, warn};
use transport::{
    CloseCode, Connection, ConnectionLost, FrameReader, FrameWriter, Opening, Stream,
    blob::{self, Blob, BlobSource},
    identity, task,
};
use wire::{
    ballot::AuthenticBallot,
    bundle::{BallotBundle, BundleError, BundleItem},
    codec,
    digest::Digest,
    history::refusal_from_sentence,
    identity::NodeId,
    ids::TaskId,
    limits::{
        FRAME_BYTES_MAX, INLINE_OUTCOME_BYTES_MAX, PEER_QUEUE_MAX, REPLICA_DETAILS_MAX, TEXT_BYTES_MAX,
    },
    load::ReplicaDetail,
    message::{BlobName, BlobReply, BlobRequest, CoordinatorMessage, WorkerIntroduction, WorkerMessage},
    refusal::Refusal,
};

use super::{
    ServerContext,
    admission::is_printable_name,
    core::{AdmittedWorker, CoreEvent, CoreRequest, ValidatedMessage},
};

/// How long a connected worker may take to answer a probe when a second worker connects with the same key.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// The connection of an admitted worker.
pub(crate) struct WorkerLink {
    pub(crate) connection: Connection,
    /// The control stream, on which the worker sent its hello.
    pub(crate) stream: Stream,
    /// Identifies this connection among all connections to the coordinator.
    pub(crate) session: u64,
    pub(crate) shared: Arc<ServerContext>,
}

impl WorkerLink {
    /// Registers the worker with the core, and returns a future that serves it until the connection ends.
    /// Returns `None` if the coordinator is stopping.
    ///
    /// A large cluster has thousands of these futures, mostly idle, so the future captures as little as
    /// possible.
    pub(crate) async fn admit(
        self,
        introduction: WorkerIntroduction,
        operator: String,
    ) -> Option<impl Future<Output = ()> + use<>> {
        let Self { connection, stream, session, shared } = self;
        let worker = connection.peer();
        let (outbox, mut messages) = mpsc::channel(PEER_QUEUE_MAX);
        let counted = shared.worker_releases.count(&introduction.capabilities);
        let admitted = AdmittedWorker {
            worker,
            operator,
            introduction,
            outbox,
            connection: connection.clone(),
            session,
        };
        shared.events.send(CoreEvent::WorkerConnected(admitted)).await.ok()?;
        let Stream { mut writer, mut reader, .. } = stream;
        Some(async move {
            let end = tokio::select! {
                end = read(&mut reader, worker, &shared) => end,
                end = write(&mut writer, &mut messages) => end,
                end = serve_blobs(&connection, &shared) => end,
                () = shared.stop.cancelled() => DisconnectReason::Stopped,
            };
            drop(counted);
            let is_orderly = matches!(end, DisconnectReason::Goodbye)
                || matches!(connection.close_reason(), Some(ConnectionLost::ClosedByPeer { .. }));
            match end {
                DisconnectReason::Goodbye => debug!(worker = %worker.short(), "a worker said goodbye"),
                DisconnectReason::Gone(reason) => {
                    debug!(worker = %worker.short(), %reason, "a worker's connection ended");
                }
                DisconnectReason::BadInput(reason) => {
                    warn!(worker = %worker.short(), %reason, "a worker sent an invalid message; its connection is closed");
                    connection.close(CloseCode::BadInput, &reason);
                }
                DisconnectReason::Stopped => {
                    return connection
                        .close_and_flush(CloseCode::ShuttingDown, "the coordinator is stopping")
                        .await;
                }
            }
            // The send fails only if the coordinator is stopping.
            let _ = shared.events.send(CoreEvent::WorkerDisconnected { worker, session, is_orderly }).await;
        })
    }
}

/// Returns the address of a connected, responsive worker with the same key, which means that two machines
/// share the key. An unresponsive worker is ignored, because the new connection is probably the same worker
/// after a crash.
pub(crate) async fn find_duplicate_worker(worker: NodeId, shared: &ServerContext) -> Option<SocketAddr> {
    let connection = connection_of(worker, shared).await?;
    // A blob request serves as a ping, because workers answer it even if the blob does not exist.
    let probe = BlobRequest { blob: BlobName::Outcome(Digest([0; 32])), offset: 0 };
    let response = async {
        let mut stream = connection.open_stream(&Opening::Blob(probe)).await.ok()?;
        stream.writer.finish().await.ok()?;
        stream.reader.require::<BlobReply>().await.ok()
    };
    tokio::time::timeout(PROBE_TIMEOUT, response).await.ok().flatten()?;
    Some(connection.remote_address())
}

/// Returns `None` unless the worker is connected.
async fn connection_of(worker: NodeId, shared: &ServerContext) -> Option<Connection> {
    let (reply, connection) = oneshot::channel();
    shared.events.send(CoreEvent::Request(CoreRequest::Connection { worker, reply })).await.ok()?;
    connection.await.ok().flatten()
}

/// Returns the rejection message for the second worker with a key.
pub(crate) fn duplicate_key_message(other: SocketAddr) -> String {
    format!(
        "a worker with the same key is connected from {other}; if this machine has a copy of its state directory, delete \
         {} in the copy and join with a token to get a new key",
        identity::KEY_FILE
    )
}

enum DisconnectReason {
    Goodbye,
    Gone(String),
    BadInput(String),
    Stopped,
}

async fn read(reader: &mut FrameReader, worker: NodeId, shared: &ServerContext) -> DisconnectReason {
    loop {
        let message = match reader.next::<WorkerMessage>().await {
            Ok(Some(message)) => message,
            Ok(None) => return DisconnectReason::Gone("the worker closed the control stream".to_owned()),
            Err(error) if error.is_bad_input() => return DisconnectReason::BadInput(error.to_string()),
            Err(error) => return DisconnectReason::Gone(error.to_string()),
        };
        // Reserve the slot first. Holding the validated message across the wait would store it twice in this
        // future.
        let Ok(permit) = shared.events.reserve().await else {
            return DisconnectReason::Gone("the coordinator is stopping".to_owned());
        };
        match validate(worker, message) {
            Ok(Some(report)) => permit.send(CoreEvent::FromWorker { worker, report }),
            Ok(None) => return DisconnectReason::Goodbye,
            Err(invalid) => return DisconnectReason::BadInput(invalid.to_string()),
        }
    }
}

#[derive(Debug, thiserror::Error)]
enum InvalidWorkerMessage {
    #[error(transparent)]
    Bundle(#[from] BundleError),
    #[error("a name in its ballot is too long or has a control character")]
    Name,
    #[error(
        "an outcome of {length_bytes} bytes came with its ballot, the limit is {INLINE_OUTCOME_BYTES_MAX}"
    )]
    LongOutcome { length_bytes: usize },
    #[error("an outcome does not have the digest of its ballot")]
    WrongDigest,
}

/// Validates the signatures, digests and lengths in a message. Returns `None` for a goodbye.
fn validate(
    worker: NodeId,
    message: WorkerMessage,
) -> Result<Option<ValidatedMessage>, InvalidWorkerMessage> {
    Ok(Some(match message {
        WorkerMessage::Cast(bundle) => ValidatedMessage::Cast(validate_bundle(worker, bundle)?),
        WorkerMessage::Failed { replica, mut reason, code, yielded } => {
            reason.truncate(reason.floor_char_boundary(TEXT_BYTES_MAX));
            // The reason is printed in logs and reports.
            let reason = reason.replace(char::is_control, " ");
            let refusal = match code {
                Some(code) => Refusal { code, reason },
                None => refusal_from_sentence(reason),
            };
            ValidatedMessage::Failed { replica, refusal, yielded }
        }
        WorkerMessage::Heartbeat { in_progress, draining, paused, mut stderr, mut load, mut details } => {
            for run in &mut stderr {
                let text = &run.text[..run.text.floor_char_boundary(TEXT_BYTES_MAX)];
                // The text is printed on terminals.
                run.text = text.replace(|character: char| character.is_control() && character != '\n', " ");
            }
            if let Some(load) = &mut load {
                load.bound();
            }
            details.truncate(REPLICA_DETAILS_MAX);
            details.iter_mut().for_each(ReplicaDetail::bound);
            ValidatedMessage::Heartbeat { in_progress, draining, paused, stderr, load, details }
        }
        WorkerMessage::Corrected { replica, digest } => ValidatedMessage::Corrected { replica, digest },
        WorkerMessage::Goodbye => return Ok(None),
    }))
}

/// Verifies the signature of a bundle, and validates its ballots and their inline outcomes.
fn validate_bundle(
    worker: NodeId,
    bundle: BallotBundle,
) -> Result<Vec<BundleItem<AuthenticBallot>>, InvalidWorkerMessage> {
    let are_printable = bundle
        .domains()
        .iter()
        .flat_map(|domain| [&domain.operator, &domain.device, &domain.build])
        .all(|name| is_printable_name(name));
    let ballots = bundle.open(worker)?;
    if !are_printable {
        return Err(InvalidWorkerMessage::Name);
    }
    // Most ballots of a job of checks have the same outcome as the one before.
    let mut checked = None;
    for BundleItem { ballot, outcome, .. } in &ballots {
        let ballot = ballot.ballot();
        let Some(bytes) = outcome else { continue };
        if bytes.len() > INLINE_OUTCOME_BYTES_MAX {
            return Err(InvalidWorkerMessage::LongOutcome { length_bytes: bytes.len() });
        }
        let claim = (ballot.digest, bytes);
        if checked.replace(claim) != Some(claim) && Outcome::digest_of_bytes(bytes) != ballot.digest {
            return Err(InvalidWorkerMessage::WrongDigest);
        }
    }
    Ok(ballots)
}

async fn write(
    writer: &mut FrameWriter,
    messages: &mut mpsc::Receiver<Box<CoordinatorMessage>>,
) -> DisconnectReason {
    while let Some(message) = messages.recv().await {
        let mut result = writer.feed(&message).await;
        while result.is_ok()
            && let Ok(message) = messages.try_recv()
        {
            result = writer.feed(&message).await;
        }
        let result = match result {
            Ok(()) => writer.flush().await,
            Err(error) => Err(error),
        };
        if let Err(error) = result {
            return DisconnectReason::Gone(error.to_string());
        }
    }
    DisconnectReason::Gone("another connection of the same worker took over".to_owned())
}

async fn serve_blobs(connection: &Connection, shared: &Arc<ServerContext>) -> DisconnectReason {
    loop {
        let mut stream = match connection.accept_stream().await {
            Ok(stream) => stream,
            Err(lost) => return DisconnectReason::Gone(lost.to_string()),
        };
        let worker = connection.peer();
        let address = (!connection.is_over_tcp()).then(|| connection.remote_address().ip().to_canonical());
        let source = WorkerBlobs(Arc::clone(shared), (worker, address));
        task::spawn(async move {
            let served = match stream.opening().await {
                Ok(Opening::Blob(request)) => {
                    blob::serve(stream, request, &source).await.map(|_| ()).map_err(|error| error.to_string())
                }
                Ok(_) => Err("a worker may only ask for blobs".to_owned()),
                Err(error) => Err(error.to_string()),
            };
            if let Err(reason) = served {
                debug!(worker = %worker.short(), %reason, "a blob was not served");
            }
        });
    }
}

/// The blobs that a worker may fetch: long tasks, attached files, accepted or audited outcomes, witnesses,
/// certificates, the head, and what it needs to exchange pieces. Also holds that worker's key and address.
/// A worker that is connected over TCP has no address that others could reach.
struct WorkerBlobs(Arc<ServerContext>, (NodeId, Option<IpAddr>));

impl BlobSource for WorkerBlobs {
    async fn open(&self, name: BlobName) -> std::io::Result<Option<Blob>> {
        match name {
            BlobName::Task(digest) => Ok(self.0.long_tasks.get(&TaskId(digest)).map(Blob::Memory)),
            BlobName::Outcome(digest) => self.0.outcomes.open_blob(&digest).await,
            BlobName::Holders { piece, port } => {
                let (worker, Some(address)) = self.1 else { return Ok(None) };
                let holders = || self.0.piece_holders.introduce(piece, worker, (address, port).into());
                Ok(self
                    .0
                    .pieces
                    .store()
                    .is_held(&piece)
                    .then(|| Blob::Memory(codec::encode(&holders()).into())))
            }
            BlobName::Worker(worker) => {
                Ok(connection_of(worker, &self.0).await.map(|_| Blob::Pieces(Vec::new())))
            }
            BlobName::Head => Ok(Some(self.0.head())),
            BlobName::AttachedFile(digest) => self.0.file(digest).await,
            BlobName::Witness(name, prover) => self.0.witnesses.open_blob(name, prover).await,
            BlobName::Certificate(job, index) => {
                let (reply, certificate) = oneshot::channel();
                let request = CoreRequest::Certificate { job, index, reply };
                if self.0.events.send(CoreEvent::Request(request)).await.is_err() {
                    return Ok(None);
                }
                let certificate = match certificate.await.ok().flatten() {
                    Some(certificate) => Some(certificate),
                    None => self.0.certificate(job, index).await?,
                };
                Ok(certificate.map(|certificate| Blob::Memory(certificate.to_bytes().into())))
            }
        }
    }
}

const _: () =
    assert!(INLINE_OUTCOME_BYTES_MAX * 2 < FRAME_BYTES_MAX, "a ballot with its outcome fits a frame");
