//! Tests which entries of the simulated disk survive a crash.

use driver::{CommitBatch, Log};
use record::ledger::{Entry, Record};
use simulator::disk::SimDisk;
use wire::identity::NodeId;

fn batch(numbers: std::ops::Range<u8>) -> CommitBatch<()> {
    let entry =
        |number: u8| Entry { at_ms: number.into(), record: Record::Revoked { node: NodeId([number; 32]) } };
    CommitBatch { entries: numbers.map(entry).collect(), extra: () }
}

#[test]
fn a_crash_keeps_what_was_synced_and_a_prefix_of_the_rest() {
    let mut disk = SimDisk::default();
    disk.append(batch(0..3)).expect("an idle disk");
    disk.append(batch(3..5)).expect_err("one batch at a time");
    assert_eq!((disk.end_sync().len(), disk.batches()), (3, 1));
    disk.append(batch(3..6)).expect("an idle disk");
    assert_eq!(disk.crash(2), 1);
    assert_eq!((disk.entries().len(), disk.synced(), disk.last_ms(), disk.batches()), (5, 5, 4, 0));
}
