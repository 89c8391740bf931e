//! Computes e from its regular continued fraction `[2; 1, 2, 1, 1, 4, 1, 1, 6, 1, …]` (Euler, 1737), with a
//! product tree of matrices.

use std::time::{Duration, Instant};

use arithmetic::{
    checkpoint::CheckpointFault,
    control::{Interrupted, Site},
    parallel::join_if,
};
use rug::{Integer, ops::Pow};

use super::{
    checked_int::{CheckedInt, ResidueChecks},
    checkpointer::{
        self, CHECKPOINT_TERMS_MIN, CheckpointContents, CheckpointLimits, Checkpointer, LoadedCheckpoint,
    },
    fixed::{Fixed, Reals},
    progress::PhaseProgress,
};

/// Nodes with fewer triples are computed on one thread.
const PARALLEL_TRIPLES: u64 = 512;
/// The maximum number of triples in a leaf, where they are multiplied sequentially.
const BLOCK_TRIPLES: u64 = 8;

/// Returns a nearly minimal `N` with `scale^N N! >= 2^bits`.
///
/// Since `N! > (N / e)^N`, the condition `N (log2(scale N) - 1.4427) >= bits` suffices. It is evaluated in
/// units of 1/10,000 bit. The logarithm is taken from the exact integer `(scale N)^64`, so it is rounded down
/// and identical on every machine.
fn factorial_terms(scale: u32, bits: u64) -> u64 {
    let log2_e4 = |n: u64| {
        let power = Integer::from(n * u64::from(scale)).pow(64);
        (u64::from(power.significant_bits()) - 1) * 10_000 / 64
    };
    let enough = |n: u64| n * log2_e4(n).saturating_sub(14_428) >= bits * 10_000;
    let mut high = 16;
    while !enough(high) {
        high *= 2;
    }
    let mut low = high / 2;
    while low + 1 < high {
        let middle = low + (high - low) / 2;
        if enough(middle) {
            high = middle;
        } else {
            low = middle;
        }
    }
    high
}

/// After the leading 2, the partial quotients come in triples `1, 2k, 1` for `k = 1, 2, …`. Every convergent
/// `p / q` satisfies `|e - p / q| < 1 / q^2`. A triple multiplies the denominator by more than `2k`, so
/// `q >= 2^K K!` after `K` triples. With `2^K K! >= 2^(bits / 2 + 1)`, the error of the convergent is below
/// 1/4 ulp. The division rounds down, so the total error is below 2 ulps.
pub(super) fn e_by_continued_fraction(reals: &Reals<'_, '_>) -> Result<Fixed, Interrupted> {
    let checks = reals.checks;
    let control = reals.checks.control();
    let triples = factorial_terms(2, reals.bits / 2 + 2);
    let [x_numerator, _, x_denominator, _] = control.phase("product tree", || {
        let progress = PhaseProgress::tree(control, triples, 0, 700);
        let checkpointer = Checkpointer::new(checks, "continued fraction", format_args!("{triples} triples"));
        let tree = TripleTree { checks, progress, checkpointer };
        Ok::<_, Interrupted>(tree.product(1, triples + 1, NeededColumns::First)?.0)
    })?;
    let value = control.phase("division and root", || {
        // [2; x] = 2 + 1 / x, where x is the continued fraction of the triples.
        let numerator = checks.shifted_sum(Site::Arithmetic, &x_numerator, 1, &x_denominator)?;
        checks.quotient(Site::Division, &numerator, reals.bits, &x_numerator)
    })?;
    control.set_permille(850);
    Ok(Fixed { value, error: 2 })
}

/// A 2x2 matrix in row-major order: `[a, b, c, d]` is `(a b; c d)`.
type Matrix = [CheckedInt; 4];

/// The columns of a product that are needed. The second column is needed only if another factor follows on
/// the right.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NeededColumns {
    First,
    Both,
}

struct TripleTree<'t, 'c> {
    checks: &'t ResidueChecks<'c>,
    progress: PhaseProgress<'t>,
    checkpointer: Checkpointer<'c>,
}

