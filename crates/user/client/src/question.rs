//! Submits a single expression or a table of values as a question, and returns its answer and ballots.

use std::sync::Arc;

use bytes::Bytes;
use expression::{
    Definitions, ErrorKind, ParseError, TableRows, ValueTable, left_out_ends, spelling::Respeller, typed,
};
use job::{
    JobSpec, ask_job_text,
    outcome::Outcome,
    plan::{AnswerCounts, Plan, ResultAssembler},
    strict_toml::quoted,
};
use record::report::{BallotReport, JobReport};
use serde_json::{Value, json};
use user_files::job_file::CheckedJob;
use wire::{
    conclusion::Conclusion,
    ids::JobId,
    limits::{AGREE_DIGITS_MAX, HITS_LISTED_MAX, VALUE_DIGITS_MAX},
    status::JobProgress,
    thousands::with_commas,
};

use super::{Attendance, Client};
use crate::{
    exit::CommandError,
    history,
    kinds::digits_request,
    value_table::{self, AnsweredTable},
};

/// The maximum size of the report on one question. A ballot takes about a kilobyte.
const REPORT_BYTES_MAX: usize = 64 * 1024 * 1024;

const SEARCHED_ROWS: &str = "the workers have chosen the rows in a vote of their own, so the certificate of the table does not \
                             prove that none is missing";

/// What a user asks.
#[derive(Debug, Clone, Copy)]
pub struct PosedQuestion<'e> {
    pub expression: &'e str,
    /// Multiplies the budgets of work.
    pub work: Option<u32>,
    /// The number of significant digits to compare or to show.
    pub digits: Option<u32>,
}

impl<'e> PosedQuestion<'e> {
    /// Returns the question with the default work and digits.
    #[must_use]
    pub fn new(expression: &'e str) -> Self {
        Self { expression, work: None, digits: None }
    }

    /// Returns the keys of `[expressions]` that the user has set.
    fn keys(self) -> String {
        let work = self.work.map(|work| format!("work = {work}\n"));
        let digits = self.digits.map(|digits| format!("agree_digits = {digits}\n"));
        work.into_iter().chain(digits).collect()
    }

    fn table(self) -> Result<Option<ValueTable>, CommandError> {
        ValueTable::parse(self.expression).transpose().map_err(|error| invalid(&error, self.expression))
    }

    fn plain_job(self) -> Result<CheckedJob, CommandError> {
        planned(ask_job_text(self.expression) + &self.keys(), None)
    }

    /// Returns the job that lists the values of a table's variable, as the hits of `search`.
    fn search_job(self, search: &str) -> Result<CheckedJob, CommandError> {
        planned(format!("{}{}hits = {HITS_LISTED_MAX}\n", ask_job_text(search), self.keys()), None)
    }

    fn rows_job(self, table: &ValueTable, values: &[String]) -> Result<CheckedJob, CommandError> {
        let text = format!(
            "# {}\n{}{}",
            self.expression.replace(char::is_control, " "),
            value_table::JOB_START,
            self.keys()
        );
        planned(text, Some(value_table::list(table, values)?.into()))
    }

    /// Says so if the answer is a value, and cannot show all the digits that were asked for.
    fn remark_on_digits(self, answer: &str) -> Option<String> {
        let digits = self.digits.filter(|digits| *digits > VALUE_DIGITS_MAX)?;
        let is_number = answer.chars().all(|sign| sign.is_ascii_digit() || "+-.…≈e*i ".contains(sign));
        if !is_number || !answer.contains(['…', '≈']) {
            return None;
        }
        let advice = digits_request::constant_in(self.expression).map_or_else(
            || "`coordinator digits` computes more of a real constant".to_owned(),
            |constant| digits_request::advice(&constant, digits.into()),
        );
        Some(format!("an answer shows at most {VALUE_DIGITS_MAX} digits of a value; {advice}"))
    }

    /// Returns the question's job. For a table whose rows must be searched for, that is the search.
    ///
    /// # Errors
    /// [`CommandError::Input`] if the question makes no valid job.
    pub fn checked_job(self) -> Result<CheckedJob, CommandError> {
        let Some(table) = self.table()? else { return self.plain_job() };
        match &table.rows {
            TableRows::Listed(values) => self.rows_job(&table, values),
            TableRows::Found(search) => self.search_job(search),
        }
    }
}

fn planned(text: String, file: Option<Arc<str>>) -> Result<CheckedJob, CommandError> {
    let spec = JobSpec::parse(&text).map_err(|errors| CommandError::Input(errors.to_string()))?;
    let plan = Plan::new(&spec, file.clone()).map_err(|errors| CommandError::Input(errors.to_string()))?;
    Ok(CheckedJob { text, spec, file, plan, pieces: Arc::default() })
}

