//! Erases the type of a kind's [`Table`], so that the parser can go through a list of them.

use super::{
    Work,
    traits::{BareFileJob, RepairedJob, Table},
};
use crate::{
    capability::Capability,
    file::{JobFaults, JobFileFault, JobKeys, Section},
    policy::{Policy, TaskMethods},
};

/// A type-erased [`Table`].
#[derive(Clone, Copy)]
pub(crate) struct KindEntry {
    pub(crate) keys: JobKeys,
    pub(crate) example: &'static str,
    pub(crate) methods: TaskMethods,
    pub(crate) capabilities: &'static [&'static Capability],
    pub(crate) read: fn(&Section<'_>, &str, &mut JobFaults) -> Option<Work>,
    pub(crate) check_ambiguity: fn(&Section<'_>, &str, &mut JobFaults),
    pub(crate) policy_fault: fn(&Policy) -> Option<JobFileFault>,
    pub(crate) repair: fn(&str) -> Option<RepairedJob>,
    pub(crate) job_for_bare_file: fn(&str, Option<&str>) -> Option<BareFileJob>,
}

impl KindEntry {
    pub(super) const fn of<T: Table>() -> Self {
        let read: fn(&Section<'_>, &str, &mut JobFaults) -> Option<Work> =
            |section, text, faults| T::read(section, text, faults).map(Into::into);
        Self {
            keys: T::KEYS,
            example: T::EXAMPLE,
            methods: T::METHODS,
            capabilities: T::CAPABILITIES,
            read,
            check_ambiguity: T::check_ambiguity,
            policy_fault: T::policy_fault,
            repair: T::repair,
            job_for_bare_file: T::job_for_bare_file,
        }
    }

    pub(crate) const fn name(&self) -> &'static str {
        self.keys.table
    }
}
