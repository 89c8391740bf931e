//! The way back: a job as the text of a job file, so that programs submit what people submit.

use super::{JobSpec, Priority};
use crate::{
    file::{TableText, string},
    policy::KEYS,
};

impl JobSpec {
    /// The job as the text of a job file, every key with a value written out; [`JobSpec::parse`] reads the same job from it.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let mut table = TableText::default();
        table.text("name", &self.name);
        if !self.description.is_empty() {
            table.text("description", &self.description);
        }
        if self.priority != Priority::Normal {
            table.text(Priority::KEY, self.priority.name());
        }
        let work = self.work.kind();
        table.text("kind", work.name());
        table.heading(&format!("[{}]", work.name()));
        work.write(&mut table);
        table.heading("[policy]");
        for key in &KEYS {
            table.plain(key.name, (key.written)(&self.policy));
        }
        table.into_text()
    }
}

/// What a question begins with.
const QUESTION: &str = "name = \"ask\"\nkind = \"expressions\"\n\n[expressions]\ncheck = [";

/// Whether a job file is a question: what [`ask_job_text`] writes. Its asker waits for the answer and does not come back for it.
#[must_use]
pub fn is_question(text: &str) -> bool {
    text.starts_with(QUESTION)
}

/// A job file named `ask` that asks one expression, with every default. Whatever the expression is, the text is
/// valid TOML; whether the expression is one, [`JobSpec::parse`] says.
#[must_use]
pub fn ask_job_text(expression: &str) -> String {
    format!("{QUESTION}{}]\n", string(expression))
}
