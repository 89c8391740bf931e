//! Multiplies residues modulo one long number, and can check each product modulo a prime.

use std::sync::LazyLock;

use rug::Integer;

use super::{
    barrett::Barrett,
    form::{Folding, Form},
};
use crate::{
    control::{Control, HardwareFault, Site},
    product::{self, MulBackend},
    residues::WordReducer,
};

static CHECK_PRIME: LazyLock<WordReducer> = LazyLock::new(WordReducer::mersenne);

/// Returns a number modulo the prime of the checks, in Montgomery form.
pub(super) fn fingerprint(number: &Integer) -> u64 {
    let magnitude = CHECK_PRIME.form(number.as_limbs());
    if *number < 0 { CHECK_PRIME.modulus().subtract(0, magnitude) } else { magnitude }
}

/// A class modulo a [`LongModulus`], in its own representation. Only [`LongModulus::integer`] tells the value.
#[derive(Debug, Clone)]
pub struct Residue {
    /// It may be negative, and some words longer than the modulus.
    pub(super) value: Integer,
    /// The [`fingerprint`] of `value` when that was computed, if products are checked.
    pub(super) fingerprint: u64,
}

enum Reduction {
    Folding(Folding),
    Barrett(Barrett),
    Division,
}

/// The fingerprints of a modulus's constants. A reduction turns x into `scale` x minus a multiple of `modulus`.
struct ProductCheck {
    scale: u64,
    /// N, or the k 2^n + c of its form.
    modulus: u64,
    /// k and k 2^n - c. With them, x1 and x2 make up the multiple of a form.
    part_weights: [u64; 2],
}

/// A modulus above 1, prepared for many products.
pub struct LongModulus<'m> {
    number: &'m Integer,
    control: &'m Control,
    backend: MulBackend<'m>,
    reduction: Reduction,
    check: Option<ProductCheck>,
}

impl<'m> LongModulus<'m> {
    /// Its products are the fastest, and are not checked.
    #[must_use]
    pub fn new(number: &'m Integer, control: &'m Control) -> Self {
        Self::with_backend(number, control, MulBackend::Fast(control))
    }

    pub(super) fn with_backend(number: &'m Integer, control: &'m Control, backend: MulBackend<'m>) -> Self {
        let reduction = match Form::of(number) {
            Some(form) => Reduction::Folding(Folding::new(form)),
            None if matches!(backend, MulBackend::Fast(_)) && Barrett::pays(number) => {
                Barrett::new(number, control).map_or(Reduction::Division, Reduction::Barrett)
            }
            None => Reduction::Division,
        };
        Self { number, control, backend, reduction, check: None }
    }

    /// Checks every product modulo a prime, and lets GMP repeat a wrong one. A second failure is a
    /// [fault](Control::fault), so no result counts before a later [`Control::check`] has passed.
    #[must_use]
    pub fn checked(self) -> Self {
        let check = if let Reduction::Folding(Folding { form, low_factor, .. }) = &self.reduction {
            let prime = CHECK_PRIME.modulus();
            let multiplier = fingerprint(&form.multiplier);
            let high = prime.product(multiplier, CHECK_PRIME.power_of_two(form.shift.into()));
            let addend = fingerprint(&form.addend);
            ProductCheck {
                scale: fingerprint(low_factor),
                modulus: prime.add(high, addend),
                part_weights: [multiplier, prime.subtract(high, addend)],
            }
        } else {
            let one = CHECK_PRIME.modulus().one();
            ProductCheck { scale: one, modulus: fingerprint(self.number), part_weights: [one, 0] }
        };
        Self { check: Some(check), ..self }
    }

    /// Returns whether GMP computes an unchecked power modulo `number` at least as fast.
    pub(super) fn gains_nothing(number: &Integer) -> bool {
        !Barrett::pays(number) && Form::of(number).is_none()
    }

