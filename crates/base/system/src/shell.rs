//! Writes advice that the user's shell understands.

/// The variable that names the folder for temporary files.
pub const TEMPORARY_FOLDER_VARIABLE: &str = if cfg!(windows) { "TMP" } else { "TMPDIR" };

/// Puts a path in quotes if it needs them: for sh, or on Windows for PowerShell.
pub fn quoted_path(path: &str) -> String {
    let plain_signs = if cfg!(windows) { r"/._-\:" } else { "/._-" };
    if path.chars().all(|sign| sign.is_alphanumeric() || plain_signs.contains(sign)) {
        return path.to_owned();
    }
    let quote = if cfg!(windows) { "''" } else { r"'\''" };
    format!("'{}'", path.replace('\'', quote))
}
