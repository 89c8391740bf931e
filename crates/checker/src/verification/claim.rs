//! Reads the verdict on a file of digits from a certificate.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Read},
    path::{Path, PathBuf},
};

use job::{
    Work,
    claims::{Claim, ClaimVerdict},
    digits::Constant,
    plan::{Plan, ResultAssembler},
    task::Task,
};
use record::certificate::{CertificateFault, CertificateReader};
use wire::formula::Formula;

use super::{comparison::Compared, value};

/// What a certificate proves about a file of digits.
pub(super) struct ProvenClaim {
    pub(super) verdict: ClaimVerdict,
    /// The file's name in the job.
    pub(super) file: String,
    /// The file given with `--data`, which has the claimed digits.
    pub(super) data: Option<PathBuf>,
    /// A sentence on each part of the verification, with the formulas and engines of its winning ballots.
    pub(super) parts: Vec<String>,
    /// The value of each stage of the search.
    pub(super) stage_values: Vec<String>,
}

/// Reads the outcomes and derives the verdict. Returns `None`, and reads nothing, unless the job is a claim.
pub(super) fn read<R: Read>(
    reader: &mut CertificateReader<R>,
    assembler: &mut ResultAssembler<'_>,
    data: Option<PathBuf>,
) -> Result<Option<ProvenClaim>, CertificateFault> {
    let Work::Claim(Claim { file, constant, .. }) = reader.spec().work.clone() else { return Ok(None) };
    let plan = reader.plan().clone();
    let mut outcomes = BTreeMap::new();
    while let Some((index, outcome)) = reader.next_outcome()? {
        assembler.push(outcome.as_ref(), &mut io::sink()).map_err(CertificateFault::Read)?;
        outcomes.extend(outcome.map(|outcome| (index, outcome)));
    }
    let Some(verdict) = assembler.take_claim_verdict() else { return Ok(None) };
    let mut stage_values = Vec::new();
    for stage in plan.stages() {
        let mut value = Vec::new();
        stage.write_value(|index| outcomes.get(&index), &mut value).map_err(CertificateFault::Read)?;
        stage_values.push(String::from_utf8_lossy(&value).into_owned());
    }
    let mut parts: Vec<(String, BTreeSet<String>)> = Vec::new();
    for index in 0..plan.tasks() {
        let (part, fixed_formula) = describe_part(&plan, index, constant);
        let methods = reader.winning_methods(index).map(|(formula, engine)| {
            match fixed_formula.or((formula != Formula::Direct).then(|| formula.name())) {
                Some(formula) => format!("by {formula} on the {engine}"),
                None => format!("on the {engine}"),
            }
        });
        match parts.last_mut().filter(|(last, _)| *last == part) {
            Some((_, known)) => known.extend(methods),
            None => parts.push((part, methods.collect())),
        }
    }
    let parts = parts.into_iter().filter(|(_, methods)| !methods.is_empty());
    let parts =
        parts.map(|(part, methods)| format!("{part}: {}", Vec::from_iter(methods).join(" and "))).collect();
    Ok(Some(ProvenClaim { verdict, file, data, parts, stage_values }))
}

/// Names the part of the verification that a task belongs to. Also names the formula of a window, which its ballots
/// do not.
fn describe_part(plan: &Plan, index: u64, constant: Constant) -> (String, Option<&'static str>) {
    let stage = plan.stages().iter().position(|stage| stage.indices.contains(&index));
    let stage = stage.map(|position| format!("stage {}, ", position + 1)).unwrap_or_default();
    match (plan.task(index), constant.hexadecimal()) {
        (Some(Task::HexTerms(_)), Some(constant)) => {
            (format!("{stage}the window"), constant.formulas().first().map(|formula| formula.name()))
        }
        _ => (format!("{stage}{}", plan.summary(index)), None),
    }
}

impl ProvenClaim {
    /// Compares a file with the verdict, and else with the value of each stage. Returns the number of the stage that
    /// has the file's value, if the verdict does not.
    pub(super) fn compare(&self, path: &Path) -> io::Result<(Compared, Option<usize>)> {
        let of_verdict = value::compare_text(&self.verdict.to_string(), path)?;
        // A pipe cannot be read twice.
        if matches!(of_verdict, Compared::Differs(_)) && path.is_file() {
            for (number, text) in (1..).zip(&self.stage_values) {
                if let same @ Compared::Same { .. } = value::compare_text(text, path)? {
                    return Ok((same, Some(number)));
                }
            }
        }
        Ok((of_verdict, None))
    }
}
