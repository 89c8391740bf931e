//! Writes jobs as job files, so that our commands submit the same format as users do.

use super::{JobSpec, Priority};
use crate::{
    file::{TableWriter, string},
    policy::{KEYS, REPLICAS_KEY, default_replicas},
};

impl JobSpec {
    /// Formats the job as a job file with all defaults written out, except that of `replicas`, which means more if it is
    /// set. [`JobSpec::parse`] reads the result back as the same job.
    #[must_use]
    pub fn to_toml(&self) -> String {
        let mut table = TableWriter::default();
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
        let is_implied = !self.names_replicas
            && self.policy.replicas == default_replicas(self.policy.tolerate, self.policy.quorum);
        for key in KEYS.iter().filter(|key| key.name != REPLICAS_KEY || !is_implied) {
            table.plain(key.name, (key.format)(&self.policy));
        }
        table.into_text()
    }
}

/// Builds a job file named `ask` that checks one expression with the default policy. The result is valid TOML
/// for any input. [`JobSpec::parse`] then validates the expression. Further keys of `[expressions]` may follow it.
#[must_use]
pub fn ask_job_text(expression: &str) -> String {
    format!("name = \"ask\"\nkind = \"expressions\"\n\n[expressions]\ncheck = [{}]\n", string(expression))
}
