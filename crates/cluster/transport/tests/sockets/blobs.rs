//! Tests that a fetched blob matches its name, however the peer or the network misbehaves.

use std::{collections::BTreeMap, io, time::Duration};

use bytes::Bytes;
use transport::{
    Connection, ConnectionConfig, ListenerConfig, Opening, Stream, StreamError,
    blob::{
        self, Blob, BlobError, BlobSource, BlobStore, LooseBlob, PartialBlob, ServeBlobError, SpoolError,
        SpooledBlob,
    },
    connection::FETCHES_MAX,
};
use wire::{
    digest::{Digest, Domain},
    ids::JobId,
    message::{BlobName, BlobReply, BlobRequest},
};

use crate::{
    relay::{RelayMode, UdpRelay},
    support::{listen, noise, pair, pair_through, with_timeout},
};

const LENGTH: usize = 3 * 1024 * 1024;
const LENGTH_MAX: u64 = 8 * 1024 * 1024;

fn outcome_of(bytes: &[u8]) -> BlobName {
    BlobName::Outcome(Digest::of(Domain::Outcome, bytes))
}

fn certificate() -> BlobName {
    BlobName::Certificate(JobId([5; 16]), 7)
}

#[derive(Default)]
struct MemoryBlobs(BTreeMap<BlobName, Bytes>);

impl BlobSource for MemoryBlobs {
    async fn open(&self, name: BlobName) -> io::Result<Option<Blob>> {
        Ok(self.0.get(&name).cloned().map(Blob::Memory))
    }
}

/// Serves one file under every name, and overstates its length by `missing_bytes`.
struct SingleFileSource {
    path: std::path::PathBuf,
    missing_bytes: u64,
}

impl BlobSource for SingleFileSource {
    async fn open(&self, _name: BlobName) -> io::Result<Option<Blob>> {
        Ok(match Blob::from_file(&self.path).await? {
            Some(Blob::File { file, length_bytes }) => {
                Some(Blob::File { file, length_bytes: length_bytes + self.missing_bytes })
            }
            other => other,
        })
    }
}

/// A source that always fails.
struct FailingSource;

impl BlobSource for FailingSource {
    async fn open(&self, _name: BlobName) -> io::Result<Option<Blob>> {
        Err(io::Error::other("the disk is on fire"))
    }
}

async fn accept_request(connection: &Connection) -> (Stream, BlobRequest) {
    let mut stream = connection.accept_stream().await.expect("a stream arrives");
    let Opening::Blob(request) = stream.opening().await.expect("an opening") else {
        panic!("not for a blob")
    };
    (stream, request)
}

async fn serve_one(connection: &Connection, source: &impl BlobSource) -> Result<u64, ServeBlobError> {
    let (stream, request) = accept_request(connection).await;
    Box::pin(blob::serve(stream, request, source)).await
}

/// Responds to one request with the given length and bytes, and returns the requested offset.
async fn respond_once(connection: &Connection, claimed_bytes: u64, bytes: &[u8]) -> u64 {
    let (mut stream, request) = accept_request(connection).await;
    let reply = BlobReply::Found { length_bytes: claimed_bytes };
    stream.writer.feed(&reply).await.expect("it is fed");
    // The peer may stop reading early.
    let _ = stream.writer.send_bytes(Bytes::copy_from_slice(bytes)).await;
    let _ = stream.writer.finish().await;
    let _ = stream.writer.delivered().await;
    request.offset
}

/// Fetches from a peer that claims `claimed_bytes` and sends `bytes`.
async fn fetch_from_mock(name: BlobName, claimed_bytes: u64, bytes: &[u8]) -> Result<Bytes, BlobError> {
    let pair = pair().await;
    let fetching = blob::fetch(&pair.client, name, LENGTH_MAX);
    let responding = Box::pin(respond_once(&pair.server, claimed_bytes, bytes));
    with_timeout(async { tokio::join!(fetching, responding) }).await.0
}

#[tokio::test]
async fn three_megabytes_arrive_from_memory_and_either_side_may_ask() {
    let bytes = noise(LENGTH);
    let task = BlobName::Task(Digest::of(Domain::Task, &bytes));
    let blobs = MemoryBlobs(
        [(outcome_of(&bytes), Bytes::from(bytes.clone())), (task, Bytes::from(bytes.clone()))].into(),
    );
    let pair = pair().await;
    for (name, requester, sender) in
        [(outcome_of(&bytes), &pair.client, &pair.server), (task, &pair.server, &pair.client)]
    {
        let mut partial = PartialBlob::new(name, LENGTH as u64);
        let (fetched, served) =
            with_timeout(async { tokio::join!(partial.resume(requester), serve_one(sender, &blobs)) }).await;
        let fetched = fetched.expect("it is fetched");
        assert!(fetched == bytes);
        assert_eq!(fetched.capacity(), LENGTH, "no memory is wasted");
        assert_eq!(served.expect("it is served"), LENGTH as u64);
    }
}

