//! Builds a new leader from a copy of the committed state: plans the open jobs and finds their outcomes on
//! disk.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use driver::Driver;
use ledger::{Applied, Committer, JobRows, LedgerError, LedgerReader, ShortOutcome};
use record::state::JobVotes;
use timeline::Timeline;
use tokio::sync::mpsc;
use tracing::info;
use vote::{Machine, Takeover, TakeoverError, Tasks};
use wire::{ids::JobId, ticket::TicketKey};

use super::{
    Core, CoreEvent,
    clock::TermClock,
    connections::NodeConnections,
    durable::LedgerLog,
    inbox::CoreInbox,
    job_definition::{JobDefinition, PlannedTasks},
    jobs::{JobRecord, JobRecords},
    participation::LiveParticipants,
    retention::Retention,
    room::HeldWork,
    scheduling::submitter,
    stores::SharedStores,
};
use crate::server::{ServerContext, ServerOptions, outcomes::AcceptedOutcomes};

/// Why a coordinator cannot resume from its ledger.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    #[error(transparent)]
    Ledger(#[from] LedgerError),
    #[error("the ledger cannot be continued: {0}; run `coordinator ledger verify`")]
    Takeover(#[from] TakeoverError),
    #[error("cannot start the thread that writes the ledger: {0}")]
    Thread(std::io::Error),
}

impl Core {
    /// Creates the core for a new term. `seed` is the secret seed of the RNG that assigns replicas to
    /// workers.
    pub(in crate::server) fn take_over(
        options: ServerOptions,
        seed: [u8; 32],
        log: Box<dyn Committer>,
        shared: &ServerContext,
        events: mpsc::Receiver<CoreEvent>,
    ) -> Result<Self, RestoreError> {
        let applied = shared.ledger.applied()?;
        let rows = shared.ledger.job_rows()?;
        let last_entry_ms = shared.ledger.head()?.head.at_ms;
        shared.admission.set_members((**applied.state.members()).clone());
        let clock = TermClock::start(last_entry_ms);
        let participants =
            LiveParticipants::new(applied.state.participants(), Arc::clone(&shared.arrivals), clock.now_ms());
        let mut core = Self {
            driver: Driver::new(Machine::new(options.vote, seed)),
            log: LedgerLog::new(log, shared.room.clone()),
            timeline: Timeline::new(clock.now_ms()),
            clock,
            inbox: CoreInbox::new(events, &shared.events),
            admission: Arc::clone(&shared.admission),
            followers: Arc::clone(&shared.followers),
            ticket_key: TicketKey::of(shared.admission.key()),
            connections: NodeConnections::default(),
            jobs: JobRecords::default(),
            stores: SharedStores::of(shared),
            retention: Retention::new(Arc::clone(&shared.values_changed)),
            room: HeldWork::new(shared.room.clone()),
            participants,
            agreed_changes: shared.agreed.clone(),
        };
        let takeover = core.read_jobs(applied, &shared.ledger, &rows)?;
        core.read_date();
        core.driver.take_over(takeover, core.clock.now_ms());
        for definition in core.jobs.definitions() {
            core.stores.hold_pieces(&definition.plan);
        }
        if core.driver.machine().open_jobs() > 0 {
            info!(jobs = core.driver.machine().open_jobs(), "resuming the unfinished jobs");
        }
        core.run_steps();
        core.on_agreed_committed();
        core.restore_settings();
        core.abandon_orphaned_questions();
        core.read_searches();
        core.notify_watchers();
        core.flush_entries();
        Ok(core)
    }

    fn read_jobs(
        &mut self,
        applied: Applied,
        ledger: &LedgerReader,
        rows: &JobRows,
    ) -> Result<Takeover, RestoreError> {
        let mut plans = BTreeMap::<JobId, Box<dyn Tasks>>::new();
        let mut missing = BTreeSet::new();
        for (id, job) in applied.state.jobs() {
            if job.end.is_some() && job.task_count().is_none() {
                self.retention.note_abandoned(id, ledger.task_count(id, job));
            }
            let Some(votes) = &job.votes else { continue };
            let definition = if job.end.is_none() { JobDefinition::load(id, ledger)? } else { None };
            let mut record = JobRecord::new(definition, job.is_question);
            if let Some(definition) = &record.definition {
                let mut tasks = PlannedTasks::new(definition, submitter(&applied.state, job.submitter, 0));
                tasks.restore_accepted(id, ledger)?;
                if let Some(searches) = &mut record.searches {
                    searches.unexamined.extend(tasks.accepted_tasks());
                }
                plans.insert(id, Box::new(tasks));
                if definition.plan.prerequisites(definition.plan.tasks().saturating_sub(1)) > 0 {
                    // Later tasks fetch the outcomes of earlier ones by digest.
                    for outcome in ledger.short_outcomes(id)? {
                        let outcome = outcome?;
                        record.stored.insert(outcome.digest);
                        self.stores.outcomes.restore(outcome);
                    }
                }
                for (digest, positions) in applied.external_outcomes(id) {
                    if self.stores.outcomes.adopt(*digest) {
                        record.stored.insert(*digest);
                    } else {
                        missing.extend(positions);
                    }
                }
            }
            restore_for_dissenters(id, votes, &mut record, rows, &self.stores.outcomes)?;
            self.jobs.insert(id, record);
        }
        let plan = |id| plans.remove(&id).ok_or(TakeoverError::Unplannable(id).into());
        Takeover::read(applied.state, &missing, plan, |position| match rows.entry(position) {
            // Only finished jobs are archived or expire, and their dissenters can wait for the next leader.
            Err(LedgerError::ArchiveMissing { .. } | LedgerError::Expired(_)) => Ok(None),
            entry => Ok(Some(entry?)),
        })
    }
}

/// Indexes in memory the outcome rows that uncorrected dissenters still need, because a dissenter fetches the
/// accepted outcome by digest alone.
fn restore_for_dissenters(
    job: JobId,
    votes: &JobVotes,
    record: &mut JobRecord,
    rows: &JobRows,
    outcomes: &AcceptedOutcomes,
) -> Result<(), LedgerError> {
    for digest in votes.recent.values().filter_map(|task| task.uncorrected().next().and(task.accepted)) {
        if let Some(bytes) = rows.short_outcome(job, digest)?
            && record.stored.insert(digest)
        {
            outcomes.restore(ShortOutcome { job, digest, bytes });
        }
    }
    Ok(())
}
