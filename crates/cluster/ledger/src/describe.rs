//! Formats ledger entries as human-readable one-line descriptions.

use std::{
    collections::BTreeSet,
    time::{Duration, UNIX_EPOCH},
};

use job::comparison::Finding;
use record::{
    agreed::Agreed,
    key_change::KeyChangeSummary,
    ledger::{Decided, Dropped, Enrolment, KeyChanged, NoteTopic, Record},
    objection::{Objection, Voided},
    participation::{Departure, Joined, Left, Participation},
    report::AnswerExcerpts,
    standing::Quarantined,
    units::{UnitDissented, UnitQuarantined, UnitsScreened, UnitsVoted},
    verdict::Verdict,
};
use wire::{
    ballot::{Ballot, CountedBallot},
    identity::NodeId,
    participant::Application,
    shards::Shard,
    unit::UnitVerdict,
};

/// The end of the year 9999. RFC 3339 cannot represent later times.
const TIME_MS_MAX: u64 = 253_402_300_799_999;

/// Formats a Unix time in milliseconds as RFC 3339, to the second.
pub fn time(at_ms: u64) -> String {
    let at = UNIX_EPOCH + Duration::from_millis(at_ms.min(TIME_MS_MAX));
    humantime::format_rfc3339_seconds(at).to_string()
}

/// Describes a record in one line without control characters.
pub fn describe(record: &Record) -> String {
    let line = match record {
        Record::Founded { coordinator, version } => {
            format!("founded     by coordinator {coordinator}, version {version}")
        }
        Record::Enrolled(Enrolment { worker, name, operator, engines, build }) => {
            let devices: BTreeSet<String> =
                engines.iter().map(|engine| format!("{} ({})", engine.engine, engine.device)).collect();
            let devices: Vec<String> = devices.into_iter().collect();
            let worker = worker.short();
            let devices = devices.join(", ");
            format!("enrolled    worker {worker} `{name}` of {operator}, build {build}: {devices}")
        }
        Record::Submitted(submitted) => {
            let file = submitted.file.map(|file| format!(", expression file {}", file.short()));
            let job = submitted.job;
            let bytes = submitted.text.len();
            let file = file.unwrap_or_default();
            let by = submitted.submitter.short();
            format!("submitted   job {job} by {by}, {bytes} bytes{file}")
        }
        Record::Decided(decided) => describe_decided(decided),
        Record::Late(CountedBallot { ballot, .. }) => {
            let ballot = &ballot.ballot;
            let job = ballot.replica.job;
            let index = ballot.replica.index;
            let worker = ballot.worker.short();
            let digest = ballot.digest.short();
            format!("late        job {job} task {index}: worker {worker} for {digest}")
        }
        Record::Corrected { job, index, worker, accepted } => {
            let worker = worker.short();
            let accepted = accepted.short();
            format!("corrected   job {job} task {index}: worker {worker} now holds {accepted}")
        }
        Record::Extended { job, tasks, .. } => format!("extended    job {job} to {tasks} tasks"),
        Record::Dropped(Dropped { job, index, end }) => {
            format!("dropped     job {job}: task {index} has decided the search that ends before task {end}")
        }
        Record::Over { job, state } => format!("over        job {job}: {state}"),
        Record::Objected(objection) => describe_objection(objection),
        Record::Refuted { job, worker } => {
            format!("refuted     job {job}: the objection of worker {}", worker.short())
        }
        Record::Voided(voided) => describe_voided(voided),
        Record::Revoked { node } => format!("revoked     key {node}"),
        Record::ClientEnrolled { client, operator } => {
            format!("enrolled    client {} of {operator}", client.short())
        }
        Record::Removed { worker } => format!("removed     worker {} from the list", worker.short()),
        Record::Quarantined(Quarantined { worker, engine, reason, .. }) => {
            format!("quarantined {engine} of worker {}: {reason}", worker.short())
        }
        Record::Noted { job, index, worker, topic, text } => {
            let note = match (topic, AnswerExcerpts::from_note(text)) {
                (NoteTopic::Difference, Some((place, AnswerExcerpts { accepted, outvoted }))) => {
                    format!("differs at {place}: {outvoted} instead of {accepted}")
                }
                (NoteTopic::Difference, None) => format!("differs at {text}"),
                (NoteTopic::Failure, _) => format!("reports: {text}"),
                (NoteTopic::Stderr(_), _) => format!("saw on standard error: {text}"),
            };
            format!("noted       job {job} task {index}: worker {} {note}", worker.short())
        }
        Record::Tested(tested) => tested.to_string(),
        Record::Readmitted { worker, engine } => {
            format!("readmitted  {engine} of worker {}", worker.short())
        }
        Record::Located(fault) => fault.to_string(),
        Record::SealBroken(broken) => broken.to_string(),
        Record::Agreed(Agreed { key, value: None, version, by }) => {
            format!("deleted     {key} at version {version} by {}", by.short())
        }
        Record::Agreed(Agreed { key, value: Some(value), version, by }) => {
            let by = by.short();
            let bytes = value.len();
            format!("agreed      {key} has version {version} by {by}, {bytes} bytes")
        }
        Record::Forgotten { job, by } => {
            let why = by.map_or("to make room".to_owned(), |by| format!("as {} asked", by.short()));
            format!("forgotten   job {job}: its value is removed {why}")
        }
        Record::UnitsScreened(screened) => describe_screened(screened),
        Record::UnitsVoted(voted) => describe_voted(voted),
        Record::UnitDissented(UnitDissented { job, index, worker, unit, .. }) => {
            format!("dissented   job {job} task {index}: {unit} of worker {}", worker.short())
        }
        Record::UnitQuarantined(UnitQuarantined { worker, unit, reason, .. }) => {
            format!("quarantined {unit} of worker {}: {reason}", worker.short())
        }
        Record::UnitReadmitted { worker, unit } => format!("readmitted  {unit} of worker {}", worker.short()),
        Record::KeyChanged(changed) => describe_key_change(changed),
        Record::Participation(participation) => describe_participation(participation),
    };
    line.chars().map(|character| if character.is_control() { ' ' } else { character }).collect()
}

