//! Checks that both verifiers derive the stages of requested scans, and refuse a job that forges one.
//!
//! No verifier computes, so the workers here invent their results. Every term of a running sum is 1, and a `with`
//! counts the positions. So each task can check the values with which it starts.

use std::sync::Arc;

use expression::{Goal, OPEN_SIDE_SPAN, ScanSource};
use job::{
    Stage,
    answers::Version,
    expressions::{
        Answer, Batch, BlockEnd, CarriedValue, Checksum, KnownScan, LineAction, LineStage, LineStep, Refusal,
        RefusalKind, ScanPass, ScanRequest, ScanSummary, ScanTask, ScanValue, ScannedBlock, ScannedBlocks,
        SignedBytes, Uncertainty, UnsettledPoints, ValueTotal, is_long_scan,
    },
    outcome::Outcome,
    plan::{Plan, ResultAssembler},
    task::Task,
};
use record::{
    certificate::{CertificateFault, CertificateReader},
    ledger::{Decided, Dropped, Record},
};
use wire::{
    codec,
    limits::{LINE_STAGES_MAX, STAGE_BYTES_MAX, STEP_BYTES_MAX},
    status::JobState,
};

use crate::{
    check,
    scenario::{JobScenario, worker},
    verifier::verify_in_python,
};

const POLYA: &str = "first(n in 1..: sum(k in 1..=n: (-1)^big_omega(k)) > 0)";
const MERTENS: &str = "for n in 3000..=10^4: sum(k in 1..=n: moebius(k))^2 < n";
const RECURRENCE: &str = "find n in 1..=10^4 with s = 0 then s + n: s % 7 == 0";
const OPEN_FIND: &str = "find n in 1..: is_prime(n)";
const OPEN_ALL: &str = "all(n in 1..: n < 5000)";
const TWO_SUMS: &str = "sum(n in 1..=10^4: 1/n) + sum(n in 1..=10^4: n)";

/// A `for` with this text is refused where another is false, and is false at its last point.
const DIVISION: &str = "//";

/// Every invented range begins at 1, and a closed one ends here unless it is far longer.
const LAST_VALUE: i128 = 10_000;
/// The invented hits and counterexamples are the multiples of this.
const HIT: i128 = 5000;
/// A task with carried values then has 1024 positions.
const POSITION_UNITS: u64 = 1 << 20;

fn signed(value: i128) -> SignedBytes {
    let bytes = value.unsigned_abs().to_le_bytes();
    let length = bytes.iter().rposition(|byte| *byte != 0).map_or(0, |high| high + 1);
    SignedBytes { is_negative: value < 0, magnitude: bytes[..length].to_vec() }
}

/// What the invented workers do.
#[derive(Clone, Copy, Default)]
pub(crate) struct Workers {
    /// The number of bytes by which each carried value and each integer term is longer than it needs to be.
    pub(crate) padding: usize,
    /// They cannot compute the points of the task that has this position.
    pub(crate) failing_position: Option<u128>,
    /// Replaces [`POSITION_UNITS`].
    pub(crate) position_units: Option<u64>,
}

impl Workers {
    fn outcome(self, task: &Task) -> Option<Outcome> {
        match task {
            Task::Expressions(batch) => Some(Outcome::Answers(
                batch.expressions.iter().map(|text| answer(text, batch, self)).collect(),
            )),
            Task::Scan(task) => {
                let fails = self.failing_position.is_some_and(|at| (task.first..=task.last).contains(&at));
                (!fails || task.sums_terms()).then(|| Outcome::Scan(self.scanned(task)))
            }
            other => panic!("{other:?} has no expressions"),
        }
    }

    fn padded(self, value: i128) -> SignedBytes {
        let mut value = signed(value);
        value.magnitude.splice(..0, vec![0; self.padding]);
        value
    }

    fn carried(self, positions: u128) -> Vec<CarriedValue> {
        let value = self.padded(i128::try_from(positions).expect("few"));
        vec![CarriedValue::Value(ScanValue::of_integer(value))]
    }

