//! Parses the `[series]` table: two user-defined formulas, each a sum of hypergeometric series that provably
//! converge. It is an older spelling of `constant` and `equals`, and its tasks keep their released bytes.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use wire::{
    domain::{Axis, Engine},
    formula::Formula,
    limits::{
        DECIMALS_MAX, EARLIER_SERIES_DECIMALS_MAX, SERIES_FIRST_MAX, SERIES_POLYNOMIAL_BYTES_MAX,
        SERIES_SUMMANDS_MAX,
    },
    thousands::with_commas,
};

use super::{
    Hypergeometric, Polynomial, SeriesFault, SeriesFormula, SeriesRatio, Summand, fault::SeriesTableFault,
};
use crate::{
    answers::Version,
    capability::Need,
    file::{AtOffset, JobFaults, JobFileErrors, JobFileFault, JobKeys, Section, TableWriter, quoted},
    kinds::{
        decimals::{
            CLOSED_FORMS, Decimals, EXECUTION, OneTask, audit_error_log2, engines, outcome_bytes_max,
            samples, witness_bytes_max,
        },
        traits::{Execution, Table, TaskKind, TaskList, TaskSample, WorkKind},
    },
    policy::{AuditMethod, Policy, TaskMethods},
    value::ValueForm,
};

/// The first decimals of a positive number defined by two formulas of the job, truncated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeriesDigits {
    /// The formulas share no series. Each replica computes one of them.
    pub formulas: Box<[SeriesFormula; 2]>,
    /// The number of digits after the point, at most [`DECIMALS_MAX`].
    pub decimals: u64,
}

/// The TOML keys of one of the two formulas.
struct FormulaKeys {
    formula: JobKeys,
    sum: JobKeys,
    key: &'static str,
}

const FORMULA: &[&str] = &["times", "root", "inverts", "sum"];
const SUM: &[&str] = &["times", "first", "plus", "p", "q", "a", "b"];
const FIRST: FormulaKeys = FormulaKeys {
    formula: JobKeys { table: "series.first", known: FORMULA },
    sum: JobKeys { table: "series.first.sum", known: SUM },
    key: "first",
};
const SECOND: FormulaKeys = FormulaKeys {
    formula: JobKeys { table: "series.second", known: FORMULA },
    sum: JobKeys { table: "series.second.sum", known: SUM },
    key: "second",
};

impl Table for SeriesDigits {
    const KEYS: JobKeys = JobKeys { table: "series", known: &["decimals", "first", "second"] };
    const EXAMPLE: &'static str =
        "a table [series] with `decimals`, and [series.first] and [series.second] with a formula each";
    const METHODS: TaskMethods = TaskMethods { formulas: 2, engines: 2, audited: 2 };

    fn read(section: &Section<'_>, _text: &str, faults: &mut JobFaults) -> Option<Self> {
        let example = "`decimals = 100_000`";
        let decimals = section.required("decimals", example, faults, |section, key, example, faults| {
            section.integer(key, 1..=DECIMALS_MAX, example, faults)
        });
        let decimals = decimals.map(|located| located.value);
        let first = formula(section, &FIRST, decimals, faults);
        let second = formula(section, &SECOND, decimals, faults);
        let first = first?;
        let second = second?;
        let is_shared =
            |summand: &Summand| second.summands.iter().any(|other| other.series == summand.series);
        if first.summands.iter().any(is_shared) {
            faults.push(section.offset_of("second"), SeriesTableFault::SharedSeries);
            return None;
        }
        Some(Self { formulas: Box::new([first, second]), decimals: decimals? })
    }

    fn policy_fault(policy: &Policy) -> Option<JobFileFault> {
        (!policy.distinct.contains(&Axis::Formula)).then(|| SeriesTableFault::Policy.into())
    }
}

