//! Compares one point of a scan, or of a part that a rewrite has taken out of it.

use std::{fmt, sync::Arc};

use arithmetic::control::Cancelled;
use expression::{RunningSums, Scan};
use job::expressions::{ComparedPlace, ComparedRun, Difference, point_names};
use reference::{Evaluation, Stop, Trace, Traced, Value};
use rug::Integer;

use super::{
    allowance::POINT_UNITS_MAX,
    task::{Comparison, Sample},
    written::{BodyRole, BoundedLoop, Loop},
};
use crate::routine::SideRule;

/// The numbers of the parts in a [`ComparedPlace`].
const WHOLE_PART: u32 = 0;
const VARIANT_PART: u32 = 1;
const FIRST_TERMS_PART: u32 = 2;

/// A scan of the fast pass, with what the reference needs to evaluate its points.
#[derive(Debug)]
pub(crate) struct Subject {
    pub(super) comparison: Arc<Comparison>,
    pub(super) scan: Scan,
    pub(super) sides: SideRule,
    /// `None` unless the scan has real bounds.
    pub(super) bounded: Option<BoundedLoop>,
    part: u32,
    /// The scan's own loop, if that is not the one in the text.
    rewritten: Option<Loop>,
    /// The constants as the fast pass has them.
    fast_constants: Vec<Option<Integer>>,
}

/// What a point adds to the result of its scan.
#[derive(Debug, Clone)]
pub(super) enum Contribution {
    Nothing,
    Hit,
    /// A counterexample, or the point that decides a `first` or an `exists`.
    End,
    Term(Value),
}

/// What the fast pass has found at a point.
#[derive(Debug)]
pub(super) struct FastPoint<'p> {
    pub(super) point: &'p [i128],
    pub(super) contribution: Contribution,
    pub(super) checksum: Option<u128>,
    /// Whether the checksum covers the filter.
    pub(super) covers_filter: bool,
    /// Whether a routine has settled the point, so that no enclosure has left anything open.
    pub(super) is_evident: bool,
    /// The running sums at the point, or the variables of a `with` before it.
    pub(super) carried: Vec<reference::Result<Value>>,
    /// The variables of a `with` after the point.
    pub(super) nexts: Vec<reference::Result<Value>>,
}

/// What the reference finds at a point.
#[derive(Debug, Clone)]
pub(super) struct PlainPoint {
    pub(super) contribution: Contribution,
    pub(super) trace: Trace,
    /// The number of events in the trace that belong to the filter.
    pub(super) filter_events: usize,
    nexts: Vec<Value>,
}

/// The differing results of the fast pass and the reference, as text.
#[derive(Debug)]
pub(super) struct Contrast {
    pub(super) fast: String,
    pub(super) reference: String,
    /// Replaces the compared point in the message.
    pub(super) point: Option<String>,
}

impl Contrast {
    pub(super) fn new(fast: impl fmt::Display, reference: impl fmt::Display) -> Self {
        Self { fast: fast.to_string(), reference: reference.to_string(), point: None }
    }

    /// Compares a result of the fast pass with a stop of the reference. Only an undefined value contradicts it.
    pub(super) fn of_stop(fast: impl fmt::Display, stop: Stop) -> Option<Self> {
        (stop == Stop::Undefined).then(|| Self::new(fast, "no value"))
    }

    /// Compares two lists of values.
    pub(super) fn of_values(noun: &str, fast: &[reference::Result<Value>], plain: &[Value]) -> Option<Self> {
        let mut pairs = fast.iter().zip(plain).filter_map(|(fast, plain)| Some((fast.as_ref().ok()?, plain)));
        let (fast, plain) = pairs.find(|(fast, plain)| fast.differs_from(plain))?;
        Some(Self::new(format!("{noun} {fast}"), plain))
    }
}

