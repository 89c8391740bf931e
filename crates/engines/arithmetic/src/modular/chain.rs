//! Computes a long power with the check of Gerbicz and Li.
//!
//! Cut the exponent into pieces e(i) of M bits, the highest first. The residues then follow
//! u(i + 1) = u(i)^(2^M) a^e(i). The product of these equations over a *stretch* from j to m is
//!
//! ```text
//! (u(j) Q)^(2^M) a^(e(j) + … + e(m - 1)) = Q u(m),   where Q = u(j + 1) … u(m - 1).
//! ```
//!
//! That costs one product for each piece, and M squarings for each stretch. An error multiplies one equation by a factor
//! other than 1, and so breaks the product. This needs residues that are coprime to the modulus. So a side that is 0 fails,
//! and a base that shares a factor with the modulus has each product checked instead.
//!
//! Each stretch prepares the modulus anew, and begins and ends with plain integers. So the check also covers the constants
//! of the reduction and the conversions. GMP repeats a stretch that fails.

use rug::Integer;

use super::{
    modulus::LongModulus,
    states::{Fingerprinted, SavedStates},
    windows::Windows,
};
use crate::{
    control::{Cancelled, Control, HardwareFault, Site},
    product::MulBackend,
};

/// The squarings of a stretch times the bits of the modulus are at most this. An error then loses some twenty seconds.
const STRETCH_WORK_MAX: u64 = 1 << 36;
const PIECE_BITS_MIN: u32 = 8;

/// A power, with the intermediate residues that its caller wants: its *marks*. The last mark is the power.
pub(super) struct Chain<'c> {
    pub(super) base: &'c Integer,
    pub(super) exponent: &'c Integer,
    pub(super) modulus: &'c Integer,
    pub(super) marks: u32,
    /// The number of squarings from one mark to the next.
    pub(super) mark_bits: u32,
    pub(super) control: &'c Control,
}

/// A point of the chain.
struct Position {
    /// The number of low bits of the exponent that are still to come. It is a multiple of M.
    remaining: u32,
    power: Fingerprinted,
}

/// How a stretch is computed.
#[derive(Clone, Copy)]
struct Attempt {
    is_retry: bool,
    checks_products: bool,
    /// The bit that a drill has flipped in the first attempt.
    drill_bit: Option<u64>,
}