#[tokio::test]
async fn datagrams_grow_to_the_configured_maximum() {
    let many = ListenerConfig::default();
    let few = ConnectionConfig::default();
    let listener = listen(many.clone());
    let address = listener.local_address();
    let pair = pair_through(listener, address, &few).await;
    assert!(many.connection.datagram_bytes_max < few.datagram_bytes_max);
    let bytes = noise(LENGTH);
    let blobs = MemoryBlobs([(outcome_of(&bytes), Bytes::from(bytes.clone()))].into());
    for (requester, sender, limit) in [
        (&pair.client, &pair.server, many.connection.datagram_bytes_max),
        (&pair.server, &pair.client, few.datagram_bytes_max),
    ] {
        // MTU discovery probes one size at a time and stops slightly short of the maximum.
        while sender.datagram_bytes() < limit - 100 {
            let fetching = blob::fetch(requester, outcome_of(&bytes), LENGTH_MAX);
            let (fetched, _) =
                with_timeout(async { tokio::join!(fetching, serve_one(sender, &blobs)) }).await;
            assert!(fetched.expect("it is fetched") == bytes);
            assert!(sender.datagram_bytes() <= limit);
        }
    }
}

#[tokio::test]
async fn an_empty_blob_and_one_from_a_file_arrive() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("outcome");
    let pair = pair().await;
    for length in [0, 1, 256 * 1024, LENGTH] {
        let bytes = noise(length);
        std::fs::write(&path, &bytes).expect("it can be written");
        let source = SingleFileSource { path: path.clone(), missing_bytes: 0 };
        let fetching = blob::fetch(&pair.client, outcome_of(&bytes), LENGTH as u64);
        let (fetched, served) =
            with_timeout(async { tokio::join!(fetching, serve_one(&pair.server, &source)) }).await;
        assert!(fetched.expect("it is fetched") == bytes);
        assert_eq!(served.expect("it is served"), length as u64);
    }
}

#[tokio::test]
async fn a_missing_blob_is_reported_as_absent() {
    let pair = pair().await;
    let name = outcome_of(b"lost");
    let empty = MemoryBlobs::default();
    let (fetched, served) = with_timeout(async {
        tokio::join!(blob::fetch(&pair.client, name, LENGTH_MAX), serve_one(&pair.server, &empty))
    })
    .await;
    let error = fetched.expect_err("the blob is missing");
    assert!(matches!(error, BlobError::Absent { .. }) && !error.is_bad_input(), "{error:?}");
    assert!(error.to_string().contains("the peer does not have the outcome"), "{error}");
    assert_eq!(served.expect("absence is a valid reply"), 0);
    let missing = SingleFileSource { path: "/nowhere/at/all".into(), missing_bytes: 0 };
    assert!(missing.open(name).await.expect("a missing file is no failure").is_none());
}

#[tokio::test]
async fn fewer_bytes_than_claimed_are_an_error() {
    let bytes = noise(100_000);
    let error = fetch_from_mock(outcome_of(&bytes), 100_001, &bytes).await.expect_err("one is missing");
    assert!(
        matches!(error, BlobError::Short { claimed_bytes: 100_001, received_bytes: 100_000, .. }),
        "{error:?}"
    );
    assert!(error.is_bad_input() && !error.is_resumable());
}

#[tokio::test]
async fn more_bytes_than_claimed_are_an_error() {
    let bytes = noise(100_000);
    let error =
        fetch_from_mock(outcome_of(&bytes[..99_999]), 99_999, &bytes).await.expect_err("one is too much");
    assert!(
        matches!(error, BlobError::Long { claimed_bytes: 99_999, .. }) && error.is_bad_input(),
        "{error:?}"
    );
}

#[tokio::test]
async fn a_single_wrong_bit_is_found() {
    let good = noise(LENGTH);
    let mut bad = good.clone();
    bad[LENGTH / 2] ^= 0x10;
    let error = fetch_from_mock(outcome_of(&good), LENGTH as u64, &bad).await.expect_err("a bit is wrong");
    let BlobError::WrongBytes { found, .. } = &error else { panic!("{error:?}") };
    assert_eq!(*found, Digest::of(Domain::Outcome, &bad));
    assert!(error.is_bad_input() && error.to_string().contains(&found.short()), "{error}");
    // Domain separation: an outcome's bytes do not verify as a task with the same digest.
    let task = BlobName::Task(Digest::of(Domain::Outcome, &good));
    assert!(matches!(fetch_from_mock(task, LENGTH as u64, &good).await, Err(BlobError::WrongBytes { .. })));
}

