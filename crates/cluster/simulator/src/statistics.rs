//! Computes the binomial tail, which predicts how often colluders win, and the standard error of a measured
//! rate.

/// The probability that at least `needed` of `drawn` independent voters are wrong, if each is wrong with
/// `probability`.
///
/// This is how often a wrong value wins if that fraction of all workers collude and voters are chosen at
/// random. It is the inherent limit of a majority vote.
#[must_use]
pub fn binomial_tail(drawn: u32, needed: u32, probability: f64) -> f64 {
    let mut term = (1.0 - probability).powi(i32::try_from(drawn).unwrap_or(i32::MAX));
    let mut tail = if needed == 0 { term } else { 0.0 };
    if probability >= 1.0 {
        return 1.0;
    }
    for wrong in 0..drawn {
        term *= f64::from(drawn - wrong) / f64::from(wrong + 1) * probability / (1.0 - probability);
        if wrong + 1 >= needed {
            tail += term;
        }
    }
    tail.min(1.0)
}

/// A rate over worlds of equal size, with its standard error. The tasks of one world share their workers, so
/// the independent samples are worlds and not tasks (a cluster sample).
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct ClusteredRate {
    worlds: f64,
    tasks: f64,
    hits: f64,
    hits_squared: f64,
}

impl ClusteredRate {
    /// Adds the result of one world. Every world must have the same number of tasks.
    pub fn add(&mut self, hits: u32, tasks: u32) {
        self.worlds += 1.0;
        self.tasks += f64::from(tasks);
        self.hits += f64::from(hits);
        self.hits_squared += f64::from(hits) * f64::from(hits);
    }

    /// Hits per task.
    #[must_use]
    pub fn rate(&self) -> f64 {
        if self.tasks > 0.0 { self.hits / self.tasks } else { 0.0 }
    }

    /// The standard deviation of [`ClusteredRate::rate`], or `None` with fewer than two worlds.
    #[must_use]
    pub fn standard_error(&self) -> Option<f64> {
        if self.worlds < 2.0 {
            return None;
        }
        let mean = self.hits / self.worlds;
        let variance = (self.hits_squared / self.worlds - mean * mean) * self.worlds / (self.worlds - 1.0);
        Some((variance.max(0.0) / self.worlds).sqrt() * self.worlds / self.tasks)
    }

    /// How many standard errors the rate is above `expected`.
    #[must_use]
    pub fn deviation_from(&self, expected: f64) -> Option<f64> {
        let error = self.standard_error().filter(|error| *error > 0.0)?;
        Some((self.rate() - expected) / error)
    }
}
