//! Parses the text of a job file into a [`JobSpec`], or collects all its errors.

use std::sync::LazyLock;

use toml::de::DeTable;
use wire::limits::{JOB_FILE_BYTES_MAX, NAME_BYTES_MAX, TEXT_BYTES_MAX};

use super::{JobSpec, Priority};
use crate::{
    file::{
        AtOffset, JobFaults, JobFileErrors, JobFileFault, JobKeys, Section, TomlField, did_you_mean, quoted,
    },
    kinds::{BareFileJob, KINDS, KindEntry, RepairedJob},
    policy, strict_toml,
};

const TOP: JobKeys = JobKeys { table: "", known: &TOP_KEYS };

/// The top-level keys and table names.
const TOP_KEYS: [&str; KINDS.len() + 5] = {
    let mut keys = ["policy"; KINDS.len() + 5];
    keys[0] = "name";
    keys[1] = "description";
    keys[2] = "kind";
    keys[3] = Priority::KEY;
    let mut place = 0;
    while place < KINDS.len() {
        keys[4 + place] = KINDS[place].name();
        place += 1;
    }
    keys
};

/// The suggestion shown if `kind` is missing or has the wrong type.
static KIND_EXAMPLE: LazyLock<String> = LazyLock::new(|| {
    let mut names: Vec<String> = KINDS.iter().map(|kind| format!("`\"{}\"`", kind.name())).collect();
    names[0].insert_str(1, "kind = ");
    let (last, others) = names.split_last().expect("there are kinds");
    format!("{} or {last}", others.join(", "))
});

impl JobSpec {
    /// Parses a job file of at most [`JOB_FILE_BYTES_MAX`] bytes. `docs/reference/job-files.md` describes the format.
    ///
    /// # Errors
    /// [`JobFileErrors`] with all errors in the file.
    pub fn parse(text: &str) -> Result<Self, JobFileErrors> {
        Self::read(text, false)
    }

    /// Rewrites a job file that [`JobSpec::parse`] has refused, if its author's intent is certain.
    #[must_use]
    pub fn repair(text: &str) -> Option<RepairedJob> {
        KINDS.iter().find_map(|kind| (kind.repair)(text))
    }

    /// Writes the job file that `text` stands for, if that is no job file but the input of some kind of job.
    /// `file_name` is `None` if the text came from a stream.
    #[must_use]
    pub fn for_bare_file(text: &str, file_name: Option<&str>) -> Option<BareFileJob> {
        // Programs come before expressions, because a line of a script may read as an expression.
        KINDS.iter().rev().find_map(|kind| (kind.job_for_bare_file)(text, file_name))
    }

    pub(crate) fn read(text: &str, is_recorded: bool) -> Result<Self, JobFileErrors> {
        let mut faults = JobFaults::default();
        if text.len() > JOB_FILE_BYTES_MAX {
            faults.push(0, JobFileFault::JobFileTooLong { bytes: text.len() });
            return Err(faults.into_errors(text, None));
        }
        let table = strict_toml::parse(text, &mut faults);
        let spec =
            if faults.has_broken_heading(text) { None } else { job(text, &table, is_recorded, &mut faults) };
        match spec {
            Some(spec) if faults.is_empty() => Ok(spec),
            _ => Err(faults.into_errors(text, None)),
        }
    }
}

