//! Generates the shaders of sample statements.

use evaluator::{routine::Routine, scan};
use gpu::{ColumnAccess, ColumnUse, RunForm, ScanShader, Variant, prefix_source};

use crate::random_statements::{random_task, whole_task};

/// The source of a shader in one variant.
pub(crate) struct NamedSource {
    pub(crate) name: String,
    pub(crate) variant: Variant,
    pub(crate) text: String,
}

/// Returns generated shaders with every goal, both checksums and every function, and those of `random` random statements.
pub(crate) fn generated_sources(random: u64) -> Vec<NamedSource> {
    let statements = [
        "for n in -9..=2^40 if is_square(n): gcd(n, n^3) + gcd(n, 6) + jacobi(n, 7) > powmod(n, 5, n^2) or is_prime(n)",
        "find a in 1..=10^7, b in a..=a + 9999: is_prime(a) and powmod(2, a, b) == gcd(a, b) + digit_sum(a // b)",
        "max(n in 1..=10^9: totient(n) + sigma(n, 2) * moebius(n) - next_prime(n) + 2^(n % 99) // (n^3 + 1))",
        "sum(n in 1..=10^9: steps(x = n, x != 1, if(x % 2 == 0, x / 2, 3*x + 1)))",
        "count(n in 1..=2^50: is_prime(n) and is_prime(6*n + 1) and (2^n + fib(n)) % n^2 < next_prime(n))",
        "sum(n in -2^70..=2^70: omega(3*n) + kronecker(n, n + 9) * iroot(n, 3) + valuation(n, 6) + ilog(n, 7) + n^3)",
        "find n in 2^64..=2^65: is_prime(n) and powmod(2, n, n^2) + powmod(n, n, n^2) > fib(n) % n^2",
        "find n in 2..=2^40: exists(p in 2..=n: is_prime(p) and is_prime(2*n - p) and next_prime(2*n - p) > 2*n)",
    ];
    let tasks = statements.map(whole_task).into_iter().chain((0..random).map(|seed| random_task(seed, 40)));
    let widest = |task: job::expressions::ScanTask| scan::routines(&task, task.first..=task.last).pop();
    let mut routines: Vec<_> = tasks.filter_map(widest).collect();
    routines[0].checksum = evaluator::routine::ChecksumKind::Mixed;
    let mut sources = summing_sources();
    for (index, routine) in routines.iter().enumerate() {
        for variant in Variant::ALL {
            let shader = ScanShader::generate(routine, variant);
            assert!(shader.is_some() || index >= statements.len(), "{}", statements[index]);
            let name = format!("scan {index}");
            sources.extend(shader.map(|shader| NamedSource {
                name,
                variant,
                text: shader.source().to_owned(),
            }));
        }
    }
    sources
}

/// Returns the three shaders of a running sum. They also have a gate, counts of factors and a real bound.
fn summing_sources() -> Vec<NamedSource> {
    const LIMBS: usize = 2;
    let routine = |statement| {
        let task = whole_task(statement);
        scan::accelerated_routines(&task, task.first..=task.last).remove(0)
    };
    let terms = routine("count(k in 2..=2^36 if is_prime(k): big_omega(k + 1) > ln(k))");
    // The second variable stands for the sum.
    let points = Routine { variables: 1, inputs: 1, ..routine("for n in 1..=10^6, s in -9..=9: s < n") };
    let mut sources = Vec::new();
    for variant in Variant::ALL {
        let source = |routine, access| {
            let form = RunForm::Summed(ColumnUse { access, limbs: LIMBS });
            ScanShader::for_runs(routine, &form, variant).expect("a shader").source().to_owned()
        };
        let texts = [
            ("terms", source(&terms, ColumnAccess::Terms)),
            ("prefix", prefix_source(LIMBS, variant)),
            ("points", source(&points, ColumnAccess::Sums)),
        ];
        sources.extend(texts.map(|(name, text)| NamedSource {
            name: format!("{name} of a sum"),
            variant,
            text,
        }));
    }
    sources
}
