//! Computes integer roots and logarithms of words, and recognises powers.

/// For each residue modulo the prime `Q`, bit k is set if it is a k-th power, for k below 16. Where a degree k divides Q - 1,
/// only one residue in k is a k-th power.
struct PowerResidues<const Q: usize>([u16; Q]);

impl<const Q: usize> PowerResidues<Q> {
    const fn new() -> Self {
        let mut degrees = [0; Q];
        let mut root = 0;
        while root < Q {
            let mut power = root;
            let mut degree = 1;
            while degree < u16::BITS {
                degrees[power] |= 1 << degree;
                power = power * root % Q;
                degree += 1;
            }
            root += 1;
        }
        Self(degrees)
    }

    /// Returns a bit for each degree of which `n` may be a power.
    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "a residue is below Q")]
    fn degrees(&self, n: u64) -> u16 {
        self.0[(n % Q as u64) as usize]
    }
}

static MODULO_421: PowerResidues<421> = PowerResidues::new();
static MODULO_1321: PowerResidues<1321> = PowerResidues::new();
static MODULO_2521: PowerResidues<2521> = PowerResidues::new();

/// Returns a bit for each degree below 16 of which `n` may be a power.
#[inline]
pub(crate) fn possible_degrees(n: u64) -> u16 {
    MODULO_421.degrees(n) & MODULO_1321.degrees(n) & MODULO_2521.degrees(n)
}

/// Returns whether `n` is the `degree`-th power of an integer, or `None` unless the degree is positive.
#[inline]
#[must_use]
pub fn is_power(n: i128, degree: i128) -> Option<bool> {
    if let (Ok(n), Ok(degree @ 1..16)) = (u64::try_from(n), u32::try_from(degree))
        && possible_degrees(n) >> degree & 1 == 0
    {
        return Some(false);
    }
    (degree > 0).then(|| (n >= 0 || degree % 2 == 1) && root(n.unsigned_abs(), degree).is_exact)
}

/// Returns the root, rounded down. Returns `None` if the degree is not positive, or is even and `n` negative.
pub(super) fn iroot(n: i128, degree: i128) -> Option<i128> {
    if degree <= 0 || (n < 0 && degree % 2 == 0) {
        return None;
    }
    let Root { floor, is_exact } = root(n.unsigned_abs(), degree);
    if n < 0 { 0_i128.checked_sub_unsigned(floor + u128::from(!is_exact)) } else { floor.try_into().ok() }
}

struct Root {
    floor: u128,
    is_exact: bool,
}

/// The degree must be positive.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    reason = "the estimate is corrected"
)]
fn root(n: u128, degree: i128) -> Root {
    // A larger degree has the same root, which is 0 or 1.
    let degree = degree.min(u128::BITS.into()) as u32;
    let mut floor = match degree {
        1 => return Root { floor: n, is_exact: true },
        2 => n.isqrt(),
        // The root has at most 43 bits, so the estimate is off by about 1.
        _ => u128::from((n as f64).powf(f64::from(degree).recip()) as u64),
    };
    let power = |root: u128| root.checked_pow(degree).filter(|power| *power <= n);
    while power(floor + 1).is_some() {
        floor += 1;
    }
    loop {
        if let Some(power) = power(floor) {
            return Root { floor, is_exact: power == n };
        }
        floor -= 1;
    }
}

/// Returns the logarithm, rounded down. Returns `None` unless `n` is positive and the base is at least 2.
pub(super) fn ilog(n: i128, base: i128) -> Option<u32> {
    match (u64::try_from(n), u64::try_from(base)) {
        (_, Ok(2)) => n.checked_ilog2(),
        (Ok(n), Ok(10)) => n.checked_ilog10(),
        (Ok(n), Ok(base)) => n.checked_ilog(base),
        _ => n.checked_ilog(base),
    }
}
