//! Plans the jobs of earlier versions as they were planned then, and lets older workers run what they can.
//!
//! Version 2 of the sandbox rules added data files, inputs in pieces, chains and `prepare`. Version 2 of answers raised
//! the default of `instructions`, and made `prepare` run. Version 3 of answers made folds and chains name their inputs.
//! Version 5 of answers brought version 3 of the rules, with all that a [`TaskSetup`] holds and with folders as data.
//! Version 6 brought version 4 of the rules, with devices.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{
    Bounds, Code, Inputs, LongFiles, OutputUse, Program, ProgramFiles, RULES_WITH_STATES, RunLayout,
    SANDBOX_RULES, TaskSetup,
};
use crate::answers::Version;

/// The default of `instructions` in version 1 of answers.
const FIRST_INSTRUCTIONS_DEFAULT: u64 = 10_000_000_000;
/// The last version of the sandbox rules under which a task has no setup.
const LAST_RULES_WITHOUT_SETUP: u32 = 2;

pub(super) fn instructions_default(answers: Version) -> u64 {
    if answers.is_first() { FIRST_INSTRUCTIONS_DEFAULT } else { Bounds::default().instructions }
}

/// Returns the sandbox rules for version 5 of answers, or a later one.
pub(super) fn rules_of(answers: Version) -> u32 {
    if answers == Version::Fifth { RULES_WITH_STATES } else { SANDBOX_RULES }
}

/// Returns the setup of a job that uses nothing of version 5 of answers, under an earlier version.
pub(super) fn earlier_setup(files: &ProgramFiles, layout: RunLayout, answers: Version) -> TaskSetup {
    let prepares =
        !answers.is_first() && [files.program()].into_iter().chain(files.check()).any(Code::may_prepare);
    let is_plain = !prepares && !layout.is_chain && *files.long() == LongFiles::default();
    TaskSetup::of_rules(if is_plain { 1 } else { LAST_RULES_WITHOUT_SETUP })
}

/// Returns whether the releases before version 5 of answers can read this job and its long files.
pub(super) fn is_known_earlier(program: &Program, long: &LongFiles) -> bool {
    *program.sandbox == super::SandboxKeys::default()
        && !program.has_placeholders
        && !matches!(program.inputs, Inputs::Lines(_) if program.lines_per_run != 1)
        && program.function.is_none()
        && long.python.is_none()
        && long.input_names.is_empty()
        && !long.data.iter().any(|data| data.is_tree)
}

/// Returns the version of a job for peers that know no later one than `known`, which is below 6.
pub(super) fn earlier_version(program: &Program, known: Version) -> Version {
    if known.has_run_setup() {
        return known;
    }
    let reads_outcomes = program.outputs != OutputUse::Concatenated;
    if reads_outcomes && known.names_inputs() { Version::Third } else { Version::Second }
}

/// Encodes a task's setup. Up to version 2 of the rules, it is only their number.
pub(super) fn serialize_setup<S: Serializer>(setup: &TaskSetup, serializer: S) -> Result<S::Ok, S::Error> {
    match setup.sandbox.rules {
        rules @ ..=LAST_RULES_WITHOUT_SETUP => rules.serialize(serializer),
        _ => setup.serialize(serializer),
    }
}

pub(super) fn deserialize_setup<'d, D: Deserializer<'d>>(
    deserializer: D,
) -> Result<Arc<TaskSetup>, D::Error> {
    #[derive(Deserialize)]
    #[serde(untagged)]
    enum EncodedSetup {
        Rules(u32),
        Whole(TaskSetup),
    }
    match EncodedSetup::deserialize(deserializer)? {
        EncodedSetup::Rules(rules) => Ok(Arc::new(TaskSetup::of_rules(rules))),
        EncodedSetup::Whole(setup) if setup.sandbox.rules > LAST_RULES_WITHOUT_SETUP => Ok(Arc::new(setup)),
        EncodedSetup::Whole(_) => Err(serde::de::Error::custom("a task of these rules has no setup")),
    }
}
