//! Builds seeds for tasks, outcomes, ballots, ledger entries and certificates. They come from a small job
//! with a unanimous verdict, a corrected dispute, a bundle, a late ballot and an equivocation.

use job::{
    JobSpec, Stage,
    answers::Version,
    claims::{
        CommonPrefix, Conversion, ConvertedDecimals, Excerpts, FileComparison, PackedDecimals, SearchStage,
    },
    comparison::{Difference, Finding},
    digits::{Constant, Digits},
    expressions::{
        Answer, AnswerNote, BlockEnd, Checksum, Coverage, RangeAnswer, Refusal, RefusalKind, ScannedBlock,
        ScannedBlocks, SignedBytes, Uncertainty, UnsettledPoints, Words,
    },
    hex_digits::Fraction,
    outcome::Outcome,
    plan::Plan,
    programs::{Bounds, IntegerRange, ProgramTask, Run, RunAbort, RunLayout, SANDBOX_RULES, TaskSetup, Trap},
    screening::{ScreeningPeriod, ScreeningTask},
    task::Task,
};
use record::{
    agreed::Agreed,
    ledger::{Decided, Dropped, Enrolment, Entry, KeyChanged, LEDGER_VERSION, Record, Submitted},
    objection::{Objection, Voided},
    standing::{QuarantineReason, Quarantined},
    units::{
        RecordedScreening, UnitDissented, UnitQuarantineReason, UnitQuarantined, UnitsScreened, UnitsVoted,
    },
    verdict::{TaskCertificate, Verdict},
};
use wire::{
    audited::Audited,
    ballot::{Ballot, CountedBallot, ReplicaId, SignedBallot},
    digest::{Digest, Domain},
    domain::{Engine, FailureDomain},
    head::{Head, SignedHead},
    history::{BrokenSeal, FaultClass, FaultLocation, FaultyTerms, LocatedFault, Salt, TermRange, Tested},
    identity::SecretKey,
    ids::{JobId, TaskId},
    key_change::KeyChange,
    merkle::MerkleTree,
    message::EngineIntroduction,
    status::JobState,
    unit::{Unit, UnitVerdict},
};

use super::{coordinator, texts, worker};

/// The Unix time of the first entry.
const BEGIN_MS: u64 = 1_790_000_000_000;

/// A job as its coordinator recorded it.
#[derive(Debug, Clone, Default)]
pub struct RecordedJob {
    /// The expression file.
    pub file: String,
    pub records: Vec<Record>,
    /// The accepted outcome of each task, if it has one.
    pub outcomes: Vec<Option<Vec<u8>>>,
}

/// An outcome with one true answer, whose checksum depends on `number`.
fn true_outcome(number: u8) -> Outcome {
    Outcome::Answers(vec![Answer::True { checksum: Checksum([number; 16]) }])
}

/// The outcome of a scan task with this first block. Its other blocks have no hits and no value.
fn scanned(first: ScannedBlock, blocks: usize) -> Outcome {
    let mut all = vec![first];
    all.resize(blocks, ScannedBlock { checksum: u64::MAX, ..ScannedBlock::default() });
    Outcome::Scan(ScannedBlocks(all))
}

/// Expressions with each kind of task, under the keys of the newest version.
const SCANS: &str = "name = \"scans\"\nkind = \"expressions\"\n[expressions]\nwork = 3\nhits = 2\ntasks = 1\ncheck = [\"let f(n) \
                     = n^2\", \"f(3)\", \"find a in 1..9, b in a..9 if a < b: is_square(f(a) + f(b))\", \"count(n in \
                     1..=99: is_prime(n)) < pi\"]\n";

/// The tasks of [`SCANS`], and a range of an earlier version.
fn expression_tasks() -> Vec<Task> {
    let range = job::ask_job_text("for n in -9..=9: n^2 >= 0");
    let plan = |text: &str, answers| Plan::with_version(&JobSpec::parse(text).ok()?, None, answers).ok();
    let plans = plan(SCANS, Version::NEWEST).into_iter().chain(plan(&range, Version::BEFORE_SCANS));
    plans.flat_map(|plan| (0..plan.tasks()).filter_map(move |index| plan.task(index))).collect()
}

