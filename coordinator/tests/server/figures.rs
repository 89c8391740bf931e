//! Measures the ledger's speed and size. The results are printed, not asserted.

use std::{
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use coordinator::server::{self, ServerOptions};
use job::JobSpec;
use ledger::{
    DATABASE_FILE, Durability, Ledger, LedgerBatch, LedgerReader, acknowledged_head,
    certificate::{self, Extent},
    verify,
};
use record::ledger::{Entry, Record, Submitted};
use tokio_util::sync::CancellationToken;
use transport::{Listener, ListenerConfig};
use vote::Config;
use wire::{digest::Digest, ids::JobId, status::JobState};

use crate::fixtures::{decided, enrolments, entry, key, submitted};

/// Returns a job that can be planned, so that its certificate can be written.
fn planned() -> Submitted {
    let text =
        "name = \"figures\"\nkind = \"digits\"\n\n[digits]\nconstant = \"e\"\ndecimals = 10\n".to_owned();
    let known = submitted(1);
    let policy = JobSpec::parse(&text).expect("a good job").policy;
    let job = JobId::of_submission(&text, None, known.nonce);
    Submitted { job, text, policy, ..known }
}

#[test]
#[ignore = "long: prints figures; `cargo test --test server -- --ignored figures --nocapture`"]
fn figures_of_commits_reading_opening_and_verification() {
    let job = planned().job;
    // Sign the ballots before timing starts.
    let verdicts: Vec<Entry> =
        (0..20_000).map(|index| entry(Record::Decided(decided(job, index, &[1, 2, 3], &[])))).collect();
    for group in [1, 10, 100, 1000] {
        let folder = tempfile::tempdir().expect("a folder");
        let mut ledger = Ledger::open(folder.path(), &key(), Durability::Synced).expect("a new ledger");
        let first = [enrolments(), vec![entry(Record::Submitted(planned()))]].concat();
        ledger.append(&LedgerBatch { entries: first, ..LedgerBatch::default() }).expect("writable");
        let count = (group * 500).min(verdicts.len());
        let start = Instant::now();
        for entries in verdicts[..count].chunks(group) {
            ledger
                .append(&LedgerBatch { entries: entries.to_vec(), ..LedgerBatch::default() })
                .expect("writable");
        }
        let commits = count / group;
        let took = start.elapsed().as_secs_f64();
        println!(
            "{group:>5} verdicts in a commit: {:>9.0} verdicts/s, {:.2} ms a commit",
            f64::from(u32::try_from(count).expect("few")) / took,
            1000.0 * took / f64::from(u32::try_from(commits).expect("few")),
        );
        drop(ledger);
        if group < 1000 {
            continue;
        }
        let bytes = std::fs::metadata(folder.path().join(DATABASE_FILE)).expect("a file").len();
        println!("{count} verdicts of three ballots: {bytes} bytes, {} for each", bytes / count as u64);
        let start = Instant::now();
        let ledger = Ledger::open(folder.path(), &key(), Durability::Synced).expect("a ledger");
        println!("opened after an orderly stop in {:.1} ms", start.elapsed().as_secs_f64() * 1000.0);
        let crashed = tempfile::tempdir().expect("a folder");
        for name in ["ledger.redb", "ledger.head", "ledger.journal"] {
            std::fs::copy(folder.path().join(name), crashed.path().join(name)).expect("a copy");
        }
        let start = Instant::now();
        drop(Ledger::open(crashed.path(), &key(), Durability::Synced).expect("a ledger"));
        println!("opened after a crash in {:.1} ms", start.elapsed().as_secs_f64() * 1000.0);
        let start = Instant::now();
        let read = ledger
            .reader()
            .entries(..)
            .expect("sound")
            .fold(0, |count, found| count + u64::from(found.is_ok()));
        println!("read {read} entries in {:.1} ms", start.elapsed().as_secs_f64() * 1000.0);
        let start = Instant::now();
        let written = certificate::write(ledger.reader(), &key(), job, Extent::Whole, |_| None, Vec::new())
            .expect("a job");
        println!(
            "certificate of {count} verdicts: {} bytes in {:.1} ms",
            written.len(),
            start.elapsed().as_secs_f64() * 1000.0
        );
        drop(ledger);
        let reader = LedgerReader::open(folder.path()).expect("a ledger").0;
        let acknowledged = acknowledged_head(folder.path());
        let start = Instant::now();
        let found = verify(&reader, acknowledged.expect("readable").as_ref(), |_, _| {}).expect("readable");
        println!(
            "verified {} ballots in {:.2} s: sound {}",
            found.ballots,
            start.elapsed().as_secs_f64(),
            found.is_valid()
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "long: prints figures; `cargo test --test server -- --ignored figures --nocapture`"]
async fn figures_of_a_start_after_many_verdicts() {
    const TASKS: u64 = 200_000;
    let folder = tempfile::tempdir().expect("a folder");
    let mut ledger = Ledger::open(folder.path(), &key(), Durability::Synced).expect("a new ledger");
    let submitted = Submitted { file: Some(Digest([1; 32])), ..planned() };
    let job = submitted.job;
    let mut entries = [enrolments(), vec![entry(Record::Submitted(submitted))]].concat();
    for index in 0..TASKS {
        entries.push(entry(Record::Decided(decided(job, index, &[1, 2, 3], &[]))));
        if entries.len() >= 10_000 {
            ledger
                .append(&LedgerBatch { entries: std::mem::take(&mut entries), ..LedgerBatch::default() })
                .expect("writable");
        }
    }
    entries.push(entry(Record::Over { job, state: JobState::Reconciled }));
    ledger.append(&LedgerBatch { entries, ..LedgerBatch::default() }).expect("writable");
    drop(ledger);
    for label in ["the first time", "again", "once more"] {
        let stop = CancellationToken::new();
        let options = ServerOptions {
            vote: Config::default(),
            keep_bytes: u64::MAX,
            keep_ledger: None,
            remove_after: None,
            relays_witnesses: true,
        };
        let listen = (Ipv4Addr::LOCALHOST, 0).into();
        let listener = Listener::bind(&key(), listen, ListenerConfig::default()).expect("a free port");
        let start = Instant::now();
        let server = server::start(&key(), listener, folder.path(), Durability::Synced, options, &stop);
        println!("started {label} after {TASKS} verdicts in {:.3} s", start.elapsed().as_secs_f64());
        let server = server.expect("it starts");
        // Let the wait for late ballots expire, so that the snapshot is small.
        let _ = tokio::time::timeout(Duration::from_secs(3), server.tasks.wait()).await;
        stop.cancel();
        server.tasks.wait().await;
    }
}