#[derive(Debug, thiserror::Error)]
#[error(
    "the digits must be a whole number from 1 to {}; `coordinator digits` computes more of a value",
    with_commas(u64::from(AGREE_DIGITS_MAX))
)]
pub struct InvalidDigits;

/// Reads the number of digits of a question, such as `1000` or `1e3`.
///
/// # Errors
/// If the text is no whole number, or is out of bounds.
pub fn parse_digits(text: &str) -> Result<u32, InvalidDigits> {
    let digits = digits_request::parse_decimals(text).ok().and_then(|digits| u32::try_from(digits).ok());
    digits.filter(|digits| *digits <= AGREE_DIGITS_MAX).ok_or(InvalidDigits)
}

/// The cluster's answer to a question.
#[derive(Debug)]
pub struct Answered {
    pub job: JobId,
    /// The answer as the job's value has it, or the two columns of a table.
    pub answer: String,
    pub table: Option<AnsweredTable>,
    /// Classifies the answer as true, false or neither.
    pub counts: AnswerCounts,
    pub conclusion: Conclusion,
    pub report: JobReport,
}

impl Answered {
    pub fn ballots(&self) -> impl Iterator<Item = &BallotReport> {
        self.report.verdicts.iter().flat_map(|verdict| &verdict.ballots)
    }

    /// Returns the object that `coordinator ask --json` prints.
    #[must_use]
    pub fn to_json(&self, expression: &str, elapsed_ms: f64) -> Value {
        let mut object = json!({
            "job_id": self.report.job_id,
            "expression": expression,
            "answer": self.answer,
            "conclusion": self.conclusion,
            "status": self.report.status,
            "ballots": self.ballots().collect::<Vec<_>>(),
            "worth": self.report.worth,
            "elapsed_ms": elapsed_ms,
        });
        if let Some(cards) = &self.report.cards {
            object["cards"] = json!(cards);
        }
        if let Some(table) = &self.table {
            object["table"] = json!(table);
        }
        object
    }
}

/// What a user has typed, after some earlier definitions.
#[derive(Debug)]
pub struct TypedLine {
    /// In the normalised spelling. A question has the definitions that it uses in front.
    pub expression: String,
    /// The name that the line defines, if it is only a definition.
    pub defined: Option<String>,
    /// How the line was interpreted.
    pub notes: Vec<String>,
}

/// Parses an expression as the user typed it. Returns its normalised spelling and notes on how it was
/// interpreted.
///
/// # Errors
/// [`CommandError::Input`] if the expression is invalid or ambiguous.
pub fn read(written: &str) -> Result<(String, Vec<String>), CommandError> {
    let (expression, mut notes) = respelled(written)?;
    check(&expression)?;
    notes.extend(notes_on(&expression));
    Ok((expression, notes))
}

/// Like [`read`], for a line that follows these definitions, and may be one itself.
///
/// # Errors
/// As [`read`], also for a definition.
pub fn read_after(earlier: &[String], written: &str) -> Result<TypedLine, CommandError> {
    let mut definitions = Definitions::default();
    for line in earlier {
        let (line, _) = respelled(line)?;
        if !definitions.take(&line).map_err(|error| invalid(&error, &line))? {
            return Err(CommandError::Input(format!("`{}` is no definition", quoted(&line))));
        }
    }
    let (line, mut notes) = respelled(written.trim())?;
    let count = definitions.count();
    if definitions.take(&line).map_err(|error| invalid(&error, &line))? {
        notes.extend(definitions.left_out_ends(&line, count));
        return Ok(TypedLine {
            expression: line,
            defined: definitions.last_name().map(str::to_owned),
            notes,
        });
    }
    let completed = definitions.complete(&line, count).map_err(|error| invalid(&error, &line))?;
    check(&completed.statement)?;
    notes.extend(notes_on(&completed.statement));
    Ok(TypedLine { expression: completed.statement.into_owned(), defined: None, notes })
}

/// Rewrites pasted signs, and says so. Refuses an ambiguous text.
fn respelled(written: &str) -> Result<(String, Vec<String>), CommandError> {
    let mut respeller = Respeller::default();
    let expression = respeller.respell(&typed::normalize(written)).into_owned();
    match typed::find_ambiguity(&expression) {
        Some(error) => Err(invalid(&error, &expression)),
        None => Ok((expression, Vec::from_iter(respeller.note()))),
    }
}

fn notes_on(expression: &str) -> impl Iterator<Item = String> {
    // One row has the form of all.
    let row = ValueTable::parse(expression).and_then(|table| table.ok()?.list(&["1".to_owned()], usize::MAX));
    let notes: Vec<_> = typed::notes(row.as_deref().unwrap_or(expression)).collect();
    notes.into_iter().map(|note| note.to_string()).chain(left_out_ends::notes(expression))
}