/// One outcome of each kind.
#[must_use]
pub fn outcomes() -> Vec<Outcome> {
    let checksum = Checksum([5; 16]);
    let refusal = Refusal { kind: RefusalKind::Work, message: Words::TooMuchWork.of(["7".into()]) };
    let answers = vec![
        Answer::True { checksum },
        Answer::False { equal_digits: Some(3), checksum },
        Answer::Agrees { digits: 100, checksum },
        Answer::NearZero { exponent: -100, checksum }
            .with_notes(vec![AnswerNote::NothingChecked("all".to_owned()), AnswerNote::FractionRemainder]),
        Answer::Value { text: "2.5".to_owned(), exact: true },
        Answer::Refused(refusal.clone()),
    ];
    vec![
        Outcome::Digits("3.14159".to_owned()),
        Outcome::Answers(answers),
        Outcome::Range(RangeAnswer::AllTrue { checksum }),
        Outcome::Range(RangeAnswer::Counterexample { value: -7, checksum }),
        Outcome::Range(RangeAnswer::Unsettled { value: i128::MAX, digits: 10, checksum }),
        Outcome::Range(RangeAnswer::Refused { value: 0, refusal: refusal.clone() }),
        scanned(ScannedBlock::default(), 16),
        scanned(ScannedBlock { end: Some(BlockEnd::Counterexample(vec![2])), ..ScannedBlock::default() }, 1),
        scanned(ScannedBlock { hits: 2, listed: vec![vec![2], vec![3]], ..ScannedBlock::default() }, 16),
        scanned(
            ScannedBlock {
                value: Some(SignedBytes { is_negative: true, magnitude: vec![7; 20] }),
                unsettled: Some(UnsettledPoints {
                    count: 2,
                    first: vec![1, 2],
                    reason: Uncertainty::ProbablePrime,
                }),
                end: Some(BlockEnd::Refused(vec![i128::MAX], refusal)),
                coverage: Coverage::FRACTION_REMAINDER,
                ..ScannedBlock::default()
            },
            1,
        ),
        Outcome::HexSum(Fraction::from_limbs(&[1, u64::MAX])),
        Outcome::Converted(ConvertedDecimals { windows: vec![7; 32], ending: "1415".to_owned() }),
        Outcome::Compared(CommonPrefix { decimals: 3, claimed: "69".to_owned(), computed: "59".to_owned() }),
        Outcome::Runs(vec![
            Run::Ended { code: 3, output: b"97 118\n".to_vec() },
            Run::Stopped(RunAbort::Trap(Trap::Call)),
            Run::Stopped(RunAbort::Output),
        ]),
    ]
}

/// One task of each kind.
#[must_use]
pub fn tasks() -> Vec<Task> {
    let bundled = texts::JOBS.iter().filter_map(|text| {
        let plan = Plan::new(&JobSpec::parse(text).ok()?, Some(texts::LINES.into())).ok()?;
        plan.task(plan.tasks() - 1)
    });
    let decimals = [50, u64::MAX];
    let digits = decimals.map(|decimals| Task::Digits(Digits { constant: Constant::Sqrt(7), decimals }));
    let program = ProgramTask {
        setup: TaskSetup::of_rules(SANDBOX_RULES).into(),
        files: Digest([6; 32]),
        arguments: vec!["collatz".to_owned()],
        numbers: Some(IntegerRange { first: -1, last: i64::MAX, step: 1 << 60 }),
        bounds: Bounds::default(),
        is_checked: true,
        layout: RunLayout { runs: 9, batch: 2, folds: true, is_chain: false },
        index: 5,
        inputs: vec![Some(Digest([7; 32])), None],
    };
    let file = PackedDecimals { count: 20_000, pieces: vec![Digest([6; 32])] };
    let claims = [
        Conversion { file: file.clone(), decimals: 20_000, after: 16_585, stride: 65, windows: 128 }.into(),
        FileComparison { constant: Constant::E, file, decimals: 15_000 }.into(),
        Excerpts { constant: Constant::Pi, spots: vec![(100, 10), (u64::MAX, 1)] }.into(),
    ];
    let period = ScreeningPeriod { duration_ms: 1, wait_ms: u64::MAX, is_idle: true };
    let screening = ScreeningTask { worker: super::worker(1).node_id(), seed: 7, period, workload: None };
    bundled
        .chain(digits)
        .chain([program.into(), screening.into()])
        .chain(claims)
        .chain(expression_tasks())
        .collect()
}