    fn scanned(self, task: &ScanTask) -> ScannedBlocks {
        let scan = task.checked_scan().expect("a task of a plan");
        if task.looks_on {
            let end = Some(BlockEnd::Counterexample(scan.point_at(task.last)));
            return ScannedBlocks(vec![ScannedBlock { end, ..ScannedBlock::default() }]);
        }
        let is_carrying = scan.carried_count() > 0;
        if let Some(ScanPass::Points(start)) = task.requested.as_ref().map(|part| &part.pass) {
            let expected = if is_carrying && task.first > 0 { self.carried(task.first) } else { Vec::new() };
            assert!(*start == expected, "the start at position {}", task.first);
        }
        let mut blocks: Vec<ScannedBlock> = Vec::new();
        for (first, last) in task.blocks().map(std::ops::RangeInclusive::into_inner) {
            let mut block = ScannedBlock { checksum: u64::MAX - 5, ..ScannedBlock::default() };
            let [low, high] = [first, last].map(|position| scan.point_at(position)[0]);
            let hit = Some(high / HIT * HIT).filter(|hit| *hit >= low && !task.sums_terms());
            match (scan.goal, hit) {
                (Goal::Holds, Some(hit)) => {
                    let end = if task.statement.text().contains(DIVISION) {
                        BlockEnd::Refused(
                            vec![hit],
                            Refusal { kind: RefusalKind::Undefined, message: "no value".into() },
                        )
                    } else {
                        BlockEnd::Counterexample(vec![hit])
                    };
                    blocks.push(ScannedBlock { end: Some(end), ..block });
                    break;
                }
                (Goal::Find | Goal::Count, Some(hit)) => {
                    let earlier = blocks.iter().map(|block| block.hits).sum();
                    block.hits = 1;
                    block.listed.extend((task.listed_max(scan.goal, earlier) > 0).then(|| vec![hit]));
                }
                (Goal::Holds | Goal::Find | Goal::Count, None) => {}
                (goal, _) if scan.has_fractions => {
                    block.extras.enclosure = Some(enclosure(goal, low));
                    let reason =
                        if low % 2 == 0 { Uncertainty::FewerDigits(7) } else { Uncertainty::SidesAgree };
                    block.unsettled = Some(UnsettledPoints { count: 1, first: vec![low], reason });
                }
                _ => block.value = Some(self.padded(low % 7 * 2 - 7)),
            }
            if is_carrying {
                block.extras.carried = self.carried(last + 1 - if task.sums_terms() { first } else { 0 });
            }
            blocks.push(block);
        }
        ScannedBlocks(blocks)
    }
}

/// Invents a value of either sign, which may overlap the others.
fn enclosure(goal: Goal, seed: i128) -> ScanValue {
    let (denominator, exponent) = match goal {
        Goal::Sum => (ValueTotal::new(goal, 100).scale(), 0),
        Goal::Product => (signed(1), -40),
        _ => (signed(seed % 5 + 3), 0),
    };
    ScanValue {
        low: signed((seed * 7919 % 101 - 50) << 40),
        width: signed(seed << 31),
        denominator,
        exponent,
    }
}

