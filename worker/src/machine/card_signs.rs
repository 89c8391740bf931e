//! Tells whether this machine seems to have a graphics card, without loading a driver.

use std::{env, fs, path::Path};

/// Each of these replaces the installed Vulkan drivers. The first that is set counts.
const REPLACING_VARIABLES: [&str; 2] = ["VK_DRIVER_FILES", "VK_ICD_FILENAMES"];
const ADDING_VARIABLE: &str = "VK_ADD_DRIVER_FILES";
/// The libraries of these Vulkan drivers compute on the CPU.
const SOFTWARE_LIBRARIES: [&str; 2] = ["vulkan_lvp", "swiftshader"];
/// Linux's modules for cards that compute. Those of virtual screens and of servers' consoles are not among them.
const CARD_MODULES: [&str; 7] = ["amdgpu", "i915", "xe", "nvidia", "nouveau", "asahi", "msm"];
/// The nodes of NVIDIA's first card, and of the cards under WSL2.
const CARD_NODES: [&str; 2] = ["/dev/nvidia0", "/dev/dxg"];

/// Only a driver knows for certain, so a result that rests on this answer must name no card.
#[must_use]
pub fn seems_to_have_card() -> bool {
    if cfg!(target_os = "macos") {
        return true;
    }
    let names_card = |list| env::split_paths(&list).any(|manifest| is_manifest_of_card(&manifest));
    if let Some(list) =
        REPLACING_VARIABLES.iter().find_map(|name| env::var_os(name).filter(|it| !it.is_empty()))
    {
        return names_card(list);
    }
    env::var_os(ADDING_VARIABLE).is_some_and(names_card) || has_installed_card()
}

fn is_manifest_of_card(path: &Path) -> bool {
    // Opening a pipe would block.
    let text = path.is_file().then(|| fs::read(path).ok()).flatten().unwrap_or_default();
    let manifest: serde_json::Value = serde_json::from_slice(&text).unwrap_or_default();
    let library = manifest["ICD"]["library_path"].as_str();
    library.is_some_and(|library| !SOFTWARE_LIBRARIES.iter().any(|name| library.contains(name)))
}

fn has_installed_card() -> bool {
    if cfg!(windows) {
        // The driver of a card installs this program with the Vulkan loader.
        let root = env::var_os("SystemRoot");
        return root.is_some_and(|root| Path::new(&root).join("System32/vulkaninfo.exe").exists());
    }
    let has_card_module = |node: fs::DirEntry| {
        let module = fs::read_link(Path::new("/sys/class/drm").join(node.file_name()).join("device/driver"));
        module.is_ok_and(|module| CARD_MODULES.iter().any(|name| module.ends_with(name)))
    };
    CARD_NODES.iter().any(|node| Path::new(node).exists())
        || fs::read_dir("/dev/dri").into_iter().flatten().flatten().any(has_card_module)
}
