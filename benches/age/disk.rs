//! Measures the disks of three coordinators whose ledger has a limit, while a shard's owner overwrites the same keys beside an
//! endless search. Then a fourth coordinator joins.

use std::{
    error::Error,
    fs, io,
    os::unix::fs::MetadataExt,
    path::Path,
    time::Instant,
};

use client::Client;
use ledger::{DATABASE_FILE, LedgerReader};
use quorate_benches::{cluster::BenchCluster, executable::run};
use tokio::runtime::Runtime;
use wire::{
    identity::SecretKey,
    limits::TTL_MS,
    participant::{Application, OwnedWrite, ParticipantProof, Subject, WriteBatch},
};

const KEYS: u64 = 1024;
/// The limit is this many bytes for each write: 100 MB for ten million.
const LIMIT_BYTES_PER_WRITE: u64 = 10;
const REPORTS: u64 = 10;
const SEARCH: &str = "first(p in 4000.. if is_prime(p): powmod(2, p - 1, p^2) == 1)";
const MEMBERS: [&str; 3] = ["coordinator", "coordinator-2", "coordinator-3"];

pub(super) fn measure(writes: u64) -> Result<(), Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    let mut cluster = BenchCluster::start(dir.path())?;
    cluster.add_coordinator()?;
    cluster.add_coordinator()?;
    for _ in 0..3 {
        cluster.add_worker(&[])?;
    }
    let limit = format!("{}MB", (writes * LIMIT_BYTES_PER_WRITE / 1_000_000).max(4));
    run(&mut cluster.client(&["propose", "cluster/keep-ledger", &limit]))?;
    fs::write(dir.path().join("endless.txt"), SEARCH)?;
    run(cluster.client(&["submit", "--detach"]).arg(dir.path().join("endless.txt")))?;

    println!("writes to {KEYS} keys beside an endless search, with the ledger bounded to {limit}");
    println!("  writes so far   most space of a member since the last row   writes a second");
    let runtime = Runtime::new()?;
    let client = runtime.block_on(Client::connect(&super::owner(dir.path(), cluster.addresses())?))?;
    runtime.block_on(write(&client, writes, dir.path()))?;

    let copy = dir.path().join("copy");
    let mut fetched = Vec::new();
    runtime.block_on(client.ledger(|chunk| {
        fetched.extend_from_slice(chunk);
        Ok(())
    }))?;
    fs::create_dir(&copy)?;
    fs::write(copy.join(DATABASE_FILE), &fetched)?;
    let ledger = LedgerReader::open(&copy)?.0;
    let kept = ledger.entries(..)?.without_expired().try_fold(0_u64, |count, found| found.map(|_| count + 1))?;
    let search = *ledger.unfinished_jobs()?.first().ok_or("the search has ended")?;
    let started = Instant::now();
    cluster.add_coordinator()?;
    println!(
        "  a new member fetches {} MB, and votes after {:.1} s: {kept} of {} entries, of which the search has {}",
        fetched.len() / 1_000_000,
        started.elapsed().as_secs_f64(),
        ledger.head()?.head.tree.size,
        ledger.positions_of(search)?.len()
    );
    Ok(())
}

async fn write(client: &Client, writes: u64, dir: &Path) -> Result<(), Box<dyn Error>> {
    let key = SecretKey::from_seed(&[7; 32]);
    let subject = Subject::Prefix("world/".to_owned());
    let application = Application { name: "bench".to_owned(), subject, ttl_ms: *TTL_MS.end() };
    let epoch = client.join(ParticipantProof::new(&key), application).await?.number;
    let batches = writes.div_ceil(KEYS * REPORTS);
    for report in 0..REPORTS {
        let started = Instant::now();
        let mut most_bytes = 0;
        for sequence in (1..=batches).map(|batch| report * batches + batch) {
            let write = |tile: u64| {
                let value = blake3::hash(&(sequence * KEYS + tile).to_le_bytes()).to_hex().to_string();
                OwnedWrite { key: format!("world/{tile}"), value: Some(value), epoch }
            };
            let receipt = client.write(&WriteBatch::sign(&key, sequence, (0..KEYS).map(write).collect())).await?;
            if let Some(refused) = receipt.refused.first() {
                return Err(format!("a write is refused: {refused:?}").into());
            }
            for member in MEMBERS {
                most_bytes = most_bytes.max(occupied_bytes(&dir.join(member))?);
            }
        }
        let rate = u128::from(batches * KEYS) * 1000 / started.elapsed().as_millis().max(1);
        println!("  {:>13}   {:>38} MB   {rate:>15}", (report + 1) * batches * KEYS, most_bytes / 1_000_000);
        client.heartbeat(ParticipantProof::new(&key)).await?;
    }
    Ok(())
}

/// Counts as `du` does.
fn occupied_bytes(path: &Path) -> io::Result<u64> {
    // A temporary file may be gone already.
    let Ok(metadata) = fs::metadata(path) else { return Ok(0) };
    if !metadata.is_dir() {
        return Ok(512 * metadata.blocks());
    }
    fs::read_dir(path)?.map(|entry| occupied_bytes(&entry?.path())).sum()
}