#[tokio::test]
async fn a_blob_over_the_limit_is_refused_before_it_is_read() {
    for claimed in [LENGTH_MAX + 1, u64::MAX] {
        let error = fetch_from_mock(outcome_of(b"x"), claimed, b"x").await.expect_err("too long");
        let text = error.to_string();
        assert!(matches!(error, BlobError::OverLimit { .. }) && error.is_bad_input(), "{error:?}");
        assert!(text.contains(&claimed.to_string()) && text.contains(&LENGTH_MAX.to_string()), "{text}");
    }
}

#[tokio::test]
async fn a_malformed_reply_is_an_error() {
    let pair = pair().await;
    let answering = async {
        let (mut stream, _request) = accept_request(&pair.server).await;
        stream.writer.send(&"here you are".to_owned()).await.expect("it is sent");
        stream
    };
    let fetching = blob::fetch(&pair.client, outcome_of(b"x"), LENGTH_MAX);
    let (fetched, _stream) = with_timeout(async { tokio::join!(fetching, answering) }).await;
    let error = fetched.expect_err("the reply is malformed");
    assert!(matches!(error, BlobError::BadReply { .. }) && error.is_bad_input(), "{error:?}");
}

#[tokio::test]
async fn a_storage_error_resets_the_stream_instead_of_finishing_it() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("outcome");
    let bytes = noise(1000);
    std::fs::write(&path, &bytes).expect("it can be written");
    let pair = pair().await;
    let shrunk = SingleFileSource { path, missing_bytes: 1 };
    let fetching = blob::fetch(&pair.client, outcome_of(&bytes), LENGTH_MAX);
    let (fetched, served) =
        with_timeout(async { tokio::join!(fetching, serve_one(&pair.server, &shrunk)) }).await;
    let error = fetched.expect_err("the file is too short");
    assert!(matches!(error, BlobError::Interrupted { .. }) && !error.is_bad_input(), "{error:?}");
    assert!(served.expect_err("it failed").to_string().contains("the file became shorter"));

    let fetching = blob::fetch(&pair.client, outcome_of(&bytes), LENGTH_MAX);
    let (fetched, served) =
        with_timeout(async { tokio::join!(fetching, serve_one(&pair.server, &FailingSource)) }).await;
    assert!(fetched.expect_err("nothing came").is_resumable());
    assert!(served.expect_err("it failed").to_string().contains("the disk is on fire"));
}

#[tokio::test]
async fn a_transfer_resumes_after_a_network_outage() {
    // This work would keep an open connection from sending its keep-alives.
    let bytes = noise(LENGTH);
    let name = outcome_of(&bytes);
    let blobs = MemoryBlobs([(name, Bytes::from(bytes.clone()))].into());

    let config = ConnectionConfig {
        keep_alive: Duration::from_millis(50),
        idle_timeout: Duration::from_secs(3),
        ..ConnectionConfig::default()
    };
    let listener = listen(ListenerConfig { connection: config.clone(), ..ListenerConfig::default() });
    let relay = UdpRelay::to(listener.local_address(), RelayMode::Open).await;
    let mut pair = pair_through(listener, relay.address, &config).await;

    relay.set(RelayMode::CutAfter(LENGTH as u64 / 2));
    let mut partial = PartialBlob::new(name, LENGTH_MAX);
    let (cut, _served) =
        with_timeout(async { tokio::join!(partial.resume(&pair.client), serve_one(&pair.server, &blobs)) })
            .await;
    let error = cut.expect_err("the line was cut");
    assert!(error.is_resumable() && !error.is_bad_input(), "{error:?}");
    let held = partial.held_bytes();
    assert!(held > 0 && held < LENGTH as u64, "{held} bytes");
    assert!(error.to_string().contains(&format!("interrupted after {held} bytes")), "{error}");

    relay.set(RelayMode::Open);
    pair = pair_through(pair.listener, relay.address, &config).await;
    let (fetched, served) =
        with_timeout(async { tokio::join!(partial.resume(&pair.client), serve_one(&pair.server, &blobs)) })
            .await;
    assert!(fetched.expect("the rest came") == bytes);
    assert_eq!(served.expect("the rest was served"), LENGTH as u64 - held, "only the rest travels again");
    assert_eq!(partial.held_bytes(), 0);
}

