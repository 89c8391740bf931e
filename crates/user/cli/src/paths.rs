//! Resolves the default paths for state, configuration and temporary files, following the conventions of the
//! operating system.

use std::path::PathBuf;

use etcetera::{
    BaseStrategy,
    base_strategy::{choose_base_strategy, choose_native_strategy},
};

/// Names the folder of all default state directories, on every system.
const STATE_HOME_VARIABLE: &str = "QUORATE_STATE_HOME";

/// The environment variable that names the state directory of a coordinator or peer.
pub const COORDINATOR_STATE_VARIABLE: &str = "QUORATE_COORDINATOR_STATE_DIR";

/// Returns the state directory of `coordinator`, `worker` or `client`, such as
/// `~/.local/state/quorate/worker`. Falls back to `.quorate/worker` if the user has no home directory.
pub fn state(part: &str) -> PathBuf {
    if let Some(home) = std::env::var_os(STATE_HOME_VARIABLE).filter(|home| !home.is_empty()) {
        return expand_home(home.into()).join(part);
    }
    let base = choose_native_strategy().ok();
    let base = base.map(|user| {
        // Windows may copy its folder for data, `AppData\Roaming`, to other machines. That for caches is `AppData\Local`.
        let local = if cfg!(windows) { user.cache_dir() } else { user.data_dir() };
        user.state_dir().unwrap_or(local).join("quorate")
    });
    base.unwrap_or_else(|| PathBuf::from(".quorate")).join(part)
}

/// Returns the directory for the machine code of programs, such as `~/.cache/quorate/code`, or `None` if the user has no
/// home directory.
pub fn code_cache() -> Option<PathBuf> {
    Some(cache()?.join("code"))
}

/// Returns the directory for the shaders that drivers compile, such as `~/.cache/quorate/shaders`.
pub fn shader_cache() -> PathBuf {
    cache().map_or_else(|| state("shaders"), |cache| cache.join("shaders"))
}

/// Returns the directory for the measured speed of the GPUs, such as `~/.cache/quorate/cards`, or `None` if the user has no
/// home directory.
pub fn card_records() -> Option<PathBuf> {
    Some(cache()?.join("cards"))
}

fn cache() -> Option<PathBuf> {
    Some(choose_native_strategy().ok()?.cache_dir().join("quorate"))
}

/// Returns the user's configuration file, such as `~/.config/quorate/config.toml`, or `None` if the user has
/// no home directory.
pub(crate) fn config_file() -> Option<PathBuf> {
    let native = choose_native_strategy().ok()?;
    let xdg = choose_base_strategy().ok()?;
    // On macOS, search `~/Library/Preferences`, `~/Library/Application Support` and `~/.config`.
    let fallbacks = cfg!(target_os = "macos").then(|| [native.data_dir(), xdg.config_dir()]);
    Some(first_config_file(native.config_dir(), fallbacks.into_iter().flatten()))
}

/// Returns the first configuration file that exists, or else the path under `preferred`.
fn first_config_file(preferred: PathBuf, others: impl Iterator<Item = PathBuf>) -> PathBuf {
    let file = |directory: PathBuf| directory.join("quorate").join("config.toml");
    let preferred = file(preferred);
    if preferred.exists() {
        preferred
    } else {
        others.map(file).find(|path| path.exists()).unwrap_or(preferred)
    }
}

/// Puts temporary files in `/var/tmp`, unless `TMPDIR` is set or that directory is not writable. They can
/// take gigabytes, and `/tmp` is in memory on many systems.
pub fn keep_temporary_files_on_disk() {
    let disk = std::path::Path::new("/var/tmp");
    if cfg!(unix)
        && std::env::var_os("TMPDIR").is_none_or(|named| named.is_empty())
        && tempfile::tempfile_in(disk).is_ok()
    {
        // Fails only on a second call.
        let _ = tempfile::env::override_temp_dir(disk);
    }
}

/// Returns the file through which `coordinator open` passes the page's key to a browser. Browsers installed
/// as snaps cannot read hidden directories or `/tmp`, so the file is in the home directory until the browser
/// has signed in.
pub fn sign_in_file() -> PathBuf {
    etcetera::home_dir().unwrap_or_default().join("quorate-sign-in.html")
}

/// Expands a leading `~` to the home directory, because no shell does so in a configuration file or after
/// `=`. Write `./~` for a directory with that name.
pub(crate) fn expand_home(path: PathBuf) -> PathBuf {
    match path.strip_prefix("~") {
        Ok(rest) => etcetera::home_dir().map_or_else(|_| path.clone(), |home| home.join(rest)),
        Err(_) => path,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_existing_configuration_file_wins() {
        let home = tempfile::tempdir().expect("a temporary folder");
        let [preferred, other] = ["Preferences", "Application Support"].map(|name| home.path().join(name));
        let found = || first_config_file(preferred.clone(), [other.clone()].into_iter());
        assert!(found().starts_with(&preferred));
        for directory in [&other, &preferred] {
            std::fs::create_dir_all(directory.join("quorate")).expect("a folder");
            std::fs::write(directory.join("quorate/config.toml"), "").expect("a file");
            assert!(found().starts_with(directory));
        }
    }
}