/// Checks that the text is exactly one expression, or one table.
fn check(expression: &str) -> Result<(), CommandError> {
    let error = match ValueTable::parse(expression) {
        Some(table) => table.err(),
        None => expression::parse(expression).err().filter(|error| error.kind == ErrorKind::Syntax),
    };
    error.map_or(Ok(()), |error| Err(invalid(&error, expression)))
}

fn invalid(error: &ParseError, expression: &str) -> CommandError {
    // The caller adds its own "error: " prefix.
    CommandError::Input(error.render(expression).trim_start_matches("error: ").trim_end().to_owned())
}

/// Asks the cluster to evaluate an expression or a table, for one `user` of the client. Dropping the future abandons the
/// question.
///
/// # Errors
/// As [`Client::run`].
pub async fn ask(
    client: &Client,
    user: u64,
    question: PosedQuestion<'_>,
    mut show: impl FnMut(JobId, &JobProgress),
) -> Result<Answered, CommandError> {
    let Some(mut table) = question.table()? else {
        let mut answered = run(client, user, question.plain_job()?, show).await?.answered;
        answered.conclusion.remarks.extend(question.remark_on_digits(&answered.answer));
        return Ok(answered);
    };
    let mut search_remark = None;
    let values = match std::mem::replace(&mut table.rows, TableRows::Listed(Vec::new())) {
        TableRows::Listed(values) => values,
        TableRows::Found(search) => {
            let found = run(client, user, question.search_job(&search)?, &mut show).await?.answered;
            search_remark = Some(SEARCHED_ROWS.to_owned());
            value_table::found_values(&found.answer, &found.conclusion)?
        }
    };
    let FinishedQuestion { mut answered, plan, value } =
        run(client, user, question.rows_job(&table, &values)?, &mut show).await?;
    let table = AnsweredTable::of(table, values, &plan, &value);
    answered.conclusion.remarks.extend(search_remark.into_iter().chain(table.remark_on_cut_values()));
    Ok(Answered { answer: table.b_file(), table: Some(table), ..answered })
}

struct FinishedQuestion {
    /// With the answer to the job's first expression.
    answered: Answered,
    plan: Plan,
    value: String,
}

async fn run(
    client: &Client,
    user: u64,
    job: CheckedJob,
    show: impl FnMut(JobId, &JobProgress),
) -> Result<FinishedQuestion, CommandError> {
    let file = job.file.map(|file| Bytes::from_owner(Arc::<[u8]>::from(file)));
    let asked = client.run_for(user, &job.text, file, Attendance::Asks, show).await;
    let (id, _, mut stream) = asked.map_err(history::explain_refusal)?;
    let mut report = Vec::new();
    while let Some(chunk) = stream.next_report_chunk().await? {
        report.extend(chunk);
        if report.len() > REPORT_BYTES_MAX {
            let reason = format!("its report on one question is longer than {REPORT_BYTES_MAX} bytes");
            return Err(CommandError::Broken(reason));
        }
    }
    let report: JobReport = serde_json::from_slice(&report)
        .map_err(|error| CommandError::Broken(format!("the report is damaged: {error}")))?;
    let plan = stream.take_plan(&job.plan)?;
    let mut assembler = ResultAssembler::new(&plan);
    let mut value = Vec::new();
    while assembler.next_task() < stream.tasks && assembler.has_next_task() {
        let limit_bytes = assembler.plan().outcome_bytes_max(assembler.next_task());
        let bytes = stream.next_outcome(limit_bytes).await?;
        let outcome = bytes.and_then(|bytes| Outcome::from_bytes(&bytes, bytes.len()).ok());
        let pushed = assembler.push(outcome.as_ref(), &mut value);
        pushed.map_err(|error| CommandError::Broken(error.to_string()))?;
    }
    let reading = assembler.reading(&mut value).map_err(|error| CommandError::Broken(error.to_string()))?;
    let mut conclusion = reading.conclude(&report.vote_ending());
    // `read` has given these notes, in the words of the question.
    conclusion.remarks.retain(|remark| !left_out_ends::is_note(remark));
    let finished = assembler.finish(&mut value);
    let counts = finished.map_err(|error| CommandError::Broken(error.to_string()))?;
    let value = String::from_utf8_lossy(&value).into_owned();
    let answer = value.split('\t').next().unwrap_or_default().trim_end().to_owned();
    let answered = Answered { job: id, answer, table: None, counts, conclusion, report };
    Ok(FinishedQuestion { answered, plan, value })
}
