//! Summarises the times of alternating contenders as medians, and as ratios within each round.

/// The seconds of each contender in each round.
#[derive(Debug, Clone, Default)]
pub struct Rounds {
    /// One row per round and one column per contender. `None` means that the contender did not run.
    rows: Vec<Vec<Option<f64>>>,
}

impl Rounds {
    /// Adds a round. The contenders must be in the same order in every round.
    pub fn push(&mut self, seconds: Vec<Option<f64>>) {
        self.rows.push(seconds);
    }

    /// Returns the median time of a contender, or `None` if it never ran.
    #[must_use]
    pub fn median(&self, contender: usize) -> Option<f64> {
        median(self.rows.iter().filter_map(|row| *row.get(contender)?).collect())
    }

    /// Returns the median ratio of `contender`'s time to `baseline`'s, over the rounds in which both ran.
    #[must_use]
    pub fn ratio(&self, contender: usize, baseline: usize) -> Option<f64> {
        let pairs = self.rows.iter().filter_map(|row| Some((*row)[contender]? / (*row)[baseline]?));
        median(pairs.collect())
    }
}

/// Returns the nearest-rank quantile of the ascending values in `sorted`, or `None` if there are none.
#[must_use]
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a rank is an integer within the length"
)]
pub fn quantile(sorted: &[f64], fraction: f64) -> Option<f64> {
    let rank = (sorted.len() as f64 * fraction).ceil() as usize;
    sorted.get(rank.clamp(1, sorted.len().max(1)) - 1).copied()
}

/// Returns the middle value, or the mean of the two middle values. Returns `None` if `values` is empty.
#[must_use]
pub fn median(mut values: Vec<f64>) -> Option<f64> {
    values.sort_by(f64::total_cmp);
    let upper = *values.get(values.len() / 2)?;
    if values.len() % 2 == 1 {
        return Some(upper);
    }
    Some(f64::midpoint(values[values.len() / 2 - 1], upper))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_is_in_the_middle_whatever_the_order() {
        assert_eq!(median(vec![]), None);
        assert_eq!(median(vec![3.0]), Some(3.0));
        assert_eq!(median(vec![9.0, 1.0, 5.0]), Some(5.0));
        assert_eq!(median(vec![9.0, 1.0, 5.0, 6.0]), Some(5.5));
    }

    #[test]
    fn a_quantile_is_one_of_the_values() {
        let values: Vec<f64> = (1..=200).map(f64::from).collect();
        assert_eq!(quantile(&values, 0.5), Some(100.0));
        assert_eq!(quantile(&values, 0.99), Some(198.0));
        assert_eq!(quantile(&values, 1.0), Some(200.0));
        assert_eq!(quantile(&values, 0.0), Some(1.0));
        assert_eq!(quantile(&[], 0.5), None);
    }

    #[test]
    fn a_ratio_compares_within_rounds_and_skips_missing_times() {
        let mut rounds = Rounds::default();
        rounds.push(vec![Some(1.0), Some(2.0), None]);
        rounds.push(vec![Some(10.0), Some(20.0), None]);
        rounds.push(vec![Some(4.0), Some(4.0), None]);
        assert_eq!(rounds.ratio(1, 0), Some(2.0));
        assert_eq!(rounds.median(0), Some(4.0));
        assert_eq!(rounds.median(2), None);
        assert_eq!(rounds.ratio(2, 0), None);
    }
}
