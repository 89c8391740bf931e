//! Answers lines as a cluster does, with requests, passes and known scans, and checks each block on the way.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer_knowing},
    comparison::Sample,
    scan::{
        BlockStart, CpuOnly, ScanProgress, compare_sample, scan_block_exactly, scan_block_from, scan_task,
    },
};
use expression::ScanSource;
use job::{
    answers::Version,
    expressions::{
        Answer, CarriedValue, KnownScan, KnownScanJoin, RequestedPart, ScanPass, ScanPasses, ScanRequest,
        ScanSummary, ScanTask, ScannedBlock, ScannedBlocks,
    },
};

/// How a test cuts and checks the scans of a line.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Cluster {
    pub(crate) task_positions: u128,
    /// Whether each task is also resumed, audited, and computed with exact arithmetic alone.
    pub(crate) is_thorough: bool,
}

pub(crate) fn evaluate(text: &str, known: &[KnownScan]) -> Answer {
    answer_knowing(text, AnswerRules::newest(30), known, &Control::default()).unwrap()
}

pub(crate) fn request(text: &str) -> ScanRequest {
    match evaluate(text, &[]) {
        Answer::Needs(request) => *request,
        answer => panic!("{text} is answered at once: {answer}"),
    }
}

/// Returns the text of a reducer, and the request that it would make if it were long.
pub(crate) fn short_request(
    definitions: &str,
    reducer: &str,
    header: &str,
    body: &str,
) -> (String, ScanRequest) {
    let text = format!("{definitions}{reducer}({header}: {body})");
    let source = ScanSource::parse(&text).unwrap();
    let site = source.whole_reducer().unwrap();
    let condition = if site.body.is_value() { format!("({body}) == 0") } else { body.to_owned() };
    // The `let` keeps the `for` from being parsed as a basic range.
    let mut request = request(&format!("{definitions}for {header}: let unused = 0: {condition}"));
    request.header = Some(site.number.try_into().unwrap());
    let scan = ScanRequest::scan_without_sides(&source, request.header, &request.captured).unwrap();
    let scan = if request.summary.carried == 0 { scan.with_uncarried_sums() } else { scan };
    request.summary = ScanSummary::of(&scan);
    (text, request)
}

pub(crate) fn first_task(text: &str, request: &ScanRequest) -> ScanTask {
    let requested =
        Some(RequestedPart { request: request.clone().into(), pass: ScanPass::Points(Vec::new()) });
    let statement = text.to_owned().into();
    ScanTask {
        agree_digits: 30,
        statement,
        first: 0,
        last: 0,
        work: 1,
        hits: 1000,
        answers: Version::NEWEST,
        requested,
        looks_on: false,
    }
}

impl Cluster {
    /// Returns the answer, and the number of scans that it has taken.
    pub(crate) fn answer(self, text: &str) -> (Answer, usize) {
        let mut known = Vec::new();
        loop {
            match evaluate(text, &known) {
                Answer::Needs(request) => known.push(self.known(text, &request)),
                answer => return (answer, known.len()),
            }
        }
    }

    pub(crate) fn known(self, text: &str, request: &ScanRequest) -> KnownScan {
        let mut join =
            KnownScanJoin::new(request.clone(), request.scan(text, Version::NEWEST).unwrap().goal, 30);
        self.blocks(text, request).iter().for_each(|block| join.add(block));
        join.finish()
    }

    /// Returns the blocks of the points, up to the first that has an end.
    pub(crate) fn blocks(self, text: &str, request: &ScanRequest) -> Vec<ScannedBlock> {
        let mut task = first_task(text, request);
        let positions = task.scan().unwrap().positions().unwrap();
        let mut blocks: Vec<ScannedBlock> = Vec::new();
        let mut sums = Vec::new();
        while task.first < positions && blocks.last().is_none_or(|block| block.end.is_none()) {
            task.last = (task.first + self.task_positions).min(positions) - 1;
            let carried = blocks.last().map_or_default(|block| block.extras.carried.clone());
            if request.summary.passes == ScanPasses::RunningSums {
                assert_eq!(sums, carried, "both passes reach the same sums: {text}");
                for block in self.run(&with_pass(&task, ScanPass::Terms)) {
                    CarriedValue::add_block(&mut sums, &block.extras.carried);
                }
            }
            blocks.extend(self.run(&with_pass(&task, ScanPass::Points(carried))));
            task.first = task.last + 1;
        }
        blocks
    }

    fn run(self, task: &ScanTask) -> Vec<ScannedBlock> {
        let text = task.statement.text();
        let control = Control::default();
        let mut saved = Vec::new();
        let mut save = |progress: &ScanProgress| saved.extend(self.is_thorough.then(|| progress.clone()));
        let blocks = scan_task(task, ScanProgress::default(), &CpuOnly, &mut save, &control).unwrap();
        assert_eq!(task.check_shape(&ScannedBlocks(blocks.clone())), Ok(()), "{text}: {blocks:?}");
        if !self.is_thorough {
            return blocks;
        }
        for progress in saved.iter().step_by(saved.len() / 2 + 1) {
            assert_eq!(
                scan_task(task, progress.clone(), &CpuOnly, &mut |_| {}, &control).unwrap(),
                blocks,
                "{text}"
            );
        }
        let (positions, last) = task.blocks().zip(&blocks).last().unwrap();
        let earlier = &blocks[..blocks.len() - 1];
        let earlier_hits = earlier.iter().map(|block| block.hits).sum();
        let start = BlockStart { earlier_hits, carried: task.carried_after(earlier.last()) };
        assert_eq!(scan_block_from(task, positions, start, &control).as_ref(), Ok(last), "{text}");
        let whole = task.first..=task.last;
        let start = BlockStart { earlier_hits: 0, carried: task.carried_after(None) };
        let exact = scan_block_exactly(task, whole.clone(), 0, &control);
        assert_eq!(scan_block_from(task, whole, start, &control).unwrap(), exact.unwrap(), "{text}");
        assert_eq!(compare_sample(task, Sample::Every, &control).as_ref(), Ok(&blocks), "{text}");
        blocks
    }
}

pub(crate) fn with_pass(task: &ScanTask, pass: ScanPass) -> ScanTask {
    let requested = task.requested.clone().map(|part| RequestedPart { pass, ..part });
    ScanTask { requested, ..task.clone() }
}
