//! Multiplies a batch of residues on a card, each modulo a number of its own.
//!
//! Both reductions multiply by a constant, so every residue is kept divided by that. Residues have signs, and are never
//! compared. A factor may be the result of a product times a multiplier below 2^m.
//!
//! **Montgomery's reduction** serves every odd N. Let R be the width, with R > 2 N 2^2m, and q = t/N modulo R, with
//! |q| <= R/2. The low halves of t and q N are equal, so the difference of their high halves is t/R modulo N. If both
//! factors of t are at most N 2^m, that difference is below N.
//!
//! **The fold** of [`Form`] takes one long product instead of three. A card shifts all numbers of a batch alike. So the
//! batch takes its least n, and each k takes the rest of its power of two. If k and c have at most f bits, a fold is below
//! 2^(n + 2f + 2), provided that x2 is below 2^n. That holds if n is at least twice the *headroom* 2f + 2 + m.

use rayon::prelude::*;
use rug::Integer;

use super::super::Form;
use crate::{
    card::{CardError, CardWorkspace, LongBatch, SumOfProducts, words_for_bits},
    parallel::note_helpers,
};

/// The square of a longer k would be no short factor for the card.
const FOLD_FACTOR_BITS_MAX: u32 = 600;

/// An odd modulus.
#[derive(Debug, Clone, Copy)]
pub(super) struct OddModulus<'m> {
    pub(super) number: &'m Integer,
    pub(super) form: Option<&'m Form>,
}

/// The reduction of a batch, as the host knows it.
#[derive(Debug)]
pub(super) struct ReductionPlan<'m> {
    moduli: Vec<OddModulus<'m>>,
    /// The forms with their common n, or `None` for Montgomery's reduction.
    forms: Option<Vec<Form>>,
    /// The width of a residue.
    words: u64,
}

impl<'m> ReductionPlan<'m> {
    pub(super) fn new(moduli: Vec<OddModulus<'m>>, multiplier_bits: u32) -> Self {
        if let Some((forms, bits)) = common_forms(&moduli, multiplier_bits) {
            return Self { moduli, forms: Some(forms), words: words_for_bits(bits.into()) };
        }
        let bits = moduli.iter().map(|modulus| modulus.number.significant_bits()).max().unwrap_or(0);
        Self {
            moduli,
            forms: None,
            words: words_for_bits(u64::from(bits) + u64::from(2 * multiplier_bits + 1)),
        }
    }

    /// Bounds the width of a residue, in any batch whose moduli have at most `bits` bits.
    pub(super) fn words_max(bits: u32, multiplier_bits: u32) -> u64 {
        // A form's multiple has a cofactor of up to 64 bits.
        let headroom = (2 * FOLD_FACTOR_BITS_MAX).min(bits / 2) + 64 + 2 * multiplier_bits + 2;
        words_for_bits(u64::from(bits) + u64::from(headroom))
    }

    fn width_bits(&self) -> u32 {
        u32::try_from(32 * self.words).expect("a modulus fits the card")
    }

    /// Returns the representation of `value` for the modulus at `index`.
    fn represent(&self, index: usize, value: &Integer) -> Integer {
        let number = self.moduli[index].number;
        let Some(forms) = &self.forms else { return Integer::from(value << self.width_bits()) % number };
        // Adds the multiple of N that makes the number divisible by k^2.
        let square = Integer::from(forms[index].multiplier.square_ref());
        let inverse = Integer::from(number % &square).invert(&square).unwrap_or_default();
        (value - Integer::from(value % &square) * inverse % &square * number) / square
    }
}

/// Returns the forms with one n, and the bits of a residue. Returns `None` if the fold does not serve them all.
fn common_forms(moduli: &[OddModulus<'_>], multiplier_bits: u32) -> Option<(Vec<Form>, u32)> {
    let forms: Vec<&Form> = moduli.iter().map(|modulus| modulus.form).collect::<Option<_>>()?;
    let shift = forms.iter().map(|form| form.shift).min()?;
    let factor_bits = |form: &&Form| {
        (form.multiplier.significant_bits() + form.shift - shift).max(form.addend.significant_bits())
    };
    let factor_bits = forms.iter().map(factor_bits).max().filter(|bits| *bits <= FOLD_FACTOR_BITS_MAX)?;
    let headroom = 2 * factor_bits + 2 + multiplier_bits;
    let with_common_shift = |form: &Form| Form {
        multiplier: Integer::from(&form.multiplier << (form.shift - shift)),
        shift,
        addend: form.addend.clone(),
    };
    (shift >= 2 * headroom).then(|| (forms.into_iter().map(with_common_shift).collect(), shift + headroom))
}

/// Returns the inverse of an odd number modulo `2^bits`, with a sign. Each step of Newton's iteration doubles the bits.
fn inverse_modulo_power_of_two(odd: &Integer, bits: u32) -> Integer {
    if bits <= 1 {
        return Integer::from(1);
    }
    let half = inverse_modulo_power_of_two(odd, bits.div_ceil(2));
    let correction = (2_u32 - Integer::from(odd.keep_bits_ref(bits)) * &half).keep_bits(bits);
    (half * correction).keep_signed_bits(bits)
}

#[derive(Debug)]
enum CardReduction {
    Montgomery {
        moduli: LongBatch,
        inverses: LongBatch,
    },
    /// `factors` are k^2, -k c, and c^2.
    Fold {
        shift: u32,
        factors: [LongBatch; 3],
    },
    /// The fold for 2^n - 1 or 2^n + 1, which needs only sums.
    UnitFold {
        shift: u32,
        is_plus_one: bool,
    },
}

/// The moduli of a batch on a card.
#[derive(Debug)]
pub(super) struct CardModuli<'m> {
    plan: ReductionPlan<'m>,
    reduction: CardReduction,
    /// The plain number 1 for each modulus.
    pub(super) ones: LongBatch,
}

