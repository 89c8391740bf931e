//! Derives a job's assessment from the outcomes in its certificate.

use std::{
    collections::{BTreeMap, BTreeSet},
    io::{self, Read},
    path::{Path, PathBuf},
};

use job::{
    Assessment,
    plan::{ResultAssembler, ValueForm},
};
use record::certificate::CertificateFault;
use wire::formula::Formula;

use super::{outcomes::OutcomePass, value};
use crate::{
    comparison::Compared,
    kinds::{self, JobPart},
};

/// What a certificate proves about the thing that its job has tested.
pub(super) struct ProvenAssessment {
    pub(super) assessment: Box<dyn Assessment>,
    /// Names the content of that thing, if it is a file that the certificate holds only by digests.
    pub(super) data_noun: Option<&'static str>,
    /// The file given with `--data`, which has that content.
    pub(super) data: Option<PathBuf>,
    /// A sentence on each part of the verification, with the formulas and engines of its winning ballots.
    pub(super) parts: Vec<String>,
    /// The value of each stage of the search.
    pub(super) stage_values: Vec<String>,
}

/// Reads the outcomes and derives the assessment. Returns `None`, and reads nothing, if the job makes none.
pub(super) fn read<R: Read>(
    pass: &mut OutcomePass<R>,
    assembler: &mut ResultAssembler<'_>,
    data: Option<PathBuf>,
) -> Result<Option<ProvenAssessment>, CertificateFault> {
    if pass.reader.plan().value_form() != ValueForm::Assessment {
        return Ok(None);
    }
    let plan = pass.reader.plan().clone();
    let mut outcomes = BTreeMap::new();
    while let Some((index, outcome)) = pass.next_outcome()? {
        assembler.push(outcome.as_ref(), &mut io::sink()).map_err(CertificateFault::Read)?;
        outcomes.extend(outcome.filter(|_| !plan.stages().is_empty()).map(|outcome| (index, outcome)));
    }
    let Some(assessment) = assembler.assessment() else { return Ok(None) };
    let checks = kinds::of(&pass.reader.spec().work);
    let mut stage_values = Vec::new();
    for stage in plan.stages() {
        let mut value = Vec::new();
        stage.write_value(|index| outcomes.get(&index), &mut value).map_err(CertificateFault::Read)?;
        stage_values.push(String::from_utf8_lossy(&value).into_owned());
    }
    let mut parts: Vec<(String, BTreeSet<String>)> = Vec::new();
    // The parts of a screening are its workers, which the explanation lists anyway.
    for index in (0..plan.tasks()).filter(|_| !plan.is_screening()) {
        let JobPart { name, formula: fixed_formula } = checks.part_of(&plan, index);
        let part = match plan.stages().iter().position(|stage| stage.indices.contains(&index)) {
            Some(position) => format!("stage {}, {name}", position + 1),
            None => name,
        };
        let methods = pass.reader.winning_methods(index).map(|(formula, engine)| {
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
    Ok(Some(ProvenAssessment { assessment, data_noun: checks.data_noun(&plan), data, parts, stage_values }))
}

/// The result of comparing a file with the values of a job and of its stages.
pub(super) struct StageComparison {
    pub(super) compared: Compared,
    /// The number of the stage that has the file's value, if the job does not.
    pub(super) stage: Option<usize>,
}

impl ProvenAssessment {
    /// Compares a file with the assessment, and else with the value of each stage.
    pub(super) fn compare(&self, path: &Path) -> io::Result<StageComparison> {
        let of_job = value::compare_text(&self.assessment.to_string(), path)?;
        // A pipe cannot be read twice.
        if matches!(of_job, Compared::Differs(_)) && path.is_file() {
            for (number, text) in (1..).zip(&self.stage_values) {
                if let same @ Compared::Same { .. } = value::compare_text(text, path)? {
                    return Ok(StageComparison { compared: same, stage: Some(number) });
                }
            }
        }
        Ok(StageComparison { compared: of_job, stage: None })
    }
}