#[tokio::test]
async fn a_stalled_transfer_times_out_and_retains_its_bytes() {
    let pair = pair().await;
    let bytes = noise(1000);
    let mut partial =
        PartialBlob::new(outcome_of(&bytes), LENGTH_MAX).with_stall_timeout(Duration::from_millis(1500));
    let stalling = async {
        let (mut stream, _request) = accept_request(&pair.server).await;
        stream.writer.feed(&BlobReply::Found { length_bytes: 1000 }).await.expect("it is fed");
        stream.writer.send_bytes(Bytes::copy_from_slice(&bytes[..400])).await.expect("it is sent");
        stream
    };
    let (stalled, stream) =
        with_timeout(async { tokio::join!(partial.resume(&pair.client), stalling) }).await;
    let error = stalled.expect_err("it stalled");
    assert!(error.is_resumable() && error.to_string().contains("sent nothing for 1500 ms"), "{error}");
    assert_eq!(partial.held_bytes(), 400);
    drop(stream);

    // A peer that claims a different length contradicts the first one, so all received bytes are discarded.
    let (contradicted, offset) = with_timeout(async {
        tokio::join!(partial.resume(&pair.client), respond_once(&pair.server, 900, &bytes[400..900]))
    })
    .await;
    assert_eq!(offset, 400);
    let error = contradicted.expect_err("it contradicts");
    assert!(matches!(
        error,
        BlobError::Contradiction { held_bytes: 400, claimed_bytes: 900, known_bytes: 1000, .. }
    ));
    assert_eq!(partial.held_bytes(), 0);
    let (fetched, offset) = with_timeout(async {
        tokio::join!(partial.resume(&pair.client), respond_once(&pair.server, 1000, &bytes))
    })
    .await;
    assert_eq!(offset, 0);
    assert!(fetched.expect("it is whole") == bytes);
}

#[tokio::test]
async fn a_certificate_always_starts_anew_because_its_name_does_not_fix_its_bytes() {
    let pair = pair().await;
    let mut partial = PartialBlob::new(certificate(), LENGTH_MAX);
    let breaking = async {
        let (mut stream, request) = accept_request(&pair.server).await;
        stream.writer.feed(&BlobReply::Found { length_bytes: 1000 }).await.expect("it is fed");
        stream.writer.send_bytes(Bytes::from(noise(400))).await.expect("it is sent");
        stream.writer.reset();
        request.offset
    };
    let (broken, offset) = with_timeout(async { tokio::join!(partial.resume(&pair.client), breaking) }).await;
    assert!(broken.expect_err("it broke").is_resumable());
    assert_eq!(offset, 0);
    let newer = noise(1200);
    let (fetched, offset) = with_timeout(async {
        tokio::join!(partial.resume(&pair.client), respond_once(&pair.server, 1200, &newer))
    })
    .await;
    assert_eq!(offset, 0, "nothing of the older one is used");
    assert!(fetched.expect("it is whole") == newer);
}

#[tokio::test]
async fn an_offset_past_the_end_gets_no_bytes_and_does_no_harm() {
    let pair = pair().await;
    let blobs = MemoryBlobs([(certificate(), Bytes::from_static(b"short"))].into());
    let opening = Opening::Blob(BlobRequest { blob: certificate(), offset: u64::MAX });
    let asking = async {
        let mut stream = pair.client.open_stream(&opening).await?;
        let reply = stream.reader.require::<BlobReply>().await.expect("a reply");
        assert_eq!(reply, BlobReply::Found { length_bytes: 5 });
        assert!(stream.reader.next_bytes(1).await.expect("a clean end").is_none());
        Ok::<_, StreamError>(())
    };
    let (asked, served) = with_timeout(async { tokio::join!(asking, serve_one(&pair.server, &blobs)) }).await;
    asked.expect("it is answered");
    assert_eq!(served.expect("it is served"), 0);
}

