//! Defines how the tasks of a job start its program.

use serde::{Deserialize, Serialize};

use super::RunSetup;

/// What a task says about its runs, beside their arguments, inputs and limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskSetup {
    pub sandbox: RunSetup,
    /// Whether the arguments may have placeholders.
    pub has_placeholders: bool,
    /// The file name of the program, if it is a Python script.
    pub script: Option<String>,
    /// The file name of the check program, if it is a Python script.
    pub check_script: Option<String>,
    pub function: Option<PythonFunction>,
}

/// The function of a script that a run calls on each of its inputs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PythonFunction {
    pub name: String,
    /// Whether each input is a list of arguments.
    pub unpacks: bool,
}

impl TaskSetup {
    /// Returns the defaults under this version of the sandbox rules.
    #[must_use]
    pub fn of_rules(rules: u32) -> Self {
        Self {
            sandbox: RunSetup::of_rules(rules),
            has_placeholders: false,
            script: None,
            check_script: None,
            function: None,
        }
    }
}
