//! Encloses the complete elliptic integrals K and E by Carlson's integrals (DLMF 19.25.1).

use crate::{
    host::{Host, Result},
    numbers::Complex,
    special::{Special, elliptic::carlson},
};

/// `special` is K or E.
pub(in crate::special) fn complete(host: &mut dyn Host, special: Special, m: &Complex) -> Result<Complex> {
    if special == Special::EllipticK { first_kind(host, m) } else { second_kind(host, m) }
}

fn first_kind(host: &mut dyn Host, m: &Complex) -> Result<Complex> {
    carlson(host, &[Complex::of(m.bits(), 0), (-m).plus(1), Complex::of(m.bits(), 1)])
}

fn second_kind(host: &mut dyn Host, m: &Complex) -> Result<Complex> {
    let one = Complex::of(m.bits(), 1);
    let rd = carlson(host, &[Complex::of(m.bits(), 0), (-m).plus(1), one.clone(), one])?;
    Ok(first_kind(host, m)? - (rd * m).over(3))
}
