//! Measures the coordinator's [`Health`], and logs each warning when it appears and when it is resolved.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use group::{Group, Member};
use ledger::{Ballast, LedgerError, LedgerReader, unix_now_ms};
use tokio::{
    sync::{oneshot, watch},
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tracing::warn;
use transport::task;
use wire::{
    disk::DiskFigures,
    group::{GroupRequest, GroupResponse},
    health::Health,
};

use super::{
    absentees, entry_levels,
    member_calls::{call, other_members},
    member_service::MemberService,
};
use crate::server::{
    core::{CoreEvent, CoreRequest},
    history::KnownEntries,
    member_group::MemberGroup,
    room::{
        ballast::BallastKeeper,
        measure::{PageCount, within_file_limit},
    },
};

const PERIOD: Duration = Duration::from_millis(500);
const NEW_MEMBER_PERIOD: Duration = Duration::from_millis(50);
const ARCHIVE_PERIOD: Duration = Duration::from_secs(2);
const PAGE_COUNT_PERIOD: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// A connection that sends this much during a probe carries more than heartbeats.
const BUSY_BYTES_MIN: u64 = 8 * 1024;
/// A member counts as away after its probes have failed for this long.
const AWAY_AFTER: Duration = Duration::from_secs(2);

/// Runs until it is dropped. The loops are separate so that a stalled disk does not delay the probes.
pub(super) async fn run(service: &MemberService, state_dir: &Path) {
    let reusable_bytes = AtomicU64::new(0);
    service.entry_levels.send_replace(entry_levels::read(state_dir));
    tokio::join!(
        entry_levels::store_changes(state_dir, service.entry_levels.subscribe()),
        probe_members(service),
        measure_locally(service),
        measure_disk(service, state_dir, &reusable_bytes),
        count_free_pages(service, &reusable_bytes),
        look_for_archives(service),
        log_warnings(service.health.subscribe())
    );
}

async fn probe_members(service: &MemberService) {
    let mut failing_since: BTreeMap<u64, Instant> = BTreeMap::new();
    // A member that is away counts as what it last said.
    let mut known_entries: BTreeMap<u64, KnownEntries> = BTreeMap::new();
    let mut disks: BTreeMap<u64, Option<DiskFigures>> = BTreeMap::new();
    loop {
        pause_between_probes(service).await;
        let Some(group) = service.group() else { continue };
        let probes: JoinSet<_> = other_members(&group)
            .into_iter()
            .map(|member| {
                let group = group.clone();
                let own_address = service.address();
                async move { (probe(&group, &member, own_address).await, member) }
            })
            .collect();
        let mut away = Vec::new();
        let mut clock_offsets_ms = BTreeMap::new();
        for (probed, member) in probes.join_all().await {
            if let ProbeResult::Reachable { clock_offset_ms, known, tcp, disk } = probed {
                disks.insert(member.number, disk);
                service.tcp.record(&member.address, tcp);
                known_entries.insert(member.number, known);
                failing_since.remove(&member.number);
                clock_offsets_ms.extend(clock_offset_ms.map(|offset_ms| (member.address, offset_ms)));
            } else if matches!(probed, ProbeResult::Delayed) {
                failing_since.remove(&member.number);
            } else if failing_since.entry(member.number).or_insert_with(Instant::now).elapsed() >= AWAY_AFTER
            {
                disks.remove(&member.number);
                away.push(member);
            }
        }
        let answers: Vec<_> =
            other_members(&group).iter().map(|member| known_entries.get(&member.number)).collect();
        let all_read_units = answers.iter().all(|known| known.is_some_and(|known| known.reads_units));
        service.members_read_units.store(all_read_units, Ordering::Relaxed);
        let has_earlier_member = answers.iter().flatten().any(|known| !known.reads_participants);
        service.has_member_without_participants.store(has_earlier_member, Ordering::Relaxed);
        service.entry_levels.send_modify(|levels| {
            levels.extend(known_entries.iter().map(|(number, known)| (*number, known.entry_level)));
            for member in &away {
                levels.entry(member.number).or_insert(0);
            }
        });
        let voters = |members: &[Member]| members.iter().filter(|member| member.votes).count();
        let majority_lost = 2 * voters(&away) >= voters(&group.views().now().members).max(1);
        let with_disk = |member: Member| Some((member.address, (*disks.get(&member.number)?)?));
        let member_disks = other_members(&group).into_iter().filter_map(with_disk).collect();
        service.health.send_modify(|health| {
            health.member_disks = member_disks;
            health.majority_lost = majority_lost;
            absentees::record(health, away, service.roster());
            health.clock_offsets_ms = clock_offsets_ms;
        });
    }
}

/// Ends early for a new member, so that its entry level is stored before it can fail.
async fn pause_between_probes(service: &MemberService) {
    let end = Instant::now() + PERIOD;
    sleep(NEW_MEMBER_PERIOD).await;
    while Instant::now() < end && service.entry_level().is_some() {
        sleep(NEW_MEMBER_PERIOD).await;
    }
}

enum ProbeResult {
    Unreachable,
    /// The probe is queued behind data that the member is receiving.
    Delayed,
    Reachable {
        clock_offset_ms: Option<i64>,
        known: KnownEntries,
        tcp: Option<String>,
        disk: Option<DiskFigures>,
    },
}

async fn probe(group: &Group, member: &Member, address: String) -> ProbeResult {
    let Some(connection) = group.connection(member) else { return ProbeResult::Unreachable };
    let address = connection.announced_address(&address);
    let sent = Instant::now();
    let before = connection.traffic();
    let is_busy = || {
        let after = connection.traffic();
        after.sent_bytes >= before.sent_bytes + BUSY_BYTES_MIN && after.received_bytes > before.received_bytes
    };
    let limit = PROBE_TIMEOUT + 2 * connection.round_trip_time();
    match timeout(limit, call(&connection, GroupRequest::Probe { member: group.member(), address })).await {
        Ok(Ok(GroupResponse::Probed {
            now_ms,
            moved_to,
            disk,
            reads_units,
            reads_participants,
            entry_level,
            tcp,
        })) => {
            if let Some(address) = moved_to {
                group.note_reached_at(member.number, address);
            }
            // The response is stale if this process was suspended in the meantime.
            let is_fresh = sent.elapsed() <= PROBE_TIMEOUT;
            ProbeResult::Reachable {
                clock_offset_ms: is_fresh.then(|| now_ms.wrapping_sub(unix_now_ms()).cast_signed()),
                known: KnownEntries { reads_units, reads_participants, entry_level },
                tcp,
                disk,
            }
        }
        // A member that does not know the request ends the stream.
        Ok(_) if connection.close_reason().is_none() => ProbeResult::Reachable {
            clock_offset_ms: None,
            known: KnownEntries::default(),
            tcp: None,
            disk: None,
        },
        Err(_) if is_busy() => ProbeResult::Delayed,
        _ => ProbeResult::Unreachable,
    }
}

async fn measure_locally(service: &MemberService) {
    loop {
        let oldest_question_ms = oldest_question_ms(service).await.unwrap_or(0);
        service.health.send_modify(|health| {
            health.ledger_ahead_ms = service.disk.head().head.at_ms.saturating_sub(unix_now_ms());
            health.oldest_question_ms = oldest_question_ms;
        });
        sleep(PERIOD).await;
    }
}

/// Measures the disk, and shows the gate this disk and those of the other voters.
async fn measure_disk(service: &MemberService, state_dir: &Path, reusable_bytes: &AtomicU64) {
    let ballast =
        service.disk.reader().ballast().cloned().unwrap_or_else(|| Arc::new(Ballast::of(state_dir)));
    let mut shortage = ballast.shortage();
    let mut keeper = BallastKeeper::default();
    loop {
        let state_dir = state_dir.to_owned();
        let ballast = Arc::clone(&ballast);
        let reusable_bytes = reusable_bytes.load(Ordering::Relaxed);
        let before = *shortage.borrow();
        let measured = task::spawn_blocking(move || {
            let disk = keeper.measure(&ballast, &state_dir, reusable_bytes);
            (disk.map(|disk| within_file_limit(disk, &state_dir)), keeper)
        });
        let disk;
        (disk, keeper) = measured.await.unwrap_or_default();
        let others = service.group().map_or_default(|group| other_members(&group));
        let mut disks = service.health.borrow().member_disks.clone();
        disks.retain(|address, _| others.iter().any(|member| member.votes && member.address == *address));
        let own = disk.map(|disk| (service.address(), disk));
        service.room().set_exceeded_limit(service.health.borrow().expiry.exceeded_bytes());
        service.room().update(own.into_iter().chain(disks).collect());
        service.health.send_modify(|health| {
            health.disk = disk;
            health.free_disk_bytes = disk.map(|disk| disk.free_bytes);
            health.work_refused = service.room().check().err().map(|cause| cause.to_string());
        });
        // The gate closes at once when a write finds no room, because further work would use up the ballast.
        let has_met_limit = shortage.wait_for(|now| now.has_grown_since(before));
        let _ = timeout(PERIOD, has_met_limit).await;
    }
}

async fn count_free_pages(service: &MemberService, reusable_bytes: &AtomicU64) {
    let ledger = LentLedger::of(service);
    let mut count = PageCount::default();
    let mut has_failed = false;
    loop {
        sleep(PAGE_COUNT_PERIOD).await;
        let Some(disk) = service.health.borrow().disk else { continue };
        let Some(renewed) = ledger.read(move |ledger| count.renewed(ledger, disk)).await else { continue };
        if let Err(error) = &renewed
            && !has_failed
        {
            warn!(%error, "the ledger's free pages were not counted");
        }
        has_failed = renewed.is_err();
        count = renewed.unwrap_or_default();
        reusable_bytes.store(count.reusable_bytes, Ordering::Relaxed);
    }
}

/// Looks for missing archives. At the start, and whenever one returns, restores what current values need of them.
async fn look_for_archives(service: &MemberService) {
    let ledger = LentLedger::of(service);
    let mut was_missing: Option<Vec<PathBuf>> = None;
    loop {
        if let Some(Ok(missing)) = ledger.read(LedgerReader::missing_archives).await
            && was_missing.as_ref() != Some(&missing)
        {
            service.health.send_modify(|health| {
                health.missing_archives = missing.len() as u64;
                health.first_missing_archive = missing.first().map(|path| path.display().to_string());
            });
            was_missing = Some(missing);
            if let Some(Err(error)) = ledger.read(LedgerReader::restore_value_paths).await {
                warn!(%error, "archived values still need the archive for their proofs");
            }
        }
        sleep(ARCHIVE_PERIOD).await;
    }
}

/// Lends the ledger to blocking threads. Its drop waits for them, so that a stopped coordinator leaves the ledger closed.
struct LentLedger(Arc<Mutex<Option<LedgerReader>>>);

impl LentLedger {
    fn of(service: &MemberService) -> Self {
        Self(Arc::new(Mutex::new(Some(service.disk.reader().clone()))))
    }

    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&LedgerReader) -> Result<T, LedgerError> + Send + 'static,
    ) -> Option<Result<T, LedgerError>> {
        let lent = Arc::clone(&self.0);
        let done = task::spawn_blocking(move || {
            lent.lock().unwrap_or_else(PoisonError::into_inner).as_ref().map(work)
        });
        done.await.ok().flatten()
    }
}

impl Drop for LentLedger {
    fn drop(&mut self) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

async fn oldest_question_ms(service: &MemberService) -> Option<u64> {
    let (reply, age_ms) = oneshot::channel();
    let events = service.role.borrow().context.as_ref()?.events.clone();
    events.send(CoreEvent::Request(CoreRequest::OldestQuestion(reply))).await.ok()?;
    drop(events);
    age_ms.await.ok()?
}

pub(crate) async fn log_warnings(mut health: watch::Receiver<Health>) {
    let mut logged = BTreeMap::new();
    while health.changed().await.is_ok() {
        let current = health.borrow_and_update().warnings();
        for (title, details) in current.iter().filter(|(title, _)| !logged.contains_key(*title)) {
            warn!("{title}: {details}");
        }
        for title in logged.keys().filter(|title| !current.contains_key(*title)) {
            warn!("resolved: {title}");
        }
        logged = current;
    }
}
