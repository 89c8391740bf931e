//! Keeps the state of one power between its stretches on a card, and checks each stretch on the host.
//!
//! Cut the exponent into pieces e(i) of M = [`PIECE_BITS`] bits, the highest first, so that u(i + 1) = u(i)^(2^M) a^e(i).
//! For a stretch from j to m, the card returns u(m) and the product D = u(j) … u(m - 1). The host then tests
//!
//! ```text
//! D^(2^M) a^(e(j) + … + e(m - 1)) u(j) = D u(m)   and   D u(m) != 0
//! ```
//!
//! with its own N, a, exponent and u(j). An error of the card multiplies one step by a factor other than 1, and so breaks the
//! equation. Zeros would satisfy it, but a is coprime to N, so no true residue is 0. The card takes no part in the test.

use std::time::Instant;

use rug::Integer;

use super::{
    super::{
        Form, LongModulus, Power,
        states::{Fingerprinted, SavedStates},
        windows::Windows,
    },
    moduli::OddModulus,
};
use crate::{
    card::product_work,
    control::{Cancelled, Control},
};

/// A piece costs the card one product, and a stretch costs the host the squarings of one piece.
pub(super) const PIECE_BITS: u32 = 24;
/// A longer base is no short factor for the card.
pub(super) const SHORT_BASE_BITS_MAX: u32 = 63;
/// From this length on, stretches are longer, since the card waits for seconds while the host checks one.
const HUGE_BITS: u32 = 1 << 20;
const HUGE_STRETCH_FACTOR: u32 = 3;

/// What the card says about a stretch. Both numbers are plain, and may lie outside `0..N`.
#[derive(Debug)]
pub(super) struct StretchEnd {
    pub(super) product: Integer,
    pub(super) power: Integer,
}

/// Chains of one class share a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ChainClass {
    /// The card's transforms have powers of two as their lengths.
    length_log2: u32,
    has_form: bool,
    has_long_base: bool,
}

/// A power, and how far it is checked. Its *marks* are the residues that [`Power::residues`] returns.
#[derive(Debug, Clone)]
pub(super) struct CardChain {
    pub(super) power: Power,
    form: Option<Form>,
    marks_wanted: u32,
    marks: Vec<Fingerprinted>,
    /// The number of low bits of the exponent that are still to come. It is a multiple of [`PIECE_BITS`].
    pub(super) remaining: u32,
    residue: Fingerprinted,
    /// Shares the cancellation and the checkpoints of the task.
    pub(super) control: Control,
    saved_at: Instant,
    pub(super) card_work: u64,
    pub(super) host_work: u64,
}

/// Returns whether a card can compute the power, and the host's checks would leave a gain.
pub(super) fn suits_card(power: &Power, marks: u32, control: &Control) -> bool {
    let bits_min = control.thresholds().card_power_bits;
    power.modulus.significant_bits() >= bits_min
        && power.piece_bits(marks) >= bits_min / 4
        && power.modulus.is_odd()
        && Integer::from(power.base.gcd_ref(&power.modulus)) == 1
}

/// Returns the work of `count` products modulo the power's modulus.
pub(super) fn products_work(power: &Power, count: u64) -> u64 {
    count * product_work(power.modulus.significant_bits().into())
}

impl CardChain {
    /// Resumes from a checkpoint of `task`, if it has one. The power must [suit a card](suits_card).
    pub(super) fn new(power: Power, marks_wanted: u32, task: &Control) -> Self {
        let control = task.aside_with_thresholds();
        let is_long = u64::from(power.modulus.significant_bits()) >= control.thresholds().card_bits;
        if let Some(checkpoints) = task.checkpoints().filter(|_| is_long) {
            control.set_checkpoints(checkpoints.clone());
        }
        let mut chain = Self {
            form: Form::of(&power.modulus),
            remaining: power.exponent.significant_bits().next_multiple_of(PIECE_BITS),
            power,
            marks_wanted,
            marks: Vec::new(),
            residue: Fingerprinted::new(Integer::from(1)),
            control,
            saved_at: Instant::now(),
            card_work: 0,
            host_work: 0,
        };
        chain.resume();
        chain
    }

