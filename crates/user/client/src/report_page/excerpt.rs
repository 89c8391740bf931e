//! Chooses the questions and answers that a report shows. `coordinator verify` prints the same from the certificate.

use job::plan::{Plan, ValueForm};
use serde::Serialize;
use wire::{
    limits::{REPORTED_LINES_MAX, REPORTED_VALUE_BYTES_MAX},
    thousands::{counted, with_commas},
};

/// The beginning of a job's value, with what was asked.
#[derive(Debug, Serialize)]
pub struct ValueExcerpt {
    pub lines: Vec<ExcerptLine>,
    /// The number of expressions that are left out.
    pub more_lines: u64,
    /// The accepted digest of a value that the certificate does not hold, in hexadecimal.
    pub digest: Option<String>,
}

#[derive(Debug, Serialize)]
pub struct ExcerptLine {
    pub question: String,
    /// It may have several lines.
    pub answer: String,
    pub note: Option<String>,
}

impl ValueExcerpt {
    /// `beginning` has the value, or more than [`REPORTED_VALUE_BYTES_MAX`] bytes of it. `digest` is that of the first task.
    /// `sentence` is that of the conclusion.
    #[must_use]
    pub fn of(plan: &Plan, beginning: &[u8], digest: Option<String>, sentence: &str) -> Self {
        let is_whole = beginning.len() <= REPORTED_VALUE_BYTES_MAX;
        let text = String::from_utf8_lossy(&beginning[..beginning.len().min(REPORTED_VALUE_BYTES_MAX)]);
        let single = |answer: String, note: Option<String>| {
            let question = if plan.tasks() == 1 { plan.summary(0) } else { plan.description() };
            Self { lines: vec![ExcerptLine { question, answer, note }], more_lines: 0, digest: None }
        };
        match plan.value_form() {
            ValueForm::Answers { .. } if plan.subject().statement_count > 0 => {
                Self::of_answers(plan, if is_whole { &text } else { whole_lines(&text) })
            }
            ValueForm::Outcome => Self { digest, ..single(sentence.to_owned(), None) },
            ValueForm::Assessment => single(sentence.to_owned(), None),
            _ if text.is_empty() => single(sentence.to_owned(), None),
            _ => {
                let shown: String = text.split_inclusive('\n').take(REPORTED_LINES_MAX).collect();
                let is_cut = !is_whole || shown.len() < text.len();
                let note = is_cut.then(|| "this is only the beginning of the value".to_owned());
                single(shown.trim_end().to_owned(), note)
            }
        }
    }

    fn of_answers(plan: &Plan, value: &str) -> Self {
        let mut question_bytes = 0;
        let fitting = plan.answered_lines(value).take(REPORTED_LINES_MAX).take_while(|line| {
            question_bytes += line.question.len();
            question_bytes <= REPORTED_VALUE_BYTES_MAX
        });
        let lines: Vec<_> = fitting
            .map(|line| ExcerptLine {
                answer: line.shown_answer().into_owned(),
                note: line.note.map(str::to_owned),
                question: line.question.replace(char::is_control, " "),
            })
            .collect();
        let more_lines = plan.subject().statement_count.saturating_sub(lines.len() as u64);
        Self { lines, more_lines, digest: None }
    }

    /// Returns the line of a job that asks one thing.
    pub(super) fn only_line(&self) -> Option<&ExcerptLine> {
        self.lines.first().filter(|_| self.lines.len() == 1 && self.more_lines == 0)
    }

    /// Says what is left out, if anything is.
    #[must_use]
    pub fn omission(&self) -> Option<String> {
        let all = with_commas(self.lines.len() as u64 + self.more_lines);
        (self.more_lines > 0).then(|| {
            format!("the answers to {} of {all} are not shown here", counted(self.more_lines, "expression"))
        })
    }
}

fn whole_lines(text: &str) -> &str {
    text.rfind('\n').map_or("", |end| &text[..=end])
}
