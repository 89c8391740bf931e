//! Joins the findings of screenings that ran one after another, so that no fault is lost.
//!
//! A unit keeps its worse verdict, and its rounds are added up. One that was unknown only for lack of a report may still
//! pass.

use std::collections::BTreeMap;

use wire::unit::{Unit, UnitVerdict};

use super::{
    findings::{MachineFindings, ScreeningFindings, UnitFindings},
    report::UntestedPart,
};

/// Stands for the time in which a unit that passed later was unknown.
const EARLIER_PART: &str = "an earlier part of the time";

impl ScreeningFindings {
    /// Returns the findings of this screening and of an earlier one together.
    #[must_use]
    pub fn after(mut self, earlier: Option<Self>) -> Self {
        let key = |machine: &MachineFindings| machine.worker.as_ref().map(|worker| worker.key);
        let machines = earlier.into_iter().flat_map(|earlier| earlier.machines);
        let mut earlier: BTreeMap<_, _> = machines.map(|machine| (key(&machine), machine)).collect();
        for machine in &mut self.machines {
            if let Some(earlier) = earlier.remove(&key(machine)) {
                machine.add_earlier(earlier);
            }
        }
        // A worker that is no longer listed matters only if it failed.
        self.machines.extend(earlier.into_values().filter(|machine| machine.verdict() == UnitVerdict::Fail));
        self
    }
}

impl MachineFindings {
    fn add_earlier(&mut self, earlier: Self) {
        self.elapsed_ms = self.elapsed_ms.saturating_add(earlier.elapsed_ms);
        if self.cpu.is_empty() {
            self.cpu = earlier.cpu;
        }
        let mut earlier: BTreeMap<Unit, UnitFindings> =
            earlier.units.into_iter().map(|unit| (unit.identity.unit, unit)).collect();
        for unit in &mut self.units {
            if let Some(earlier) = earlier.remove(&unit.identity.unit) {
                unit.add_earlier(earlier);
            }
        }
        self.units.extend(earlier.into_values().filter(UnitFindings::fails_its_machine));
        self.units.sort_by_key(|unit| unit.identity.unit);
    }
}

impl UnitFindings {
    fn add_earlier(&mut self, earlier: Self) {
        let is_in_doubt = earlier.verdict == UnitVerdict::Unknown && !earlier.tests.is_empty();
        for test in earlier.tests {
            test.add_to(&mut self.tests);
        }
        let gap = match earlier.verdict {
            UnitVerdict::Unknown if is_in_doubt => {
                if !self.fails_its_machine() {
                    self.verdict = UnitVerdict::Unknown;
                    self.reason.clone_from(&earlier.reason);
                }
                None
            }
            UnitVerdict::Unknown => earlier.reason.clone(),
            _ => earlier.untested.into_iter().find(|gap| gap.part == EARLIER_PART).map(|gap| gap.reason),
        };
        let gap = gap.filter(|_| self.verdict != UnitVerdict::Unknown);
        self.untested.extend(gap.map(|reason| UntestedPart { part: EARLIER_PART.to_owned(), reason }));
        if earlier.verdict == UnitVerdict::Fail {
            self.verdict = UnitVerdict::Fail;
            self.reason = earlier.reason;
            self.identity = earlier.identity;
            self.seed = earlier.seed;
            self.wrong_rounds = earlier.wrong_rounds;
            self.outvoted = earlier.outvoted;
        }
        self.fail_if_wrong();
    }
}
