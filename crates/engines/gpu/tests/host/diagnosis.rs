//! Tests the diagnosis on made-up machines.

use std::{
    collections::BTreeMap,
    fs, io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    path::Path,
};

use gpu::{
    CardVendor,
    diagnosis::{DiagnosedHost, OfferedAdapter},
};
use tempfile::TempDir;

const AMD: &str = "0x1002";
const NVIDIA: &str = "0x10de";
const LAVAPIPE: &[OfferedAdapter] = &[OfferedAdapter::Software];

/// A machine whose libraries load unless their names say otherwise, and whose nodes contain their error number.
struct MadeUpMachine {
    root: TempDir,
    host: DiagnosedHost,
}

impl MadeUpMachine {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let host = DiagnosedHost {
            root: root.path().to_owned(),
            variables: BTreeMap::new(),
            load_library: |library| match library.to_str().unwrap() {
                name if name.contains("i386") => Err(format!("{name}: wrong ELF class: ELFCLASS32")),
                name if name.contains("gone") => Err(format!("{name}: cannot open shared object file")),
                _ => Ok(()),
            },
            open_device: |node| {
                fs::read_to_string(node)?
                    .parse()
                    .map_or(Ok(()), |code| Err(io::Error::from_raw_os_error(code)))
            },
        };
        Self { root, host }
    }

    fn file(&self, path: &str, text: &str) -> &Self {
        let path = self.root.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
        self
    }

    fn set(&mut self, variable: &str, value: &str) {
        self.host.variables.insert(variable.to_owned(), value.to_owned());
    }

    /// Adds a card, whose nodes would be `renderD12BUS` and `nvidiaBUS`.
    fn card(&self, bus: u8, vendor: &str, kernel_driver: Option<&str>) -> &Self {
        let folder = format!("sys/bus/pci/devices/0000:0{bus}:00.0");
        self.file(&format!("{folder}/class"), "0x030200\n");
        self.file(&format!("{folder}/vendor"), vendor);
        self.file(&format!("{folder}/drm/renderD12{bus}/dev"), "");
        let information = format!("Model: \t\t Tesla T4\nDevice Minor: \t {bus}\n");
        self.file(&format!("proc/driver/nvidia/gpus/0000:0{bus}:00.0/information"), &information);
        if let Some(driver) = kernel_driver {
            symlink(Path::new("../../drivers").join(driver), self.root.path().join(folder).join("driver"))
                .unwrap();
        }
        self
    }

    fn driver(&self, name: &str, library: &str) -> &Self {
        let manifest = format!(r#"{{"ICD": {{"library_path": "{library}"}}}}"#);
        self.file(&format!("usr/share/vulkan/icd.d/{name}.json"), &manifest)
    }

    /// Asserts the codes of all problems, and a part of their text.
    #[track_caller]
    fn finds(&self, offered: &[OfferedAdapter], codes: &[&str], part: &str) {
        let problems = self.host.problems(offered);
        let text = problems.iter().map(ToString::to_string).collect::<Vec<_>>().join(" | ");
        assert_eq!(
            problems.iter().map(gpu::diagnosis::GpuProblem::code).collect::<Vec<_>>(),
            codes,
            "{text}"
        );
        assert!(text.contains(part) && !text.contains(char::is_control), "{text}");
    }
}

#[test]
fn a_bare_machine_lacks_the_loader_and_a_driver() {
    let mut machine = MadeUpMachine::new();
    machine.finds(&[], &["no_manifest"], "mesa-vulkan-drivers");
    machine.host.load_library = |_| Err("no such file".to_owned());
    machine.finds(&[], &["no_loader", "no_manifest"], "install libvulkan1");
}

#[test]
fn a_healthy_machine_has_no_problem() {
    let machine = MadeUpMachine::new();
    machine.driver("lvp", "libvulkan_lvp.so").driver("radeon.i686", "/usr/lib/i386/libvulkan_radeon.so");
    machine.card(1, "0x1a03", Some("ast")).card(2, AMD, None);
    machine.file("sys/bus/pci/devices/0000:02:00.0/class", "0x040300\n");
    machine.finds(LAVAPIPE, &[], "");
    machine.card(3, AMD, Some("amdgpu")).driver("stale", "libgone.so");
    machine.finds(&[OfferedAdapter::Hardware(Some(CardVendor::Amd))], &[], "");
}

