//! Adds up the results of consecutive points.

use arithmetic::control::Cancelled;
use expression::Goal;
use job::expressions::{
    BlockEnd, BlockExtras, CarriedValue, Coverage, Message, Point, ProbableHits, RefusalKind, ScanValue,
    ScannedBlock, Uncertainty, UnsettledPoints, Words,
};
use rug::Integer;
use wire::limits::BLOCK_VALUE_BITS_MAX;

use crate::{
    budget::work::{EvalStop, refuse},
    points::point::{PointResult, PointValue},
    routine::PointTotals,
    values::fixed::{FixedValue, from_bytes, to_bytes},
};

/// A sum of fewer than 2^64 terms of this size fits a block.
const TERM_BITS_MAX: u32 = BLOCK_VALUE_BITS_MAX - 64;

/// The result of consecutive points, up to the first that ends the scan.
#[derive(Debug, Clone, Default)]
pub(super) struct ScanPart {
    pub(super) totals: PointTotals,
    /// The first hits, ascending.
    pub(super) listed: Vec<Point>,
    pub(super) unsettled: Option<UnsettledPoints>,
    pub(super) end: Option<BlockEnd>,
    /// The checksum of the counterexample, which `totals` leaves out.
    pub(super) end_checksum: u128,
    /// The coverage of the counterexample, which `totals` leaves out too.
    pub(super) end_coverage: Coverage,
    /// Lists every probable hit. [`ScanPart::to_block`] shortens the list.
    pub(super) probable: ProbableHits,
    /// The total of the terms, if the scan has fractions. [`ScanPart::append`] leaves it as it is.
    pub(super) enclosure: Option<ScanValue>,
    /// The carried values after the last point. [`ScanPart::append`] leaves them too.
    pub(super) carried: Vec<CarriedValue>,
}

impl ScanPart {
    pub(super) fn add_totals(&mut self, goal: Goal, other: PointTotals) {
        self.totals.add(goal, other);
    }

    /// Adds the next point, and lists it if it is a hit and fewer than `listed_max` are listed. Returns the term of a scan
    /// with fractions, which the caller must add.
    pub(super) fn add_point(
        &mut self,
        goal: Goal,
        point: &[i128],
        result: Result<PointResult, EvalStop>,
        listed_max: usize,
    ) -> Result<Option<FixedValue>, Cancelled> {
        let result = match result.and_then(|result| self.check_size(goal, result)) {
            Ok(result) => result,
            Err(stop) => {
                self.end = Some(BlockEnd::Refused(point.to_vec(), stop.into_refusal()?));
                return Ok(None);
            }
        };
        if goal == Goal::Holds && matches!(result.value, PointValue::Boolean(false)) {
            self.end = Some(BlockEnd::Counterexample(point.to_vec()));
            self.end_checksum = result.checksum;
            self.end_coverage = result.coverage;
            return Ok(None);
        }
        self.totals.checksum = self.totals.checksum.wrapping_add(result.checksum);
        self.totals.coverage |= result.coverage;
        match result.value {
            PointValue::Boolean(true) if goal != Goal::Holds => {
                self.totals.hits += 1;
                if self.listed.len() < listed_max {
                    self.listed.push(point.to_vec());
                }
            }
            PointValue::Boolean(_) | PointValue::Filtered => {}
            PointValue::Unsettled(reason) => self.add_unsettled(point, reason),
            PointValue::ProbableHit => {
                self.add_unsettled(point, Uncertainty::ProbablePrime);
                self.probable.count += 1;
                self.probable.listed.push(point.to_vec());
            }
            PointValue::Term(term) => self.totals.add_term(goal, term),
            PointValue::Number(term) => return Ok(Some(term)),
        }
        Ok(None)
    }

    fn add_unsettled(&mut self, point: &[i128], reason: Uncertainty) {
        UnsettledPoints { count: 1, first: point.to_vec(), reason }.append_to(&mut self.unsettled);
    }

    /// Refuses a term with which the value of a block could grow too large.
    fn check_size(&self, goal: Goal, result: PointResult) -> Result<PointResult, EvalStop> {
        let bits = match &result.value {
            PointValue::Term(term) => {
                let factor = self.totals.value.as_ref().filter(|_| goal == Goal::Product);
                u64::from(term.significant_bits()) + u64::from(factor.map_or(0, Integer::significant_bits))
            }
            PointValue::Number(term) if matches!(goal, Goal::Product | Goal::Last) => term.bits(),
            PointValue::Number(term) => term.magnitude_bits(),
            _ => 0,
        };
        if bits <= u64::from(TERM_BITS_MAX) {
            return Ok(result);
        }
        let message = Words::TooLargeTotal.of([Message::shown(TERM_BITS_MAX)]);
        Err(refuse(RefusalKind::Size, message))
    }

    /// Adds the points that follow, unless the scan has ended.
    pub(super) fn append(&mut self, goal: Goal, next: Self, listed_max: usize) {
        if self.end.is_some() {
            return;
        }
        self.add_totals(goal, next.totals);
        self.listed.extend(next.listed);
        self.listed.truncate(listed_max);
        if let Some(unsettled) = next.unsettled {
            unsettled.append_to(&mut self.unsettled);
        }
        self.probable.count += next.probable.count;
        self.probable.listed.extend(next.probable.listed);
        self.end = next.end;
        self.end_checksum = next.end_checksum;
        self.end_coverage = next.end_coverage;
    }

    /// The block lists up to `probable_max` probable hits.
    pub(super) fn to_block(&self, probable_max: usize) -> ScannedBlock {
        let mut coverage = self.totals.coverage;
        coverage |= self.end_coverage;
        ScannedBlock {
            #[expect(clippy::cast_possible_truncation, reason = "a block's checksum is taken modulo 2^64")]
            checksum: self.totals.checksum as u64,
            hits: self.totals.hits,
            listed: self.listed.clone(),
            value: self.totals.value.as_ref().map(to_bytes),
            unsettled: self.unsettled.clone(),
            end: self.end.clone(),
            coverage,
            extras: BlockExtras {
                probable: ProbableHits {
                    count: self.probable.count,
                    listed: self.probable.listed.iter().take(probable_max).cloned().collect(),
                },
                enclosure: self.enclosure.clone(),
                carried: if self.end.is_some() { Vec::new() } else { self.carried.clone() },
            },
        }
    }
}

impl From<ScannedBlock> for ScanPart {
    fn from(block: ScannedBlock) -> Self {
        let value = block.value.as_ref().map(from_bytes);
        Self {
            totals: PointTotals {
                checksum: block.checksum.into(),
                hits: block.hits,
                value,
                coverage: block.coverage,
            },
            listed: block.listed,
            unsettled: block.unsettled,
            end: block.end,
            end_checksum: 0,
            end_coverage: Coverage::default(),
            probable: block.extras.probable,
            enclosure: block.extras.enclosure,
            carried: block.extras.carried,
        }
    }
}
