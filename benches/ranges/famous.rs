//! Times famous searches: Goldbach's conjecture against a sieve in C and in other wordings, and the host's part in Pólya's.

use std::process::Command;

use super::{BenchResult, NO_BASELINE, RangeBench, print_times, printed};

const GOLDBACH: &str = "exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))";
const VALUES: f64 = 5e7;
/// The baseline gets a range that is this many times as short.
const BASELINE_GAIN: f64 = 50.0;
const C_RATIO_MAX: f64 = 4.0;
const WORDING_RATIO_MAX: f64 = 3.0;

const OTHER_WORDINGS: [(&str, &str); 2] = [
    ("Lemoine's conjecture", "exists(q in 2..=n: is_prime(q) and is_prime(2*n + 1 - 2*q))"),
    ("by `iterate` and `next_prime`", "iterate(p = 2, not is_prime(2*n - p), next_prime(p)) < n"),
];

impl RangeBench<'_> {
    pub(super) fn goldbach(&self) -> BenchResult<()> {
        const TITLE: &str = "Goldbach from 10^12, against a segmented sieve in C";
        if !self.wants(TITLE) {
            return Ok(());
        }
        let statement =
            |body: &str, values| format!("for n in 10^12..=10^12 + {}: {body}", self.scaled(values, 1));
        let times = self.in_turns(|| {
            let shorter = statement(GOLDBACH, VALUES / BASELINE_GAIN);
            let mut contenders = vec![
                Some(self.on_cpu(self.ours, &statement(GOLDBACH, VALUES))?),
                Some(printed(Command::new(self.native).args(["goldbach", &self.scaled(VALUES, 1)]))?),
                self.baseline.map(|baseline| self.on_cpu(baseline, &shorter)).transpose()?,
            ];
            for (_, body) in OTHER_WORDINGS {
                contenders.push(Some(self.on_cpu(self.ours, &statement(body, VALUES))?));
            }
            Ok(contenders)
        })?;
        print_times(TITLE, &times, [0, 1], C_RATIO_MAX, "");
        print_times("  against the baseline on a fiftieth of the range", &times, [0, 2], 1.0, NO_BASELINE);
        for (contender, (name, _)) in (3..).zip(OTHER_WORDINGS) {
            print_times(
                &format!("  {name}, against that wording"),
                &times,
                [contender, 0],
                WORDING_RATIO_MAX,
                "",
            );
        }
        Ok(())
    }

    pub(super) fn polya(&self) -> BenchResult<()> {
        let statement =
            format!("for n in 2..={}: sum(k in 1..=n: (-1)^big_omega(k)) <= 0", self.scaled(4e8, 1));
        self.host_share("the host's time for Pólya's search, against one core", &statement, "", 0.05)
    }
}
