//! The ready-made jobs, which are part of the program, so that they run from any folder.

use job::{Beside, Contents};
use program::job_file::{CheckedJob, UnusableJob};

use crate::exit::CommandError;

/// Name and text of these files of the folder `jobs`.
macro_rules! files {
    ($($name:literal)*) => {
        &[$(($name, include_str!(concat!("../../../jobs/", $name)))),*]
    };
}

/// What stands in `jobs`: a test compares the two.
pub const FILES: &[(&str, &str)] = files! {
    "arithmetic.toml" "catalan-digits.toml" "collatz.toml" "e-digits.toml" "euler-gamma-digits.toml"
    "expressions-from-file.toml" "expressions.txt" "gamma-quarter-digits.toml" "gamma-third-digits.toml"
    "golden-ratio-digits.toml" "identities.toml" "lemniscate-digits.toml" "ln10-digits.toml" "ln2-digits.toml"
    "ln3-series.toml" "pi-audited.toml" "pi-digits.toml" "pi-hex-digits.toml" "pi-series.toml" "planets.toml"
    "prime-count.toml" "programs.wat" "range-conjectures.toml" "sqrt2-digits.toml" "zeta3-digits.toml"
};

/// A file that a ready-made job names.
pub fn file(name: &str) -> Option<&'static str> {
    FILES.iter().find(|(file, _)| *file == name).map(|(_, text)| *text)
}

/// The names of all of them.
pub fn names() -> impl Iterator<Item = &'static str> {
    FILES.iter().filter_map(|(file, _)| file.strip_suffix(".toml"))
}

/// The ready-made job of this name, read and planned; none where there is none.
pub fn checked(name: &str) -> Option<Result<CheckedJob, CommandError>> {
    let checked = CheckedJob::check(job(name)?, name, |wanted| {
        let (Beside::Text(needed) | Beside::Bytes(needed) | Beside::Folder(needed)) = wanted;
        let missing = || UnusableJob::Wrong(format!("{name} needs {needed}, which is not ready-made"));
        file(needed).map(|text| Contents::Text(text.to_owned())).ok_or_else(missing)
    });
    Some(checked.map_err(CommandError::from))
}

/// The ready-made job of this name.
pub fn job(name: &str) -> Option<&'static str> {
    file(&format!("{name}.toml"))
}