fn describe_objection(objection: &Objection) -> String {
    let Ballot { replica, worker, .. } = &objection.counted.ballot.ballot;
    let finding = Finding::from_bytes(&objection.finding);
    let difference = finding.as_ref().and_then(Finding::difference);
    let difference = difference.map_or_default(|difference| format!(": {difference}"));
    format!("objected    job {} task {}: worker {}{difference}", replica.job, replica.index, worker.short())
}

fn describe_voided(Voided { job, index, difference, confirmed_by, .. }: &Voided) -> String {
    let workers: Vec<String> = confirmed_by.iter().map(NodeId::short).collect();
    let ending = if workers.is_empty() {
        "unsettled".to_owned()
    } else {
        format!("confirmed by {}", workers.join(", "))
    };
    format!("voided      job {job} task {index}: {difference}; {ending}")
}

fn describe_key_change(KeyChanged { change, peers }: &KeyChanged) -> String {
    let kept =
        if peers.is_empty() { String::new() } else { format!("; peers that stay admitted: {}", peers.len()) };
    format!("rotated     the cluster's key {}{kept}", KeyChangeSummary::from(change))
}

fn describe_participation(participation: &Participation) -> String {
    match participation {
        Participation::Sharded { prefix, by } => format!("sharded     {prefix} by {}", by.short()),
        Participation::Freed { prefix, by } => format!("freed       {prefix} by {}", by.short()),
        Participation::Joined(Joined { participant, application, shards, .. }) => {
            let Application { name, subject, .. } = application;
            let participant = participant.short();
            format!("joined      participant {participant} `{name}` for {subject}{}", describe_shards(shards))
        }
        Participation::Left(Left { participant, cause, shards }) => {
            let cause = match cause {
                Departure::Requested => "as it asked",
                Departure::Silent => "without heartbeats",
                Departure::Forced => "by force, perhaps while it was at work",
            };
            format!("left        participant {} {cause}{}", participant.short(), describe_shards(shards))
        }
        Participation::Floor(floor) => format!("floor       lock numbers and epochs go on from {floor}"),
        Participation::Dismissed { participant, by } => {
            format!("dismissed   participant {} by {}", participant.short(), by.short())
        }
        Participation::Signed(signed) => {
            let participant = signed.participant().short();
            let writes = signed.seals().len();
            format!("signed      batch {} of participant {participant}, writes: {writes}", signed.sequence())
        }
    }
}

fn describe_shards(shards: &[Shard]) -> String {
    let describe = |Shard { range, owner, epoch, .. }: &Shard| {
        format!("; {} owns {:08x}-{:08x} in epoch {epoch}", owner.short(), range.first, range.last)
    };
    shards.iter().map(describe).collect()
}

fn describe_screened(screened: &UnitsScreened) -> String {
    let UnitsScreened { job, worker, units } = screened;
    let with = |verdict| units.iter().filter(move |result| result.verdict == verdict);
    let pass = with(UnitVerdict::Pass).count();
    let unknown = with(UnitVerdict::Unknown).count();
    let failed: Vec<String> = with(UnitVerdict::Fail).map(|result| result.unit.to_string()).collect();
    let fail = failed.len();
    let held =
        if failed.is_empty() { String::new() } else { format!("; in quarantine: {}", failed.join(", ")) };
    format!(
        "screened    job {job}: worker {}, {pass} pass, {fail} fail, {unknown} unknown{held}",
        worker.short()
    )
}

fn describe_voted(voted: &UnitsVoted) -> String {
    let ballots = voted.right_ballots.iter().fold(0, |sum: u64, (_, ballots)| sum.saturating_add(*ballots));
    let units = voted.right_ballots.len();
    format!("voted       worker {}: {ballots} right ballots on {units} of its units", voted.worker.short())
}

fn describe_decided(decided: &Decided) -> String {
    let Decided { job, index, quorum, ballots, .. } = decided;
    let of = ballots.len();
    let verdict = match &decided.verdict {
        Verdict::Accepted(digest) => {
            let agree = ballots.iter().filter(|counted| counted.ballot.ballot.digest == *digest).count();
            format!("accepted {}, {agree} of {of} ballots agree, quorum {quorum}", digest.short())
        }
        Verdict::Undecided => format!("undecided after {of} ballots, quorum {quorum}"),
        Verdict::Failed(reason) => format!("failed: {reason}"),
    };
    let disputed = if decided.disputed { ", disputed" } else { "" };
    let equivocations = match decided.equivocations.len() {
        0 => String::new(),
        count => format!(", {count} equivocations"),
    };
    format!("decided     job {job} task {index}: {verdict}{disputed}{equivocations}")
}