#[must_use]
pub fn ballot(replica: ReplicaId, key: &SecretKey, outcome: &Outcome) -> Ballot {
    let operator = format!("operator-{}", key.node_id().short());
    let device = "a processor".to_owned();
    let build = "0.1.0".to_owned();
    let formula = wire::formula::Formula::Direct;
    Ballot {
        replica,
        worker: key.node_id(),
        digest: Outcome::digest_of_bytes(&outcome.to_bytes()),
        domain: FailureDomain {
            operator: operator.into(),
            engine: Engine::Cpu,
            formula,
            device: device.into(),
            build: build.into(),
        },
        audit: None,
        trace: None,
    }
}

/// Builds an audit ballot on the outcome of the ballot `of`.
#[must_use]
pub fn audit(replica: ReplicaId, key: &SecretKey, of: &Ballot, passes: bool) -> Ballot {
    let audited = Audited { outcome: of.digest, prover: of.worker, seed: [9; 32] };
    let domain = FailureDomain { formula: wire::formula::Formula::Audit, ..of.domain.clone() };
    let digest = if passes { audited.outcome } else { audited.rejection() };
    Ballot { replica, worker: key.node_id(), digest, domain, audit: Some(audited), trace: None }
}

/// An arbitrary replica id.
#[must_use]
pub fn replica() -> ReplicaId {
    ReplicaId { job: JobId([1; 16]), index: 0, task: TaskId(Digest([2; 32])), number: 3 }
}

/// A bundle of three ballots, one individually signed ballot, and a passed and a failed audit.
#[must_use]
pub fn ballots() -> Vec<SignedBallot> {
    let key = worker(1);
    let cast = |number| ballot(ReplicaId { number, ..replica() }, &key, &true_outcome(1));
    let traced = Ballot { trace: Some(Box::new(Digest([3; 32]))), ..cast(3) };
    let mut ballots = Ballot::sign_bundle(vec![cast(1), cast(2), traced], &key);
    ballots.push(cast(0).sign(&key));
    for passes in [true, false] {
        ballots.push(audit(replica(), &worker(4), &cast(0), passes).sign(&worker(4)));
    }
    ballots
}

#[must_use]
pub fn task_certificate() -> TaskCertificate {
    let replica = replica();
    let cast = |number: u8, outcome: &Outcome| {
        ballot(ReplicaId { number: number.into(), ..replica }, &worker(number), outcome).sign(&worker(number))
    };
    let accepted = true_outcome(1);
    let dissent = cast(3, &true_outcome(2));
    let rejection = audit(replica, &worker(1), &dissent.ballot, false).sign(&worker(1));
    TaskCertificate {
        job: replica.job,
        index: replica.index,
        task: replica.task,
        accepted: Outcome::digest_of_bytes(&accepted.to_bytes()),
        quorum: 2,
        winning: vec![cast(1, &accepted), cast(2, &accepted)],
        dissenting: vec![dissent],
        rejections: vec![rejection],
    }
}

