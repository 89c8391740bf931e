//! Implements `coordinator submit`: runs a job to completion, writes its results and prints how well they are
//! verified.

use std::{
    pin::pin,
    process::ExitCode,
    time::{Duration, Instant},
};

use checker::{
    job_check::{JobWarning, ensure_computable, warnings_without_trial},
    memory::{self, ClusterKind},
};
use cli::{interrupted, interrupted_again};
use job::task::AuditMethod;
use wire::ids::JobId;

use super::{
    abandon::abandon,
    session::{self, Destination},
};
use crate::{
    arguments::{RunArgs, Submit},
    client::{
        Client, Target,
        follow::{Delivery, Follower, OwnJob, default_dir},
        held_value::HeldValue,
        job_file::{self, CheckedJob},
        job_name::short,
        report::BallotFiles,
        results_folder, summary,
    },
    embedded::{self, CoreSharing, EmbeddedCluster, EmbeddedConfig, GpuUse},
    exit::{CommandError, DONE, INTERRUPTED},
};

/// The embedded cluster has at least this many workers, unless `--workers` says otherwise.
const EMBEDDED_WORKERS_MIN: u32 = 3;

/// How long the command waits after Ctrl-C for a second Ctrl-C, which abandons the job.
const SECOND_INTERRUPT_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn run(arguments: Submit) -> Result<ExitCode, CommandError> {
    let mut job = job_file::read(&arguments.job)?;
    if let Some(priority) = arguments.priority {
        priority.set_in(&mut job.text);
    }
    if let Some(flaw) = job.spec.flaw() {
        eprintln!("warning: {flaw}");
    }
    // A machine that only submits needs no sandbox, and the workers explain a module that is invalid.
    for warning in warnings_without_trial(&job).iter().filter(|it| it.kind != JobWarning::NOT_INSPECTED) {
        eprintln!("{warning}");
    }
    run_job(job, &arguments.run, Awaiting { is_detached: arguments.detach, json: arguments.json }).await
}

/// Whether the command waits for the job, and how it prints.
#[derive(Debug, Clone, Copy)]
pub(super) struct Awaiting {
    pub(super) is_detached: bool,
    pub(super) json: bool,
}

/// How a command's wait for its job has ended.
pub(super) struct JobEnd {
    pub(super) code: ExitCode,
    /// Present if a job with [`Delivery::Value`] is finished.
    pub(super) held: Option<HeldValue>,
}

impl JobEnd {
    fn unfinished(code: u8) -> Self {
        Self { code: ExitCode::from(code), held: None }
    }
}

/// Runs a job on the cluster that `arguments` select, and writes its results to a folder.
pub(super) async fn run_job(
    job: CheckedJob,
    arguments: &RunArgs,
    awaiting: Awaiting,
) -> Result<ExitCode, CommandError> {
    Ok(Box::pin(deliver(job, None, arguments, awaiting, Delivery::Folder)).await?.code)
}

