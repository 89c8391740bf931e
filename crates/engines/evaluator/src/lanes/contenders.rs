//! Finds the terms that may be the minimum or the maximum of a scan, where a routine knows only their balls.

use expression::Goal;

use crate::ball::Ball;

/// The points whose terms no other term provably beats.
#[derive(Debug)]
pub(super) struct Contenders {
    is_minimum: bool,
    /// The terms of a minimum are negated.
    points: Vec<(u32, Ball)>,
    /// The term with the greatest middle.
    best: Option<Ball>,
}

fn beats(best: Ball, term: Ball) -> bool {
    let order = best.order(term);
    order.is_settled && order.value > 0
}

impl Contenders {
    pub(super) fn new(goal: Goal) -> Self {
        Self { is_minimum: goal == Goal::Min, points: Vec::new(), best: None }
    }

    /// The points must ascend.
    #[inline]
    pub(super) fn offer(&mut self, term: Ball, point: impl FnOnce() -> u32) {
        let term = if self.is_minimum { term.negated() } else { term };
        // Of two equal exact terms, the first one counts.
        if self.best.is_some_and(|best| best.middle >= term.middle && best.order(term).is_settled) {
            return;
        }
        while self.points.pop_if(|(_, earlier)| beats(term, *earlier)).is_some() {}
        self.points.push((point(), term));
        self.best = self.best.filter(|best| best.middle >= term.middle).or(Some(term));
    }

    pub(super) fn into_points(self) -> Vec<u32> {
        let is_beaten = |term: Ball| self.best.is_some_and(|best| beats(best, term));
        self.points.iter().filter(|(_, term)| !is_beaten(*term)).map(|(point, _)| *point).collect()
    }
}
