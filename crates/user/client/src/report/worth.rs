//! Says what a vote is worth: how many workers agree, how many owners, engines, devices and formulas they have, and
//! which fault they could share.

use std::collections::BTreeMap;

use job::{plan::Plan, task::CHAIN_AUDIT_ERROR_LOG2};
use wire::{
    domain::{Axis, FailureDomain},
    formula::Formula,
    identity::NodeId,
    thousands::counted,
};

const AXIS_NOUNS: [(Axis, &str); 4] = [
    (Axis::Operator, "owner"),
    (Axis::Engine, "engine"),
    (Axis::Device, "device"),
    (Axis::Formula, "formula"),
];

/// Each number is the least among the winners of any accepted task.
#[derive(Debug, Default)]
pub(super) struct Independence {
    workers: Option<usize>,
    distinct: BTreeMap<Axis, usize>,
}

impl Independence {
    /// Adds the winners of an accepted task.
    pub(super) fn add(&mut self, winners: &BTreeMap<NodeId, &FailureDomain>) {
        let workers = winners.len();
        self.workers = Some(self.workers.map_or(workers, |fewest| fewest.min(workers)));
        for axis in Axis::ALL {
            let distinct = axis.count_different(winners.values().copied());
            let fewest = self.distinct.entry(axis).or_insert(distinct);
            *fewest = distinct.min(*fewest);
        }
    }

    pub(super) fn describe(&self, accepted: u64, audited: AuditedTasks) -> String {
        let agreement = match (self.workers, accepted) {
            (None, _) => return "No value was accepted.".to_owned(),
            (Some(0 | 1), _) => return "One worker answered, and nobody checked it.".to_owned(),
            (Some(workers), 1) => format!("{workers} workers agree"),
            (Some(workers), _) => format!("At least {workers} workers agree on each value"),
        };
        let at_least = if accepted == 1 { "" } else { "at least " };
        let mut sentences = vec![match listed(self.different()) {
            Some(different) => format!("{agreement}, with {at_least}{different} among them."),
            None => format!("{agreement}."),
        }];
        sentences.extend(audited.describe());
        if let Some(same) = listed(self.same()) {
            sentences.push(format!("Same {same}, so a shared fault would go unnoticed."));
        }
        sentences.join(" ")
    }

    fn different(&self) -> Vec<String> {
        let axes = AXIS_NOUNS.iter().filter(|(axis, _)| !self.is_same(*axis));
        axes.map(|(axis, noun)| format!("{} {noun}s", self.distinct[axis])).collect()
    }

    /// Engine and device together are called hardware.
    fn same(&self) -> Vec<String> {
        let axes = AXIS_NOUNS.into_iter().filter(|(axis, _)| self.is_same(*axis));
        let nouns = axes.filter_map(|(axis, noun)| match axis {
            Axis::Engine if self.is_same(Axis::Device) => Some("hardware"),
            Axis::Device if self.is_same(Axis::Engine) => None,
            _ => Some(noun),
        });
        nouns.map(str::to_owned).collect()
    }

    fn is_same(&self, axis: Axis) -> bool {
        self.distinct[&axis] <= 1
    }
}

/// Counts the accepted tasks that have passed audits.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct AuditedTasks {
    /// Their auditors evaluated them again, with a witness of the long tests of primality.
    pub(super) whole: u64,
    pub(super) others: u64,
}

impl AuditedTasks {
    fn describe(self) -> Option<String> {
        let proven = |tasks: &str| {
            format!(
                "Auditors evaluated {tasks} again, and took only \"composite\" from a witness: a prime passes an auditor as \
                 composite with a probability of at most 2^{CHAIN_AUDIT_ERROR_LOG2}."
            )
        };
        match (self.whole, self.others) {
            (0, 0) => None,
            (0, _) => Some("Some tested an answer at random places instead of computing it.".to_owned()),
            (_, 0) => Some(proven("every task")),
            (whole, others) => Some(format!(
                "{} They computed only a sample of {}.",
                proven(&counted(whole, "task")),
                counted(others, "other task")
            )),
        }
    }
}

