//! Finds the manifests of Vulkan drivers where the loader does, and tries their libraries.
//!
//! The source is "Driver Discovery on Linux" in `docs/LoaderDriverInterface.md` of the Vulkan loader.

use std::{
    fs,
    path::{Path, PathBuf},
};

use serde_json::Value;

use super::{host::DiagnosedHost, problem::ProblemCause};

/// The variables that replace the loader's search for drivers. The first one that is set counts.
pub const REPLACING_VARIABLES: [&str; 2] = ["VK_DRIVER_FILES", "VK_ICD_FILENAMES"];
/// The variables that keep the loader from loading some of the drivers that it finds.
const FILTERING_VARIABLES: [&str; 2] = ["VK_LOADER_DRIVERS_SELECT", "VK_LOADER_DRIVERS_DISABLE"];

/// Returns the variable by which the user has chosen the drivers.
pub(super) fn restricting_variable(host: &DiagnosedHost) -> Option<&'static str> {
    REPLACING_VARIABLES.into_iter().chain(FILTERING_VARIABLES).find(|name| host.variable(name).is_some())
}

#[derive(Debug)]
pub(super) struct DriverManifest {
    pub(super) path: PathBuf,
    /// The driver's library, or why the manifest names none.
    library: Result<PathBuf, String>,
}

impl DriverManifest {
    pub(super) fn all(host: &DiagnosedHost) -> Vec<Self> {
        paths(host).into_iter().map(|path| Self { library: library_of(host, &path), path }).collect()
    }

    /// Returns whether the file name of the library, or else of the manifest, contains one of `words`.
    pub(super) fn is_named(&self, words: &[&str]) -> bool {
        let name =
            self.library.as_ref().unwrap_or(&self.path).file_name().unwrap_or_default().to_string_lossy();
        words.iter().any(|word| name.contains(word))
    }

    /// Loads the driver's library.
    pub(super) fn try_out(&self, host: &DiagnosedHost) -> DriverState {
        let manifest = self.path.clone();
        let library = match &self.library {
            Ok(library) => library,
            Err(reason) => {
                return DriverState::Broken(ProblemCause::BadManifest { manifest, reason: reason.clone() });
            }
        };
        // The user may have filtered a driver out because it crashes.
        if FILTERING_VARIABLES.iter().any(|name| host.variable(name).is_some()) {
            return DriverState::Usable;
        }
        match (host.load_library)(library) {
            Ok(()) => DriverState::Usable,
            Err(reason) if reason.contains("wrong ELF class") => DriverState::OtherArchitecture,
            Err(reason) => DriverState::Broken(ProblemCause::BadLibrary { manifest, reason }),
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum DriverState {
    Usable,
    /// Desktops often have the 32-bit drivers too, which the loader skips.
    OtherArchitecture,
    Broken(ProblemCause),
}

/// Returns the manifests in the order of the loader's search.
pub(super) fn paths(host: &DiagnosedHost) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for place in searched_places(host) {
        let mut found: Vec<PathBuf> = match fs::read_dir(host.locate(&place)) {
            Ok(entries) => entries.filter_map(|entry| Some(place.join(entry.ok()?.file_name()))).collect(),
            Err(_) if host.locate(&place).is_file() => vec![place],
            Err(_) => continue,
        };
        found.retain(|path| {
            path.extension().is_some_and(|extension| extension == "json") && !paths.contains(path)
        });
        found.sort();
        paths.extend(found);
    }
    paths
}

/// Returns the manifests and the folders of manifests that the loader reads.
fn searched_places(host: &DiagnosedHost) -> Vec<PathBuf> {
    let split =
        |list: &str| list.split(':').filter(|part| !part.is_empty()).map(PathBuf::from).collect::<Vec<_>>();
    if let Some(list) = REPLACING_VARIABLES.iter().find_map(|name| host.variable(name)) {
        return split(list);
    }
    let at_home = |folder: &str| host.variable("HOME").map_or_default(|home| format!("{home}/{folder}"));
    let listed = |name: &str, default: &str| split(host.variable(name).unwrap_or(default));
    let bases = [
        listed("XDG_CONFIG_HOME", &at_home(".config")),
        listed("XDG_CONFIG_DIRS", "/etc/xdg"),
        split("/etc"),
        listed("XDG_DATA_HOME", &at_home(".local/share")),
        listed("XDG_DATA_DIRS", "/usr/local/share:/usr/share"),
    ];
    let mut places = listed("VK_ADD_DRIVER_FILES", "");
    places.extend(bases.concat().iter().map(|base| base.join("vulkan/icd.d")));
    places
}

fn library_of(host: &DiagnosedHost, manifest: &Path) -> Result<PathBuf, String> {
    let text = host.read(manifest).map_err(|error| error.to_string())?;
    let json: Value = serde_json::from_str(&text).map_err(|error| error.to_string())?;
    let library = json["ICD"]["library_path"].as_str().filter(|library| !library.is_empty());
    let library = library.ok_or("it has no ICD.library_path")?;
    // The dynamic linker searches for a bare name. A relative path starts at the manifest.
    Ok(if library.contains('/') { manifest.with_file_name(library) } else { PathBuf::from(library) })
}