impl Contribution {
    pub(super) fn differs_from(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Term(one), Self::Term(other)) => one.differs_from(other),
            _ => std::mem::discriminant(self) != std::mem::discriminant(other),
        }
    }

    pub(super) fn describe(&self, role: BodyRole) -> String {
        match (self, role) {
            (Self::Term(term), _) => format!("the term {term}"),
            (Self::Hit, _) | (Self::End, BodyRole::EndsAt(true)) => "a hit".to_owned(),
            (Self::End, _) => "a counterexample".to_owned(),
            (Self::Nothing, BodyRole::EndsAt(false)) => "no counterexample".to_owned(),
            (Self::Nothing, BodyRole::Term) => "no term".to_owned(),
            (Self::Nothing, _) => "no hit".to_owned(),
        }
    }
}

impl Loop {
    /// Evaluates a point. `carried` is as in [`FastPoint`].
    pub(super) fn evaluate(
        &self,
        evaluation: &mut Evaluation<'_>,
        constants: &[reference::Result<Value>],
        point: &[i128],
        carried: &[reference::Result<Value>],
    ) -> reference::Result<PlainPoint> {
        let variables = || constants.iter().cloned().chain(point.iter().map(|value| Ok(Value::of(*value))));
        let recurrence = self.header.recurrence.as_ref();
        // The filter sees running sums, but not the variables of a `with`.
        evaluation.restart(variables().chain(carried.iter().filter(|_| recurrence.is_none()).cloned()));
        let passes = self.header.filter.as_ref().map_or(Ok(true), |filter| evaluation.truth(filter))?;
        let filter_events = evaluation.trace().events.len();
        let mut nexts = Vec::new();
        if let Some(recurrence) = recurrence.filter(|_| passes) {
            for value in carried {
                evaluation.bind(value.clone());
            }
            nexts = recurrence.nexts.iter().map(|next| evaluation.value(next)).collect::<Result<_, _>>()?;
            let trace = std::mem::take(evaluation.trace());
            evaluation.restart(variables().chain(nexts.iter().cloned().map(Ok)));
            *evaluation.trace() = trace;
        }
        let contribution = match self.role {
            _ if !passes => Contribution::Nothing,
            BodyRole::Term => Contribution::Term(evaluation.value(&self.body)?),
            BodyRole::Hit if evaluation.truth(&self.body)? => Contribution::Hit,
            BodyRole::EndsAt(truth) if evaluation.truth(&self.body)? == truth => Contribution::End,
            _ => Contribution::Nothing,
        };
        Ok(PlainPoint { contribution, trace: std::mem::take(evaluation.trace()), filter_events, nexts })
    }
}

impl Subject {
    /// `scan` is that of the whole task.
    pub(super) fn new(
        comparison: &Arc<Comparison>,
        scan: &Scan,
        fast_constants: Vec<Option<Integer>>,
    ) -> Self {
        Self {
            comparison: Arc::clone(comparison),
            scan: scan.clone(),
            sides: SideRule::of(scan),
            bounded: BoundedLoop::of(scan),
            part: WHOLE_PART,
            rewritten: scan.running.as_ref().map(|_| Loop::of_scan(scan)),
            fast_constants,
        }
    }

    /// `scan` has the terms of one of this scan's running sums, or is a variant of it, such as its filter alone.
    pub(super) fn for_part(&self, scan: &Scan) -> Self {
        let mut sums = (FIRST_TERMS_PART..).zip(self.scan.running.iter().flat_map(|running| &running.sums));
        Self {
            comparison: Arc::clone(&self.comparison),
            scan: scan.clone(),
            sides: SideRule::of(scan),
            bounded: BoundedLoop::of(scan),
            part: sums.find(|(_, sum)| sum.terms == *scan).map_or(VARIANT_PART, |(part, _)| part),
            rewritten: Some(Loop::of_scan(scan)),
            fast_constants: self.fast_constants.clone(),
        }
    }

