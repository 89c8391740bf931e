//! Computes how likely a draw without replacement is to hit a false unit.
//!
//! If k of m units are false, a draw of n misses them all with the hypergeometric probability
//! C(m - k, n) / C(m, n), the product of (m - k - i) / (m - i) over all i below n. It is symmetric in k and n.

/// A report names the fewest false units that a draw misses with at most this probability.
const MISS_MAX: f64 = 0.01;
/// Exceeds the rounding errors of a product, so that they do not decide a tie.
const ROUNDING_MAX: f64 = 1e-12;

/// A uniform draw of at least one unit.
#[derive(Debug, Clone, Copy)]
pub(super) struct DrawOdds {
    pub(super) drawn: u64,
    pub(super) units: u64,
}

#[expect(clippy::cast_precision_loss, reason = "a job has fewer than 2^53 units")]
impl DrawOdds {
    /// Returns the probability of hitting at least one of `false_units`.
    pub(super) fn hit_probability(self, false_units: u64) -> f64 {
        let fewer = false_units.min(self.drawn);
        let more = false_units.max(self.drawn);
        let factor = |taken: u64| {
            let left = self.units - taken;
            left.saturating_sub(more) as f64 / left as f64
        };
        1.0 - (0..fewer).map(factor).product::<f64>()
    }

    /// Returns the fewest false units that the draw hits in 99 of 100 cases.
    pub(super) fn caught_units_min(self) -> u64 {
        let mut too_few = 0;
        let mut enough = self.units;
        while enough - too_few > 1 {
            let middle = too_few.midpoint(enough);
            if self.hit_probability(middle) + ROUNDING_MAX >= 1.0 - MISS_MAX {
                enough = middle;
            } else {
                too_few = middle;
            }
        }
        enough
    }

    pub(super) fn share(self, count: u64) -> f64 {
        count as f64 / self.units as f64
    }

    /// Formats [`DrawOdds::hit_probability`], rounded down. Only a certain hit has 100 %.
    pub(super) fn hit_percentage(self, false_units: u64) -> String {
        if false_units + self.drawn > self.units {
            return "100 %".to_owned();
        }
        let hundredths = ((self.hit_probability(false_units) + ROUNDING_MAX) * 1e4).floor();
        format!("{:.2} %", hundredths.min(9999.0) / 100.0)
    }

    /// Formats [`DrawOdds::share`], rounded up.
    pub(super) fn share_percentage(self, count: u64) -> String {
        let hundredths = (count * 10_000).div_ceil(self.units);
        format!("{}.{:02} %", hundredths / 100, hundredths % 100)
    }
}