fn job(text: &str, table: &DeTable<'_>, is_recorded: bool, faults: &mut JobFaults) -> Option<JobSpec> {
    let top = Section::unchecked_top(TOP, table);
    top.check_keys(faults);
    let name = name(&top, faults);
    let description = description(&top, faults);
    let priority = priority(&top, faults);
    let kind = kind(&top, faults);
    if let Some(kind) = &kind {
        check_kind_tables(&top, kind, faults);
    }
    // Parse the tables of all kinds, including misplaced ones, so that their errors are reported too.
    let read = |kind: &KindEntry| {
        let section = top.table(kind.keys, faults).valid()?;
        if !is_recorded {
            (kind.check_ambiguity)(&section.value, text, faults);
        }
        (kind.read)(&section.value, text, faults)
    };
    let works: Vec<_> = KINDS.iter().map(read).collect();
    // If the kind is unknown, check the policy against the first kind.
    let assumed = kind.unwrap_or(KINDS[0]);
    let work =
        KINDS.iter().zip(works).find(|(kind, _)| kind.name() == assumed.name()).and_then(|(_, work)| work);
    let methods = work.as_ref().map_or(assumed.methods, |work| work.kind().methods());
    let section = match top.unchecked_table(policy::TABLE, faults) {
        TomlField::Invalid => return None,
        TomlField::Absent => None,
        TomlField::Valid(section) => Some(section.value),
    };
    let mut policy = policy::read(section.as_ref(), methods, is_recorded, faults)?;
    if work.as_ref().is_some_and(|work| work.kind().states_identity()) {
        policy.compare_formulas();
    }
    if let Some(fault) = (assumed.policy_fault)(&policy) {
        let position = section.as_ref().map_or(top.offset_of(assumed.name()), Section::offset);
        faults.push(position, fault);
    }
    let names_replicas = section.as_ref().is_some_and(|section| section.has(policy::REPLICAS_KEY));
    Some(JobSpec {
        name: name?,
        description: description?,
        priority: priority?,
        work: work?,
        policy,
        names_replicas,
    })
}

/// Reports a missing table for the job's kind, and any table of another kind.
fn check_kind_tables(top: &Section<'_>, kind: &KindEntry, faults: &mut JobFaults) {
    if !top.has(kind.name()) {
        top.missing(kind.name(), kind.example, faults);
    }
    for other in KINDS.iter().filter(|other| other.name() != kind.name() && top.has(other.name())) {
        let fault = JobFileFault::MisplacedTable { table: other.name(), kind: kind.name() };
        faults.push(top.offset_of(other.name()), fault);
    }
}

fn name(top: &Section<'_>, faults: &mut JobFaults) -> Option<String> {
    let example = "`name = \"pi-digits\"`";
    let AtOffset { value, offset } = top.required("name", example, faults, Section::string)?;
    let is_valid = (1..=NAME_BYTES_MAX).contains(&value.len())
        && value.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
        && !value.starts_with('-');
    if !is_valid {
        faults.push(offset, JobFileFault::Name { value: quoted(value) });
    }
    is_valid.then(|| value.to_owned())
}

fn description(top: &Section<'_>, faults: &mut JobFaults) -> Option<String> {
    let field = top.string("description", "`description = \"One line for people.\"`", faults);
    let read = field.and_then(|value, offset| {
        // Tabs become spaces.
        let line = value.replace('\t', " ");
        let is_valid = line.len() <= TEXT_BYTES_MAX && !line.chars().any(char::is_control);
        if !is_valid {
            faults.push(offset, JobFileFault::Description { bytes: line.len() });
        }
        is_valid.then_some(line)
    });
    read.or(String::new())
}

fn kind(top: &Section<'_>, faults: &mut JobFaults) -> Option<KindEntry> {
    let AtOffset { value, offset } = top.required("kind", &KIND_EXAMPLE, faults, Section::string)?;
    let known = KINDS.iter().copied().find(|known| known.name() == value);
    if known.is_none() {
        let names: Vec<&str> = KINDS.iter().map(KindEntry::name).collect();
        let help = did_you_mean(value, &names);
        faults.push(offset, JobFileFault::UnknownValue { key: "kind", value: quoted(value), help });
    }
    known
}

fn priority(top: &Section<'_>, faults: &mut JobFaults) -> Option<Priority> {
    let read = top.string(Priority::KEY, "`priority = \"high\"`", faults).and_then(|value, offset| {
        let known = value.parse().ok();
        if known.is_none() {
            let help = did_you_mean(value, &Priority::ALL.map(Priority::name));
            faults
                .push(offset, JobFileFault::UnknownValue { key: Priority::KEY, value: quoted(value), help });
        }
        known
    });
    read.or(Priority::Normal)
}
