//! Plans the box of a scan that a line requests.

mod beginning;
mod history;
mod pace;
mod reach;
mod sides;
mod units;

use arithmetic::control::Control;
use expression::{Scan, ScanSource};
use job::expressions::{ScanRequest, ScanValue};

use self::beginning::Beginning;
use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, malformed},
    },
    choices::RunningSums,
    interpreter::requests::{PlannedScan, ScanPlanner},
};

/// Evaluates the bounds of a scan with exact arithmetic.
pub(crate) struct BoxPlanner;

impl ScanPlanner for BoxPlanner {
    fn reducer(
        &self,
        scan: Scan,
        header: Option<u32>,
        captured: Vec<Option<ScanValue>>,
        rules: AnswerRules,
        control: &Control,
    ) -> Result<PlannedScan, EvalStop> {
        let beginning = Beginning::of(&scan, &captured, rules, control)?;
        // Carried sums would keep a long inner range from being a side.
        let scan = if beginning.as_ref().is_some_and(|beginning| beginning.long_variable.is_some()) {
            scan.with_uncarried_sums()
        } else if rules.choices.running_sums == RunningSums::Lazy {
            reach::with_chosen_sums(scan, &captured, rules, control)?
        } else {
            scan
        };
        sides::plan(scan, header, captured, beginning.as_ref(), rules, control)
    }

    fn statement(
        &self,
        source: &ScanSource,
        captured: Vec<Option<ScanValue>>,
        rules: AnswerRules,
        control: &Control,
    ) -> Result<ScanRequest, EvalStop> {
        let scan = ScanRequest::scan_without_sides(source, None, &captured).ok_or_else(malformed)?;
        if rules.choices.running_sums == RunningSums::Eager
            && let Some(request) = history::plain_request(&scan, &captured, rules, control)?
        {
            return Ok(request);
        }
        Ok(self.reducer(scan, None, captured, rules, control)?.request)
    }
}