impl WorkKind for SeriesDigits {
    fn name(&self) -> &'static str {
        Self::KEYS.table
    }

    fn methods(&self) -> TaskMethods {
        TaskMethods::of(self.formulas(), self.engines(), self.audits())
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Outcome
    }

    fn flaw(&self) -> Option<String> {
        ["first", "second"].into_iter().zip(&*self.formulas).find_map(|(name, formula)| {
            let mut sums = (1..).zip(&formula.summands);
            let (number, zero) = sums.find(|(_, sum)| !sum.series.p.is_not_zero_at(sum.series.first))?;
            let sum = if formula.summands.len() > 1 { format!("sum {number} of ") } else { String::new() };
            Some(format!(
                "every term of {sum}the {name} series is 0, because p({}) is; correct `p` or `first`",
                zero.series.first
            ))
        })
    }

    fn write(&self, table: &mut TableWriter) {
        table.plain("decimals", self.decimals);
        for (name, formula) in ["first", "second"].into_iter().zip(&*self.formulas) {
            let SeriesFormula { times, root, inverts, summands } = formula;
            table.heading(&format!("[series.{name}]"));
            table.text("times", &times.to_string());
            table.plain("root", root);
            table.plain("inverts", inverts);
            for Summand { times, series } in summands {
                let Hypergeometric { first, plus, p, q, a, b } = series;
                table.heading(&format!("[[series.{name}.sum]]"));
                table.text("times", &times.to_string());
                table.plain("first", first);
                table.plain("plus", plus);
                for (key, polynomial) in [("p", p), ("q", q), ("a", a), ("b", b)] {
                    table.text(key, &polynomial.to_string());
                }
            }
        }
    }

    fn plan(&self, _file: Option<Arc<str>>, _answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(Arc::new(OneTask(self.clone())))
    }
}

impl TaskKind for SeriesDigits {
    fn subject(&self) -> String {
        self.summary()
    }

    fn formulas(&self) -> &'static [Formula] {
        &[Formula::FirstSeries, Formula::SecondSeries]
    }

    fn engines(&self) -> &'static [Engine] {
        engines(self.decimals)
    }

    fn audits(&self) -> AuditMethod {
        AuditMethod::Residues
    }

    fn audit_error_log2(&self) -> Option<i32> {
        Some(audit_error_log2(self.decimals))
    }

    fn execution(&self) -> Execution {
        EXECUTION
    }

    fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        samples(self.decimals, formula, |decimals| Self { decimals, ..self.clone() }.into())
    }

    fn outcome_bytes_max(&self) -> u64 {
        outcome_bytes_max(self.decimals)
    }

    fn witness_bytes_max(&self) -> u64 {
        witness_bytes_max(self.decimals)
    }

    fn needs(&self) -> Vec<Need> {
        if self.decimals > EARLIER_SERIES_DECIMALS_MAX { vec![CLOSED_FORMS.at_least(1)] } else { Vec::new() }
    }
}

impl Decimals for SeriesDigits {
    fn decimals(&self) -> u64 {
        self.decimals
    }

    fn summary(&self) -> String {
        format!("{} decimals by two series of the job's own", with_commas(self.decimals))
    }
}