/// Records a run of the job [`texts::SMALL_JOB`].
#[must_use]
pub fn recorded_job() -> RecordedJob {
    let Some((plan, submitted)) = submission(texts::SMALL_JOB_LINES.to_owned(), Version::NEWEST) else {
        return RecordedJob::default();
    };
    let job = submitted.job;
    let cast = |index: u64, number: u8, outcome: &Outcome| {
        let task = plan.task(index).map_or(TaskId(Digest([0; 32])), |task| task.id());
        ballot(ReplicaId { job, index, task, number: number.into() }, &worker(number), outcome)
    };
    let correct = true_outcome(1);
    let wrong = true_outcome(2);
    let range = scanned(ScannedBlock::default(), 10);
    let first = (1..=3).map(|number| cast(0, number, &correct).sign(&worker(number))).collect();
    let mut second = vec![cast(1, 1, &wrong).sign(&worker(1))];
    let mut third = Vec::new();
    for number in 2..=3 {
        let together = vec![cast(1, number, &correct), cast(2, number, &range)];
        let mut signed = Ballot::sign_bundle(together, &worker(number)).into_iter();
        second.extend(signed.next());
        third.extend(signed.next());
    }
    let fourth = vec![cast(3, 2, &correct).sign(&worker(2)), cast(3, 3, &wrong).sign(&worker(3))];
    let pair = [cast(3, 1, &correct).sign(&worker(1)), cast(3, 1, &wrong).sign(&worker(1))];
    let accepted = Outcome::digest_of_bytes(&correct.to_bytes());
    let late = counted(cast(2, 1, &range).sign(&worker(1)));
    let records = vec![
        Record::Submitted(submitted),
        Record::Decided(decided(Some(&correct), first, Vec::new())),
        Record::Decided(decided(Some(&correct), second, Vec::new())),
        Record::Decided(decided(Some(&range), third, Vec::new())),
        Record::Late(late),
        Record::Corrected { job, index: 1, worker: worker(1).node_id(), accepted },
        Record::Decided(decided(None, fourth, vec![pair])),
        Record::Over { job, state: JobState::Incomplete },
    ];
    let outcomes = vec![Some(correct.to_bytes()), Some(correct.to_bytes()), Some(range.to_bytes()), None];
    RecordedJob { file: texts::SMALL_JOB_LINES.to_owned(), records, outcomes }
}

/// Plans [`texts::SMALL_JOB`] with the expression file `file`, and builds its submission record.
fn submission(file: String, answers: Version) -> Option<(Plan, Submitted)> {
    let text = texts::SMALL_JOB;
    let digest = Some(Digest::of(Domain::AttachedFile, file.as_bytes()));
    let job = JobId::of_submission(text, digest, [42; 16]);
    let spec = JobSpec::parse(text).ok()?;
    let plan = Plan::with_version(&spec, Some(file.into()), answers).ok()?;
    let nonce = [42; 16];
    let submitter = worker(200).node_id();
    let policy = spec.policy;
    let text = text.to_owned();
    Some((plan, Submitted { job, nonce, submitter, policy, text, file: digest, answers, is_question: false }))
}

/// Records a job with one long expression whose range splits into thousands of tasks. The first `undecided`
/// tasks have the verdict "undecided", and the others are still open.
#[must_use]
pub fn undecided_job(undecided: u64) -> RecordedJob {
    let file = format!("for n in 1..=2^31: {}n >= 0\n", "n + ".repeat(8000));
    let Some((plan, submitted)) = submission(file.clone(), Version::BEFORE_SCANS) else {
        return RecordedJob::default();
    };
    let job = submitted.job;
    let without_ballots = |index| {
        let task = plan.task(index)?.id();
        Some(Record::Decided(Decided { job, index, task, ..decided(None, Vec::new(), Vec::new()) }))
    };
    let mut records = vec![Record::Submitted(submitted)];
    records.extend((0..undecided).filter_map(without_ballots));
    RecordedJob { file, records, outcomes: vec![None; plan.tasks().try_into().unwrap_or(0)] }
}

