//! Turns a request for the decimals of a constant into a job, for `coordinator digits` and the gateway.

use std::sync::Arc;

use expression::{hints::parse_foreign_integer, left_out_ends, spelling::Respeller, typed};
use job::{
    JobFileErrors, JobSpec, Priority, Work,
    closed_form::{ClosedForm, ClosedFormDigits},
    digits::{Constant, Digits},
    plan::Plan,
    policy::{Mode, Policy},
};
use serde::{Deserialize, Deserializer, Serialize, de::Error as _};
use serde_json::Value;
use user_files::job_file::CheckedJob;
use wire::{
    limits::{DECIMALS_MAX, NAME_BYTES_MAX},
    thousands::with_commas,
};

use crate::{exit::CommandError, ready_made};

/// A hint names this number of decimals if the user has named none.
pub const SUGGESTED_DECIMALS: u64 = 1000;
/// Fewer decimals take so little time that two whole formulas are worth it.
const AUDITED_DECIMALS_MIN: u64 = 1_000_000;

/// A request for the decimals of a constant. Two formulas must agree on them, unless there is only one.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct DigitsRequest {
    /// A real expression, such as `exp(pi)`.
    pub constant: String,
    /// The number of digits after the point.
    #[serde(deserialize_with = "deserialize_decimals")]
    #[cfg_attr(feature = "schemars", schemars(with = "u64"))]
    pub decimals: u64,
    /// Another expression for the same number, which is computed as the second formula.
    pub equals: Option<String>,
}

impl DigitsRequest {
    /// Rewrites pasted signs as a question does. Returns notes on how the expressions are read.
    pub fn respell(&mut self) -> Vec<String> {
        let mut respeller = Respeller::default();
        let mut notes = Vec::new();
        for text in [&mut self.constant].into_iter().chain(&mut self.equals) {
            let line = typed::normalize(text).replace(['\n', '\r'], " ");
            *text = respeller.respell(line.trim()).into_owned();
            // A constant that is refused is not read in any way.
            if ClosedForm::parse(text).is_ok() {
                notes.extend(typed::notes(text).map(|note| note.to_string()));
                notes.extend(left_out_ends::notes(text));
            }
        }
        respeller.note().into_iter().chain(notes).collect()
    }

    /// Returns the job. It computes nothing.
    ///
    /// # Errors
    /// [`CommandError::Input`] if an expression is no constant, or is ambiguous.
    pub fn checked_job(&self) -> Result<CheckedJob, CommandError> {
        let mut spec = self.spec()?;
        let plan = Plan::new(&spec, None).map_err(invalid)?;
        if plan.task(0).is_some_and(|task| task.formulas().len() > 1) {
            spec.policy.compare_formulas();
        }
        checked(&spec)
    }

    /// Returns the job in which one worker computes and another audits, if the request is for a long value of pi. The audit
    /// of pi also compares with another series. Other constants need too much memory for their witness, or have a second
    /// formula that is as fast as the first.
    ///
    /// # Errors
    /// As [`Self::checked_job`].
    pub fn audited_job(&self) -> Result<Option<CheckedJob>, CommandError> {
        let mut spec = self.spec()?;
        if !matches!(
            spec.work,
            Work::Digits(Digits { constant: Constant::Pi, decimals: AUDITED_DECIMALS_MIN.. })
        ) {
            return Ok(None);
        }
        spec.policy.auditing.mode = Mode::Audited;
        checked(&spec).map(Some)
    }

    fn spec(&self) -> Result<JobSpec, CommandError> {
        Ok(JobSpec {
            name: job_name(&self.constant),
            description: String::new(),
            priority: Priority::Normal,
            work: self.work()?,
            policy: Policy::default(),
            names_replicas: false,
        })
    }

