//! Tests the writer thread: ordering, closing, and the state after a failure.

use ledger::{BatchRefused, Durability, Ledger, LedgerBatch, LedgerWriter};
use record::ledger::{LEDGER_VERSION, Record};

use crate::fixtures::{entry, key, whole_job};

fn batch(number: u8) -> LedgerBatch {
    LedgerBatch { entries: whole_job(number, 1), ..LedgerBatch::default() }
}

#[tokio::test]
async fn batches_become_durable_in_submission_order() {
    let folder = tempfile::tempdir().expect("a folder");
    let ledger = Ledger::open(folder.path(), &key(), Durability::Synced).expect("a new ledger");
    let mut writer = LedgerWriter::start(ledger).expect("a thread");
    for number in 0..50 {
        let taken = writer.try_submit(batch(number)).expect("the queue has space");
        assert_eq!(taken, u64::from(number) + 1);
    }
    let mut progress = writer.progress();
    let last = progress.wait_for(|progress| progress.batches == 50).await.expect("the thread runs").head;
    assert_eq!(last.head.tree.size, 1 + 50 * 5);
    let expected: Vec<Record> =
        (0..50).flat_map(|number| whole_job(number, 1)).map(|entry| entry.record).collect();
    let found = writer.reader().entries(1..).expect("sound").map(|found| found.expect("sound").1.record);
    assert_eq!(found.collect::<Vec<_>>(), expected);
    drop(writer);
    let ledger = Ledger::open(folder.path(), &key(), Durability::Synced).expect("it was closed");
    assert_eq!(ledger.head(), last);
}

#[tokio::test]
async fn closing_writes_all_accepted_batches() {
    let ledger = Ledger::open(std::path::Path::new("."), &key(), Durability::Memory).expect("memory");
    let mut writer = LedgerWriter::start(ledger).expect("a thread");
    for number in 0..20 {
        writer.try_submit(batch(number)).expect("the queue has space");
    }
    let ledger = writer.close().expect("the thread ends");
    assert_eq!(ledger.head().head.tree.size, 1 + 20 * 5);
}

#[tokio::test]
async fn after_a_failure_batches_are_refused_and_the_watch_has_the_error() {
    let ledger = Ledger::open(std::path::Path::new("."), &key(), Durability::Memory).expect("memory");
    let mut writer = LedgerWriter::start(ledger).expect("a thread");
    let founded = Record::Founded { coordinator: key().node_id(), version: LEDGER_VERSION };
    writer.try_submit(batch(1)).expect("the queue has space");
    let mut progress = writer.progress();
    progress.wait_for(|progress| progress.batches == 1).await.expect("the thread runs");
    writer
        .try_submit(LedgerBatch { entries: vec![entry(founded)], ..LedgerBatch::default() })
        .expect("the queue has space");
    let failed = progress
        .wait_for(|progress| progress.failed.is_some())
        .await
        .expect("the failure is reported")
        .clone();
    assert!(failed.failed.expect("a failure").to_string().contains("founded once"));
    assert_eq!(failed.batches, 1);
    assert!(matches!(writer.try_submit(batch(2)), Err(BatchRefused::Stopped(_))));
    // Acknowledged batches that missed the database stay in the journal. Readers must not wait for them.
    let reader = writer.reader().clone();
    let reading = tokio::task::spawn_blocking(move || reader.entries(1..).expect("sound").count());
    let read = tokio::time::timeout(std::time::Duration::from_mins(1), reading);
    assert!(read.await.expect("the reader does not block").expect("no panic") <= 5);
}
