//! Follows one requested scan through its stages: says what its next step is, and combines the outcomes of each.
//!
//! A stretch with running sums takes two passes. The first sums the terms of all its tasks but the last, which gives
//! every task its start. The values after the last task come with its points, so a stretch of one task needs no first
//! pass. A scan goes on only if every outcome so far is there, and fits its task.

use std::collections::VecDeque;

use wire::{
    codec,
    limits::{REQUESTED_POSITIONS_MAX, STAGE_BYTES_MAX},
    thousands::with_commas,
};

use super::{
    known_scan::{KnownScan, KnownScanJoin},
    line_stage::{LineAction, ScanSpan, StepTask},
    look_on::{LookingOn, Sequel},
    scan_join::ScanJoin,
    scan_request::{ScanPasses, ScanRequest, SharedRequest},
    scan_task::ScanText,
    scan_value::CarriedValue,
    scanned::ScannedBlock,
    settled_prefix::SettledPrefix,
    shared_line::{LineAnswer, PlanRules},
    stretches::Stretches,
};
use crate::kinds::Outcome;

#[derive(Debug)]
pub(super) struct RequestedScan {
    statement: ScanText,
    rules: PlanRules,
    stretches: Stretches,
    /// The tasks of the current stretch whose points are not scanned yet.
    rest: ScanSpan,
    /// The values with which the first of those tasks start, as far as they are known.
    starts: VecDeque<Vec<CarriedValue>>,
    /// The current step.
    action: LineAction,
    /// The number of the step's task that follows the last one with an outcome.
    received: u64,
    /// The values after that last one.
    carried: Vec<CarriedValue>,
    has_gap: bool,
    join: BlockJoin,
    prefix: SettledPrefix,
}

#[derive(Debug)]
#[expect(clippy::large_enum_variant, reason = "only a boxed `RequestedScan` holds one")]
enum BlockJoin {
    Statement(ScanJoin),
    Reducer(KnownScanJoin),
}

/// What a scan has come to.
pub(super) enum ScanState {
    /// It has a further step.
    Running(Box<RequestedScan>),
    /// Its line is to be evaluated again.
    Known(Box<KnownScan>),
    /// It is a `for` that is refused at a point.
    LookingOn(Box<LookingOn>),
    Answered(LineAnswer),
}

impl RequestedScan {
    /// `statement` is the line with its definitions.
    pub(super) fn begin(request: &ScanRequest, statement: ScanText, rules: PlanRules) -> ScanState {
        let shared = SharedRequest::from(request.clone());
        let Some((scan, positions)) =
            shared.scan(statement.text(), rules.answers).and_then(|scan| Some((scan, scan.positions()?)))
        else {
            return ScanState::Answered(LineAnswer::undecided());
        };
        if positions > REQUESTED_POSITIONS_MAX.into() && !request.may_end_early() {
            let limit = with_commas(REQUESTED_POSITIONS_MAX);
            let form = scan.form();
            let reason =
                format!("the ranges of `{form}` hold more than the limit of {limit} values; narrow them");
            return ScanState::Answered(LineAnswer::refused(&reason));
        }
        let join = match request.header {
            None => BlockJoin::Statement(ScanJoin::new(scan.clone(), rules, request.is_open)),
            Some(_) => BlockJoin::Reducer(KnownScanJoin::new(request.clone(), scan.goal, rules.agree_digits)),
        };
        let stretches = Stretches::new(shared.clone(), scan, positions, rules);
        let rest = stretches.starting_at(0);
        let mut scan = Box::new(Self {
            statement,
            rules,
            stretches,
            action: LineAction::Terms(rest.clone()),
            rest,
            starts: VecDeque::new(),
            received: 0,
            carried: Vec::new(),
            has_gap: false,
            join,
            prefix: SettledPrefix::default(),
        });
        scan.begin_stretch(0);
        ScanState::Running(scan)
    }

    pub(super) fn action(&self) -> &LineAction {
        &self.action
    }

    /// Returns whether no later point can change the result.
    pub(super) fn has_ended(&self) -> bool {
        match &self.join {
            BlockJoin::Statement(join) => join.has_ended(),
            BlockJoin::Reducer(join) => join.has_ended(),
        }
    }

    /// Takes the outcome of task `number` of the current step. The numbers ascend.
    pub(super) fn add(&mut self, number: u64, outcome: &Outcome) {
        if self.has_ended() {
            return;
        }
        let (task, blocks) = match (self.action.task(number, &self.statement, self.rules), outcome) {
            (StepTask::Scan(task), Outcome::Scan(blocks)) if task.check_shape(blocks).is_ok() => {
                (task, &blocks.0)
            }
            _ => return,
        };
        if number != self.received {
            self.note_gap();
        }
        self.received = number + 1;
        if matches!(self.action, LineAction::Terms(_)) {
            for block in blocks {
                CarriedValue::add_block(&mut self.carried, &block.extras.carried);
            }
            self.starts.push_back(self.carried.clone());
            blocks.iter().filter(|block| block.end.is_some()).for_each(|block| self.join_block(block));
        } else {
            for block in blocks {
                self.join_block(block);
            }
            self.prefix.add(&task, blocks);
            self.carried = blocks.last().map_or_default(|block| block.extras.carried.clone());
        }
    }