    /// Returns a copy that writes no checkpoint, and outlives the task.
    pub(super) fn sample(&self) -> Self {
        Self { control: Control::default(), ..self.clone() }
    }

    fn states(&self) -> SavedStates<'_> {
        let Power { base, exponent, modulus } = &self.power;
        SavedStates::new(&self.control, "card-power", modulus, &[base, exponent, &self.marks_wanted.into()])
    }

    fn resume(&mut self) {
        let total = self.total_bits();
        let count_at = |done: u32| {
            let remaining = total.checked_sub(done).filter(|bits| bits % PIECE_BITS == 0)?;
            Some(self.marks_at(remaining) + 1)
        };
        let Some((done, mut marks)) = self.states().load(count_at) else { return self.add_marks() };
        self.residue = marks.pop().expect("a state has its residue");
        self.marks = marks;
        self.remaining = total - done;
    }

    fn save_if_due(&mut self) {
        let mut states = self.states();
        if states.is_due_after(self.saved_at.elapsed()) || (self.is_finished() && states.wants_last_state()) {
            let numbers = self.marks.iter().chain([&self.residue]);
            states.save(self.done_bits(), numbers.map(|number| (&number.value, number.fingerprint)));
            self.saved_at = Instant::now();
        }
    }

    pub(super) fn bits(&self) -> u32 {
        self.power.modulus.significant_bits()
    }

    pub(super) fn total_bits(&self) -> u32 {
        self.power.exponent.significant_bits().next_multiple_of(PIECE_BITS)
    }

    pub(super) fn done_bits(&self) -> u32 {
        self.total_bits() - self.remaining
    }

    pub(super) fn is_finished(&self) -> bool {
        self.remaining == 0
    }

    pub(super) fn class(&self) -> ChainClass {
        ChainClass {
            length_log2: self.bits().ilog2(),
            has_form: self.form.is_some(),
            has_long_base: self.power.base.significant_bits() > SHORT_BASE_BITS_MAX,
        }
    }

    pub(super) fn modulus(&self) -> OddModulus<'_> {
        OddModulus { number: &self.power.modulus, form: self.form.as_ref() }
    }

    pub(super) fn residue(&self) -> &Integer {
        &self.residue.value
    }

    /// Returns the number of marks that lie less than a piece beyond the point with `remaining` bits.
    fn marks_at(&self, remaining: u32) -> usize {
        let later =
            (remaining + 1).saturating_sub(PIECE_BITS).div_ceil(self.power.piece_bits(self.marks_wanted));
        self.marks_wanted.saturating_sub(later) as usize
    }

    /// Returns the bits that remain at the next mark.
    fn next_mark(&self) -> u32 {
        let reached = u32::try_from(self.marks.len()).unwrap_or(u32::MAX);
        self.marks_wanted.saturating_sub(reached + 1) * self.power.piece_bits(self.marks_wanted)
    }

    /// Returns the number of pieces of the next stretch. It ends before the next mark.
    pub(super) fn stretch_pieces(&self) -> u32 {
        let factor = if self.bits() >= HUGE_BITS { HUGE_STRETCH_FACTOR } else { 1 };
        ((self.remaining - self.next_mark()) / PIECE_BITS)
            .min(factor * self.control.thresholds().card_stretch_pieces)
    }

    /// Returns the piece of the exponent with this index in the next stretch.
    pub(super) fn piece(&self, index: u32) -> u32 {
        let first = self.remaining - (index + 1) * PIECE_BITS;
        let limb =
            |index: u32| u128::from(self.power.exponent.as_limbs().get(index as usize).copied().unwrap_or(0));
        let both = limb(first / 64) | (limb(first / 64 + 1) << 64);
        u32::try_from((both >> (first % 64)) % (1 << PIECE_BITS)).expect("a piece is shorter than a word")
    }

    /// Goes on from the checked residue to the marks within the next piece. Each of those products is checked by itself.
    fn add_marks(&mut self) {
        while self.marks.len() < self.marks_at(self.remaining) {
            let bits = self.next_mark().min(self.remaining)..self.remaining;
            if bits.is_empty() {
                self.marks.push(self.residue.clone());
                continue;
            }
            self.host_work += products_work(&self.power, bits.len() as u64);
            let modulus = LongModulus::new(&self.power.modulus, &self.control).checked();
            let windows = Windows::new(&modulus, &self.power.base, PIECE_BITS);
            let Ok(mark) = windows.append(modulus.residue(self.residue()), &self.power.exponent, bits) else {
                return;
            };
            self.marks.push(Fingerprinted::new(modulus.integer(&mark)));
        }
    }

    /// Moves to the end of a stretch of `pieces` if that passes the check. Returns whether it does.
    pub(super) fn accept(&mut self, pieces: u32, end: &StretchEnd) -> Result<bool, Cancelled> {
        let power = Fingerprinted::new(end.power.modulo_ref(&self.power.modulus).into());
        if !self.passes_check(pieces, &end.product, &power.value)? {
            return Ok(false);
        }
        self.residue = power;
        self.remaining -= pieces * PIECE_BITS;
        self.add_marks();
        // A cancellation or a fault leaves marks out.
        self.control.check()?;
        self.save_if_due();
        Ok(true)
    }

    fn passes_check(&self, pieces: u32, product: &Integer, power: &Integer) -> Result<bool, Cancelled> {
        let base = &self.power.base;
        let modulus = LongModulus::new(&self.power.modulus, &self.control);
        let exponent_sum = Integer::from((0..pieces).map(|index| u64::from(self.piece(index))).sum::<u64>());
        let product = modulus.residue(product);
        let carried = modulus.power(base, &Integer::from(&exponent_sum >> PIECE_BITS))?;
        let windows = Windows::new(&modulus, base, PIECE_BITS);
        let raised = windows.append(modulus.product(&product, &carried), &exponent_sum, 0..PIECE_BITS)?;
        let left = modulus.integer(&modulus.product(&raised, &modulus.residue(self.residue())));
        let right = modulus.integer(&modulus.product(&product, &modulus.residue(power)));
        Ok(left == right && !right.is_zero() && self.residue.is_intact())
    }

    /// Returns the marks. This thread computes what the card has left.
    pub(super) fn finish(&mut self, task: &Control) -> Result<Vec<Integer>, Cancelled> {
        let mut is_sound = self.done_bits() > 0;
        while is_sound && !self.is_finished() {
            let pieces = self.stretch_pieces();
            let end = self.stretch_on_cpu(pieces, task)?;
            is_sound = self.accept(pieces, &end)?;
            if !is_sound {
                task.count_failed_check();
            }
        }
        task.check()?;
        if is_sound && self.marks.iter().all(Fingerprinted::is_intact) {
            return Ok(std::mem::take(&mut self.marks).into_iter().map(|mark| mark.value).collect());
        }
        self.card_work = 0;
        self.host_work += products_work(&self.power, self.total_bits().into());
        self.power.residues_on_cpu(self.marks_wanted, task)
    }

    fn stretch_on_cpu(&mut self, pieces: u32, task: &Control) -> Result<StretchEnd, Cancelled> {
        self.host_work += products_work(&self.power, (pieces * PIECE_BITS).into());
        let modulus = LongModulus::new(&self.power.modulus, task);
        let windows = Windows::new(&modulus, &self.power.base, pieces * PIECE_BITS);
        let mut power = modulus.residue(self.residue());
        let mut product = modulus.residue(&Integer::from(1));
        for index in 0..pieces {
            product = modulus.product(&product, &power);
            power = windows.append(power, &self.piece(index).into(), 0..PIECE_BITS)?;
            task.set_step_progress((self.done_bits() + index * PIECE_BITS).into(), self.total_bits().into());
        }
        Ok(StretchEnd { product: modulus.integer(&product), power: modulus.integer(&power) })
    }
}
