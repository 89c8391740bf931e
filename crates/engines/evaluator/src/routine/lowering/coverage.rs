//! Lets a routine record the same coverage as exact arithmetic. A loop cannot record coverage, so a reducer's event or a
//! `%` of a fraction sets a flag instead. The end of the routine records the flagged events.

use expression::Header;
use job::expressions::{Coverage, HeaderCoverage};

use super::{Expectation, Lowering};
use crate::routine::{bounds::IntegerBounds, builder::Bounded, code::Instruction};

impl Lowering<'_> {
    /// Gives each event a cleared flag. The first header is the scan's own, and needs no flags.
    pub(super) fn clear_flags(&mut self) -> Option<()> {
        let headers = HeaderCoverage::all().take(self.headers.len()).skip(1);
        let remainder = (self.expectation >= Expectation::Short).then_some(Coverage::FRACTION_REMAINDER);
        for event in headers.flat_map(|events| [events.reached, events.evaluated]).chain(remainder) {
            let flag = self.builder.new_register(IntegerBounds::boolean());
            self.builder.assign(flag, &Bounded::constant(false))?;
            self.flags.push((event, flag));
        }
        Some(())
    }

    /// Returns whether a `%` may take fractions here. Within the gate it may not, because its flag does not exist yet.
    pub(super) fn records_fraction_remainders(&mut self) -> bool {
        self.expects(Expectation::Short) && !self.flags.is_empty()
    }

    pub(super) fn set_flag(&mut self, event: Coverage) -> Option<()> {
        let Some((_, flag)) = self.flags.iter().find(|(flagged, _)| *flagged == event) else {
            return Some(());
        };
        self.builder.assign(*flag, &Bounded::constant(true))
    }

    /// Records that the body of the scan is evaluated.
    pub(super) fn cover_body(&mut self, header: &Header) {
        let event = HeaderCoverage::of(header, self.headers).evaluated;
        if !event.is_empty() {
            self.builder.push(Instruction::Cover(event));
        }
    }

    pub(super) fn cover_flags(&mut self) {
        for &(event, condition) in &self.flags {
            self.builder.push(Instruction::If {
                condition,
                then: vec![Instruction::Cover(event)],
                otherwise: Vec::new(),
            });
        }
    }
}