    pub(super) fn prefix(&self) -> &SettledPrefix {
        &self.prefix
    }

    /// Returns whether a needed task of the current step has no outcome so far.
    pub(super) fn lacks_task(&self) -> bool {
        self.has_gap || (!self.has_ended() && self.received != self.action.tasks())
    }

    /// Ends the current step. Its tasks that were not added have no outcome.
    pub(super) fn end_step(mut self: Box<Self>) -> ScanState {
        if self.lacks_task() {
            self.note_gap();
        }
        if self.has_gap || self.has_ended() {
            return self.finish();
        }
        self.received = 0;
        let LineAction::Points(scanned, starts) = &self.action else {
            self.skip_lead_in();
            self.begin_points();
            return ScanState::Running(self);
        };
        let next = scanned.last + 1;
        if next <= self.rest.last {
            self.starts.drain(..starts.len());
            self.rest.first = next;
            self.begin_points();
        } else if next < self.stretches.positions {
            self.begin_stretch(next);
        } else if self.is_whole(next) {
            return self.finish();
        } else {
            let limit = u64::try_from(self.stretches.limit).map_or_else(|_| "2^64".to_owned(), with_commas);
            let reason = format!("the search has found no end within the limit of {limit} values");
            return ScanState::Answered(LineAnswer::refused(&reason));
        }
        ScanState::Running(self)
    }

    /// Returns the line's answer if the scan has no further stage.
    pub(super) fn interrupted(mut self) -> LineAnswer {
        self.note_gap();
        match self.join {
            BlockJoin::Statement(join) => join.answer(),
            BlockJoin::Reducer(_) => LineAnswer::undecided(),
        }
    }

    /// Returns whether the scan has no more than this number of positions.
    fn is_whole(&self, positions: u128) -> bool {
        let request = &self.rest.request;
        let all =
            request.scan(self.statement.text(), self.rules.answers).and_then(expression::Scan::positions);
        !request.request().is_open && all == Some(positions)
    }

    fn passes(&self) -> ScanPasses {
        self.rest.request.request().summary.passes
    }

    /// `self.carried` has the values before the position `first`.
    fn begin_stretch(&mut self, first: u128) {
        self.rest = self.stretches.starting_at(first);
        self.starts = VecDeque::from([self.carried.clone()]);
        match self.rest.first_pass() {
            Some(terms) => self.action = terms,
            None => self.begin_points(),
        }
    }

    /// Leaves out the tasks that have no point, except the last of the stretch.
    fn skip_lead_in(&mut self) {
        let lead_in = self.rest.request.request().lead_in;
        while self.starts.len() > 1 && *self.rest.positions(0).end() < lead_in {
            self.rest.first += u128::from(self.rest.task_positions);
            self.starts.pop_front();
        }
    }

    /// Takes as many of the remaining tasks as a stage has room for their starts, and at least one.
    fn begin_points(&mut self) {
        if self.passes() == ScanPasses::Independent {
            self.action = LineAction::Points(self.rest.clone(), Vec::new());
            return;
        }
        let mut bytes = 0;
        let fitting = self.starts.iter().take_while(|start| {
            bytes += codec::encode(start).len();
            bytes <= STAGE_BYTES_MAX
        });
        let count = fitting.count().max(1);
        let last = *self.rest.positions(count as u64 - 1).end();
        let starts = self.starts.iter().take(count).cloned().collect();
        self.action = LineAction::Points(ScanSpan { last, ..self.rest.clone() }, starts);
    }

    fn join_block(&mut self, block: &ScannedBlock) {
        match &mut self.join {
            BlockJoin::Statement(join) => join.add_block(block),
            BlockJoin::Reducer(join) => join.add(block),
        }
    }

    fn note_gap(&mut self) {
        self.has_gap = true;
        self.prefix.add_missing();
        if let BlockJoin::Statement(join) = &mut self.join {
            join.add_missing();
        }
    }

    fn finish(self) -> ScanState {
        match self.join {
            BlockJoin::Statement(join) if self.has_gap => ScanState::Answered(join.answer()),
            BlockJoin::Statement(join) => match Sequel::of(join, Some(self.rest.request)) {
                Sequel::Answer(answer) => ScanState::Answered(answer),
                Sequel::LookOn(looking) => ScanState::LookingOn(looking),
            },
            BlockJoin::Reducer(_) if self.has_gap => ScanState::Answered(LineAnswer::undecided()),
            BlockJoin::Reducer(join) => ScanState::Known(Box::new(join.finish())),
        }
    }
}
