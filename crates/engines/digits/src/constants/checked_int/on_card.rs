//! Runs the checked operations on a card, where their results stay.
//!
//! The host learns a result's sign, length and residue from a [`NumberSummary`], and makes the same checks as for its own
//! numbers. The CPU alone computes the residues at both ends of the chain: those of a series from its terms, and that of
//! the decimals from their text. So the card's reports must lead from the one to the other.
//!
//! # Error bound
//!
//! The prime is drawn at random for each computation, and no number depends on it. Take the first result that is wrong,
//! in whatever way. It breaks an equation between integers of L bits, its own or that of its chain (`chain.rs`). The sides
//! agree modulo the prime with a probability below `L / 2^60` ([`arithmetic::residues`]). That is 2^-33 for ten million
//! decimals, and 2^-29 for the longest products that a card takes.
//! The bound holds for faults, and not for a card that uses the prime to forge a report.
//!
//! Newton's iterates and the levels of the change of base have no checks of their own. A wrong word there either
//! changes nothing, or breaks the equation of the quotient, the root or the decimals.
//!
//! Each function returns `None` if the CPU is to compute the result: the numbers are short, do not fit, or the card has
//! stopped.

use std::cell::RefCell;

use arithmetic::{
    card::{CardError, CardProgress, CardWorkspace, LongBatch, SumOfProducts, words_for_bits},
    card_arithmetic::{self, NumberSummary, ScaledNumber, SubtreePlan},
    control::{Cancelled, Interrupted},
    product::{self, limbs::signed},
};
use rug::Integer;

use super::{CheckedInt, IntPlace, ResidueChecks};

/// An estimate with its remainder, and the remainder's distance from its bound.
type Remainders = [CheckedInt; 3];

pub(super) fn require(is_right: bool) -> Result<(), CardError> {
    if is_right { Ok(()) } else { Err(CardError::Wrong) }
}

impl CheckedInt {
    /// Returns the number on the card, to which it is copied if necessary.
    pub(super) fn batch(&self, workspace: &CardWorkspace) -> Result<LongBatch, CardError> {
        match &self.place {
            IntPlace::Host(value) => LongBatch::of(workspace, &[value]),
            IntPlace::Card(number) => Ok(number.batch.clone()),
        }
    }
}

/// A number on a card, whose summary has been checked.
#[derive(Debug)]
pub(super) struct CardInt {
    batch: LongBatch,
    pub(super) summary: NumberSummary,
}

