//! Finds this machine's Python runtime: a folder with the interpreter and the standard library.

use std::{
    env,
    path::{Path, PathBuf},
};

use job::programs::{INTERPRETER_FILE, LIBRARY_FILE};

/// The variable that names the folder of the runtime.
const VARIABLE: &str = "QUORATE_PYTHON_RUNTIME";
/// The folder of the runtime, from the one above that of the executables.
const INSTALLED_FOLDER: &str = "lib/quorate/python";

#[derive(Debug, thiserror::Error)]
pub enum NoRuntime {
    #[error(
        "Python's runtime is not in {}; build it with `make python-runtime` in a checkout, install a package of Quorate, \
         which has it, or set {VARIABLE} to its folder",
        .0.display()
    )]
    NotInstalled(PathBuf),
    #[error(
        "{VARIABLE} names {}, which lacks Python's runtime ({INTERPRETER_FILE} and {LIBRARY_FILE}); correct the variable, \
         or unset it and use the runtime of `make python-runtime` or of a package of Quorate",
        .0.display()
    )]
    NotAtVariable(PathBuf),
}

/// Returns whether `folder` has the files of a runtime.
#[must_use]
pub fn is_runtime(folder: &Path) -> bool {
    [INTERPRETER_FILE, LIBRARY_FILE].iter().all(|name| folder.join(name).is_file())
}

/// Returns the folder of the runtime.
///
/// # Errors
/// [`NoRuntime`] says how to get one.
pub fn folder() -> Result<PathBuf, NoRuntime> {
    if let Some(folder) = env::var_os(VARIABLE).filter(|value| !value.is_empty()).map(PathBuf::from) {
        return if is_runtime(&folder) { Ok(folder) } else { Err(NoRuntime::NotAtVariable(folder)) };
    }
    // The executable may be started through a link.
    let executable = env::current_exe().and_then(std::fs::canonicalize).unwrap_or_default();
    let folder = executable.ancestors().nth(2).unwrap_or(Path::new("/")).join(INSTALLED_FOLDER);
    if is_runtime(&folder) { Ok(folder) } else { Err(NoRuntime::NotInstalled(folder)) }
}
