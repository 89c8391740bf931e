//! Finds the cgroups that limit this process.

use std::path::{Path, PathBuf};

/// Returns the folders of the process's cgroups that may have `controller`, and of their ancestors.
pub fn cgroup_directories(groups: &str, mount_point: &Path, controller: &str) -> Vec<PathBuf> {
    let directories_of = |line: &str| -> Option<Vec<PathBuf>> {
        let (_hierarchy, rest) = line.split_once(':')?;
        let (controllers, path) = rest.split_once(':')?;
        let is_v2 = controllers.is_empty();
        if !is_v2 && !controllers.split(',').any(|listed| listed == controller) {
            return None;
        }
        let top = if is_v2 { mount_point.to_owned() } else { mount_point.join(controller) };
        // In a container, the ancestors may be hidden, and the process's own cgroup appears as the root.
        let own = top.join(path.trim_start_matches('/'));
        let own = if own.is_dir() { own } else { top.clone() };
        Some(
            own.ancestors().take_while(|directory| directory.starts_with(&top)).map(Path::to_owned).collect(),
        )
    };
    groups.lines().filter_map(directories_of).flatten().collect()
}
