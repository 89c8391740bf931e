//! Runs the known-answer tests of generated kernels. Together the statements call every function of `shaders/scan/`, and
//! use each schedule. The expected sums come from exact arithmetic.

mod history;

use std::sync::OnceLock;

use arithmetic::control::Control;
use evaluator::{
    routine::{PointRun, Routine},
    scan::{self, PointRunReport},
};
use job::{answers::Version, expressions::ScanTask};

use super::{GpuEngine, GpuError, scan::KERNEL_NAME};

/// Each comes with its first point. A driver compiles several short kernels sooner than a long one.
const SUMS: [(&str, i128); 5] = [
    // Arguments of 32 bits.
    (
        "sum(n in 2^21..=2^22: let a = n * 2654435761 % (2^32 - 1) + 1: \
         gcd(a, n) + powmod(n, a, a) + fib(n) % a + if(is_prime(a), a // n, totient(a % 9999 + 1)))",
        1 << 21,
    ),
    // Negative arguments, and ones of 64 and of up to 256 bits.
    (
        "sum(n in -64..=2^22: let a = n * 11400714819323198485 % (2^64 - 1) + 1: \
         gcd(a, 6469693230) + gcd(a * n, 10^25) + powmod(3, a, a) + jacobi(n^2, 2^64 - 59) \
         + a^3 * n // (a // 5 + 1) % (a + 2^90))",
        -64,
    ),
    // A gate whose survivors are tested.
    ("sum(n in 10^15..=10^15 + 2^22 if is_prime(n): next_prime(n))", 1_000_000_000_000_000),
    // A screen, and moduli of two words.
    (
        "sum(n in 1..=2^22 if n % 5 == 2: powmod(2, n^2, n + 3^70) - fib(n^2) % (n + 3^70) + jacobi(n, 2*n + 3^70))",
        1,
    ),
    // A refilled loop.
    ("sum(n in 2..=2^22: steps(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1)))", 2),
];
/// One line lists its factors, and the other counts them.
const FACTORS_SUM: (&str, i128) =
    ("sum(n in 2^21..=2^22: totient(3*n) * big_omega(n) + moebius(n))", 1 << 21);
/// The sums for wide routines. A card computes them before its first such routine.
const WIDE_SUMS: [(&str, i128); 3] = [
    // The least composite number that passes twelve bases, 318,665,857,834,031,151,167,461, lies among these points.
    ("sum(n in 318665857834031151167400..=2^79 if is_prime(n): n)", 318_665_857_834_031_151_167_400),
    // Odd and even moduli, on three limbs and on five.
    ("sum(n in 1..=2^22: powmod(n - 3^30, n^2 + 2^130, n + 3^50) + powmod(3, n^2, n + 3^90))", 1),
    ("sum(n in 1..=2^22: fib(n^2 + 2^130) % (n + 3^50))", 1),
];
/// The sum for routines with windows or a table of next primes. A card computes it before its first such routine.
const NEARBY_SUM: (&str, i128) = (
    "sum(n in 2^30..=2^30 + 2^22: first(p in 2..: is_prime(p) and is_prime(2*n - p)) \
     + max(k in 0..6: if(is_prime(k), previous_prime(2*n + k), next_prime(k^7 % 99)) % 50))",
    1 << 30,
);
/// They make two full pieces, of which a sieve derives the second, and a short one.
const POINTS: u32 = 650;
const INVOCATION_POINTS: u32 = 5;
/// It is first false after [`POINTS`] points.
const FALSE_RANGE: &str = "for n in 1..=2^22: n % 977 != 0";

/// Returns the first points of a statement as a task.
fn task(statement: &str) -> ScanTask {
    let statement = statement.to_owned().into();
    let last = (POINTS - 1).into();
    ScanTask {
        agree_digits: 20,
        statement,
        first: 0,
        last,
        work: 1,
        hits: 1,
        answers: Version::Seventh,
        requested: None,
        looks_on: false,
    }
}

fn widest_routine(task: &ScanTask) -> Option<Routine> {
    scan::routines(task, task.first..=task.last).pop()
}

impl GpuEngine {
    pub(super) fn check_scan_kernels(&self) -> Result<(), GpuError> {
        SUMS.into_iter().try_for_each(|pair| self.check_sum(pair.0, pair.1))?;
        history::check_range(self)
    }