/// Says what the agreement of the winners' formulas leaves unchecked.
#[derive(Debug, Default)]
pub struct FormulaCaveats {
    pub sentences: Vec<String>,
}

impl FormulaCaveats {
    /// Adds the formulas of the winning ballots of task `index`.
    pub fn add(&mut self, plan: &Plan, index: u64, formulas: impl Iterator<Item = Formula>) {
        let mut used: Vec<_> =
            formulas.filter(|it| !matches!(it, Formula::Direct | Formula::Audit)).collect();
        // A job without formulas may have millions of tasks, which are costly to build.
        if used.is_empty() {
            return;
        }
        used.sort_unstable();
        used.dedup();
        let caveat = plan.task(index).and_then(|task| task.formula_caveat(&used));
        if let Some(caveat) = caveat.filter(|caveat| !self.sentences.contains(caveat)) {
            self.sentences.push(caveat);
        }
    }
}

/// Joins words as in `a, b and c`. Returns `None` if there are none.
#[must_use]
pub fn listed(mut words: Vec<String>) -> Option<String> {
    let last = words.pop()?;
    Some(if words.is_empty() { last } else { format!("{} and {last}", words.join(", ")) })
}

#[cfg(test)]
mod tests {
    use wire::{domain::Engine, identity::SecretKey};

    use super::*;

    /// Each winner of a task is written as its owner and its device. In an audited task, only the first has computed.
    fn worth(tasks: &[&[&str]], is_audited: bool) -> String {
        let mut independence = Independence::default();
        for task in tasks {
            let mut domains: Vec<_> = task.iter().map(|winner| domain(winner)).collect();
            if is_audited {
                for auditor in &mut domains[1..] {
                    auditor.formula = Formula::Audit;
                }
            }
            let workers = (0..).map(|seed| SecretKey::from_seed(&[seed; 32]).node_id());
            independence.add(&workers.zip(&domains).collect());
        }
        independence.describe(tasks.len() as u64, AuditedTasks { whole: 0, others: is_audited.into() })
    }

    #[test]
    fn a_report_names_the_tasks_that_were_only_sampled() {
        let describe = |whole, others| AuditedTasks { whole, others }.describe().expect("there are audits");
        assert!(describe(5, 0).starts_with("Auditors evaluated every task again"));
        assert!(describe(5, 0).ends_with("at most 2^-36."));
        assert!(describe(5, 2).starts_with("Auditors evaluated 5 tasks again"));
        assert!(describe(5, 2).ends_with("They computed only a sample of 2 other tasks."));
    }

    fn domain(winner: &str) -> FailureDomain {
        let (operator, device) = winner.split_once(' ').expect("two words");
        FailureDomain {
            operator: operator.into(),
            engine: if device == "cpu" { Engine::Cpu } else { Engine::Gpu },
            formula: Formula::Direct,
            device: device.into(),
            build: "1".into(),
        }
    }

    #[test]
    fn a_report_counts_what_differs_in_its_weakest_task() {
        let two_owners = ["ada cpu", "ada cpu", "bob cpu", "ada cpu"];
        let three_owners = ["ada cpu", "bob arc", "eve radeon"];
        for (worth, expected) in [
            (
                worth(&[&two_owners], false),
                "4 workers agree, with 2 owners among them. Same hardware and formula",
            ),
            (
                worth(&[&two_owners, &three_owners], false),
                "At least 3 workers agree on each value, with at least 2 owners among them. Same hardware and formula",
            ),
            (
                worth(&[&three_owners], true),
                "3 workers agree, with 3 owners, 2 engines and 3 devices among them. Some tested an answer at random \
                 places instead of computing it. Same formula",
            ),
            (
                worth(&[&["ada arc", "ada arc #2", "ada radeon"]], false),
                "3 workers agree, with 2 devices among them. Same owner, engine and formula",
            ),
            (worth(&[&["ada cpu", "ada cpu"]], false), "2 workers agree. Same owner, hardware and formula"),
        ] {
            assert_eq!(worth, format!("{expected}, so a shared fault would go unnoticed."));
        }
        assert_eq!(worth(&[&["ada cpu"]], false), "One worker answered, and nobody checked it.");
        assert_eq!(worth(&[], false), "No value was accepted.");
    }
}