/// Requests each outermost scan of a line in turn. The answer after them shows where the last one has ended.
fn answer(text: &str, batch: &Batch, workers: Workers) -> Answer {
    let source = ScanSource::parse(text).expect("a statement");
    let is_long = is_long_scan(text, batch.answers.dialect(), batch.work);
    let headers: Vec<Option<u32>> = if text.starts_with("for") || text.starts_with("find") || is_long {
        vec![None]
    } else {
        let outermost = source.sites().into_iter().filter(|site| site.is_outermost);
        outermost.map(|site| u32::try_from(site.number).ok()).collect()
    };
    let Some(&header) = headers.get(batch.known.len()) else {
        return match batch.known.last() {
            None => Answer::Value { text: text.to_owned(), exact: true },
            Some(KnownScan { end: Some(_), .. }) if text.starts_with("all") => {
                Answer::False { equal_digits: None, checksum: Checksum([1; 16]) }
            }
            Some(KnownScan { end, .. }) => Answer::Value { text: format!("{end:?}"), exact: true },
        };
    };
    let is_open = text.contains("..:");
    let long_end = [30, 17].into_iter().find(|digits| text.contains(&format!("=10^{digits}")));
    let closed_end = long_end.map_or(LAST_VALUE, |digits| 10_i128.pow(digits));
    let last = if is_open { 1 + i128::from(OPEN_SIDE_SPAN) } else { closed_end };
    let is_shortened = text.contains("=10^100");
    let last = if is_shortened { HIT - 1 } else { last };
    let scan = ScanRequest::scan_without_sides(&source, header, &[]).expect("a scan");
    let summary = ScanSummary::of(&scan.with_sides(vec![1..=last], 0).expect("a box"));
    Answer::Needs(Box::new(ScanRequest {
        header,
        captured: Vec::new(),
        sides: vec![(1, last)],
        hulls: 0,
        is_open: is_open || is_shortened,
        lead_in: if text == MERTENS { 2999 } else { 0 },
        position_units: workers.position_units.unwrap_or(POSITION_UNITS),
        summary,
    }))
}

#[derive(Clone)]
pub(crate) struct GrowingJob {
    pub(crate) scenario: JobScenario,
    outcomes: Vec<Option<Outcome>>,
    workers: Workers,
}

impl GrowingJob {
    /// Returns the job once its first tasks are decided.
    pub(crate) fn begin(keys: &str, lines: &str, workers: Workers) -> Self {
        Self::begin_in(Version::NEWEST, keys, lines, workers)
    }

    fn begin_in(answers: Version, keys: &str, lines: &str, workers: Workers) -> Self {
        let text = format!(
            "name = \"l\"\nkind = \"expressions\"\n[expressions]\nfile = \"l\"\n{keys}\n[policy]\nreplicas = 1\n"
        );
        let scenario = JobScenario::with_version(&text, Some(lines), answers);
        let mut job = Self { scenario, outcomes: Vec::new(), workers };
        job.vote();
        job
    }

    fn of(lines: &str) -> Self {
        Self::begin("", lines, Workers::default())
    }

    /// Decides or drops every open task.
    fn vote(&mut self) {
        while let index = self.outcomes.len() as u64
            && let Some(task) = self.scenario.plan.task(index)
        {
            let outcome = self.workers.outcome(&task);
            let ballots =
                outcome.iter().map(|outcome| self.scenario.ballot(index, 1, outcome).sign(&worker(1)));
            let decided = self.scenario.decided(index, outcome.as_ref(), ballots.collect());
            self.scenario.records.push(Record::Decided(Decided { quorum: 1, ..decided }));
            let end = outcome
                .as_ref()
                .map_or(0, |outcome| self.scenario.plan.superfluous_after(index, outcome).end);
            if end > index + 1 {
                self.scenario.records.push(Record::Dropped(Dropped { job: self.scenario.job, index, end }));
            }
            for outcome in [outcome].into_iter().chain((index + 1..end).map(|_| None)) {
                self.scenario.outcomes.push(outcome.as_ref().map(Outcome::to_bytes));
                self.outcomes.push(outcome);
            }
        }
    }

    fn next_steps(&self) -> Option<Vec<LineStep>> {
        let Stage::Lines(stage) = self.scenario.plan.next_stage(&self.outcomes)? else { panic!("no lines") };
        Some(stage.0.to_vec())
    }

    /// Records any stage, without computing it.
    fn extend(&mut self, steps: Vec<LineStep>) {
        let stage = Stage::Lines(LineStage(Arc::from(steps)));
        let JobScenario { job, plan, records, .. } = &mut self.scenario;
        plan.extend(stage.clone()).expect("a possible stage");
        records.push(Record::Extended { job: *job, stage, tasks: plan.tasks() });
    }

