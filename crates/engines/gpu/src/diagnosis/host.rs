//! Gives the diagnosis its view of a machine, which tests make up.

use std::{
    collections::BTreeMap,
    error::Error as _,
    fs::{File, OpenOptions},
    io::{self, Read as _},
    path::{Path, PathBuf},
};

/// The diagnosis reads no more of a file.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The files that Docker, podman and Apptainer put into a container.
const CONTAINER_FILES: [&str; 3] = ["/.dockerenv", "/run/.containerenv", "/.singularity.d"];
/// The variables that Kubernetes and NVIDIA's runtime set in a container.
const CONTAINER_VARIABLES: [&str; 2] = ["KUBERNETES_SERVICE_HOST", "NVIDIA_VISIBLE_DEVICES"];

/// A Linux machine, as one process sees it.
#[derive(Debug, Clone)]
pub struct DiagnosedHost {
    /// The folder that holds `dev`, `etc`, `proc`, `sys` and `usr`.
    pub root: PathBuf,
    pub variables: BTreeMap<String, String>,
    /// Loads a shared library, or returns the dynamic linker's message.
    pub load_library: fn(&Path) -> Result<(), String>,
    /// Opens a device node for reading and writing, and closes it again.
    pub open_device: fn(&Path) -> io::Result<()>,
}

impl DiagnosedHost {
    /// Returns the machine of this process.
    pub fn own() -> Self {
        let variables = std::env::vars_os()
            .filter_map(|variable| Some((variable.0.into_string().ok()?, variable.1.into_string().ok()?)))
            .collect();
        let open_device = |node: &Path| OpenOptions::new().read(true).write(true).open(node).map(drop);
        Self { root: PathBuf::from("/"), variables, load_library, open_device }
    }

    /// Returns a variable, unless it is empty.
    pub(super) fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns where the machine's `path` is.
    pub(super) fn locate(&self, path: impl AsRef<Path>) -> PathBuf {
        let path = path.as_ref();
        path.strip_prefix("/").map_or_else(|_| path.to_owned(), |below| self.root.join(below))
    }

    /// Reads a regular file. A pipe or a device could block.
    pub(super) fn read(&self, path: impl AsRef<Path>) -> io::Result<String> {
        let path = self.locate(path);
        if !path.metadata()?.is_file() {
            return Err(io::Error::other("it is no regular file"));
        }
        let mut bytes = Vec::new();
        File::open(path)?.take(FILE_BYTES_MAX).read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }

    pub(super) fn is_container(&self) -> bool {
        CONTAINER_FILES.iter().any(|file| self.locate(file).exists())
            || CONTAINER_VARIABLES.iter().any(|name| self.variable(name).is_some())
    }
}

fn load_library(library: &Path) -> Result<(), String> {
    // SAFETY: loading runs the library's initialisers. The diagnosis loads only the Vulkan loader, the drivers that this
    // loads too, and the EGL library that NVIDIA's driver loads.
    let loaded = unsafe { libloading::Library::new(library) };
    // The library stays loaded, because drivers register exit handlers that would outlive it.
    loaded
        .map(std::mem::forget)
        .map_err(|error| error.source().map_or_else(|| error.to_string(), ToString::to_string))
}