#[test]
fn each_remedy_for_an_amd_card_behind_lavapipe_leads_to_the_next() {
    let machine = MadeUpMachine::new();
    machine.card(8, AMD, Some("amdgpu")).driver("radeon.i686", "/usr/lib/i386/libvulkan_radeon.so");
    machine.finds(
        LAVAPIPE,
        &["no_device_node", "no_driver"],
        "/dev/dri/renderD128 of the AMD card is missing",
    );
    machine.driver("radeon", "../gone/libvulkan_radeon.so").file("dev/dri/renderD128", "");
    machine.finds(LAVAPIPE, &["bad_library"], "/usr/share/vulkan/icd.d/../gone/libvulkan_radeon.so");

    machine.driver("radeon", "libvulkan_radeon.so").file("dev/dri/renderD128", "13");
    let node = machine.root.path().join("dev/dri/renderD128");
    let group = node.metadata().unwrap().gid();
    fs::set_permissions(&node, fs::Permissions::from_mode(0o600)).unwrap();
    machine.finds(LAVAPIPE, &["device_not_permitted"], "the mode 0660");
    fs::set_permissions(&node, fs::Permissions::from_mode(0o660)).unwrap();
    machine.finds(LAVAPIPE, &["device_not_permitted"], &format!("give the process the group {group},"));
    machine.file("etc/group", &format!("broken\nother:x:{}:\nrender:x:{group}:ann\n", group + 1));
    machine.finds(LAVAPIPE, &["device_not_permitted"], "add the user to the group render");

    machine.file("dev/dri/renderD128", "1").finds(LAVAPIPE, &["device_not_permitted"], "--gpus-per-node");
    machine.file("dev/dri/renderD128", "5").finds(LAVAPIPE, &["device_fails"], "dmesg");
    machine.file("dev/dri/renderD128", "").finds(LAVAPIPE, &["not_offered"], "update the driver");
}

#[test]
fn a_card_needs_its_kernel_driver_and_the_vulkan_driver_that_fits_it() {
    let with = |kernel_driver| {
        let machine = MadeUpMachine::new();
        machine
            .card(1, NVIDIA, kernel_driver)
            .driver("nvidia", "libGLX_nvidia.so.0")
            .file("dev/dri/renderD121", "");
        machine
    };
    with(None).finds(LAVAPIPE, &["no_kernel_driver"], "0000:01:00.0 has no kernel driver");
    with(Some("vfio-pci")).finds(LAVAPIPE, &["no_kernel_driver"], "vfio-pci");
    with(Some("nouveau")).finds(LAVAPIPE, &["no_driver"], "NVK");
    let intel = [OfferedAdapter::Hardware(Some(CardVendor::Intel))];
    with(Some("nvidia")).finds(&intel, &["no_device_node"], "nvidia-persistenced");
}

#[test]
fn cards_that_a_scheduler_withholds_do_not_distract_from_the_missing_driver() {
    let machine = MadeUpMachine::new();
    machine.card(1, NVIDIA, Some("nvidia")).card(2, NVIDIA, Some("nvidia"));
    machine.file("dev/nvidiactl", "").file("dev/nvidia1", "1").file("dev/nvidia2", "");
    machine.finds(LAVAPIPE, &["no_driver"], "; install nvidia-vulkan-icd");
}

#[test]
fn each_remedy_for_an_nvidia_card_in_a_container_leads_to_the_next() {
    let mut machine = MadeUpMachine::new();
    machine.card(1, NVIDIA, Some("nvidia")).file(".dockerenv", "");
    machine.finds(LAVAPIPE, &["no_device_node"], "--gpus all");
    machine.file("dev/nvidiactl", "").file("dev/nvidia1", "");
    machine.finds(LAVAPIPE, &["no_graphics_capability"], "NVIDIA_DRIVER_CAPABILITIES");
    machine.set("NVIDIA_DRIVER_CAPABILITIES", "compute,utility");
    machine.finds(&[], &["no_graphics_capability"], "");
    machine.set("NVIDIA_DRIVER_CAPABILITIES", "utility,graphics");
    machine.finds(LAVAPIPE, &["no_driver"], "on the container's host");

    machine.driver("nvidia", "libGLX_nvidia.so.0");
    machine.host.load_library = |_| Err("libXext.so.6: cannot open shared object file".to_owned());
    machine.finds(LAVAPIPE, &["bad_library"], "install libxext6");
    machine.host.load_library =
        |library| if library.ends_with("libEGL.so.1") { Err(String::new()) } else { Ok(()) };
    machine.finds(LAVAPIPE, &["bad_library"], "install libegl1");
}

