//! Requests a long scan at once. A plan puts such a line into a batch only so that the workers measure it.

use expression::{ScanSource, Statement};
use job::expressions::{ScanRequest, is_long_scan};

use super::Line;
use crate::{budget::work::EvalStop, interpreter::requests::ScanPlanner, points::planning::BoxPlanner};

impl Line<'_> {
    /// Returns `None` if the line is to be evaluated. A `for` or a `find` of the later grammar then requests its scan too.
    pub(super) fn long_request(self, source: &ScanSource) -> Result<Option<ScanRequest>, EvalStop> {
        let Self { text, rules, known, control, .. } = self;
        if !rules.choices.measures_scans || !known.is_empty() {
            return Ok(None);
        }
        let may_be_long = source.told_side().is_some()
            || matches!(source.statement(), Statement::Range(_))
            || source.whole_reducer().is_some();
        if !may_be_long || !is_long_scan(text, rules.choices.dialect(), rules.work_factor()) {
            return Ok(None);
        }
        // The line is evaluated again with the result of a compared reducer.
        let compared = source.sites().into_iter().find(|site| source.is_compared(site));
        let header = compared.and_then(|site| u32::try_from(site.number).ok());
        let captured = vec![None; source.constants().len()];
        let Some(scan) = ScanRequest::scan_without_sides(source, header, &captured) else { return Ok(None) };
        Ok(Some(BoxPlanner.reducer(scan, header, captured, rules, control)?.request))
    }
}