fn formula(
    section: &Section<'_>,
    keys: &FormulaKeys,
    decimals: Option<u64>,
    faults: &mut JobFaults,
) -> Option<SeriesFormula> {
    let example = "a table with a list of tables `sum`";
    let table = section
        .required(keys.key, example, faults, |section, _, _, faults| section.table(keys.formula, faults));
    let AtOffset { value: table, offset } = table?;
    let times = ratio(&table, faults);
    let root = table.number("root", 1..=u32::MAX, "`root = 10005`", faults).or(1);
    let inverts = table.boolean("inverts", "`inverts = true`", faults).or(false);
    let sums = table.tables(keys.sum, faults);
    if sums.is_absent() {
        table.missing("sum", "a table in double brackets with `p`, `q`, `a` and `b`", faults);
    }
    let AtOffset { value: sums, offset: sums_at } = sums.valid()?;
    if sums.len() > SERIES_SUMMANDS_MAX {
        let fault = SeriesFault::Count { count: sums.len(), max: SERIES_SUMMANDS_MAX };
        faults.push(sums_at, SeriesTableFault::Series { key: "sum", fault });
        return None;
    }
    // Parse every summand before failing, so that all errors are reported.
    let summands: Vec<Option<Summand>> = sums.iter().map(|sum| summand(sum, decimals, faults)).collect();
    let formula = SeriesFormula {
        times: times?,
        root: root?,
        inverts: inverts?,
        summands: summands.into_iter().collect::<Option<_>>()?,
    };
    if let Err(fault) = formula.check(decimals?) {
        faults.push(offset, SeriesTableFault::Series { key: keys.key, fault });
        return None;
    }
    Some(formula)
}

fn summand(section: &Section<'_>, decimals: Option<u64>, faults: &mut JobFaults) -> Option<Summand> {
    let times = ratio(section, faults);
    let first = section.integer("first", 0..=SERIES_FIRST_MAX, "`first = 1`", faults).or(1);
    let plus = section.signed_integer("plus", "`plus = 13591409`", faults).or(0);
    let one = || Some(Polynomial::constant(1));
    let p = polynomial(section, "p", "`p = \"-(6*k-5)*(2*k-1)*(6*k-1)\"`", None, faults);
    let q = polynomial(section, "q", "`q = \"10939058860032000*k^3\"`", None, faults);
    let a = polynomial(section, "a", "`a = \"13591409+545140134*k\"`", one(), faults);
    let b = polynomial(section, "b", "`b = \"2*k+1\"`", one(), faults);
    let series = Hypergeometric { first: first?, plus: plus?, p: p?, q: q?, a: a?, b: b? };
    let summand = Summand { times: times?, series };
    // Check the series alone, so that an error points at its own table.
    if let Err(fault) = SeriesFormula::sum_of(vec![summand.clone()]).check(decimals?) {
        faults.push(section.offset(), SeriesTableFault::Series { key: "sum", fault });
        return None;
    }
    Some(summand)
}

/// Parses the fraction in `times`.
fn ratio(section: &Section<'_>, faults: &mut JobFaults) -> Option<SeriesRatio> {
    let key = "times";
    let read = section.string(key, "`times = \"3/8\"`", faults).and_then(|value, offset| {
        let ratio = parse_ratio(value);
        if ratio.is_none() {
            faults.push(offset, SeriesTableFault::Fraction { key, value: quoted(value) });
        }
        ratio
    });
    read.or(SeriesRatio::ONE)
}

fn parse_ratio(text: &str) -> Option<SeriesRatio> {
    let (numerator, denominator) = text.split_once('/').unwrap_or((text, "1"));
    let numerator: i64 = numerator.trim().replace('_', "").parse().ok()?;
    let denominator: u64 = denominator.trim().replace('_', "").parse().ok()?;
    (numerator != 0 && denominator != 0).then_some(SeriesRatio { numerator, denominator })
}

fn polynomial(
    section: &Section<'_>,
    key: &'static str,
    example: &'static str,
    fallback: Option<Polynomial>,
    faults: &mut JobFaults,
) -> Option<Polynomial> {
    let field = section.string(key, example, faults);
    if field.is_absent() && fallback.is_none() {
        section.missing(key, example, faults);
    }
    let read = field.and_then(|text, offset| {
        let parsed = if text.len() > SERIES_POLYNOMIAL_BYTES_MAX {
            Err(SeriesFault::TooLong { bytes: text.len() })
        } else {
            Polynomial::parse(text)
        };
        parsed.map_err(|fault| faults.push(offset, SeriesTableFault::Series { key, fault })).ok()
    });
    match fallback {
        Some(fallback) => read.or(fallback),
        None => read.valid().map(|located| located.value),
    }
}
