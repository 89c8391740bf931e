//! Defines the answers of `/api/v1/check` and `/api/v1/verify`. Each is read from the object that the command prints
//! with `--json`, and passes on the fields that it does not name.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use wire::conclusion::Conclusion;

use super::AnyObject;

#[derive(Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "JobCheck")]
pub(crate) struct JobCheckAnswer {
    /// The job's name.
    job: String,
    tasks: u64,
    first_task: String,
    memory_bytes: u64,
    /// For one replica of every task, on the gateway's machine.
    estimated_s: Option<f64>,
    /// Whether the estimate covers the whole range of a search that one point may decide.
    #[serde(default)]
    may_end_early: bool,
    /// Whether the workers may request scans that the estimate does not cover.
    #[serde(default)]
    may_grow: bool,
    /// For a job of expressions, how the workers will compute the first ten.
    #[serde(skip_serializing_if = "Option::is_none")]
    statements: Option<Vec<StatementAnswer>>,
    /// The trial runs of the job's program.
    runs: Option<Vec<TrialRunAnswer>>,
    /// What may give the job a value that its user does not expect, although it is sound.
    #[serde(default)]
    warnings: Vec<WarningAnswer>,
    /// False if a trial run of the job's program failed, or if a file of digits cannot run as a list.
    #[serde(default)]
    pub(super) sound: bool,
    /// What the command prints.
    #[serde(default)]
    pub(super) text: String,
    /// The notes and warnings that the command prints.
    #[serde(default)]
    pub(super) notes: String,
    /// Present if the list begins with 20 digits of this constant. A list does not verify them; a job with `claim` does.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) digits_of: Option<String>,
    #[serde(flatten)]
    other_fields: AnyObject,
}

impl JobCheckAnswer {
    /// The answer for a job that cannot be planned.
    pub(super) fn unsound(text: String) -> Self {
        Self { text, ..Self::default() }
    }
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Statement")]
struct StatementAnswer {
    /// Its number among the job's expressions, from 1.
    expression: u32,
    /// A long one is shortened.
    statement: String,
    /// Null if that depends on how long the statement proves to be.
    shared: Option<bool>,
    sieved: bool,
    /// Whether it has a kernel for a GPU.
    gpu: bool,
    /// The same in words, with the reasons.
    notes: Vec<String>,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "JobWarning")]
struct WarningAnswer {
    /// The cause, such as `unguarded_stack`.
    kind: String,
    /// A sentence with the remedy.
    message: String,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "TrialRun")]
struct TrialRunAnswer {
    exit_code: Option<u32>,
    output: Option<String>,
    errors: String,
    instructions: u64,
    memory_bytes: u64,
    #[serde(flatten)]
    other_fields: AnyObject,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "CertificateCheck")]
pub(crate) struct CertificateAnswer {
    holds: bool,
    /// Why it does not hold. The other fields are present only if it holds.
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    conclusion: Option<Conclusion>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) headline: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) sections: Vec<SectionAnswer>,
    /// As in `coordinator verify --json`, whose other fields are here too.
    #[serde(skip_serializing_if = "Option::is_none")]
    findings: Option<AnyObject>,
    #[serde(flatten)]
    other_fields: AnyObject,
}

#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Explanation")]
pub(super) struct SectionAnswer {
    pub(super) title: String,
    pub(super) sentences: Vec<String>,
}