/// Like [`run_job`], with any delivery. An embedded cluster runs `audited` in place of the job, if this machine can
/// hold its numbers.
pub(super) async fn deliver(
    job: CheckedJob,
    audited: Option<CheckedJob>,
    arguments: &RunArgs,
    awaiting: Awaiting,
    delivery: Delivery,
) -> Result<JobEnd, CommandError> {
    ensure_computable(&job.spec)?;
    let job = CheckedJob { plan: job.plan.with_card_trial(checker::card_limit), ..job };
    if !awaiting.is_detached && (delivery == Delivery::Folder || arguments.out.is_some()) {
        let dir = arguments.out.clone().unwrap_or_else(|| default_dir(&job.spec.name));
        results_folder::check(&dir)?;
    }
    let has_embedded_flags = arguments.embedded_liar || arguments.no_gpu || arguments.workers.is_some();
    if !arguments.gpu.is_empty() && !arguments.embedded && arguments.reach.coordinator.is_some() {
        let reason =
            "--gpu is for the embedded cluster; leave it out, or ask for that cluster with --embedded";
        return Err(CommandError::Input(reason.to_owned()));
    }
    if has_embedded_flags && !arguments.embedded && arguments.reach.coordinator.is_some() {
        let reason = "--embedded-liar, --no-gpu and --workers are for the embedded cluster; leave them out, or ask for \
                      it with --embedded";
        return Err(CommandError::Input(reason.to_owned()));
    }
    let is_embedded = arguments.embedded || has_embedded_flags || !arguments.gpu.is_empty();
    match Destination::find(&arguments.reach, is_embedded, awaiting.json).await? {
        Destination::Cluster(found) => {
            let (target, client) = *found;
            let client = match client {
                Some(client) => client,
                None => Client::connect(&target).await?,
            };
            Box::pin(run_on(&target, client, job, arguments, awaiting, delivery, OnInterrupt::Detach)).await
        }
        Destination::Embedded(_) if job.plan.is_screening() => {
            let reason = "a screening needs the cluster whose workers it lists; name its coordinator with \
                          --coordinator, or test this machine alone with `worker screen`";
            Err(CommandError::Input(reason.to_owned()))
        }
        Destination::Embedded(_) if awaiting.is_detached => {
            let reason = "--detach needs a coordinator that keeps running; name one with --coordinator, or leave \
                          out --detach";
            Err(CommandError::Input(reason.to_owned()))
        }
        Destination::Embedded(reason) => {
            let lack = audited.as_ref().and_then(memory::lack_for_audit);
            if let Some(lack) = lack.filter(|_| !awaiting.json) {
                eprintln!("note: an audit would need {lack}, so two formulas vote");
            }
            let job = audited.filter(|_| lack.is_none()).unwrap_or(job);
            run_embedded(job, arguments, awaiting, delivery, reason.as_deref()).await
        }
    }
}

async fn run_embedded(
    job: CheckedJob,
    arguments: &RunArgs,
    awaiting: Awaiting,
    delivery: Delivery,
    reason: Option<&str>,
) -> Result<JobEnd, CommandError> {
    let needed = job.spec.policy.replicas;
    let workers = arguments.workers.map_or(needed.max(EMBEDDED_WORKERS_MIN), Into::into);
    let is_long_arithmetic = job.plan.task(0).is_some_and(|task| task.execution().is_long_arithmetic);
    let cores = if is_long_arithmetic { CoreSharing::InTurns } else { CoreSharing::Divided };
    let gpus = if arguments.no_gpu {
        GpuUse::Closed(wire::idle_card::IdleCardCause::SwitchedOff)
    } else {
        GpuUse::for_job(&job.plan, &job.spec.policy, arguments.preference.prefer_gpu)
    };
    let programs = job.plan.runs_programs();
    if programs {
        system::UnixFeature::Programs.require()?;
    }
    // Several provers would each keep a witness in memory, beyond what they have reserved.
    let has_one_witness = job.spec.policy.audit_rule().is_some_and(|rule| rule.is_single_prover)
        && job.plan.tasks() == 1
        && job.plan.task(0).is_some_and(|task| task.audits() == AuditMethod::Residues);
    let config = EmbeddedConfig {
        liar: arguments.embedded_liar,
        gpus,
        gpu_choices: arguments.gpu.clone(),
        gpu_driving: arguments.preference.driving,
        programs,
        cores,
        hands_over: has_one_witness,
        ..EmbeddedConfig::of(workers)
    };
    if !awaiting.json {
        let liar = if arguments.embedded_liar { " and one that is always wrong" } else { "" };
        let workers = session::number_of_workers(workers as usize);
        session::announce_embedded(reason, &format!("{workers}{liar}"));
    }
    let cluster = tokio::select! {
        cluster = EmbeddedCluster::start(config) => cluster?,
        () = interrupted() => return Err(CommandError::Interrupted),
    };
    if !awaiting.json && !cluster.gpus().is_empty() {
        eprintln!("the cluster computes on a GPU too: {}", cluster.gpus().join("; "));
    }
    let target = cluster.target();
    let result = match Client::connect(&target).await {
        Ok(client) => {
            Box::pin(run_on(&target, client, job, arguments, awaiting, delivery, OnInterrupt::Abandon)).await
        }
        Err(error) => Err(error),
    };
    cluster.stop().await;
    result
}

/// What happens to the job when the user presses Ctrl-C.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OnInterrupt {
    /// The job continues on the remote cluster.
    Detach,
    /// The job ends with this process, which hosts the embedded cluster.
    Abandon,
}

