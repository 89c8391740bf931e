//! Where things are kept where nobody says otherwise: the folders that the user's system sets aside for programs.

use std::path::PathBuf;

use etcetera::{
    BaseStrategy,
    base_strategy::{choose_base_strategy, choose_native_strategy},
};

/// The state directory of one part of Quorate (`coordinator`, `worker`, `client`), such as
/// `~/.local/state/quorate/worker`; `.quorate/worker` where the user has no home.
pub fn state(part: &str) -> PathBuf {
    let all = choose_native_strategy().ok();
    let all = all.map(|user| user.state_dir().unwrap_or_else(|| user.data_dir()).join("quorate"));
    all.unwrap_or_else(|| PathBuf::from(".quorate")).join(part)
}

/// The user's configuration file, such as `~/.config/quorate/config.toml`; none where the user has no home.
pub(crate) fn config_file() -> Option<PathBuf> {
    let (native, xdg) = (choose_native_strategy().ok()?, choose_base_strategy().ok()?);
    // On macOS these are ~/Library/Preferences, ~/Library/Application Support and ~/.config.
    let beside = cfg!(target_os = "macos").then(|| [native.data_dir(), xdg.config_dir()]);
    Some(first_config_file(native.config_dir(), beside.into_iter().flatten()))
}

/// The configuration file in the first folder that has one, or else where it belongs.
fn first_config_file(usual: PathBuf, others: impl Iterator<Item = PathBuf>) -> PathBuf {
    let file = |folder: PathBuf| folder.join("quorate").join("config.toml");
    let usual = file(usual);
    if usual.exists() { usual } else { others.map(file).find(|path| path.exists()).unwrap_or(usual) }
}

/// Sends temporary files to `/var/tmp`, unless `TMPDIR` is set or that folder takes no files. They can have gigabytes, and `/tmp`
/// is memory on many systems.
pub fn keep_temporary_files_on_disk() {
    let disk = std::path::Path::new("/var/tmp");
    if std::env::var_os("TMPDIR").is_none_or(|named| named.is_empty()) && tempfile::tempfile_in(disk).is_ok()
    {
        // Only a second call fails.
        let _ = tempfile::env::override_temp_dir(disk);
    }
}

/// The file through which `coordinator open` hands a browser the page's key. Browsers from snap packages read neither hidden
/// folders nor `/tmp`, so it lies in the home folder until the browser has signed in.
pub fn sign_in_file() -> PathBuf {
    etcetera::home_dir().unwrap_or_default().join("quorate-sign-in.html")
}

/// A path whose first part `~` is the user's home, as in a shell: no shell reads a file of settings, or what stands behind
/// a `=`. A folder that is named so is `./~`.
pub(crate) fn expanded(path: PathBuf) -> PathBuf {
    match path.strip_prefix("~") {
        Ok(rest) => etcetera::home_dir().map_or_else(|_| path.clone(), |home| home.join(rest)),
        Err(_) => path,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_folder_with_a_configuration_file_counts() {
        let home = tempfile::tempdir().expect("a temporary folder");
        let [usual, other] = ["Preferences", "Application Support"].map(|name| home.path().join(name));
        let found = || first_config_file(usual.clone(), [other.clone()].into_iter());
        assert!(found().starts_with(&usual));
        for folder in [&other, &usual] {
            std::fs::create_dir_all(folder.join("quorate")).expect("a folder");
            std::fs::write(folder.join("quorate/config.toml"), "").expect("a file");
            assert!(found().starts_with(folder));
        }
    }
}
