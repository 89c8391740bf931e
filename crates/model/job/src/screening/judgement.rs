//! Derives the verdict of each unit from the reports of all machines.
//!
//! A unit fails if it had a wrong round, if its checksum was outvoted, or if another thread of its physical core fails. It
//! passes if it had a checked round of each of its tests, no trouble and no dispute. Every other unit is unknown.

use std::collections::BTreeMap;

use wire::{
    domain::Engine,
    thousands::counted,
    topology::CoreTopology,
    unit::{Unit, UnitIdentity, UnitVerdict},
};

use super::{
    comparison::{self, COMPARED_UNITS_MIN, ComparedUnit, PeerJudgement, PhysicalUnit},
    credibility,
    findings::{MachineFindings, ScreenedWorker, ScreeningFindings, UnitFindings},
    report::{MachineReport, UnitReport, UntestedPart},
    workload::Workload,
    workload_vote::{self, AnsweringMachine},
};
use crate::answers::Version;

/// What is known of one machine before the comparison.
#[derive(Debug)]
pub(crate) struct MachineEvidence<'l> {
    pub(crate) worker: Option<ScreenedWorker>,
    /// The units that its report must cover.
    pub(crate) listed: &'l [UnitIdentity],
    pub(crate) topology: &'l CoreTopology,
    /// Its report, or why it has none.
    pub(crate) report: Result<MachineReport, &'static str>,
}

impl ScreeningFindings {
    /// Judges a machine that has screened itself.
    #[must_use]
    pub fn of_machine(report: MachineReport, topology: &CoreTopology) -> Self {
        judge(
            report.seed,
            None,
            vec![MachineEvidence { worker: None, listed: &[], topology, report: Ok(report) }],
            Version::HIGHEST,
        )
    }
}

pub(crate) fn judge(
    seed: u32,
    workload: Option<&Workload>,
    evidence: Vec<MachineEvidence<'_>>,
    version: Version,
) -> ScreeningFindings {
    let mut machines = Vec::with_capacity(evidence.len());
    let mut reported: Vec<Vec<UnitReport>> = Vec::with_capacity(evidence.len());
    let mut listings = Vec::with_capacity(evidence.len());
    let mut reports = Vec::with_capacity(evidence.len());
    let topologies: Vec<&CoreTopology> = evidence.iter().map(|machine| machine.topology).collect();
    for MachineEvidence { worker, listed, report, .. } in evidence {
        listings.push((worker, listed));
        reports.push(report.map_err(str::to_owned).and_then(|report| {
            credibility::believed(report, seed).map_err(|flaw| format!("the report is not believed: {flaw}"))
        }));
    }
    if workload.is_some() {
        let believed = reports.iter_mut().zip(&topologies).filter_map(|(report, topology)| {
            Some(AnsweringMachine { report: report.as_mut().ok()?, topology })
        });
        workload_vote::settle(&mut believed.collect::<Vec<_>>(), version);
    }
    for ((worker, listed), report) in listings.into_iter().zip(reports) {
        let mut machine = MachineFindings { worker, ..MachineFindings::default() };
        let mut units = Vec::new();
        match report {
            Ok(report) => {
                machine.cpu = report.cpu;
                machine.elapsed_ms = report.elapsed_ms;
                machine.untested = report.untested;
                units = report.units;
            }
            Err(absence) => machine.absence = Some(absence),
        }
        let reason = machine.absence.as_deref().unwrap_or("the worker's report leaves it out");
        let is_missing = |listed: &&UnitIdentity| {
            units.binary_search_by_key(&listed.unit, |unit| unit.identity.unit).is_err()
        };
        machine.units = listed.iter().filter(is_missing).map(|unit| unreported(unit, seed, reason)).collect();
        machines.push(machine);
        reported.push(units);
    }
    let mut compared = Vec::new();
    for (machine, units) in reported.iter().enumerate() {
        for report in units {
            let voter = PhysicalUnit { machine, unit: topologies[machine].physical(report.identity.unit) };
            compared.push(ComparedUnit { voter, report });
        }
    }
    let mut judgements = comparison::compare(&compared).into_iter();
    for ((machine, units), topology) in machines.iter_mut().zip(reported).zip(topologies) {
        machine
            .units
            .extend(units.into_iter().zip(&mut judgements).map(|(unit, peers)| judged(unit, seed, peers)));
        machine.units.sort_by_key(|unit| unit.identity.unit);
        excuse_cards(&mut machine.units);
        share_fate(&mut machine.units, topology);
    }
    for unit in machines.iter_mut().flat_map(|machine| &mut machine.units) {
        unit.workload = workload.map(|workload| workload.path.clone());
    }
    ScreeningFindings { seed, machines }
}

