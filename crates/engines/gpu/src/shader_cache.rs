//! Makes the drivers keep compiled shaders in a folder of this machine.
//!
//! By default they keep them in the user's home, where other machines would load them. A driver whose folder cannot be
//! created keeps none. Metal's cache is not in the home, and the drivers of Windows use the part of it that stays on
//! the machine.

use std::{
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::OnceLock,
    time::{Duration, SystemTime},
};

use crate::environment::set_variable;

/// The variables that name the folder: for Mesa, for its earlier versions, for NVIDIA's driver and for AMDVLK.
const FOLDER_VARIABLES: [&str; 4] = [
    "MESA_SHADER_CACHE_DIR",
    "MESA_GLSL_CACHE_DIR",
    "__GL_SHADER_DISK_CACHE_PATH",
    "AMD_VK_PIPELINE_CACHE_PATH",
];
/// The folder of another machine, or of an earlier boot, is deleted if no process has opened it for this long.
const UNUSED_AGE_MAX: Duration = Duration::from_hours(7 * 24);

/// `None` within if the drivers could not be told.
static FOLDER: OnceLock<Option<PathBuf>> = OnceLock::new();

/// Chooses a folder for `machine` below `parent`, whatever the environment names. It must be called before the process
/// starts a second thread.
pub fn separate(parent: &Path, machine: u64) {
    if cfg!(target_os = "linux") {
        let folder = parent.join(format!("{machine:016x}"));
        let is_set = FOLDER_VARIABLES.iter().all(|name| set_variable(name, folder.as_os_str()));
        FOLDER.get_or_init(|| is_set.then_some(folder));
    }
}

/// Creates the folder, which NVIDIA's driver does not do, and deletes unused ones.
pub(crate) fn prepare() {
    match FOLDER.get() {
        Some(Some(folder)) => {
            // A failure only costs time or room.
            let _ = create(folder).and_then(|()| delete_unused(&folder.join("..")));
        }
        Some(None) => tracing::warn!(
            "the drivers' cache of shaders cannot be moved; if other machines share this home, set \
             MESA_SHADER_CACHE_DISABLE=true and __GL_SHADER_DISK_CACHE=0"
        ),
        None => {}
    }
}

/// Deletes this machine's shaders.
///
/// # Errors
/// If some cannot be deleted.
pub fn clear() -> io::Result<()> {
    let Some(folder) = FOLDER.get().and_then(Option::as_ref).filter(|folder| folder.exists()) else {
        return Ok(());
    };
    // Other processes may be adding files to the folder.
    let dropped = folder.with_extension(std::process::id().to_string());
    fs::rename(folder, &dropped)?;
    fs::remove_dir_all(dropped)
}

fn create(folder: &Path) -> io::Result<()> {
    system::files::create_private_folder(folder)?;
    File::open(folder)?.set_modified(SystemTime::now())
}

fn delete_unused(parent: &Path) -> io::Result<()> {
    for entry in fs::read_dir(parent)? {
        let entry = entry?;
        let is_ours = entry
            .path()
            .file_stem()
            .and_then(|stem| stem.to_str())
            .is_some_and(|stem| stem.len() == 16 && u64::from_str_radix(stem, 16).is_ok());
        if is_ours && entry.metadata()?.modified()?.elapsed().is_ok_and(|age| age > UNUSED_AGE_MAX) {
            fs::remove_dir_all(entry.path())?;
        }
    }
    Ok(())
}
