//! Checks proofs of primality by elliptic curves. It believes nothing of the search that has found them.
//!
//! **Theorem** (Goldwasser and Kilian). Let n > 1 be coprime to 6 and to 4a^3 + 27b^2, and let q be a prime above
//! (n^(1/4) + 1)^2. Let Q be a solution of y^2 = x^3 + ax + b modulo n. If (q - 1) Q = -Q modulo every prime factor of n,
//! then n is prime.
//!
//! **Proof.** Modulo a prime factor p the equation defines an elliptic curve. Q has coordinates, so it is not the neutral
//! point, and its order is q. Hasse's bound gives q <= (sqrt(p) + 1)^2, so p > sqrt(n). A composite has a smaller factor.
//!
//! **The arithmetic** runs modulo n, which is not yet known to be prime. So it must be right modulo each factor p, although
//! a point may be neutral modulo one factor only. It therefore tells no cases apart, and always takes the chord or the
//! tangent. In Jacobian coordinates (X / Z^2, Y / Z^3), the tangent multiplies Z by 2Y, and the chord multiplies Z by the
//! difference of the abscissas times Z^2. Each formula is the group's law modulo p unless its factor is 0 modulo p. The
//! last Z is the product of all these factors. If it has an inverse modulo n, every formula was right modulo every p.

use rug::{Complete, Integer};

use super::units::Costs;
use crate::{
    budget::work::{EvalStop, WorkBudget, integer_bits},
    words::is_prime_u64,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Point {
    pub(super) x: Integer,
    pub(super) y: Integer,
}

/// Claims that n is prime if q = (n + 1 - `trace`) / `cofactor` is. The theorem's Q is `cofactor` times `point`, and b
/// follows from `point`. PARI/GP's `primecert` writes the same fields in the same order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) n: Integer,
    pub(super) trace: Integer,
    pub(super) cofactor: Integer,
    pub(super) a: Integer,
    pub(super) point: Point,
}

/// A number that is proven prime. Only this file can make one.
#[derive(Debug, Clone)]
pub(super) struct ProvenPrime(Integer);

impl ProvenPrime {
    /// Returns `None` unless q is a prime below 2^64.
    pub(super) fn of_word(q: &Integer) -> Option<Self> {
        q.to_u64().is_some_and(is_prime_u64).then(|| Self(q.clone()))
    }

    pub(super) fn value(&self) -> &Integer {
        &self.0
    }

    /// Returns the step's n, if the step meets the theorem's conditions with this prime as q.
    pub(super) fn extend(&self, work: &mut WorkBudget<'_>, step: &Step) -> Result<Option<Self>, EvalStop> {
        let Step { n, trace, cofactor, a, point } = step;
        let q = &self.0;
        work.charge(4 * Costs::of(integer_bits(n)).gcd)?;
        if *n <= 1 || [a, &point.x, &point.y].into_iter().any(|residue| *residue < 0 || residue >= n) {
            return Ok(None);
        }
        let b = point.y.square_ref().complete() - (point.x.square_ref().complete() + a) * &point.x;
        let discriminant = a.square_ref().complete() * a * 4_u32 + b.square() * 27_u32;
        let is_elliptic = (discriminant * 6_u32).gcd(n) == 1;
        // The root is rounded down, so the root plus 2 exceeds n^(1/4) + 1.
        let is_large = *q >= (n.root_ref(4).complete() + 2_u32).square();
        // The theorem does not need the bound on the trace, but PARI/GP asks for it.
        let is_order = *cofactor > 0
            && (cofactor * q).complete() + trace - 1_u32 == *n
            && *trace.as_abs() <= (n * 4_u32).complete().sqrt();
        if !(is_elliptic && is_large && is_order) {
            return Ok(None);
        }
        let curve = Curve { n, a };
        let Some(base) = curve.multiple(work, point, cofactor)? else { return Ok(None) };
        let last = curve.multiple(work, &base, &(q - 1_u32).complete())?;
        Ok((last == Some(curve.negative(&base))).then(|| Self(n.clone())))
    }
}

/// The point (x / z^2, y / z^3). The coordinates may be negative.
struct Jacobian {
    x: Integer,
    y: Integer,
    z: Integer,
}

/// The curve with this a through the points that it is given.
pub(super) struct Curve<'s> {
    pub(super) n: &'s Integer,
    pub(super) a: &'s Integer,
}

impl Curve<'_> {
    /// Returns a positive multiple of a point, or `None` if a formula did not apply modulo some factor of n.
    pub(super) fn multiple(
        &self,
        work: &mut WorkBudget<'_>,
        point: &Point,
        factor: &Integer,
    ) -> Result<Option<Point>, EvalStop> {
        let bit_units = Costs::of(integer_bits(self.n)).curve_bit();
        let negative = self.negative(point);
        // The factor is (3 factor - factor) / 2, and only a third of the bits of these two numbers differ.
        let triple = (factor * 3_u32).complete();
        let mut sum = Jacobian { x: point.x.clone(), y: point.y.clone(), z: Integer::from(1) };
        for bit in (1..triple.significant_bits() - 1).rev() {
            work.charge(bit_units)?;
            sum = self.tangent(sum);
            match (triple.get_bit(bit), factor.get_bit(bit)) {
                (true, false) => sum = self.chord(sum, point),
                (false, true) => sum = self.chord(sum, &negative),
                _ => {}
            }
        }
        let Ok(inverse) = sum.z.invert(self.n) else { return Ok(None) };
        let square = self.product(&inverse, &inverse);
        Ok(Some(Point { x: (sum.x * &square).modulo(self.n), y: (sum.y * square * inverse).modulo(self.n) }))
    }

    fn negative(&self, point: &Point) -> Point {
        Point { x: point.x.clone(), y: (-point.y.clone()).modulo(self.n) }
    }

    /// Doubles a point.
    fn tangent(&self, Jacobian { x, y, z }: Jacobian) -> Jacobian {
        let y_squared = self.product(&y, &y);
        let z_squared = self.product(&z, &z);
        let slope =
            (x.square_ref().complete() * 3_u32 + self.a * &self.product(&z_squared, &z_squared)) % self.n;
        let scaled_x = self.product(&x, &y_squared) << 2_u32;
        let new_x = (slope.square_ref().complete() - &scaled_x - &scaled_x) % self.n;
        let new_y = ((scaled_x - &new_x) * slope - (y_squared.square() << 3_u32)) % self.n;
        Jacobian { x: new_x, y: new_y, z: self.product(&(y << 1_u32), &z) }
    }

    /// Adds two points.
    fn chord(&self, Jacobian { x, y, z }: Jacobian, other: &Point) -> Jacobian {
        let z_squared = self.product(&z, &z);
        let run = self.product(&other.x, &z_squared) - &x;
        let rise = self.product(&other.y, &self.product(&z_squared, &z)) - &y;
        let run_squared = self.product(&run, &run);
        let run_cubed = self.product(&run_squared, &run);
        let scaled_x = self.product(&x, &run_squared);
        let new_x = (rise.square_ref().complete() - &run_cubed - &scaled_x - &scaled_x) % self.n;
        let new_y = ((scaled_x - &new_x) * rise - &y * &run_cubed) % self.n;
        Jacobian { x: new_x, y: new_y, z: self.product(&z, &run) }
    }

    fn product(&self, left: &Integer, right: &Integer) -> Integer {
        (left * right).complete() % self.n
    }
}