impl TripleTree<'_, '_> {
    /// Returns the product of the matrices `(x 1; 1 0)` over the partial quotients `1, 2k, 1` for
    /// `from <= k < to`, and the computing time that no checkpoint covers.
    ///
    /// The first column holds the numerator and denominator of the continued fraction `[1; 2 from, 1, 1, …]`.
    fn product(&self, from: u64, to: u64, columns: NeededColumns) -> Result<(Matrix, Duration), Interrupted> {
        let checks = self.checks;
        let triples = to - from;
        let started = Instant::now();
        if triples <= BLOCK_TRIPLES {
            let mut product = triple(from, checks);
            for k in from + 1..to {
                product =
                    times(&product, &triple(k, checks), NeededColumns::Both, Site::Leaf, checks, false)?;
            }
            return Ok((product, started.elapsed()));
        }
        let is_checkpointed = triples >= CHECKPOINT_TERMS_MIN;
        if is_checkpointed && let Some(product) = self.load(from, to, columns) {
            self.progress.skipped(triples)?;
            return Ok((product, Duration::ZERO));
        }
        let middle = from + triples / 2;
        let parallel = triples >= PARALLEL_TRIPLES;
        let left = || self.product(from, middle, NeededColumns::Both);
        let right = || self.product(middle, to, columns);
        let (left, right) = join_if(parallel, left, right);
        let (left, left_unsaved) = left?;
        let (right, right_unsaved) = right?;
        let started = Instant::now();
        self.progress.merged(triples)?;
        let parallel = parallel && !checks.is_long(left[0].bits());
        let product = times(&left, &right, columns, Site::Merge, checks, parallel)?;
        let mut unsaved = left_unsaved + right_unsaved + started.elapsed();
        if is_checkpointed {
            let numbers = checkpointer::exact(product.each_ref());
            let contents = || CheckpointContents { words: Vec::new(), numbers: numbers.iter().collect() };
            // Every left child needs both columns, so the root is the only node that starts at 1 and needs
            // just the first column.
            let is_root = from == 1 && columns == NeededColumns::First;
            self.checkpointer.save(from..to, is_root, &mut unsaved, self.checks, contents);
        }
        Ok((product, unsaved))
    }

    /// Loads the product from an earlier run's checkpoint.
    fn load(&self, from: u64, to: u64, columns: NeededColumns) -> Option<Matrix> {
        let length = u64::from(to.bit_width());
        let bits_max = (to - from).saturating_mul(length + 4).saturating_add(128);
        let limits = CheckpointLimits { bits_max, words_max: 0 };
        self.checkpointer.load(from..to, limits, self.checks, |loaded| {
            if !matches_product(&loaded, from, to, columns) {
                return Err(CheckpointFault::Wrong);
            }
            Ok(loaded.numbers()?.map(|number| number.mantissa))
        })
    }
}

/// Returns whether the loaded matrix equals the product of the triples, recomputed sequentially modulo a
/// prime.
fn matches_product(loaded: &LoadedCheckpoint, from: u64, to: u64, columns: NeededColumns) -> bool {
    let prime = loaded.prime();
    let one = prime.one();
    let mut rows = [[one, 0], [0, one]];
    for k in from..to {
        let [first, middle, last] = [2 * k + 2, 2 * k + 1, 2 * k].map(|entry| prime.montgomery_form(entry));
        let entry = |x: u64, a: u64, y: u64, b: u64| prime.add(prime.product(x, a), prime.product(y, b));
        rows = rows.map(|[x, y]| [entry(x, first, y, middle), entry(x, middle, y, last)]);
    }
    if columns == NeededColumns::First {
        rows[0][1] = 0;
        rows[1][1] = 0;
    }
    loaded.numbers.iter().map(|number| loaded.form(number)).eq(rows.into_iter().flatten())
        && loaded.numbers.iter().all(|number| number.is_exact() && number.exponent == 0)
}

/// `(1 1; 1 0)(2k 1; 1 0)(1 1; 1 0) = (2k+2 2k+1; 2k+1 2k)`.
fn triple(k: u64, checks: &ResidueChecks<'_>) -> Matrix {
    [2 * k + 2, 2 * k + 1, 2 * k + 1, 2 * k].map(|entry| checks.wrap(entry))
}

/// Multiplies two matrices. With `NeededColumns::First` the second column is left zero.
fn times(
    left: &Matrix,
    right: &Matrix,
    columns: NeededColumns,
    site: Site,
    checks: &ResidueChecks<'_>,
    parallel: bool,
) -> Result<Matrix, Interrupted> {
    let [a, b, c, d] = left;
    let entry = |row: (&CheckedInt, &CheckedInt), column: (&CheckedInt, &CheckedInt)| {
        let first = || checks.product(site, row.0, column.0);
        let second = || checks.product(site, row.1, column.1);
        let (first, second) = join_if(parallel, first, second);
        checks.sum(site, &first?, &second?)
    };
    let column = |x: &CheckedInt, y: &CheckedInt| {
        let upper = || entry((a, b), (x, y));
        let lower = || entry((c, d), (x, y));
        let (upper, lower) = join_if(parallel, upper, lower);
        Ok::<_, Interrupted>((upper?, lower?))
    };
    let (first_upper, first_lower) = column(&right[0], &right[2])?;
    let (second_upper, second_lower) = match columns {
        NeededColumns::Both => column(&right[1], &right[3])?,
        NeededColumns::First => (checks.wrap(0), checks.wrap(0)),
    };
    Ok([first_upper, second_upper, first_lower, second_lower])
}