    /// Returns whether the points are the terms of a running sum.
    pub(super) fn has_terms(&self) -> bool {
        self.part >= FIRST_TERMS_PART
    }

    /// A part has only placeholders for the running sums.
    pub(super) fn running_sums(&self) -> Option<&RunningSums> {
        self.scan.running.as_ref().filter(|_| self.part == WHOLE_PART)
    }

    pub(super) fn own_loop(&self) -> &Loop {
        self.rewritten.as_ref().unwrap_or(&self.comparison.scan.written)
    }

    pub(super) fn constants(&self) -> &[reference::Result<Value>] {
        let comparison = &self.comparison;
        comparison.evaluate(POINT_UNITS_MAX, |evaluation| {
            comparison.scan.constants(evaluation, &self.fast_constants)
        })
    }

    /// Returns the point at which a comparison is repeated, if it belongs to this part.
    pub(super) fn repeated_point(&self) -> Option<&[i128]> {
        match self.comparison.sample() {
            Sample::At(place) if place.part == self.part => Some(&place.point),
            _ => None,
        }
    }

    /// Compares what a point contributes, the variables of its `with`, and its checksum.
    pub(super) fn contrast(&self, evaluation: &mut Evaluation<'_>, fast: &FastPoint<'_>) -> Option<Contrast> {
        let own = self.own_loop();
        let described = || fast.contribution.describe(own.role);
        let plain = match own.evaluate(evaluation, self.constants(), fast.point, &fast.carried) {
            Ok(plain) => plain,
            Err(stop) => return Contrast::of_stop(described(), stop),
        };
        if plain.contribution.differs_from(&fast.contribution) {
            return Some(Contrast::new(described(), plain.contribution.describe(own.role)));
        }
        if let Some(contrast) = Contrast::of_values("the next value", &fast.nexts, &plain.nexts) {
            return Some(contrast);
        }
        if plain.trace.has_enclosure && !fast.is_evident {
            return None;
        }
        let checksum = self.checksum(evaluation, (fast.point, &fast.carried), &plain, fast.covers_filter)?;
        let fast_checksum = fast.checksum.filter(|fast| *fast != checksum)?;
        if self.sides.has_reals() && self.has_moved_calls(evaluation, fast, &plain)? {
            return None;
        }
        Some(Contrast::new(
            format!("other values (checksum {fast_checksum:08x})"),
            format!("{} (checksum {checksum:08x})", listed(&plain.trace)),
        ))
    }

    /// Stops the scan if there is a contrast.
    pub(super) fn report(
        &self,
        point: &[i128],
        run: Option<ComparedRun>,
        contrast: Option<Contrast>,
    ) -> Result<(), Cancelled> {
        let Some(Contrast { fast, reference, point: shown }) = contrast else { return Ok(()) };
        let named = match point {
            [] => "the start".to_owned(),
            _ if self.has_terms() => {
                format!("{} in a running sum", point_names::named(&self.scan, point))
            }
            _ => point_names::named(&self.scan, point),
        };
        // Only a whole scan whose points are independent can be repeated from the middle.
        let run = run.filter(|_| self.part == WHOLE_PART && !self.scan.is_ordered());
        let place = ComparedPlace { part: self.part, point: point.to_vec(), run };
        Err(self.comparison.report(Difference { place, point: shown.unwrap_or(named), fast, reference }))
    }
}

/// Lists the values that a point has compared or tested.
fn listed(trace: &Trace) -> String {
    let shown = trace.events.iter().filter_map(|event| match event {
        Traced::Side(side) => Some(side.to_string()),
        Traced::Decision(truth) => Some(truth.to_string()),
        Traced::Turns(turns) => Some(format!("a loop of {turns} turns")),
        Traced::Compared { .. } | Traced::Call(..) => None,
    });
    let shown: Vec<_> = shown.collect();
    if shown.is_empty() { "no values".to_owned() } else { format!("the values {}", shown.join(", ")) }
}