/// Copies `count` numbers to the card, which the host computes on all its threads.
fn upload(
    workspace: &CardWorkspace,
    count: usize,
    number: impl Fn(usize) -> Integer + Send + Sync,
) -> Result<LongBatch, CardError> {
    let numbers: Vec<Integer> = (0..count).into_par_iter().inspect(note_helpers()).map(number).collect();
    LongBatch::of(workspace, &numbers.iter().collect::<Vec<_>>())
}

impl<'m> CardModuli<'m> {
    pub(super) fn new(workspace: &CardWorkspace, plan: ReductionPlan<'m>) -> Result<Self, CardError> {
        let count = plan.moduli.len();
        let are_all = |forms: &[Form], addend: i32| {
            forms.iter().all(|form| form.multiplier == 1 && form.addend == addend)
        };
        let reduction = match &plan.forms {
            Some(forms) if are_all(forms, 1) || are_all(forms, -1) => {
                CardReduction::UnitFold { shift: forms[0].shift, is_plus_one: forms[0].addend == 1 }
            }
            Some(forms) => {
                let factors = [
                    upload(workspace, count, |index| forms[index].multiplier.square_ref().into())?,
                    upload(workspace, count, |index| {
                        -forms[index].multiplier.clone() * &forms[index].addend
                    })?,
                    upload(workspace, count, |index| forms[index].addend.square_ref().into())?,
                ];
                CardReduction::Fold { shift: forms[0].shift, factors }
            }
            None => {
                let numbers: Vec<&Integer> = plan.moduli.iter().map(|modulus| modulus.number).collect();
                let inverse = |index: usize| inverse_modulo_power_of_two(numbers[index], plan.width_bits());
                CardReduction::Montgomery {
                    moduli: LongBatch::of(workspace, &numbers)?,
                    inverses: upload(workspace, count, inverse)?,
                }
            }
        };
        Ok(Self { plan, reduction, ones: upload(workspace, count, |_| Integer::from(1))? })
    }

    /// The width of a residue.
    pub(super) fn words(&self) -> u64 {
        self.plan.words
    }

    /// Copies a residue for each modulus to the card. `value` gives it by the index of the modulus, below the modulus.
    pub(super) fn residues(
        &self,
        value: impl Fn(usize) -> Integer + Send + Sync,
    ) -> Result<LongBatch, CardError> {
        upload(self.ones.workspace(), self.plan.moduli.len(), |index| {
            self.plan.represent(index, &value(index))
        })
    }

    /// Returns numbers that are congruent to the plain values of `residues`.
    pub(super) fn plain(&self, residues: &LongBatch) -> Result<LongBatch, CardError> {
        self.product(residues, &self.ones)
    }

    pub(super) fn product(&self, a: &LongBatch, b: &LongBatch) -> Result<LongBatch, CardError> {
        let words = self.words();
        let whole = a.product(b, 2 * words)?;
        match &self.reduction {
            CardReduction::Montgomery { moduli, inverses } => {
                let quotients = whole.word_range(0..words).product(inverses, words)?;
                let multiples = quotients.product(moduli, 2 * words)?;
                let [whole, multiples] =
                    [whole, multiples].map(|numbers| numbers.word_range(words..2 * words));
                LongBatch::sum(&[whole.shifted(0), multiples.shifted(0).negated_if(true)], words)
            }
            CardReduction::Fold { shift, factors } => self.fold(&whole, *shift, factors),
            CardReduction::UnitFold { shift, is_plus_one } => {
                let cut = u64::from(*shift);
                let middle = whole.shifted(-i64::from(*shift)).below(2 * cut).negated_if(*is_plus_one);
                let lower = LongBatch::sum(&[whole.shifted(0).below(cut), middle], words)?;
                LongBatch::sum(&[lower.shifted(0), whole.shifted(-2 * i64::from(*shift))], words)
            }
        }
    }

    fn fold(&self, whole: &LongBatch, shift: u32, factors: &[LongBatch; 3]) -> Result<LongBatch, CardError> {
        let words = self.words();
        let cut = u64::from(shift);
        let part = |words| LongBatch::unwritten(whole.workspace(), whole.count(), words);
        let low = part(words_for_bits(cut))?;
        let middle = part(words_for_bits(cut))?;
        let top = part(words_for_bits(2 * (32 * words - cut)))?;
        LongBatch::write_sums(&[
            (&low, &[whole.shifted(0).below(cut)]),
            (&middle, &[whole.shifted(-i64::from(shift)).below(2 * cut)]),
            (&top, &[whole.shifted(-2 * i64::from(shift))]),
        ]);
        let pairs = [[&low, &factors[0]], [&middle, &factors[1]]];
        let [lower] = LongBatch::sums_of_products([SumOfProducts { pairs: &pairs, words }])?;
        let upper = top.product(&factors[2], words.min(top.words() + factors[2].words()))?;
        LongBatch::sum(&[lower.shifted(0), upper.shifted(0)], words)
    }
}