    /// Adds and computes the stages that follow, until `is_reached` holds of the first step of the next one.
    pub(crate) fn until(mut self, is_reached: impl Fn(&LineAction) -> bool) -> Self {
        while let Some(steps) = self.next_steps().filter(|steps| !is_reached(&steps[0].action)) {
            self.extend(steps);
            self.vote();
        }
        self
    }

    pub(crate) fn ended(mut self, state: JobState) -> JobScenario {
        self.scenario.outcomes.resize(usize::try_from(self.scenario.plan.tasks()).expect("few"), None);
        self.scenario.over(state);
        self.scenario
    }

    /// Computes all stages, and returns the answers and notes once both verifiers have taken the certificate.
    fn answers(self, state: JobState) -> Vec<String> {
        verified_answers(&self.until(|_| false).ended(state))
    }
}

fn verified_answers(scenario: &JobScenario) -> Vec<String> {
    let certificate = scenario.certificate();
    let stages = scenario.plan.stages().len();
    let said =
        verify_in_python(&certificate).unwrap_or_else(|reason| panic!("{:?}: {reason}", scenario.file));
    assert!(stages == 0 || said.contains(&format!(" {stages} stages derived")), "{said}");
    let mut reader = CertificateReader::open(&certificate[..], &[]).expect("a good certificate");
    let plan = reader.plan().clone();
    let mut assembler = ResultAssembler::new(&plan);
    let mut value = Vec::new();
    while let Some((_, outcome)) = reader.next_outcome().expect("good outcomes") {
        assembler.push(outcome.as_ref(), &mut value).expect("writing to memory succeeds");
        assembler.skip(reader.skip_absent(), &mut value).expect("writing to memory succeeds");
    }
    assembler.finish(&mut value).expect("writing to memory succeeds");
    let found = reader.finish().expect("a good certificate");
    assert_eq!((found.stages, found.unchecked_stages_from), (stages, None));
    answers_in(&value, scenario.file.as_deref().expect("a file"))
}

/// Returns each answer, and its note after a bar.
fn answers_in(value: &[u8], lines: &str) -> Vec<String> {
    let value = str::from_utf8(value).expect("text");
    assert_eq!(value.lines().count(), lines.lines().count(), "{value}");
    let answer = |(line, written): (&str, &str)| {
        let mut columns: Vec<&str> = line.split('\t').collect();
        assert_eq!(columns.remove(1), written);
        columns.join(" | ")
    };
    value.lines().zip(lines.lines()).map(answer).collect()
}

/// Returns the value, and the plan with the stages that the assembler has added.
fn computed_alone(plan: &Plan, workers: Workers) -> (Vec<u8>, Plan) {
    let mut assembler = ResultAssembler::new(plan);
    let mut value = Vec::new();
    while assembler.has_next_task() {
        let task = assembler.plan().task(assembler.next_task()).expect("a task");
        assembler.push(workers.outcome(&task).as_ref(), &mut value).expect("writing to memory succeeds");
        assembler.skip_superfluous(&mut value).expect("writing to memory succeeds");
    }
    let grown = assembler.plan().clone();
    assembler.finish(&mut value).expect("writing to memory succeeds");
    (value, grown)
}

fn actions(plan: &Plan) -> impl Iterator<Item = &LineAction> {
    let steps = plan.stages().iter().flat_map(|planned| match &planned.stage {
        Stage::Lines(stage) => stage.0.iter(),
        Stage::Search(_) => panic!("no lines"),
    });
    steps.map(|step| &step.action)
}

const MIXED_ANSWERS: [&str; 9] = [
    "1",
    "Some(Counterexample([5000]))",
    "2",
    "false (smallest counterexample 5000)",
    "true",
    "5000, 10000 | 2 hits in all",
    "5000, 10000, 15000, … | the search has ended after 3 hits, and the key `hits` allows more",
    "false | the smallest counterexample to `all` is n = 5000",
    "None",
];

fn mixed_lines() -> String {
    ["1", POLYA, "2", MERTENS, "for n in 1..9: n > 0", RECURRENCE, OPEN_FIND, OPEN_ALL, TWO_SUMS].join("\n")
}