async fn run_on(
    target: &Target,
    client: Client,
    job: CheckedJob,
    arguments: &RunArgs,
    awaiting: Awaiting,
    delivery: Delivery,
    on_interrupt: OnInterrupt,
) -> Result<JobEnd, CommandError> {
    let cluster = match on_interrupt {
        OnInterrupt::Detach => ClusterKind::Standing,
        OnInterrupt::Abandon => embedded::cluster_kind(),
    };
    if let Some(warning) = Box::pin(memory::check(&job, &client, cluster)).await? {
        eprintln!("{warning}");
    }
    let may_wait = on_interrupt == OnInterrupt::Detach && !awaiting.is_detached && !job.plan.is_screening();
    if may_wait && !awaiting.json {
        session::note_lack_of_workers(&client, job.spec.policy.quorum).await;
    }
    // Catch Ctrl-C from here on, because there may be a job to detach from or to abandon.
    let interrupted = interrupted();
    let started = Instant::now();
    let mut interrupted = pin!(interrupted);
    let (client, id) = tokio::select! {
        biased;
        submitted = Box::pin(client.submit_with_retry(&job)) => submitted?,
        // Sending pieces can take minutes. Another submission takes only a round trip.
        () = &mut interrupted, if !job.plan.pieces().is_empty() => return Err(CommandError::Interrupted),
    };
    let name = job.spec.name.clone();
    if awaiting.is_detached {
        client.close().await;
        summary::print_detached(&name, id, awaiting.json);
        return Ok(JobEnd::unfinished(DONE));
    }
    let described = format!("job {name} ({id}): {}", job.plan.description());
    let ballot_files = if arguments.brief { BallotFiles::CertificateOnly } else { BallotFiles::All };
    let mut follower =
        Follower::new(id, Some(OwnJob { job, submitted_at: started }), arguments.out.clone(), awaiting.json)
            .with_ballots_in(ballot_files)
            .with_delivery(delivery);
    follower.print_note(&described);
    tokio::select! {
        ended = Box::pin(follower.follow(client)) => return Ok(JobEnd { code: ended?, held: follower.take_held() }),
        () = interrupted => {}
    }
    let written = follower.detach();
    if on_interrupt == OnInterrupt::Abandon {
        abandon(Client::connect(target).await?, id).await?;
    }
    match (written, follower.growth()) {
        (None, Some(wording)) if on_interrupt == OnInterrupt::Abandon => {
            // The embedded cluster is about to take with it what the job had found before it added stages.
            let dir = arguments.out.clone().unwrap_or_else(|| default_dir(&name));
            Box::pin(Client::connect(target).await?.results_into(id, &dir)).await?;
            eprintln!("interrupted; {}; {} holds what was decided", wording.interruption, dir.display());
            Ok(JobEnd::unfinished(INTERRUPTED))
        }
        (Some(dir), _) => {
            eprintln!("interrupted; {} holds what was decided, without the last votes", dir.display());
            Ok(JobEnd::unfinished(INTERRUPTED))
        }
        (None, _) if on_interrupt == OnInterrupt::Detach => detach(target, id, &name).await,
        (None, _) if follower.has_bound() => {
            // The embedded cluster is about to take with it what the search has settled.
            let _status_of_job = Box::pin(follower.follow(Client::connect(target).await?)).await?;
            Ok(JobEnd::unfinished(INTERRUPTED))
        }
        (None, _) => Err(CommandError::Interrupted),
    }
}

/// Prints how to return to the running job, and abandons the job on a second Ctrl-C.
async fn detach(target: &Target, id: JobId, name: &str) -> Result<JobEnd, CommandError> {
    let short = short(id);
    eprintln!("job {name} goes on without you\n  to follow it:  coordinator watch {short}");
    let again = interrupted_again().await;
    eprintln!(
        "  to stop it:    coordinator abandon {short}, or Ctrl-C again within {} s",
        SECOND_INTERRUPT_TIMEOUT.as_secs()
    );
    if tokio::time::timeout(SECOND_INTERRUPT_TIMEOUT, again).await.is_ok() {
        eprintln!("{}", abandon(Client::connect(target).await?, id).await?);
    }
    Ok(JobEnd::unfinished(INTERRUPTED))
}