impl Chain<'_> {
    /// Returns M.
    fn piece_bits(&self) -> u32 {
        let affordable = STRETCH_WORK_MAX / u64::from(self.modulus.significant_bits());
        let stretch = self.exponent.significant_bits().min(u32::try_from(affordable).unwrap_or(u32::MAX));
        stretch.isqrt().max(PIECE_BITS_MIN) + 1
    }

    /// Returns the length of the exponent, with leading zeros up to whole pieces.
    fn padded_bits(&self) -> u32 {
        self.exponent.significant_bits().next_multiple_of(self.piece_bits())
    }

    /// Returns the number of marks that are reached when `remaining` bits are left.
    fn marks_at(&self, remaining: u32) -> usize {
        self.marks.saturating_sub(remaining.div_ceil(self.mark_bits.max(1))) as usize
    }

    /// Returns the marks.
    pub(super) fn run(&self) -> Result<Vec<Integer>, Cancelled> {
        let total = self.padded_bits();
        let operands = [self.base, self.exponent, &self.marks.into()];
        let mut states = SavedStates::new(self.control, "power", self.modulus, &operands);
        let count_at = |done: u32| {
            let remaining = total.checked_sub(done).filter(|bits| bits % self.piece_bits() == 0)?;
            Some(self.marks_at(remaining) + 1)
        };
        let one = || Fingerprinted::new(Integer::from(1));
        let (done, mut marks) =
            states.load(count_at).unwrap_or_else(|| (0, vec![one(); self.marks_at(total) + 1]));
        let mut position = Position { remaining: total - done, power: marks.pop().unwrap_or_else(one) };
        let checks_products = Integer::from(self.base.gcd_ref(self.modulus)) != 1;
        while position.remaining > 0 {
            let mut attempt = Attempt { is_retry: false, checks_products, drill_bit: None };
            position = loop {
                marks.truncate(self.marks_at(position.remaining));
                if let Some(end) = self.stretch(&position, &mut marks, &mut attempt, &states)? {
                    break end;
                }
                self.control.count_failed_check();
                if attempt.is_retry {
                    return Err(self.fault());
                }
                attempt.is_retry = true;
            };
            if if position.remaining == 0 { states.wants_last_state() } else { states.is_due() } {
                let numbers = marks.iter().chain([&position.power]);
                states.save(
                    total - position.remaining,
                    numbers.map(|number| (&number.value, number.fingerprint)),
                );
            }
        }
        marks.pop();
        marks.push(position.power);
        if !marks.iter().all(Fingerprinted::is_intact) {
            return Err(self.fault());
        }
        Ok(marks.into_iter().map(|mark| mark.value).collect())
    }

    fn fault(&self) -> Cancelled {
        self.control.report_fault(HardwareFault { site: Site::ModularPower, prime: None });
        Cancelled
    }

    /// Goes on from `start` until a check or a checkpoint is due. Returns `None` if the check fails.
    fn stretch(
        &self,
        start: &Position,
        marks: &mut Vec<Fingerprinted>,
        attempt: &mut Attempt,
        states: &SavedStates<'_>,
    ) -> Result<Option<Position>, Cancelled> {
        let Self { base, exponent, control, .. } = *self;
        let backend = if attempt.is_retry { MulBackend::Gmp } else { MulBackend::Fast(control) };
        let modulus = LongModulus::with_backend(self.modulus, control, backend);
        let modulus = if attempt.checks_products { modulus.checked() } else { modulus };
        let piece_bits = self.piece_bits();
        let windows = Windows::new(&modulus, base, start.remaining.min(piece_bits.pow(2)));

        let mut power = modulus.residue(&start.power.value);
        let mut inner_product = modulus.residue(&Integer::from(1));
        let mut exponent_sum = Integer::new();
        let mut remaining = start.remaining;
        for piece in 1.. {
            let piece_end = remaining - piece_bits;
            exponent_sum += bit_range(exponent, piece_end, piece_bits);
            while remaining > piece_end {
                let next_mark = (remaining - 1) / self.mark_bits * self.mark_bits;
                power = windows.append(power, exponent, next_mark.max(piece_end)..remaining)?;
                remaining = next_mark.max(piece_end);
                if marks.len() < self.marks_at(remaining) {
                    marks.push(Fingerprinted::new(modulus.integer(&power)));
                }
            }
            if attempt.is_retry {
                control.inject_fault(attempt.drill_bit.take(), true, &mut power.value);
            } else if let Some(bit) = control.next_drill_bit(Site::ModularPower) {
                control.inject_fault(Some(bit), false, &mut power.value);
                attempt.drill_bit = Some(bit);
            }
            control.set_step_progress((self.padded_bits() - remaining).into(), self.padded_bits().into());
            if remaining == 0 || piece == piece_bits || states.is_due() {
                break;
            }
            inner_product = modulus.product(&inner_product, &power);
        }
        let end = Fingerprinted::new(modulus.integer(&power));

        let carried = modulus.power(base, &Integer::from(&exponent_sum >> piece_bits))?;
        let first_product = modulus.product(&modulus.residue(&start.power.value), &inner_product);
        let left = windows.append(modulus.product(&first_product, &carried), &exponent_sum, 0..piece_bits)?;
        let left = modulus.integer(&left);
        let right = modulus.integer(&modulus.product(&inner_product, &modulus.residue(&end.value)));
        let holds = left == right && (attempt.checks_products || !left.is_zero()) && start.power.is_intact();
        control.check()?;
        Ok((holds || control.checks_disabled()).then_some(Position { remaining, power: end }))
    }
}

/// Returns the `count` bits of `number` from `first` on, without copying the higher ones.
fn bit_range(number: &Integer, first: u32, count: u32) -> Integer {
    let limbs = number.as_limbs();
    let [start, end] = [first / 64, (first + count).div_ceil(64)].map(|limb| limbs.len().min(limb as usize));
    (Integer::from_digits(&limbs[start..end], rug::integer::Order::Lsf) >> (first % 64)).keep_bits(count)
}