fn counted(ballot: SignedBallot) -> CountedBallot {
    CountedBallot { ballot: ballot.into(), compute_us: 1500 }
}

/// Builds the verdict record for ballots on one task.
fn decided(
    accepted: Option<&Outcome>,
    ballots: Vec<SignedBallot>,
    equivocations: Vec<[SignedBallot; 2]>,
) -> Decided {
    let ReplicaId { job, index, task, .. } =
        ballots.first().map_or_else(replica, |first| first.ballot.replica);
    let verdict = accepted.map_or(Verdict::Undecided, |outcome| {
        Verdict::Accepted(Outcome::digest_of_bytes(&outcome.to_bytes()))
    });
    let disputed = ballots.windows(2).any(|pair| pair[0].ballot.digest != pair[1].ballot.digest);
    let mut ballots: Vec<_> = ballots.into_iter().map(counted).collect();
    ballots.sort_by_key(|counted| counted.ballot.ballot.worker);
    let quorum = 2;
    let opened_ms = BEGIN_MS;
    let audits = Vec::new();
    let ways = None;
    Decided { job, index, task, verdict, quorum, opened_ms, disputed, ballots, equivocations, audits, ways }
}

/// Records that occur only in old ledgers.
fn retired() -> Vec<Record> {
    let ballot = ballot(replica(), &worker(3), &true_outcome(2));
    let Ballot { worker, domain, replica, .. } = ballot.clone();
    let range = TermRange { tree: 0, from: 561, to: 1_072 };
    let location = FaultLocation::Node { range, trees: 1, digests: [Digest([1; 32]), Digest([2; 32])] };
    let terms = FaultyTerms { formula: domain.formula, range, trees: 1 };
    let engine = domain.engine;
    let fault = LocatedFault {
        worker,
        domain,
        job: replica.job,
        index: replica.index,
        task: replica.task,
        accepted: Digest([3; 32]),
        winner: self::worker(1).node_id(),
        location,
        class: Some(FaultClass::Deterministic),
        rounds: 9,
        bytes: 3_000,
        alike: vec![self::worker(2).node_id()],
    };
    let reasons = [QuarantineReason::Lasting(terms), QuarantineReason::Kind { worker, terms }];
    let quarantined = reasons
        .map(|reason| Record::Quarantined(Quarantined { worker, engine, reason, job: Some(replica.job) }));
    let salt = Salt([5; 32]);
    let commitment = Digest([6; 32]);
    let ballot = ballot.sign(&self::worker(3));
    let broken = BrokenSeal { ballot, salt, commitment };
    let mut records = vec![Record::Located(Box::new(fault)), Record::SealBroken(Box::new(broken))];
    records.extend(quarantined);
    records
}

/// The records about an objection, which has the first ballot of `earlier`.
fn about_objections(earlier: &[Record]) -> Vec<Record> {
    let Some(signed) = earlier.iter().flat_map(Record::ballots).next() else { return Vec::new() };
    let Ballot { worker, replica: ReplicaId { job, index, .. }, .. } = signed.ballot;
    let difference = Difference { point: "n = 12".to_owned(), ..Difference::default() };
    let voided =
        Voided { job, index, tasks: 6, difference: difference.to_string(), confirmed_by: vec![worker] };
    let counted = CountedBallot { ballot: signed.clone().into(), compute_us: 1 };
    let objection = Objection { counted, finding: Finding::new(Some(difference)).to_bytes(), quorum: 2 };
    vec![
        Record::Objected(Box::new(objection)),
        Record::Refuted { job, worker },
        Record::Voided(Box::new(voided)),
    ]
}