#[test]
fn the_loaders_variables_decide_which_manifests_count() {
    let mut machine = MadeUpMachine::new();
    machine.file("ann/.local/share/vulkan/icd.d/odd\u{1b}[2J.json", "[").file("opt/empty.json", "{}");
    machine.set("HOME", "/ann");
    machine.finds(LAVAPIPE, &["bad_manifest"], "/ann/.local/share/vulkan/icd.d/odd");
    machine.set("VK_ICD_FILENAMES", "/opt");
    machine.finds(LAVAPIPE, &["bad_manifest"], "/opt/empty.json is unusable (it has no ICD.library_path)");
    machine.set("VK_DRIVER_FILES", "/nothing.json");
    machine
        .card(8, AMD, Some("amdgpu"))
        .driver("radeon", "libvulkan_radeon.so")
        .file("dev/dri/renderD128", "");
    machine.finds(LAVAPIPE, &["drivers_restricted"], "unset or correct VK_DRIVER_FILES");
}

#[test]
fn a_driver_that_the_user_has_disabled_is_not_loaded() {
    let mut machine = MadeUpMachine::new();
    machine
        .card(8, AMD, Some("amdgpu"))
        .driver("radeon", "libvulkan_radeon.so")
        .file("dev/dri/renderD128", "");
    machine.set("VK_LOADER_DRIVERS_DISABLE", "*radeon*");
    machine.host.load_library = |library| panic!("{} was loaded", library.display());
    machine.finds(LAVAPIPE, &["drivers_restricted"], "VK_LOADER_DRIVERS_DISABLE");
}

#[test]
fn wsl2_needs_its_node_direct3d_and_dzn_whatever_the_bus_shows() {
    let machine = MadeUpMachine::new();
    machine.file("proc/sys/kernel/osrelease", "5.15.167.4-microsoft-standard-WSL2\n");
    machine.driver("lvp", "libvulkan_lvp.so").card(1, NVIDIA, None);
    machine.finds(LAVAPIPE, &["no_device_node", "no_driver"], "/dev/dxg");
    machine.file("dev/dxg", "").finds(LAVAPIPE, &["bad_library", "no_driver"], "libd3d12.so");
    machine.file("usr/lib/wsl/lib/libd3d12.so", "");
    machine.finds(LAVAPIPE, &["no_driver"], "run worker.exe on Windows, or install dzn");
    machine.driver("dzn", "libvulkan_dzn.so").finds(LAVAPIPE, &["not_offered"], "wsl --update");
    machine.file("dev/dxg", "13").finds(LAVAPIPE, &["device_not_permitted"], "/dev/dxg");
    machine.finds(&[OfferedAdapter::Hardware(Some(CardVendor::Amd))], &[], "");
}

#[test]
fn a_card_is_expected_while_the_machine_boots_or_its_kernel_driver_is_missing() {
    let mut machine = MadeUpMachine::new();
    machine.driver("lvp", "libvulkan_lvp.so").file("proc/uptime", "12.5 20.1\n");
    assert!(!machine.host.expects_card(LAVAPIPE), "no driver could offer it");
    machine.driver("radeon", "libvulkan_radeon.so");
    assert!(machine.host.expects_card(LAVAPIPE));
    machine.file("proc/uptime", "9000.0 20.1\n").card(1, AMD, Some("vfio-pci")).card(2, NVIDIA, None);
    assert!(!machine.host.expects_card(LAVAPIPE));
    machine.card(3, AMD, Some("amdgpu"));
    assert!(machine.host.expects_card(LAVAPIPE), "its node is missing");
    let without_node = machine.host.fingerprint();
    machine.file("dev/tty7", "");
    assert_eq!(machine.host.fingerprint(), without_node);
    machine.file("dev/dri/renderD123", "");
    assert_ne!(machine.host.fingerprint(), without_node);
    assert!(!machine.host.expects_card(LAVAPIPE) && machine.host.special_manifests().is_empty());
    machine.card(4, AMD, None);
    assert!(machine.host.expects_card(&[OfferedAdapter::Hardware(Some(CardVendor::Amd))]));
    machine.set("KUBERNETES_SERVICE_HOST", "cluster");
    assert!(!machine.host.expects_card(LAVAPIPE));
}