    fn work(&self) -> Result<Work, CommandError> {
        let decimals = self.decimals;
        if let (Ok(constant), None) = (self.constant.parse::<Constant>(), &self.equals) {
            return Ok(Digits { constant, decimals }.into());
        }
        let mut constant =
            ClosedForm::parse(&self.constant).map_err(|error| CommandError::Input(error.to_string()))?;
        if let Some(equals) = &self.equals {
            let invalid = |error| CommandError::Input(format!("in `equals`: {error}"));
            constant = constant.with_equals(equals).map_err(invalid)?;
        }
        Ok(ClosedFormDigits { constant, decimals }.into())
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is an argument of `map_err`")]
fn invalid(errors: JobFileErrors) -> CommandError {
    CommandError::Input(errors.to_string())
}

/// Plans a job from its text, as the coordinator will.
fn checked(spec: &JobSpec) -> Result<CheckedJob, CommandError> {
    let text = spec.to_toml();
    let spec = JobSpec::parse(&text).map_err(invalid)?;
    let plan = Plan::new(&spec, None).map_err(invalid)?;
    Ok(CheckedJob { text, spec, file: None, plan, pieces: Arc::default() })
}

/// Derives a job's name from its constant: `digits-exp-pi` from `exp(pi)`.
fn job_name(constant: &str) -> String {
    let words = constant.split(|sign: char| !sign.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut name = ["digits"].into_iter().chain(words).collect::<Vec<_>>().join("-").to_ascii_lowercase();
    name.truncate(NAME_BYTES_MAX);
    name
}

/// Returns the constant that a text is, or that the ready-made job of this name computes.
#[must_use]
pub fn constant_in(text: &str) -> Option<String> {
    let Some(job) = ready_made::job(text.trim_start_matches("jobs/").trim_end_matches(".toml")) else {
        let text = Respeller::default().respell(text);
        return ClosedForm::parse(&text).is_ok().then(|| text.into_owned());
    };
    match JobSpec::parse(job).ok()?.work {
        Work::Digits(digits) => Some(digits.constant.to_string()),
        Work::ClosedForm(digits) => Some(digits.constant.to_string()),
        _ => None,
    }
}

/// Says how to get decimals of a constant, with a command that a shell takes as it stands.
#[must_use]
pub fn advice(constant: &str, decimals: u64) -> String {
    // Within double quotes, a shell takes `!` for its history.
    let quote = if constant.contains('!') { '\'' } else { '"' };
    format!("to choose the number of decimals, run `coordinator digits {quote}{constant}{quote} {decimals}`")
}

#[derive(Debug, thiserror::Error)]
#[error(
    "the decimals must be a whole number from 1 to {}, as in 1000, 1_000_000 or 1e6",
    with_commas(DECIMALS_MAX)
)]
pub struct InvalidDecimals;

/// Reads a number of decimals, such as `1000000`, `1_000_000`, `1,000,000`, `10^6` or `2.5e6`.
///
/// # Errors
/// If the text is no whole number, or is out of bounds.
pub fn parse_decimals(text: &str) -> Result<u64, InvalidDecimals> {
    let text = Respeller::default().respell(typed::normalize(text).trim()).replace('_', "");
    let integer = |text: &str| text.trim().parse().ok().or_else(|| parse_foreign_integer(text));
    let count = match text.split_once('.') {
        Some((whole, rest)) if !rest.contains('.') => parse_scientific(whole, rest),
        _ => text.split('*').try_fold(1_u64, |product, factor| product.checked_mul(integer(factor)?)),
    };
    count.filter(|count| (1..=DECIMALS_MAX).contains(count)).ok_or(InvalidDecimals)
}

/// Reads `2.5e6` from the texts around its point. It needs the exponent, because `1.000` may be one or a thousand.
fn parse_scientific(whole: &str, rest: &str) -> Option<u64> {
    let (fraction, exponent) = rest.split_once(['e', 'E'])?;
    let fraction = fraction.trim_end_matches('0');
    let exponent = exponent.parse::<usize>().ok()?.checked_sub(fraction.len())?;
    parse_foreign_integer(&format!("{whole}{fraction}e{exponent}"))
}

/// Also takes a text, and the float that `1e6` is in JSON.
fn deserialize_decimals<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    let text = match Value::deserialize(deserializer)? {
        Value::String(text) => text,
        other => other.as_f64().map_or_default(|number| number.to_string()),
    };
    parse_decimals(&text).map_err(D::Error::custom)
}