/// The entries of a complete ledger that includes the job from [`recorded_job`].
#[must_use]
pub fn entries() -> Vec<Entry> {
    let engines = vec![EngineIntroduction { engine: Engine::Gpu, device: "a card".to_owned() }];
    let name = "w".to_owned();
    let operator = "alice".to_owned();
    let build = "0.1.0".to_owned();
    let enrolled = Enrolment { worker: worker(1).node_id(), name, operator, engines, build };
    let mut records = vec![
        Record::Founded { coordinator: coordinator().node_id(), version: LEDGER_VERSION },
        Record::Enrolled(enrolled),
    ];
    records.extend(recorded_job().records);
    records.push(Record::Revoked { node: worker(9).node_id() });
    records.push(Record::ClientEnrolled { client: worker(8).node_id(), operator: "bob".to_owned() });
    records.push(Record::Removed { worker: worker(1).node_id() });
    let worker = worker(1).node_id();
    let reason = QuarantineReason::ErrorRate { wrong: 3, answers: 4 };
    records.push(Record::Quarantined(Quarantined { worker, engine: Engine::Gpu, reason, job: None }));
    let known = records.iter().find_map(|record| match record {
        Record::Decided(decided) => decided.ballots.first().cloned(),
        _ => None,
    });
    records.extend(known.map(|counted| {
        let accepted = counted.ballot.ballot.digest;
        Record::Tested(Tested { counted, accepted })
    }));
    records.push(Record::Readmitted { worker, engine: Engine::Gpu });
    let stage = Stage::Search(SearchStage::Conversion { decimals: 5_000, search_from: Some(2_500) });
    records.push(Record::Extended { job: JobId([1; 16]), stage, tasks: 6 });
    records.push(Record::Dropped(Dropped { job: JobId([1; 16]), index: 2, end: 6 }));
    records.extend(about_objections(&records));
    records.extend(retired());
    records.extend(about_units(worker));
    records.extend(
        key_changes()
            .into_iter()
            .map(|change| Record::KeyChanged(Box::new(KeyChanged { change, peers: [worker].into() }))),
    );
    for value in [Some("12".to_owned()), None] {
        records.push(Record::Agreed(Agreed { key: "team/budget".to_owned(), value, version: 1, by: worker }));
    }
    records.extend(super::participants::records());
    entries_of(records)
}

/// Returns a change without a group and one with a group, which lead to the coordinator's key.
#[must_use]
pub fn key_changes() -> Vec<KeyChange> {
    let voters = (1..=3).map(|number| worker(number).node_id().number()).collect();
    let mut second = KeyChange::new(&worker(21), &coordinator(), voters);
    second.approvals = [1, 2].map(|number| second.succession.approve(&worker(number))).into();
    vec![KeyChange::new(&worker(20), &worker(21), [].into()), second]
}

/// Timestamps the records one millisecond apart.
#[must_use]
pub fn entries_of(records: Vec<Record>) -> Vec<Entry> {
    (BEGIN_MS..).zip(records).map(|(at_ms, record)| Entry { at_ms, record }).collect()
}

/// Signs a ledger head for `tree`.
#[must_use]
pub fn head(tree: &MerkleTree) -> SignedHead {
    Head { coordinator: coordinator().node_id(), tree: tree.root(), at_ms: BEGIN_MS + 1000 }
        .sign(&coordinator())
}

fn about_units(worker: wire::identity::NodeId) -> [Record; 5] {
    let job = JobId([1; 16]);
    let unit = Unit::Core(1);
    let failed =
        RecordedScreening { unit: Unit::Gpu(0), verdict: UnitVerdict::Fail, rounds: 9, wrong_rounds: 1 };
    let reason = UnitQuarantineReason::Dissents;
    [
        Record::UnitsScreened(UnitsScreened { job, worker, units: vec![failed] }),
        Record::UnitsVoted(UnitsVoted { worker, right_ballots: vec![(unit, 7)] }),
        Record::UnitDissented(UnitDissented { job, index: 0, worker, unit, right_ballots: 2 }),
        Record::UnitQuarantined(UnitQuarantined { worker, unit, reason, job: Some(job) }),
        Record::UnitReadmitted { worker, unit },
    ]
}
