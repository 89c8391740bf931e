//! Computes hexadecimal digits of a constant at any position, without computing the preceding digits.
//!
//! A task is the sum modulo 1 of a range of a BBP-type series, with each term truncated separately
//! ([`job::hex_digits::HexTerms`]). [`reference_sum`] implements the definition by long division, and all
//! other implementations are tested against it. [`partial_sum`] yields the same bytes by modular
//! exponentiation and exact division, on the fastest [`HexSumPath`] of this CPU. The GPU kernel `digit_extraction`
//! also yields the same bytes.
//!
//! # From the definition to a residue
//!
//! A term is `T = floor(2^E / D) mod 2^F`, where F is the number of fraction bits. Let `D = 2^z q` with q
//! odd, `e = E - z` and `r = 2^e mod q` with `0 <= r < q`. Then `floor(2^E / D) = (2^e - r) / q` is an exact
//! division. For `e >= F`, `2^e` is 0 modulo `2^F`, so
//!
//! ```text
//! T = r (-1/q) mod 2^F
//! ```
//!
//! and no quotient needs to be estimated. The few terms with a smaller E are summed by long division; a
//! series that gains c bits per term has about `(F + 64) / c` of them. For q = 1, T is 0.
//!
//! With `R = 2^B` for the word size B, Hensel division yields the limbs of T from the lowest up. The lowest
//! limb is `t = r (-1/q) mod R`, and `(r + t q) / R`, which is `r / R mod q`, replaces r for the next limb.
//! So a limb costs one product modulo R and one reduction.
//!
//! Sums wrap modulo `2^F`, so the result depends neither on the split into ranges nor on the order of
//! threads. The only rounding is one truncation per term; [`HexWindow`](job::hex_digits::HexWindow)
//! determines which digits are then proven.
//!
//! # The kernel
//!
//! One dispatch sums a range of one component, with powers in Montgomery form. With `y(u) = 2^u mod m` and
//! `R = 2^64`, the Montgomery product of `y(u)` and `y(v)` is `y(u + v - 64)`. So `y(64 + s)` squares to
//! `y(64 + 2 s)`, and a doubling gives `y(64 + 2 s + 1)`, which is left-to-right binary exponentiation. The
//! first three exponent bits are handled by at most 7 doublings, which cost less than three squarings. All
//! terms of a dispatch process as many exponent bits as the largest exponent has, since a leading zero just
//! squares `y(64)` into `y(64)`.
//!
//! Denominators are below 2^63, so `z <= 62`, and the kernel handles the terms with `E >= F + 63`. If every
//! modulus of a dispatch is below 2^32, the kernel uses R = 2^32 and single limbs, at a fifth of the cost.
//! That holds for pi by Bellard's formula up to 10^9 digits. The result does not depend on R.

mod component;
#[cfg(target_arch = "x86_64")]
mod fma;
#[cfg(target_arch = "x86_64")]
mod ifma;
mod reference;
mod scalar;
mod wide;

use std::{
    fmt,
    sync::atomic::{AtomicU64, Ordering},
};

use arithmetic::{
    control::{Cancelled, Control},
    parallel::note_helpers,
};
use job::hex_digits::{Fraction, HexTerms, HexTermsFault, SeriesComponent};
use rayon::prelude::*;

use self::{
    component::ComponentTerms,
    wide::{ParitySums, Wrapping256},
};

pub use reference::reference_sum;