#[tokio::test]
async fn fetches_beyond_the_concurrency_limit_wait() {
    let pair = pair().await;
    let mut fetches = tokio::task::JoinSet::new();
    for number in 0..=FETCHES_MAX {
        let connection = pair.client.clone();
        fetches.spawn(async move { blob::fetch(&connection, outcome_of(&noise(number)), LENGTH_MAX).await });
    }
    let mut waiting = Vec::new();
    for _ in 0..FETCHES_MAX {
        waiting.push(with_timeout(accept_request(&pair.server)).await);
    }
    let mut next = std::pin::pin!(accept_request(&pair.server));
    assert!(
        tokio::time::timeout(Duration::from_millis(50), &mut next).await.is_err(),
        "one too many at a time"
    );
    let blobs =
        MemoryBlobs((0..=FETCHES_MAX).map(|n| (outcome_of(&noise(n)), Bytes::from(noise(n)))).collect());
    let (stream, request) = waiting.pop().expect("some wait");
    with_timeout(blob::serve(stream, request, &blobs)).await.expect("it is served");
    waiting.push(with_timeout(next).await);
    for (stream, request) in waiting {
        with_timeout(blob::serve(stream, request, &blobs)).await.expect("it is served");
    }
    let lengths =
        with_timeout(fetches.join_all()).await.into_iter().map(|blob| blob.expect("it is fetched").len());
    assert_eq!(lengths.collect::<std::collections::BTreeSet<_>>(), (0..=FETCHES_MAX).collect());
}

/// Continues `spooled` from a peer that claims `claimed_bytes` and sends `bytes`.
async fn spool_from_mock(
    spooled: &mut SpooledBlob,
    claimed_bytes: usize,
    bytes: &[u8],
) -> Result<LooseBlob, SpoolError> {
    let pair = pair().await;
    let responding = Box::pin(respond_once(&pair.server, claimed_bytes as u64, bytes));
    with_timeout(async { tokio::join!(spooled.resume(&pair.client), responding) }).await.0
}

#[tokio::test]
async fn a_long_blob_arrives_in_a_file_that_gets_its_name_only_if_every_bit_is_right() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = BlobStore::durable(directory.path().to_owned());
    let bytes = noise(LENGTH);
    let digest = Digest::of(Domain::Outcome, &bytes);
    let mut spooled = store.spool(BlobName::Outcome(digest), LENGTH_MAX);
    for place in [0, LENGTH / 2, LENGTH - 1] {
        let mut damaged = bytes.clone();
        damaged[place] ^= 1;
        let fetched = spool_from_mock(&mut spooled, LENGTH, &damaged).await;
        assert!(matches!(fetched, Err(SpoolError::Transfer(BlobError::WrongBytes { .. }))), "{fetched:?}");
    }
    let fetched = spool_from_mock(&mut spooled, LENGTH, &bytes[..LENGTH - 1]).await;
    assert!(matches!(fetched, Err(SpoolError::Transfer(BlobError::Short { .. }))), "{fetched:?}");
    assert!(store.on_disk().is_empty());

    let fetched = spool_from_mock(&mut spooled, LENGTH, &bytes).await.expect("it is fetched");
    assert!(matches!(fetched, LooseBlob::File(_)));
    store.put_loose(digest, fetched).expect("it is stored");
    assert_eq!(store.hash(&digest, Domain::Outcome).expect("it is readable"), Some(digest));
    assert_eq!(std::fs::read_dir(directory.path()).expect("the directory").count(), 1);
}

#[tokio::test]
async fn a_blob_in_a_file_resumes_where_its_stream_broke() {
    let directory = tempfile::tempdir().expect("a directory");
    let store = BlobStore::durable(directory.path().to_owned());
    let bytes = noise(LENGTH);
    let digest = Digest::of(Domain::Outcome, &bytes);
    let mut spooled = store.spool(BlobName::Outcome(digest), LENGTH_MAX);
    let pair = pair().await;
    let breaking = async {
        let (mut stream, _) = accept_request(&pair.server).await;
        stream.writer.feed(&BlobReply::Found { length_bytes: LENGTH as u64 }).await.expect("it is fed");
        stream.writer.send_bytes(Bytes::copy_from_slice(&bytes[..LENGTH - 1])).await.expect("it is sent");
        while std::fs::read_dir(directory.path()).expect("the directory").count() == 0 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        stream.writer.reset();
    };
    let (broken, ()) = with_timeout(async { tokio::join!(spooled.resume(&pair.client), breaking) }).await;
    assert!(matches!(&broken, Err(SpoolError::Transfer(error)) if error.is_resumable()), "{broken:?}");

    let blobs = MemoryBlobs([(BlobName::Outcome(digest), Bytes::from(bytes))].into());
    let (fetched, served) =
        with_timeout(async { tokio::join!(spooled.resume(&pair.client), serve_one(&pair.server, &blobs)) })
            .await;
    assert!(served.expect("the rest is served") < LENGTH as u64);
    store.put_loose(digest, fetched.expect("it is fetched")).expect("it is stored");
    assert_eq!(store.hash(&digest, Domain::Outcome).expect("it is readable"), Some(digest));
}