    /// Repeats the known sums, and looks for a known counterexample. No CPU samples these dispatches.
    pub(super) fn still_computes_ranges(&self) -> bool {
        let runs =
            [1, POINTS + 1].map(|first| PointRun { outer: Vec::new(), first: first.into(), length: POINTS });
        let reports = widest_routine(&ScanTask { last: (2 * POINTS).into(), ..task(FALSE_RANGE) })
            .map(|routine| self.run_routine(&routine, &runs));
        matches!(reports, Some(Ok(reports)) if matches!(reports[..], [PointRunReport::Settled(_), PointRunReport::Ends]))
            && SUMS.into_iter().all(|(statement, first)| self.check_sum(statement, first).is_ok())
    }

    /// Runs the known-answer tests that `routine` needs beyond those of its family, unless they have run.
    pub(crate) fn admit_routine(&self, routine: &Routine) -> Result<(), GpuError> {
        let admit = |admission: &OnceLock<Result<(), GpuError>>, sums: &[(&str, i128)]| {
            let check = || sums.iter().try_for_each(|(statement, first)| self.check_sum(statement, *first));
            admission.get_or_init(|| check().map_err(|error| self.device.fail(error))).clone()
        };
        if routine.is_wide() {
            admit(&self.wide_admission, &WIDE_SUMS)?;
        }
        if !routine.nearby_calls().is_empty() {
            admit(&self.nearby_admission, &[NEARBY_SUM])?;
        }
        Ok(())
    }

    pub(super) fn check_factor_lists(&self) -> Result<(), GpuError> {
        self.check_sum(FACTORS_SUM.0, FACTORS_SUM.1)
    }

    fn check_sum(&self, statement: &str, first: i128) -> Result<(), GpuError> {
        let task = task(statement);
        let expected = scan::scan_block_exactly(&task, task.first..=task.last, 0, &Control::default())?;
        let routine =
            widest_routine(&task).ok_or_else(|| self.wrong_sum(format!("`{statement}` has no routine")))?;
        let reports = self.run_in_pieces(
            &routine,
            &[PointRun { outer: Vec::new(), first, length: POINTS }],
            INVOCATION_POINTS,
        )?;
        if let [PointRunReport::Settled(totals)] = &reports[..]
            && totals.checksum == u128::from(expected.checksum)
            && totals.value.as_ref().map(|sum| (*sum < 0, sum.to_digits(rug::integer::Order::Lsf)))
                == expected.value.clone().map(|sum| (sum.is_negative, sum.magnitude))
        {
            return Ok(());
        }
        Err(self.wrong_sum(format!("`{statement}` gave {reports:?}, and should give {expected:?}")))
    }

    fn wrong_sum(&self, difference: String) -> GpuError {
        GpuError::WrongAnswer { device: self.device_name().to_owned(), kernel: KERNEL_NAME, difference }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ScanShader, Variant};

    #[test]
    fn the_sums_call_every_function_of_the_templates() {
        let source = |(statement, _)| {
            let routine = widest_routine(&task(statement)).expect("a routine");
            ScanShader::generate(&routine, Variant::Base).expect("a shader").source().to_owned()
        };
        assert!(!SUMS.map(source).concat().contains("atomicExchange"), "only one family may depend on it");
        let sources = SUMS.map(source).concat()
            + &source(FACTORS_SUM)
            + &source(NEARBY_SUM)
            + &WIDE_SUMS.map(source).concat();
        let templates = [
            include_str!("../../../../shaders/scan/counts.wgsl"),
            include_str!("../../../../shaders/scan/division.wgsl"),
            include_str!("../../../../shaders/scan/double_division.wgsl"),
            include_str!("../../../../shaders/scan/gcd.wgsl"),
            include_str!("../../../../shaders/scan/queue.wgsl"),
            include_str!("../../../../shaders/scan/queued.wgsl"),
            include_str!("../../../../shaders/scan/refilled.wgsl"),
            include_str!("../../../../shaders/scan/sieve.wgsl"),
            include_str!("../../../../shaders/scan/primes.wgsl"),
            include_str!("../../../../shaders/scan/wide_sieve.wgsl"),
            include_str!("../../../../shaders/scan/windows.wgsl"),
        ];
        let generic = include_str!("../../../../shaders/scan/wide_modulus.wgsl");
        for line in generic.lines().filter(|line| line.starts_with("fn ")) {
            assert!(["_3", "_5"].iter().any(|count| sources.contains(&line.replace("_N", count))), "{line}");
        }
        for line in
            templates.iter().flat_map(|template| template.lines()).filter(|line| line.starts_with("fn "))
        {
            assert!(sources.contains(line), "{line}");
        }
    }
}
