//! Checks that an audit whose series are summed on the GPU has the same result as one on the CPU.

use std::ops::Range;

use arithmetic::{
    control::Control,
    residues::{HypergeometricSeries, Modulus, RangeResidues, SeriesResiduesError},
};
use compute::{
    audit::{AuditFinding, SeriesSums, audit, audit_with},
    engine::run_on_cpu_with_witness,
};
use gpu::GpuEngine;
use job::{
    digits::{Constant, Digits},
    outcome::Outcome,
    task::Task,
};
use wire::formula::Formula;

use crate::adapters::engines;

struct GpuSeriesSums<'e>(&'e GpuEngine);

impl SeriesSums for GpuSeriesSums<'_> {
    fn series_residues(
        &self,
        series: &HypergeometricSeries,
        segment: Range<u64>,
        moduli: &[Modulus],
        control: &Control,
    ) -> Result<Vec<RangeResidues>, SeriesResiduesError> {
        Ok(self.0.series_residues(series, segment, moduli, control).expect("the GPU stays in service"))
    }
}

#[test]
fn a_gpu_audit_matches_a_cpu_audit() {
    for engine in engines() {
        for (constant, formula) in [
            (Constant::Pi, Formula::Chudnovsky),
            (Constant::E, Formula::FactorialSeries),
            (Constant::Zeta3, Formula::Zuniga),
        ] {
            let task = Task::Digits(Digits { constant, decimals: 3000 });
            let (outcome, witness) =
                run_on_cpu_with_witness(&task, formula, &Control::default()).expect("computed");
            let Outcome::Digits(text) = outcome else { panic!("{outcome:?}") };
            let witness = witness.expect("a series formula yields a witness");
            let whole = witness.to_bytes();
            let pieces = witness.slices();
            let changed =
                format!("{}{}", &text[..text.len() - 1], if text.ends_with('1') { "2" } else { "1" });
            for (text, is_correct) in [(&text, true), (&changed, false)] {
                let outcome = Outcome::Digits(text.clone()).to_bytes();
                let seed = [9; 32];
                let control = Control::default();
                let finding = audit_with(
                    &GpuSeriesSums(engine),
                    &task,
                    formula,
                    &outcome,
                    Some(&pieces),
                    &seed,
                    &control,
                );
                let reference = audit(&task, formula, &outcome, Some(&whole), &seed, &control);
                assert_eq!(finding, reference, "{constant} by {formula}");
                assert_eq!(matches!(finding, Ok(AuditFinding::Passed { .. })), is_correct);
            }
        }
    }
}
