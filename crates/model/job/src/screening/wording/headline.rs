//! States the answer of a screening in one short line.

use std::collections::BTreeSet;

use wire::{
    domain::Engine,
    thousands::{counted, with_commas},
    unit::UnitVerdict,
};

use super::folding::first_few;
use crate::screening::findings::{MachineFindings, ScreeningFindings};

/// The most that node-problem-detector keeps of a message.
const LINE_BYTES_MAX: usize = 80;
/// More names than this never fit in the line.
const NAMES_MAX: usize = 10;

impl ScreeningFindings {
    /// Returns one line of at most 80 bytes that begins with the verdict, and names the first units that have it.
    #[must_use]
    pub fn headline(&self) -> String {
        match self.verdict() {
            UnitVerdict::Pass => cut(self.passing_headline()),
            verdict => self.naming_headline(verdict),
        }
    }

    /// Names the first few parts that were not tested, if there are any.
    pub(crate) fn untested_remark(&self) -> Option<String> {
        let parts = self.untested_parts();
        let named = first_few(parts.iter().map(ToString::to_string), parts.len(), "; ");
        (!parts.is_empty()).then(|| format!("not tested: {named}"))
    }

    /// Names each part that was not tested somewhere.
    fn untested_parts(&self) -> Vec<&str> {
        let of_machines = self.machines.iter().flat_map(|machine| &machine.untested);
        let of_units = self.units().flat_map(|(_, unit)| &unit.untested);
        let parts: BTreeSet<&str> = of_machines.chain(of_units).map(|part| part.part.as_str()).collect();
        parts.into_iter().collect()
    }

    fn passing_headline(&self) -> String {
        let count = |engine| self.units().filter(|(_, unit)| unit.identity.unit.engine() == engine).count();
        let kinds = [(count(Engine::Cpu), "core"), (count(Engine::Gpu), "card")].into_iter();
        let present = kinds.filter(|(count, _)| *count > 0).map(|(count, noun)| counted(count as u64, noun));
        let units = present.collect::<Vec<_>>().join(" and ");
        let workers = match self.machines.iter().filter(|machine| machine.worker.is_some()).count() {
            0 => String::new(),
            workers => format!(" of {}", counted(workers as u64, "worker")),
        };
        let parts = self.untested_parts();
        let line = format!("pass: {units}{workers}");
        if parts.is_empty() {
            return line;
        }
        let named = format!("{line}; not tested: {}", parts.join(", "));
        if named.len() <= LINE_BYTES_MAX {
            return named;
        }
        format!("{line}; {} not tested", counted(parts.len() as u64, "part"))
    }

    fn naming_headline(&self, verdict: UnitVerdict) -> String {
        let names: Vec<String> = self.machines.iter().flat_map(|machine| names(machine, verdict)).collect();
        let counts = self.counts();
        let silent = self.machines.iter().filter(|machine| machine.units.is_empty()).count() as u64;
        let unknown = if verdict == UnitVerdict::Fail { counts.unknown + silent } else { 0 };
        let others: Vec<String> = [(unknown, "unknown"), (counts.pass, "pass")]
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, word)| format!("; {} {word}", with_commas(count)))
            .collect();
        let line = |shown: usize| {
            let more = match names.len() - shown {
                0 => String::new(),
                more => format!(" and {} more", with_commas(more as u64)),
            };
            format!("{verdict}: {}{more}{}", names[..shown].join(", "), others.concat())
        };
        let most = names.len().min(NAMES_MAX);
        let fitting = (1..=most).rev().map(line).find(|line| line.len() <= LINE_BYTES_MAX);
        let mut headline = fitting.unwrap_or_else(|| line(most.min(1)));
        if let Some(reason) = self.only_reason().filter(|_| verdict == UnitVerdict::Unknown) {
            headline = format!("{headline} ({reason})");
            // The reader of a health check has only this line, and needs the reason more than the names.
            if headline.len() > LINE_BYTES_MAX && self.machines[0].worker.is_none() {
                headline = format!("{verdict}: {reason}");
            }
        }
        cut(headline)
    }

    /// The reason why a single machine does not pass, if all its units have the same.
    fn only_reason(&self) -> Option<&str> {
        let [machine] = &self.machines[..] else { return None };
        let mut reasons =
            machine.units.iter().filter_map(|unit| unit.reason.as_deref()).chain(machine.absence.as_deref());
        let first = reasons.next()?;
        reasons.all(|reason| reason == first).then_some(first)
    }
}

/// Names the machine's units with this verdict, or the machine itself if it has no report or fails without a unit.
fn names(machine: &MachineFindings, verdict: UnitVerdict) -> Vec<String> {
    let units = machine.units.iter().filter(|unit| unit.verdict == verdict);
    let names: Vec<String> = units.map(|unit| machine.name_of(&unit.identity.unit)).collect();
    if (machine.absence.is_some() && verdict == UnitVerdict::Unknown)
        || (names.is_empty() && machine.verdict() == verdict)
    {
        return vec![machine.worker.as_ref().map_or("this machine", |worker| &worker.name).to_owned()];
    }
    names
}

fn cut(mut line: String) -> String {
    const MARK: &str = "...";
    if line.len() > LINE_BYTES_MAX {
        line.truncate(line.floor_char_boundary(LINE_BYTES_MAX - MARK.len()));
        line.push_str(MARK);
    }
    line
}