/// Gives the verdict of a thread that was wrong, or may have been, to the other threads of its physical core.
fn share_fate(units: &mut [UnitFindings], topology: &CoreTopology) {
    for (verdict, finding) in
        [(UnitVerdict::Fail, "was wrong"), (UnitVerdict::Unknown, "may have been wrong")]
    {
        let suspects = units.iter().filter(|unit| unit.verdict == verdict && unit.fails_its_machine());
        let suspects: BTreeMap<Unit, Unit> =
            suspects.map(|unit| (topology.physical(unit.identity.unit), unit.identity.unit)).collect();
        for unit in units.iter_mut().filter(|unit| unit.verdict < verdict) {
            if let Some(sibling) = suspects.get(&topology.physical(unit.identity.unit)) {
                unit.verdict = verdict;
                unit.reason = Some(format!("it shares its physical core with {sibling}, which {finding}"));
            }
        }
    }
}

/// Cores make a card's operands and sum up its results, so a faulty core can get a good card outvoted.
fn excuse_cards(units: &mut [UnitFindings]) {
    let (cores, cards) =
        units.split_at_mut(units.partition_point(|unit| unit.identity.unit.engine() == Engine::Cpu));
    let Some(core) = cores.iter().find(|core| core.verdict == UnitVerdict::Fail) else { return };
    for card in cards.iter_mut().filter(|card| !card.outvoted.is_empty()) {
        card.outvoted.clear();
        card.verdict = UnitVerdict::Unknown;
        card.reason = Some(format!(
            "its results differ from those of other cards, but the cause may be {}",
            core.identity.unit
        ));
        card.fail_if_wrong();
    }
}

fn unreported(identity: &UnitIdentity, seed: u32, reason: &str) -> UnitFindings {
    UnitFindings {
        identity: identity.clone(),
        workload: None,
        gpu_memory_percent: None,
        verdict: UnitVerdict::Unknown,
        reason: Some(reason.to_owned()),
        seed,
        tests: Vec::new(),
        untested: Vec::new(),
        wrong_rounds: Vec::new(),
        outvoted: Vec::new(),
    }
}

fn judged(report: UnitReport, seed: u32, peers: PeerJudgement) -> UnitFindings {
    let doubt = doubt(&report, &peers);
    let mut untested = report.untested;
    for test in report.tests.iter().filter(|test| test.needs_peers) {
        let is_outvoted = peers.outvoted.iter().any(|checksum| checksum.test == test.test);
        if !is_outvoted && !peers.confirmed.contains(&test.test) {
            let reason = format!("not compared, which takes a majority of {COMPARED_UNITS_MIN} equal units");
            untested.push(UntestedPart { part: format!("errors that repeat in {}", test.test), reason });
        }
    }
    let mut unit = UnitFindings {
        identity: report.identity,
        workload: None,
        gpu_memory_percent: None,
        verdict: if doubt.is_some() { UnitVerdict::Unknown } else { UnitVerdict::Pass },
        reason: doubt,
        seed,
        tests: report.tests,
        untested,
        wrong_rounds: report.wrong_rounds,
        outvoted: peers.outvoted,
    };
    // A wrong round of a test says more than its checksum.
    unit.outvoted.retain(|checksum| unit.wrong_rounds.iter().all(|round| round.test != checksum.test));
    unit.fail_if_wrong();
    unit
}

/// Says why a unit cannot pass even if nothing was wrong.
fn doubt(report: &UnitReport, peers: &PeerJudgement) -> Option<String> {
    if let Some(trouble) = &report.trouble {
        return Some(trouble.clone());
    }
    if let Some(test) = &peers.disputed {
        return Some(format!("the units' results of {test} differ, and no majority says which are right"));
    }
    if report.tests.is_empty() {
        return Some("it ran no test".to_owned());
    }
    let mut unchecked =
        report.tests.iter().filter(|test| test.rounds == 0 && !peers.confirmed.contains(&test.test));
    let Some(first) = unchecked.next().map(|test| &test.test) else {
        let is_unpinned = report.identity.unit == Unit::Cpu;
        return is_unpinned.then(|| "no error, but unpinned threads may have missed a core".to_owned());
    };
    Some(match unchecked.count() {
        0 => format!("no round of {first} was checked"),
        more => format!("no round of {first} and {} was checked", counted(more as u64, "more test")),
    })
}