    pub(super) fn control(&self) -> &'m Control {
        self.control
    }

    fn wrap(&self, value: Integer) -> Residue {
        let fingerprint = if self.check.is_some() { fingerprint(&value) } else { 0 };
        Residue { value, fingerprint }
    }

    /// Returns the class of `integer`.
    #[must_use]
    pub fn residue(&self, integer: &Integer) -> Residue {
        let mut value = Integer::from(integer % self.number);
        if let Reduction::Folding(Folding { low_factor, .. }) = &self.reduction
            && *low_factor != 1
        {
            // Adds the multiple of N that makes the number divisible by k^2. A form's k is coprime to N.
            let inverse = Integer::from(self.number % low_factor).invert(low_factor).unwrap_or_default();
            value -= Integer::from(&value % low_factor) * inverse % low_factor * self.number;
            value /= low_factor;
        }
        self.wrap(value)
    }

    /// Returns the class of `integer` times a constant that is coprime to the modulus. That takes no division.
    #[must_use]
    pub fn associate(&self, integer: &Integer) -> Residue {
        self.wrap(integer.clone())
    }

    /// Returns the least member of the class that is not negative.
    #[must_use]
    pub fn integer(&self, residue: &Residue) -> Integer {
        let scaled = match &self.reduction {
            Reduction::Folding(folding) => Integer::from(&residue.value * &folding.low_factor),
            Reduction::Barrett(_) | Reduction::Division => residue.value.clone(),
        };
        scaled.modulo(self.number)
    }

    #[must_use]
    pub fn square(&self, a: &Residue) -> Residue {
        self.multiply(a, None)
    }

    #[must_use]
    pub fn product(&self, a: &Residue, b: &Residue) -> Residue {
        self.multiply(a, Some(b))
    }

    /// Multiplies the result of a product by a number of a few bits, with no reduction.
    pub(super) fn scale(&self, a: &mut Residue, factor: u16) {
        a.value *= factor;
        if self.check.is_some() {
            let prime = CHECK_PRIME.modulus();
            a.fingerprint = prime.product(a.fingerprint, prime.montgomery_form(factor.into()));
        }
    }

    /// Subtracts from the result of a product, with no reduction.
    pub(super) fn subtract(a: &mut Residue, b: &Residue) {
        a.value -= &b.value;
        a.fingerprint = CHECK_PRIME.modulus().subtract(a.fingerprint, b.fingerprint);
    }

    fn multiply(&self, a: &Residue, b: Option<&Residue>) -> Residue {
        let Some(check) = &self.check else {
            return Residue { value: self.reduced_product(a, b, self.backend).0, fingerprint: 0 };
        };
        let prime = CHECK_PRIME.modulus();
        let unreduced = prime.product(check.scale, prime.product(a.fingerprint, b.unwrap_or(a).fingerprint));
        let drill_bit = self.control.next_drill_bit(Site::Arithmetic);
        let attempt = |backend, is_retry| {
            let (mut value, parts) = self.reduced_product(a, b, backend);
            self.control.inject_fault(drill_bit, is_retry, &mut value);
            let [first, second] =
                [0, 1].map(|part| prime.product(check.part_weights[part], fingerprint(&parts[part])));
            let expected = prime.subtract(unreduced, prime.product(check.modulus, prime.add(first, second)));
            let result = self.wrap(value);
            let is_right = result.fingerprint == expected || self.control.checks_disabled();
            if !is_right {
                self.control.count_failed_check();
            }
            (result, is_right)
        };
        if let (result, true) = attempt(self.backend, false) {
            return result;
        }
        let (result, is_right) = attempt(MulBackend::Gmp, true);
        if !is_right {
            self.control.report_fault(HardwareFault { site: Site::Arithmetic, prime: Some(prime.value()) });
        }
        result
    }

    /// Returns the result, and the two parts of the multiple that the reduction has subtracted.
    fn reduced_product(
        &self,
        a: &Residue,
        b: Option<&Residue>,
        backend: MulBackend<'_>,
    ) -> (Integer, [Integer; 2]) {
        let mut x = match b {
            Some(b) => product::product(&a.value, &b.value, backend),
            None => product::square(&a.value, backend),
        };
        let estimated = match (&self.reduction, backend) {
            (Reduction::Folding(folding), _) => {
                let parts = folding.fold(&mut x);
                return (x, parts);
            }
            (Reduction::Barrett(barrett), MulBackend::Fast(_)) if x < 0 => {
                x = -x;
                let quotient = barrett.reduce(&mut x);
                x = -x;
                quotient.map(|quotient| -quotient)
            }
            (Reduction::Barrett(barrett), MulBackend::Fast(_)) => barrett.reduce(&mut x),
            _ => None,
        };
        if let Some(quotient) = estimated {
            return (x, [quotient, Integer::new()]);
        }
        let (quotient, remainder) = x.div_rem_ref(self.number).into();
        (remainder, [quotient, Integer::new()])
    }
}