#[test]
#[ignore = "ci: needs Python"]
fn the_stages_of_a_job_keep_its_version() {
    let lines = "1 + sum(n in 1..=10^4: n)";
    let [earlier, newest] = [Version::Seventh, Version::NEWEST].map(|answers| {
        GrowingJob::begin_in(answers, "", lines, Workers::default()).answers(JobState::Reconciled)
    });
    assert_eq!(earlier, newest);
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_derive_the_stages_and_the_answers_keep_their_order() {
    for keys in ["hits = 3", "hits = 3\ntasks = 3\nbatch = 2\nwork = 2"] {
        let job = GrowingJob::begin(keys, &mixed_lines(), Workers::default());
        assert_eq!(job.answers(JobState::Reconciled), MIXED_ANSWERS, "{keys}");
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_derive_the_step_that_looks_on_after_a_refusal() {
    let cut = "for n in 1..=10^4: 1 // n > 0";
    let requested = "for n in 1..=10^4: sum(k in 1..=n: 1 // k) > 0";
    let two_sides = "for a in 4999..=5001, b in 2..=4: a // b > 0";
    let lines = [cut, requested, "1", two_sides, "for n in 1..: 1 // n > 0", OPEN_ALL].join("\n");
    let found = |point: &str, refused: &str| {
        format!(
            "false (counterexample {point}; not every smaller value is settled) | refused (at {refused}): no value"
        )
    };
    for keys in ["", "tasks = 3"] {
        let answers = GrowingJob::begin(keys, &lines, Workers::default()).answers(JobState::Reconciled);
        assert_eq!(
            answers[..4],
            [
                found("10000", "5000"),
                found("10000", "5000"),
                "1".to_owned(),
                found("a = 5001, b = 4", "a = 5000")
            ]
        );
        assert_eq!(answers[4], "refused (at 5000): no value");
    }
    for line in [cut, requested] {
        assert_forgery_is_refused(line, |action| {
            let LineAction::LookOn(span) = action else { return false };
            span.first += 1;
            true
        });
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_far_search_that_runs_out_of_positions_is_refused() {
    let lines = "for n in 1..=10^100: n > 0\nfind n in 1..=10^100: n < 0\nnot exists(n in 1..=10^100: n < 0)";
    let refusal = "refused: the search has found no end within the limit of 4,999 values";
    assert_eq!(GrowingJob::of(lines).answers(JobState::Reconciled), [refusal; 3]);
}

/// Returns, for each stage after the first, how many of its tasks were presumed and how many it has.
fn presumed_tasks(lines: &str) -> Vec<(usize, usize)> {
    let mut job = GrowingJob::of(lines);
    let mut counts = Vec::new();
    while let Some(steps) = job.next_steps() {
        let start = job.scenario.plan.tasks();
        let presumed = job.scenario.plan.presumed();
        job.extend(steps);
        let tasks_of = |plan: &Plan| (start..).map_while(|index| plan.task(index)).collect::<Vec<_>>();
        let presumed = presumed.as_ref().map_or_default(tasks_of);
        let derived = tasks_of(&job.scenario.plan);
        let right = presumed.iter().zip(&derived).take_while(|(presumed, derived)| presumed == derived);
        counts.push((right.count(), derived.len()));
        job.vote();
    }
    counts.split_off(1)
}

#[test]
fn the_next_stage_of_a_search_that_goes_on_is_presumed() {
    let endless = "for n in 1..: n > 0";
    for lines in [endless, OPEN_FIND, &format!("for n in 1..=10^17: n > 0\n1\n{endless}")] {
        let counts = presumed_tasks(lines);
        assert!(
            counts.len() > 2 && counts.iter().all(|(presumed, all)| presumed == all),
            "{lines}: {counts:?}"
        );
    }
    // Only the first pass over running sums is independent of all outcomes.
    let counts = presumed_tasks(POLYA);
    assert!(counts.iter().any(|(presumed, _)| *presumed > 0), "{counts:?}");
    assert!(presumed_tasks(RECURRENCE).iter().all(|(presumed, _)| *presumed == 0));
}

#[test]
fn an_assembler_without_a_ledger_derives_the_same_stages() {
    let lines = mixed_lines();
    let job = GrowingJob::begin("hits = 3", &lines, Workers::default());
    let (value, plan) = computed_alone(&job.scenario.plan, job.workers);
    assert!(actions(&plan).eq(actions(&job.until(|_| false).scenario.plan)));
    assert_eq!(answers_in(&value, &lines), MIXED_ANSWERS);
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_combine_the_blocks_of_each_reducer_alike() {
    let forms = ["sum", "product", "min", "max", "last"];
    let lines =
        forms.iter().flat_map(|form| ["1/n", "n"].map(|term| format!("1 + {form}(n in 1..=10^4: {term})")));
    let lines = lines.chain(["1 + count(n in 1..=10^4: n > 1)".to_owned()]).collect::<Vec<_>>().join("\n");
    let job = GrowingJob::begin("tasks = 2", &lines, Workers::default());
    assert_eq!(job.answers(JobState::Reconciled), ["None"; 11]);
}

#[test]
fn an_open_search_doubles_and_a_closed_one_skips_its_lead_in() {
    let spans = |line| {
        let describe = |action: &LineAction| match action {
            LineAction::Terms(span) => format!("terms {}..={}", span.first, span.last),
            LineAction::Points(span, _) => format!("points {}..={}", span.first, span.last),
            LineAction::Resume(known) => format!("resume {}", known.len()),
            LineAction::LookOn(span) => format!("look on {}..={}", span.first, span.last),
        };
        actions(&GrowingJob::of(line).until(|_| false).scenario.plan)
            .map(describe)
            .collect::<Vec<_>>()
            .join(", ")
    };
    assert_eq!(
        spans(POLYA),
        "points 0..=1023, points 1024..=2047, terms 2048..=3071, points 2048..=4095, terms 4096..=7167, \
         points 4096..=8191, resume 1"
    );
    assert_eq!(spans(MERTENS), "terms 0..=3017, points 2012..=4022, points 4023..=5046");
    assert_eq!(spans(TWO_SUMS), "points 0..=9999, resume 1, points 0..=9999, resume 2");
}

/// Returns the number of tasks of each step that scans points, and the positions of its first task.
fn cuts(plan: &Plan) -> Vec<(u128, u128)> {
    let cut = |action: &LineAction| {
        let LineAction::Points(span, _) = action else { return None };
        let task_positions = u128::from(span.task_positions);
        Some(((span.last - span.first + 1).div_ceil(task_positions), task_positions))
    };
    actions(plan).filter_map(cut).collect()
}

#[test]
fn the_work_of_a_scan_decides_its_tasks() {
    const SECOND: u128 = 1_000_000_000;
    let first_cut = |keys: &str, units: u128| {
        let workers = Workers { position_units: u64::try_from(units).ok(), ..Workers::default() };
        let mut job = GrowingJob::begin(keys, "1 + sum(n in 1..=10^4: n)", workers);
        job.extend(job.next_steps().expect("a step"));
        cuts(&job.scenario.plan)[0]
    };
    assert_eq!(first_cut("", 1000), (1, 10_000));
    let (tasks, _) = first_cut("", 3600 * SECOND / 10_000);
    assert!((1000..2000).contains(&tasks), "an hour has {tasks} tasks");
    assert_eq!(first_cut("", 600 * SECOND), (10_000, 1));
    assert_eq!(first_cut("tasks = 8", 600 * SECOND), (8, 1250));

    // These are three years.
    let workers = Workers { position_units: Some(1), ..Workers::default() };
    let mut job = GrowingJob::begin("", "sum(n in 1..=10^17: n)", workers);
    job.extend(job.next_steps().expect("a step"));
    assert!(cuts(&job.scenario.plan)[0].1 < 900 * SECOND);
}

#[test]
fn the_stages_of_an_endless_search_have_ever_more_tasks() {
    let workers = Workers { position_units: Some(1 << 30), ..Workers::default() };
    let plan = GrowingJob::begin("", OPEN_ALL, workers).scenario.plan;
    let tasks: Vec<u128> = cuts(&computed_alone(&plan, workers).1).iter().map(|(tasks, _)| *tasks).collect();
    assert_eq!(tasks, [64, 192, 768, 1536, 3072]);
}

#[test]
#[ignore = "ci: needs Python"]
fn both_verifiers_cut_by_the_work_alike() {
    // This is so much work that it grows in stages.
    let vast = "all(n in 1..=10^17: n < 5000)";
    for (units, lines) in [
        (1, "max(n in 1..=10^9: n)\nexists(n in 1..=10^9: n < 0)"),
        (3 << 14, "sum(n in 1..=10^9: n)\nfor n in 1..=10^9: n > 0"),
        (1 << 17, vast),
        (1 << 27, RECURRENCE),
    ] {
        let workers = Workers { position_units: Some(units), ..Workers::default() };
        let answers = GrowingJob::begin("", lines, workers).answers(JobState::Reconciled);
        assert!(answers.iter().all(|answer| !answer.starts_with("undecided")), "{answers:?}");
    }
}

/// Python would take minutes to hash these outcomes.
#[test]
fn long_starts_and_further_lines_wait_for_a_later_stage() {
    let workers = Workers { padding: STAGE_BYTES_MAX / 3, ..Workers::default() };
    let lines = [MERTENS, MERTENS].join("\n");
    let plan = GrowingJob::of(&lines).scenario.plan;
    let (value, plan) = computed_alone(&plan, workers);
    assert_eq!(answers_in(&value, &lines), ["false (smallest counterexample 5000)"; 2]);
    assert!(plan.stages().iter().all(|planned| codec::encode(&planned.stage).len() <= STAGE_BYTES_MAX));
    assert!(plan.stages().len() > 3, "one such line has three stages");
}

#[test]
fn a_line_whose_known_results_are_too_long_is_refused() {
    let workers = Workers { padding: STEP_BYTES_MAX / 20, ..Workers::default() };
    let line = ["max(n in 1..=10^4: n)"; 20].join(" + ");
    let plan = GrowingJob::begin("tasks = 1", &line, workers).scenario.plan;
    let answers = answers_in(&computed_alone(&plan, workers).0, &line);
    assert!(answers[0].starts_with("refused: the results of its scans need more than"), "{answers:?}");
}

#[test]
fn a_line_that_needs_too_many_stages_is_refused() {
    let line = "1 + count(n in 1..=10^17 with s = 0 then s + n: s > 0)";
    let (value, plan) = computed_alone(&GrowingJob::of(line).scenario.plan, Workers::default());
    assert_eq!(plan.stages().len(), LINE_STAGES_MAX);
    assert!(answers_in(&value, line)[0].starts_with("refused: the job's scans need more than 4,096 stages"));
}

#[test]
#[ignore = "ci: needs Python"]
fn a_scan_with_a_missing_outcome_ends_without_an_answer() {
    let workers = Workers { failing_position: Some(6000), ..Workers::default() };
    let lines = [TWO_SUMS, RECURRENCE, "1 + sum(n in 1..=10^30: n)"].join("\n");
    let answers = GrowingJob::begin("", &lines, workers).answers(JobState::Incomplete);
    assert_eq!(answers[..2], ["undecided", "undecided | 0 hits proven, and there may be more"]);
    assert!(answers[2].starts_with("refused: the ranges of `sum` hold more than the limit"), "{answers:?}");
}

#[test]
#[ignore = "ci: needs Python"]
fn a_job_that_is_stopped_between_stages_shows_what_it_has_found() {
    let is_late = |action: &LineAction| matches!(action, LineAction::Points(span, _) if span.first > 6000);
    let scenario = GrowingJob::of(&[OPEN_FIND, POLYA].join("\n")).until(is_late).ended(JobState::Abandoned);
    assert_eq!(
        verified_answers(&scenario)[0],
        "undecided; proven hits: 5000, … | 1 hit proven, and there may be more"
    );
}

/// Asserts that both verifiers refuse a job whose first step that `forge` changes is recorded as changed.
fn assert_forgery_is_refused(line: &str, forge: impl Fn(&mut LineAction) -> bool) {
    let mut job = GrowingJob::of(line).until(|action| forge(&mut action.clone()));
    let mut steps = job.next_steps().expect("a step to forge");
    forge(&mut steps[0].action);
    job.extend(steps);
    let number = job.scenario.plan.stages().len();
    let certificate = job.ended(JobState::Abandoned).certificate();
    let fault = check(&certificate).expect_err(line);
    assert!(matches!(fault, CertificateFault::StageDiffers { number: found } if found == number), "{fault}");
    assert_eq!(verify_in_python(&certificate), Err(format!("stage {number} is another")));
}

#[test]
#[ignore = "ci: needs Python"]
fn a_certificate_with_a_wrong_start_does_not_hold() {
    for line in [POLYA, MERTENS, RECURRENCE] {
        assert_forgery_is_refused(line, |action| {
            let LineAction::Points(_, starts) = action else { return false };
            let Some([CarriedValue::Value(value)]) = starts.last_mut().map(Vec::as_mut_slice) else {
                return false;
            };
            value.low.is_negative = true;
            true
        });
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_certificate_that_skips_a_stretch_does_not_hold() {
    for line in [POLYA, OPEN_ALL, OPEN_FIND] {
        assert_forgery_is_refused(line, |action| {
            let LineAction::Points(span, _) = action else { return false };
            span.first += 1;
            span.first > 1
        });
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_certificate_with_a_wrong_known_result_does_not_hold() {
    type Change = fn(&mut KnownScan);
    let changes: [(&str, Change); 3] = [
        (POLYA, |known| known.end = Some(BlockEnd::Counterexample(vec![HIT + 1]))),
        (TWO_SUMS, |known| known.value.as_mut().expect("a sum").width = signed(0)),
        (TWO_SUMS, |known| known.unsettled = None),
    ];
    for (line, change) in changes {
        assert_forgery_is_refused(line, |action| {
            let LineAction::Resume(known) = action else { return false };
            change(&mut known[0]);
            true
        });
    }
}

#[test]
#[ignore = "ci: needs Python"]
fn a_job_that_ends_before_its_last_stage_does_not_hold() {
    let job = GrowingJob::of(POLYA).until(|action| matches!(action, LineAction::Resume(_)));
    let number = job.scenario.plan.stages().len() + 1;
    let certificate = job.ended(JobState::Reconciled).certificate();
    assert!(
        matches!(check(&certificate), Err(CertificateFault::StageMissing { number: found }) if found == number)
    );
    assert_eq!(verify_in_python(&certificate), Err(format!("stage {number} is missing")));
}

#[test]
#[ignore = "ci: needs Python"]
fn a_line_gets_no_answer_from_stages_that_follow_a_lost_outcome() {
    let mut scenario = GrowingJob::of(POLYA).until(|_| false).ended(JobState::Reconciled);
    scenario.outcomes[2] = None;
    let certificate = scenario.certificate();
    assert_eq!(check(&certificate).expect("outcomes may be missing").unchecked_stages_from, Some(3));
    assert!(
        verify_in_python(&certificate).expect("outcomes may be missing").contains("from 3 on are unchecked")
    );
    let mut assembler = ResultAssembler::new(&scenario.plan);
    let mut value = Vec::new();
    for bytes in &scenario.outcomes {
        let outcome =
            bytes.as_ref().map(|bytes| Outcome::from_bytes(bytes, bytes.len()).expect("an outcome"));
        assembler.push(outcome.as_ref(), &mut value).expect("writing to memory succeeds");
    }
    assembler.finish(&mut value).expect("writing to memory succeeds");
    assert_eq!(answers_in(&value, POLYA), ["undecided"]);
}