impl ResidueChecks<'_> {
    /// Runs `work` if an operand is on the card, or if a result of `new_bits` is long enough to begin its life there.
    pub(super) fn on_card<T>(
        &self,
        operands: &[&CheckedInt],
        new_bits: u64,
        work: impl Fn(&CardWorkspace) -> Result<T, CardError>,
    ) -> Option<T> {
        let is_due = self.keeps_on_card
            && (operands.iter().any(|operand| operand.is_on_card())
                || new_bits >= self.control.thresholds().card_bits);
        if is_due { self.control.on_card(work) } else { None }
    }

    pub(super) fn goes_on(&self) -> impl Fn(u64) -> bool {
        |_| self.control.check().is_ok()
    }

    /// Runs the card's queue, and returns the numbers with the residues that it reports. The caller checks these.
    pub(super) fn all_reported(
        &self,
        batches: &[LongBatch],
        progress: CardProgress<'_>,
    ) -> Result<Vec<CheckedInt>, CardError> {
        let summaries = card_arithmetic::summaries(batches, self.prime(), progress)?;
        let numbers = batches.iter().zip(summaries).map(|(batch, summary)| {
            let batch = batch.word_range(0..words_for_bits(summary.bits).min(batch.words()));
            let form = self.prime().montgomery_form(summary.residue);
            CheckedInt { place: IntPlace::Card(CardInt { batch, summary }.into()), form }
        });
        Ok(numbers.collect())
    }

    fn reported<const COUNT: usize>(
        &self,
        batches: &[LongBatch; COUNT],
        progress: CardProgress<'_>,
    ) -> Result<[CheckedInt; COUNT], CardError> {
        Ok(self.all_reported(batches, progress)?.try_into().expect("each batch has a summary"))
    }

    fn checked(&self, batch: LongBatch, form: u64) -> Result<CheckedInt, CardError> {
        let [number] = self.reported(&[batch], &self.goes_on())?;
        require(number.form == form)?;
        Ok(number)
    }

    fn read(&self, number: &CheckedInt) -> Result<CheckedInt, CardError> {
        let IntPlace::Card(on_card) = &number.place else { return Ok(number.clone()) };
        let copy = self.wrap(on_card.batch.read(&self.goes_on())?.remove(0));
        require(copy.form == number.form)?;
        Ok(copy)
    }

    /// Returns the number in the host's memory, to which it is copied if necessary.
    pub(in crate::constants) fn on_host(&self, number: &CheckedInt) -> Result<CheckedInt, Interrupted> {
        if !number.is_on_card() {
            return Ok(number.clone());
        }
        let copy = self.control.on_card(|_| self.read(number));
        self.control.check()?;
        copy.ok_or(Interrupted::CardLost)
    }

    /// Sums a subtree, whose `P B`, `Q B` and T must have the residues that `forms` computes meanwhile. They come back
    /// to the host unless long numbers are kept on the card.
    pub(in crate::constants) fn subtree_on_card(
        &self,
        plan: &SubtreePlan,
        forms: impl Fn() -> Result<[u64; 3], Cancelled>,
        progress: CardProgress<'_>,
    ) -> Option<[CheckedInt; 3]> {
        self.control.on_card(|workspace| {
            let sums = plan.sum(workspace)?;
            workspace.begin();
            let forms = forms().map_err(|_| CardError::Stopped)?;
            let [p, q, t] = self.reported(&sums, progress)?;
            require([p.form, q.form, t.form] == forms)?;
            Ok(if self.keeps_on_card { [p, q, t] } else { [self.read(&p)?, self.read(&q)?, self.read(&t)?] })
        })
    }

    /// Queues any operations on `operands`. Their results, of about `bits` bits, must have the residues `forms`.
    pub(in crate::constants) fn results_on_card<const COUNT: usize>(
        &self,
        operands: &[CheckedInt],
        bits: u64,
        forms: [u64; COUNT],
        queue: impl Fn(&CardWorkspace, &[LongBatch]) -> Result<[LongBatch; COUNT], CardError>,
    ) -> Option<[CheckedInt; COUNT]> {
        self.on_card(&[], bits, |workspace| {
            let batches =
                operands.iter().map(|operand| operand.batch(workspace)).collect::<Result<Vec<_>, _>>()?;
            let results = self.reported(&queue(workspace, &batches)?, &self.goes_on())?;
            require(results.each_ref().map(CheckedInt::form) == forms)?;
            Ok(results)
        })
    }

    /// The products of `common` with each factor.
    pub(super) fn products_on_card<const COUNT: usize>(
        &self,
        common: &CheckedInt,
        factors: [&CheckedInt; COUNT],
    ) -> Option<[CheckedInt; COUNT]> {
        self.on_card(&[common, factors[0], factors[COUNT - 1]], 0, |workspace| {
            let shared = common.batch(workspace)?;
            let own = factors.iter().map(|factor| factor.batch(workspace)).collect::<Result<Vec<_>, _>>()?;
            let pairs: [_; COUNT] = std::array::from_fn(|index| [[&shared, &own[index]]]);
            let wanted: [_; COUNT] = std::array::from_fn(|index| SumOfProducts {
                pairs: &pairs[index],
                words: words_for_bits(common.bits() + factors[index].bits()),
            });
            let products = self.reported(&LongBatch::sums_of_products(wanted)?, &self.goes_on())?;
            let forms = factors.map(|factor| self.prime().product(common.form, factor.form));
            require(products.each_ref().map(CheckedInt::form) == forms)?;
            Ok(products)
        })
    }

    /// Like [`Self::products_on_card`], for factors and products in the host's memory.
    pub(super) fn products_by_card<const COUNT: usize>(
        &self,
        common: &CheckedInt,
        factors: [&CheckedInt; COUNT],
    ) -> Option<[CheckedInt; COUNT]> {
        // The residues of unchecked numbers may be wrong, for which the card would be blamed.
        if self.deferred.is_some() || self.control.card().is_none() {
            return None;
        }
        let forms = factors.map(|factor| self.prime().product(common.form, factor.form));
        let is_negative = |index: usize| common.is_negative() != factors[index].is_negative();
        let is_right = |(index, magnitude): (usize, &Integer)| {
            let form = self.form(magnitude);
            forms[index] == if is_negative(index) { self.prime().subtract(0, form) } else { form }
        };
        let mut magnitudes = product::magnitudes_by_card(
            self.control,
            common.value(),
            factors.map(CheckedInt::value),
            &|magnitudes| magnitudes.iter().enumerate().all(is_right),
        )?;
        Some(std::array::from_fn(|index| {
            let magnitude = std::mem::take(&mut magnitudes[index]);
            CheckedInt::new(if is_negative(index) { -magnitude } else { magnitude }, forms[index])
        }))
    }

    /// `a 2^up + b` or `a 2^up - b`, which has the residue `form`.
    pub(super) fn sum_on_card(
        &self,
        a: &CheckedInt,
        up: u64,
        b: &CheckedInt,
        is_minus: bool,
        form: u64,
    ) -> Option<CheckedInt> {
        self.on_card(&[a, b], 0, |workspace| {
            let words = words_for_bits((a.bits() + up).max(b.bits()) + 1);
            let a = a.batch(workspace)?;
            let b = b.batch(workspace)?;
            self.checked(
                LongBatch::sum(&[a.shifted(signed(up)), b.shifted(0).negated_if(is_minus)], words)?,
                form,
            )
        })
    }

    pub(super) fn shifted_on_card(&self, a: &CheckedInt, up: u64) -> Option<CheckedInt> {
        self.on_card(&[a], a.bits() + up, |workspace| {
            let shifted =
                LongBatch::sum(&[a.batch(workspace)?.shifted(signed(up))], words_for_bits(a.bits() + up))?;
            self.checked(shifted, self.form_of_shifted(a, up))
        })
    }

    /// `floor(a / 2^cut)` and the remainder.
    pub(super) fn split_on_card(&self, a: &CheckedInt, cut: u64) -> Option<(CheckedInt, CheckedInt)> {
        self.on_card(&[a], 0, |workspace| {
            let parts = a.batch(workspace)?.split(cut, words_for_bits(a.bits().saturating_sub(cut)))?;
            let [high, low] = self.reported(&parts, &self.goes_on())?;
            let form = self.prime().add(self.form_of_shifted(&high, cut), low.form);
            require(form == a.form && !low.is_negative() && low.bits() <= cut)?;
            Ok((high, low))
        })
    }

    pub(super) fn power_of_five_on_card(&self, exponent: u64) -> Option<CheckedInt> {
        self.on_card(&[], 2 * exponent, |workspace| {
            let form = self.prime().power(self.prime().montgomery_form(5), exponent);
            self.checked(card_arithmetic::power_of_five(workspace, exponent)?, form)
        })
    }

    /// `q = floor(a 2^up / b)` and the remainder r. Checks `q b + r = a 2^up` and `0 <= r < b`.
    pub(super) fn div_rem_on_card(
        &self,
        a: &CheckedInt,
        up: u64,
        b: &CheckedInt,
    ) -> Option<(CheckedInt, CheckedInt)> {
        let prime = self.prime();
        self.on_card(&[a, b], (a.bits() + up).saturating_sub(b.bits()), |workspace| {
            let dividend = a.batch(workspace)?;
            let divisor = b.batch(workspace)?;
            let estimate = card_arithmetic::estimate_quotient(
                &ScaledNumber::new(&dividend, a.bits(), up)?,
                &ScaledNumber::new(&divisor, b.bits(), 0)?,
                self.control.thresholds().card_start_words,
                &self.goes_on(),
            )?;
            let words = words_for_bits(b.bits() + 2);
            let is_below_bound = |gap: &CheckedInt| !gap.is_negative() && !gap.is_zero();
            settle(estimate, is_below_bound, |quotient| {
                let remainder = difference(&dividend, up, &quotient.product(&divisor, words)?)?;
                let gap = difference(&divisor, 0, &remainder)?;
                let [q, r, gap] = self.reported(&[quotient, remainder, gap], &self.goes_on())?;
                require(prime.add(prime.product(q.form, b.form), r.form) == self.form_of_shifted(a, up))?;
                require(prime.add(r.form, gap.form) == b.form)?;
                Ok([q, r, gap])
            })
        })
    }

    /// `s = floor(sqrt(a 2^up))`. Checks `s^2 + r = a 2^up` and `0 <= r <= 2 s`.
    pub(super) fn square_root_on_card(&self, a: &CheckedInt, up: u64) -> Option<CheckedInt> {
        if a.is_negative() || a.is_zero() {
            return None;
        }
        let prime = self.prime();
        let root_bits = (a.bits() + up).div_ceil(2);
        self.on_card(&[a], root_bits, |workspace| {
            let radicand = a.batch(workspace)?;
            let estimate = card_arithmetic::estimate_root(
                &ScaledNumber::new(&radicand, a.bits(), up)?,
                self.control.thresholds().card_start_words,
                &self.goes_on(),
            )?;
            let words = words_for_bits(root_bits + 3);
            let is_below_bound = |gap: &CheckedInt| !gap.is_negative();
            let (root, _) = settle(estimate, is_below_bound, |root| {
                let remainder = difference(&radicand, up, &root.product(&root, words)?)?;
                let gap = difference(&root, 1, &remainder)?;
                let [s, r, gap] = self.reported(&[root, remainder, gap], &self.goes_on())?;
                require(prime.add(prime.product(s.form, s.form), r.form) == self.form_of_shifted(a, up))?;
                require(prime.add(r.form, gap.form) == self.form_of_shifted(&s, 1))?;
                Ok([s, r, gap])
            })?;
            Ok(root)
        })
    }

    /// Like [`card_arithmetic::write_decimals`]. The CPU checks that the text, as an integer, has the residue `form`.
    pub(in crate::constants) fn decimals_on_card(
        &self,
        fraction: &CheckedInt,
        point: u64,
        has_small_rest: bool,
        form: u64,
        places: &mut [u8],
        progress: CardProgress<'_>,
    ) -> Option<()> {
        let places = RefCell::new(places);
        self.on_card(&[fraction], point, |workspace| {
            let places = &mut **places.borrow_mut();
            card_arithmetic::write_decimals(
                &fraction.batch(workspace)?,
                point,
                has_small_rest,
                places,
                progress,
            )?;
            require(
                self.reducer.form_of_decimals_in_chunks(places, self.control.thresholds().chunk_words)
                    == form,
            )
        })
    }
}

/// `a 2^up - b`, at the width of b.
fn difference(a: &LongBatch, up: u64, b: &LongBatch) -> Result<LongBatch, CardError> {
    LongBatch::sum(&[a.shifted(signed(up)), b.shifted(0).negated_if(true)], b.words())
}

/// Returns the estimate or one of its neighbours, whichever has its remainder in range, and that remainder. Only a
/// result that is nearly an integer has an estimate that is off.
fn settle(
    estimate: LongBatch,
    is_below_bound: impl Fn(&CheckedInt) -> bool,
    remainders: impl Fn(LongBatch) -> Result<Remainders, CardError>,
) -> Result<(CheckedInt, CheckedInt), CardError> {
    let mut candidate = estimate;
    for _ in 0..2 {
        let [result, remainder, gap] = remainders(candidate.clone())?;
        if !remainder.is_negative() && is_below_bound(&gap) {
            return Ok((result, remainder));
        }
        let one = LongBatch::of(candidate.workspace(), &[&1.into()])?;
        let step = one.shifted(0).negated_if(remainder.is_negative());
        candidate = LongBatch::sum(&[candidate.shifted(0), step], candidate.words())?;
    }
    Err(CardError::Wrong)
}