/// The number of terms of one component between cancellation checks. A chunk takes milliseconds.
const CHUNK_TERMS: u64 = 1 << 16;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HexSumError {
    #[error(transparent)]
    Cancelled(#[from] Cancelled),
    /// The task is invalid on every machine.
    #[error(transparent)]
    Fault(#[from] HexTermsFault),
}

/// A CPU implementation of the summation. All yield the same bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum HexSumPath {
    /// 64-bit integers.
    Scalar,
    /// AVX2 with FMA, four terms per register. Falls back to [`HexSumPath::Scalar`] for denominators of 2^52 and
    /// above.
    Avx2,
    /// AVX-512-IFMA, eight terms per register. Falls back to [`HexSumPath::Scalar`] for denominators of 2^52 and
    /// above.
    Ifma,
}

impl HexSumPath {
    /// The paths that this CPU supports, fastest first.
    #[must_use]
    pub fn available() -> &'static [Self] {
        #[cfg(target_arch = "x86_64")]
        match (ifma::is_available(), fma::is_available()) {
            (true, true) => return &[Self::Ifma, Self::Avx2, Self::Scalar],
            (true, false) => return &[Self::Ifma, Self::Scalar],
            (false, true) => return &[Self::Avx2, Self::Scalar],
            (false, false) => {}
        }
        &[Self::Scalar]
    }
}

impl fmt::Display for HexSumPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Scalar => "scalar",
            Self::Avx2 => "avx2",
            Self::Ifma => "avx512-ifma",
        })
    }
}

/// Computes the outcome of a task with the fastest path, on the caller's rayon pool.
///
/// # Errors
/// [`HexSumError`] if the task is cancelled or invalid.
pub fn partial_sum(task: &HexTerms, control: &Control) -> Result<Fraction, HexSumError> {
    partial_sum_by(HexSumPath::available()[0], task, control)
}

/// Like [`partial_sum`], with a given path. A path that is not in [`HexSumPath::available`] falls back to
/// [`HexSumPath::Scalar`].
///
/// # Errors
/// [`HexSumError`] if the task is cancelled or invalid.
pub fn partial_sum_by(path: HexSumPath, task: &HexTerms, control: &Control) -> Result<Fraction, HexSumError> {
    task.check()?;
    let done = AtomicU64::new(0);
    let chunks = (task.end_term - task.first_term).div_ceil(CHUNK_TERMS);
    let components = task.series.components.len() as u64;
    let total = (0..chunks * components)
        .into_par_iter()
        .inspect(note_helpers())
        .map(|number| {
            control.check()?;
            let component = &task.series.components[usize::try_from(number % components).unwrap_or(0)];
            let first = task.first_term + number / components * CHUNK_TERMS;
            let end = task.end_term.min(first + CHUNK_TERMS);
            let sum = sum_chunk(path, task, component, first, end)?;
            let so_far = done.fetch_add(1, Ordering::Relaxed) + 1;
            control.set_permille(u16::try_from(so_far * 1000 / (chunks * components)).unwrap_or(1000));
            Ok::<_, HexSumError>(sum)
        })
        .try_reduce(Wrapping256::default, |mut left, right| {
            left.add_scaled(&right, 1);
            Ok(left)
        })?;
    Ok(Fraction::from_limbs(&total.0[..task.limbs()]))
}

/// Sums the terms `first..end` of one component, with their signs and coefficient.
fn sum_chunk(
    path: HexSumPath,
    task: &HexTerms,
    component: &SeriesComponent,
    first: u64,
    end: u64,
) -> Result<Wrapping256, HexTermsFault> {
    let (terms, tail) = ComponentTerms::new(task, component);
    let tail = tail.clamp(first, end);
    let mut sums = ParitySums::default();
    let next = match path {
        #[cfg(target_arch = "x86_64")]
        HexSumPath::Ifma if first < tail => ifma::add_terms(&terms, first, tail, &mut sums),
        #[cfg(target_arch = "x86_64")]
        HexSumPath::Avx2 if first < tail => fma::add_terms(&terms, first, tail, &mut sums),
        _ => first,
    };
    if next < tail {
        scalar::add_terms(&terms, next, tail, &mut sums);
    }
    for k in tail..end {
        reference::add_term(task, component, k, sums.of(k))?;
    }
    let mut total = Wrapping256::default();
    total.add_scaled(&sums.even, component.coefficient);
    total.add_scaled(
        &sums.odd,
        if component.alternates { -component.coefficient } else { component.coefficient },
    );
    Ok(total)
}
