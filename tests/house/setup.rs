//! Tests `scripts/setup` on simulated machines that lack various tools. A machine is a directory of stub
//! programs. A stub package manager logs its calls and "installs" by adding stubs to the directory.
#![cfg(unix)]

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::repository;

/// The real programs that the script and the stubs need.
const ALWAYS_THERE: &[&str] =
    &["sh", "sed", "mktemp", "rm", "dirname", "env", "cp", "cmp", "true", "ln", "mkdir"];

struct StubMachine {
    folder: tempfile::TempDir,
}

impl StubMachine {
    /// Creates a Linux machine with every tool but no package manager. `user` is the user id, 0 for root.
    fn new(user: u32) -> Self {
        let machine = Self { folder: tempfile::tempdir().unwrap() };
        fs::create_dir(machine.bin()).unwrap();
        fs::create_dir(machine.drivers()).unwrap();
        for program in ALWAYS_THERE {
            let real = ["/bin", "/usr/bin"]
                .iter()
                .map(|folder| Path::new(folder).join(program))
                .find(|path| path.exists());
            symlink(real.expect("the machine has the basic programs"), machine.bin().join(program)).unwrap();
        }
        machine.stub("uname", "echo Linux");
        machine.stub("id", &format!("echo {user}"));
        for tool in [
            "cc",
            "clang",
            "spirv-val",
            "curl",
            "make",
            "m4",
            "diff",
            "ip",
            "nft",
            "python3",
            "npm",
            "chromium",
            "chromedriver",
        ] {
            machine.stub(tool, "exit 0");
        }
        machine.stub("cargo", "echo 'cargo 1.999.0 (0000000 2030-01-01)'");
        fs::write(machine.drivers().join("lvp_icd.x86_64.json"), "{}").unwrap();
        fs::create_dir_all(machine.python_tools().join("bin")).unwrap();
        symlink(machine.bin().join("true"), machine.python_tools().join("bin/mypy")).unwrap();
        symlink(machine.bin().join("venv-python"), machine.python_tools().join("bin/python")).unwrap();
        fs::copy(
            repository::root().join("scripts/python-tools.txt"),
            machine.python_tools().join("installed"),
        )
        .unwrap();
        fs::create_dir(machine.node_tools()).unwrap();
        fs::copy(repository::root().join("scripts/node-tools.txt"), machine.node_tools().join("installed"))
            .unwrap();
        machine
    }

    fn node_tools(&self) -> PathBuf {
        self.folder.path().join("node-tools")
    }

    fn python_tools(&self) -> PathBuf {
        self.folder.path().join("python-tools")
    }

    fn bin(&self) -> PathBuf {
        self.folder.path().join("bin")
    }

    fn drivers(&self) -> PathBuf {
        self.folder.path().join("icd.d")
    }

    fn log(&self) -> String {
        fs::read_to_string(self.folder.path().join("log")).unwrap_or_default()
    }

    /// Creates a stub program. A shell writes the file, because if this process wrote it, a child forked by
    /// another thread could still hold it open when it is executed.
    fn stub(&self, name: &str, body: &str) {
        let script = "printf '#!/bin/sh\\n%s\\n' \"$2\" >\"$1\" && chmod +x \"$1\"";
        let mut shell = Command::new("/bin/sh");
        shell.args(["-c", script, "stub"]).arg(self.bin().join(name)).arg(body);
        assert!(shell.status().unwrap().success(), "the stub of {name} cannot be written");
    }

    fn lacks(self, tool: &str) -> Self {
        fs::remove_file(self.bin().join(tool)).unwrap();
        self
    }

    fn lacks_lavapipe(self) -> Self {
        fs::remove_file(self.drivers().join("lvp_icd.x86_64.json")).unwrap();
        self
    }

    /// Adds a package manager that logs its call and then runs `effect`.
    fn has(self, manager: &str, effect: &str) -> Self {
        let log = self.folder.path().join("log");
        self.stub(manager, &format!("echo \"{manager} $*\" >>'{}'\n{effect}", log.display()));
        self
    }

    /// Returns the shell command with which a stub installs `tool`.
    fn install_command(&self, tool: &str) -> String {
        let bin = self.bin();
        let drivers = self.drivers();
        match tool {
            "lavapipe" => format!("echo '{{}}' >'{}'", drivers.join("lvp_icd.json").display()),
            _ => format!("cp '{}' '{}'", bin.join("uname").display(), bin.join(tool).display()),
        }
    }

    fn setup(&self, purpose: &str) -> SetupResult {
        let output = Command::new("/bin/sh")
            .arg(repository::root().join("scripts/setup"))
            .arg(purpose)
            .env_clear()
            .env("PATH", self.bin())
            .env("CARGO_TARGET_DIR", self.folder.path())
            .env("TMPDIR", self.folder.path())
            .env("QUORATE_ICD_DIRS", self.drivers())
            .env("QUORATE_SWIFTSHADER_DIRS", self.drivers())
            .env("VK_LAYER_PATH", self.drivers())
            .env("CNI_PATH", self.bin())
            .output()
            .unwrap();
        SetupResult::from(&output)
    }
}

/// The script's result. `suggested_command` is the command that the script prints on standard output for the user to
/// run.
#[derive(Debug)]
struct SetupResult {
    succeeded: bool,
    suggested_command: String,
    stderr: String,
}

impl SetupResult {
    fn from(output: &Output) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        Self {
            succeeded: output.status.success(),
            suggested_command: text(&output.stdout).trim_end().to_owned(),
            stderr: text(&output.stderr),
        }
    }
}

const APT_M4: &str = "apt-get install -y --no-install-recommends m4\n";

#[test]
fn a_machine_that_has_everything_is_not_touched() {
    for purpose in ["build", "test", "ci"] {
        let machine =
            StubMachine::new(0).has("apt-get", "exit 1").has("sudo", "exit 1").has("rustup", "exit 1");
        let result = machine.setup(purpose);
        assert!(result.succeeded, "{result:?}");
        assert_eq!(
            (result.suggested_command.as_str(), result.stderr.as_str(), machine.log().as_str()),
            ("", "", "")
        );
    }
}

#[test]
fn root_gets_what_is_missing_without_refreshing_lists_that_work() {
    let machine = StubMachine::new(0).lacks("m4");
    let install = machine.install_command("m4");
    let machine = machine.has("apt-get", &install);
    let result = machine.setup("build");
    assert!(result.succeeded, "{result:?}");
    assert!(result.stderr.contains("this machine lacks m4; installing: "), "{result:?}");
    assert_eq!(machine.log(), APT_M4);
}

#[test]
fn missing_package_lists_are_refreshed_and_the_installation_is_tried_again() {
    let machine = StubMachine::new(0).lacks("m4");
    let lists = machine.folder.path().join("lists").display().to_string();
    let install = machine.install_command("m4");
    let effect = format!(
        "case $1 in update) : >'{lists}' ;; install) [ -e '{lists}' ] || exit 100; {install} ;; esac"
    );
    let machine = machine.has("apt-get", &effect);
    let result = machine.setup("build");
    assert!(result.succeeded, "{result:?}");
    assert_eq!(machine.log(), format!("{APT_M4}apt-get update\n{APT_M4}"));
}

#[test]
fn sudo_is_used_only_where_it_asks_for_no_password() {
    let machine = StubMachine::new(1000).lacks("m4");
    let install = machine.install_command("m4");
    let machine = machine.has("apt-get", &install).has("sudo", "[ \"$1\" = -n ] && shift && exec \"$@\"");
    let result = machine.setup("build");
    assert!(result.succeeded, "{result:?}");
    assert!(machine.log().ends_with(APT_M4), "{}", machine.log());

    let asks = StubMachine::new(1000).lacks("m4").has("apt-get", "exit 1").has("sudo", "exit 1");
    let result = asks.setup("build");
    assert!(!result.succeeded, "{result:?}");
    assert_eq!(result.suggested_command, "sudo apt-get update && sudo apt-get install -y m4");
    assert_eq!(asks.log(), "sudo -n true\n", "nothing was installed");
}

#[test]
fn the_first_tier_needs_only_a_compiler_and_takes_lavapipe_where_it_may() {
    let attempt = "apt-get install -y --no-install-recommends mesa-vulkan-drivers";
    for (user, effect, first_call) in
        [(1000, "exit 1", None), (0, "exit 0", Some(attempt)), (0, "exit 1", Some(attempt))]
    {
        let tools = ["python3", "npm", "clang", "spirv-val", "curl", "ip", "nft", "chromium"];
        let machine = tools.into_iter().fold(StubMachine::new(user), StubMachine::lacks);
        let machine = machine.lacks_lavapipe().has("apt-get", effect);
        let result = machine.setup("test");
        assert!(result.succeeded && result.suggested_command.is_empty(), "{result:?}");
        assert_eq!(machine.log().lines().next(), first_call);
    }
}

#[test]
fn a_user_who_may_not_install_gets_the_command_to_run() {
    for (manager, line) in [
        ("apt-get", "apt-get update && apt-get install -y m4 mesa-vulkan-drivers"),
        ("dnf", "dnf install -y m4 mesa-vulkan-drivers vulkan-loader"),
        ("pacman", "pacman -Syu --needed m4 vulkan-swrast vulkan-icd-loader"),
    ] {
        let machine = StubMachine::new(1000).lacks("m4").lacks_lavapipe().has(manager, "exit 1");
        let result = machine.setup("ci");
        assert!(!result.succeeded && result.stderr.contains("type this line as root"), "{result:?}");
        assert!(result.stderr.contains("m4, Mesa's Vulkan driver (lavapipe)"), "{result:?}");
        assert_eq!(result.suggested_command, line);
        assert_eq!(machine.log(), "");
    }
}

#[test]
fn each_package_manager_is_called_in_its_own_way() {
    for (manager, user, call) in [
        ("dnf", 0, "dnf install -y m4\n"),
        ("pacman", 0, "pacman -S --needed --noconfirm m4\n"),
        ("brew", 501, "brew install m4\n"),
    ] {
        let machine = StubMachine::new(user).lacks("m4");
        let install = machine.install_command("m4");
        let machine = machine.has(manager, &install);
        let result = machine.setup("build");
        assert!(result.succeeded, "{result:?}");
        assert_eq!(machine.log(), call);
    }
}

#[test]
fn the_vulkan_driver_is_wanted_for_tests_only_and_never_on_macos() {
    let without = || StubMachine::new(1000).lacks_lavapipe().has("apt-get", "exit 1");
    assert!(without().setup("build").succeeded);
    assert!(!without().setup("ci").succeeded);
    let machine = without();
    machine.stub("uname", "echo Darwin");
    assert!(machine.setup("ci").succeeded);
}

#[test]
fn pari_is_wanted_only_by_name() {
    let machine = StubMachine::new(1000).has("apt-get", "exit 1");
    assert!(machine.setup("ci").succeeded);
    let result = machine.setup("pari");
    assert!(!result.succeeded, "{result:?}");
    assert_eq!(result.suggested_command, "apt-get update && apt-get install -y pari-gp");
    machine.stub("gp", "exit 0");
    assert!(machine.setup("pari").succeeded);
}

#[test]
fn swiftshader_and_the_validation_layers_are_wanted_only_by_name() {
    let machine = StubMachine::new(1000).has("apt-get", "exit 1");
    let result = machine.setup("drivers");
    assert!(!result.succeeded, "{result:?}");
    assert_eq!(
        result.suggested_command,
        "apt-get update && apt-get install -y chromium vulkan-validationlayers"
    );
    for manifest in ["vk_swiftshader_icd.json", "VkLayer_khronos_validation.json"] {
        fs::write(machine.drivers().join(manifest), "{}").unwrap();
    }
    assert!(machine.setup("drivers").succeeded);
}

#[test]
fn the_python_runtime_needs_clang_for_webassembly_and_no_rust() {
    let machine = StubMachine::new(1000).lacks("cargo").lacks("m4").has("apt-get", "exit 1");
    assert!(machine.setup("python").succeeded);
    machine.stub("clang", "exit 1");
    let result = machine.setup("python");
    assert!(!result.succeeded, "{result:?}");
    assert_eq!(
        result.suggested_command,
        "apt-get update && apt-get install -y clang lld wasi-libc libclang-rt-dev-wasm32"
    );
}

const PEERS: &[&str] = &["python3", "redis-server", "etcd", "nats-server"];

#[test]
fn benchmark_peers_are_required_only_for_the_comparison() {
    let without = || StubMachine::new(1000).lacks("python3").has("apt-get", "exit 1");
    assert!(without().setup("build").succeeded);
    let result = without().setup("peers");
    assert!(!result.succeeded && result.stderr.contains("Redis, etcd, NATS's server"), "{result:?}");
    assert_eq!(
        result.suggested_command,
        "apt-get update && apt-get install -y python3 python3-venv redis-server etcd-server nats-server"
    );

    let machine = without();
    for program in PEERS {
        machine.stub(program, "exit 0");
    }
    let result = machine.setup("peers");
    assert!(result.succeeded, "{result:?}");
    assert_eq!(machine.log(), "");
}

#[test]
fn a_python_that_is_too_old_or_has_no_venv_counts_as_missing() {
    let machine = StubMachine::new(1000).has("dnf", "exit 1");
    for program in PEERS {
        machine.stub(program, "exit 0");
    }
    machine.stub("python3", "exit 1");
    let result = machine.setup("peers");
    assert!(
        !result.succeeded && result.stderr.contains("lacks Python 3.11 or newer with venv"),
        "{result:?}"
    );
    assert_eq!(result.suggested_command, "dnf install -y python3");
}

#[test]
fn ruff_and_mypy_are_installed_once_and_a_failure_stops_the_tests() {
    let machine = StubMachine::new(1000).has("venv-python", "exit 1");
    fs::write(machine.python_tools().join("installed"), "ruff==0.1.0").unwrap();
    assert!(machine.setup("build").succeeded, "a build needs neither");
    let result = machine.setup("ci");
    assert!(!result.succeeded && result.stderr.contains("could not be installed"), "{result:?}");

    let machine = machine.has("venv-python", "exit 0");
    assert!(machine.setup("ci").succeeded && machine.setup("lints").succeeded);
    assert_eq!(machine.log().matches("-m pip install").count(), 2, "one failure and one success");
}

#[test]
fn npm_and_its_tools_are_installed_once_and_a_failure_stops_the_tests() {
    let machine = StubMachine::new(0).lacks("npm");
    let install = machine.install_command("npm");
    let machine = machine.has("apt-get", &install);
    assert!(machine.setup("build").succeeded && machine.log().is_empty(), "a build needs neither");
    assert!(machine.setup("lints").succeeded);
    assert_eq!(machine.log(), "apt-get install -y --no-install-recommends npm\n");

    fs::write(machine.node_tools().join("installed"), "axe-core@1.0.0").unwrap();
    let machine = machine.has("npm", "[ \"$1\" = --version ]");
    let result = machine.setup("ci");
    assert!(!result.succeeded && result.stderr.contains("npm reaches its registry"), "{result:?}");
    let machine = machine.has("npm", "exit 0");
    assert!(machine.setup("ci").succeeded && machine.setup("lints").succeeded);
    assert_eq!(machine.log().matches("npm install --prefix").count(), 2, "one failure and one success");
}

#[test]
fn tint_is_installed_only_for_a_node_that_is_new_enough() {
    let machine = StubMachine::new(0).has("npm", "exit 0").has("node", "echo v24.9.0");
    fs::create_dir(machine.folder.path().join("tint")).unwrap();
    let result = machine.setup("tint");
    assert!(!result.succeeded && result.stderr.contains("node is version 24.9.0"), "{result:?}");
    assert!(!machine.log().contains("npm install"));

    let machine = machine.has("node", "echo v26.0.0");
    assert!(machine.setup("tint").succeeded);
    assert!(machine.log().contains("npm install"));
}

#[test]
fn packaged_gmp_is_installed_only_if_it_is_new_enough_and_needs_no_prompt() {
    let installed = "apt-get install -y --no-install-recommends libgmp-dev libmpfr-dev\n";
    for (user, version, log) in [
        (0, "2:6.3.0+dfsg-3", installed),
        (0, "2:6.2.1+dfsg1-1.1", ""),
        (0, "(none)", ""),
        (1000, "2:6.3.0+dfsg-3", ""),
    ] {
        let machine = StubMachine::new(user).has("apt-get", "exit 0");
        machine.stub("apt-cache", &format!("echo '  Candidate: {version}'"));
        let result = machine.setup("build");
        assert!(result.succeeded && result.suggested_command.is_empty(), "{result:?}");
        assert_eq!(machine.log(), log, "user {user}, version {version}");
    }
}

#[test]
fn python_with_venv_is_installed_for_tests() {
    let machine = StubMachine::new(0).lacks("python3");
    let install = machine.install_command("python3");
    let machine = machine.has("apt-get", &install);
    let result = machine.setup("ci");
    assert!(result.succeeded, "{result:?}");
    assert_eq!(machine.log(), "apt-get install -y --no-install-recommends python3 python3-venv\n");
    assert!(StubMachine::new(0).lacks("python3").setup("build").succeeded, "nothing else needs it");
}

#[test]
fn a_browser_is_installed_for_tests_if_that_needs_no_prompt() {
    let machine = StubMachine::new(0).lacks("chromedriver");
    let install = machine.install_command("chromedriver");
    let machine = machine.has("apt-get", &install);
    assert!(machine.setup("ci").succeeded);
    assert_eq!(machine.log(), "apt-get install -y --no-install-recommends chromium chromium-driver\n");

    for machine in [StubMachine::new(1000).has("apt-get", "exit 1"), StubMachine::new(0).has("dnf", "exit 1")]
    {
        let machine = machine.lacks("chromium");
        let result = machine.setup("ci");
        assert!(result.succeeded && result.suggested_command.is_empty(), "{result:?}");
        assert_eq!(machine.log(), "", "nothing was installed");
    }
    let unknown = StubMachine::new(0).lacks("chromium").has("apt-get", "exit 100");
    assert!(unknown.setup("ci").succeeded, "its tests are skipped");
}

#[test]
fn clang_for_webassembly_is_installed_for_tests_if_that_needs_no_prompt() {
    let installed = "apt-get install -y --no-install-recommends clang lld wasi-libc libclang-rt-dev-wasm32\n";
    for (user, manager, purpose, log) in [
        (0, "apt-get", "ci", installed),
        (0, "apt-get", "build", ""),
        (1000, "apt-get", "ci", ""),
        (0, "dnf", "ci", ""),
    ] {
        let machine = StubMachine::new(user).has(manager, "exit 0");
        // This clang builds programs for its own machine only.
        machine.stub("clang", "case $* in *wasm32*) exit 1 ;; esac");
        let result = machine.setup(purpose);
        assert!(result.succeeded && result.suggested_command.is_empty(), "{result:?}");
        assert_eq!(machine.log(), log, "user {user}, {manager}, {purpose}");
    }
    let unknown = StubMachine::new(0).has("apt-get", "exit 100");
    unknown.stub("clang", "case $* in *wasm32*) exit 1 ;; esac");
    assert!(unknown.setup("ci").succeeded, "the tests of the examples are skipped");
}

#[test]
fn the_compilers_that_check_the_kernels_are_required_for_tests_only() {
    let machine = StubMachine::new(1000).lacks("clang").lacks("spirv-val").has("apt-get", "exit 1");
    assert!(machine.setup("build").succeeded);
    let result = machine.setup("ci");
    assert!(!result.succeeded, "{result:?}");
    assert_eq!(result.suggested_command, "apt-get update && apt-get install -y clang spirv-tools");
}

#[test]
fn a_driver_that_gets_installed_is_found() {
    let machine = StubMachine::new(0).lacks_lavapipe();
    let install = machine.install_command("lavapipe");
    let machine = machine.has("apt-get", &install);
    let result = machine.setup("ci");
    assert!(result.succeeded, "{result:?}");
    assert_eq!(machine.log(), "apt-get install -y --no-install-recommends mesa-vulkan-drivers\n");
}

#[test]
fn homebrew_is_never_run_as_root() {
    let machine = StubMachine::new(0).lacks("m4").has("brew", "exit 1");
    let result = machine.setup("build");
    assert!(!result.succeeded && result.stderr.contains("as a user who is not root"), "{result:?}");
    assert_eq!((result.suggested_command.as_str(), machine.log().as_str()), ("brew install m4", ""));
}

#[test]
fn macos_without_a_compiler_is_sent_to_its_command_line_tools() {
    let machine = StubMachine::new(501).lacks("cc").lacks("m4").has("brew", "exit 1");
    machine.stub("uname", "echo Darwin");
    let result = machine.setup("build");
    assert!(!result.succeeded, "{result:?}");
    assert_eq!((result.suggested_command.as_str(), machine.log().as_str()), ("xcode-select --install", ""));
}

#[test]
fn a_tool_that_is_there_but_does_not_run_is_named_with_its_remedy() {
    for (purpose, tool, remedy) in [
        ("build", "m4", "--reinstall m4"),
        ("build", "make", "--reinstall make"),
        ("build", "diff", "--reinstall diffutils"),
        ("build", "cc", "gcc libc6-dev"),
        ("build", "cargo", "https://sh.rustup.rs"),
        ("build", "rustc", "https://sh.rustup.rs"),
        ("lints", "npm", "--reinstall npm"),
        ("lints", "python3", "python3 python3-venv"),
        ("ci", "clang", "--reinstall clang"),
        ("ci", "spirv-val", "--reinstall spirv-tools"),
        ("ci", "curl", "--reinstall curl"),
        ("pari", "gp", "--reinstall pari-gp"),
    ] {
        let machine = StubMachine::new(1000).has("apt-get", "exit 1");
        machine.stub(tool, "echo 'no developer tools' >&2; exit 72");
        let result = machine.setup(purpose);
        let path = machine.bin().join(tool);
        let finding = format!("{tool} does not run: {} exits with 72: no developer tools", path.display());
        assert!(!result.succeeded && result.stderr.contains(&finding), "{result:?}");
        assert!(result.suggested_command.contains(remedy), "{result:?}");
    }
}

#[test]
fn a_tool_that_does_not_run_after_its_installation_is_a_failure() {
    let machine = StubMachine::new(0).lacks("m4");
    machine.stub("failing", "exit 1");
    let install = format!("cp '{0}/failing' '{0}/m4'", machine.bin().display());
    let result = machine.has("apt-get", &install).setup("build");
    assert!(!result.succeeded && result.stderr.contains("m4 does not run"), "{result:?}");
}

#[test]
fn macos_with_a_stub_for_m4_is_told_how_to_get_one_that_runs() {
    let machine = StubMachine::new(501);
    machine.stub("uname", "echo Darwin");
    machine.stub("m4", "exit 72");
    assert!(machine.setup("build").suggested_command.ends_with("xcode-select --install"));
    let machine = machine.has("brew", "exit 1");
    assert_eq!(
        machine.setup("build").suggested_command,
        "brew reinstall m4 && export PATH=\"$(brew --prefix m4)/bin:$PATH\""
    );
    machine.stub("gm4", "exit 0");
    assert_eq!(machine.setup("build").suggested_command, "export M4=gm4");
    machine.stub("cc", "exit 72");
    assert_eq!(machine.setup("build").suggested_command, "xcode-select --install");
}

#[test]
fn a_compiler_that_cannot_link_counts_as_missing() {
    let machine = StubMachine::new(1000).has("apt-get", "exit 1");
    machine.stub("cc", "exit 1");
    let result = machine.setup("build");
    assert!(result.stderr.contains("lacks a C compiler that links"), "{result:?}");
    assert_eq!(result.suggested_command, "apt-get update && apt-get install -y gcc libc6-dev");
}

#[test]
fn homebrew_on_linux_is_not_asked_for_a_compiler_called_cc() {
    let machine = StubMachine::new(1000).lacks("cc").has("brew", "echo \"$PATH\"");
    let result = machine.setup("build");
    assert!(!result.succeeded && result.stderr.contains("install it your way"), "{result:?}");
    assert_eq!(machine.log(), "");
}

#[test]
fn an_installation_that_changes_nothing_is_a_failure() {
    let machine = StubMachine::new(0).lacks("m4").has("dnf", "exit 0");
    let result = machine.setup("build");
    assert!(
        !result.succeeded && result.stderr.contains("still missing after the installation: m4"),
        "{result:?}"
    );
    assert_eq!(result.suggested_command, "dnf install -y m4");
}

#[test]
fn a_machine_without_any_package_manager_is_told_what_it_lacks() {
    let result = StubMachine::new(0).lacks("m4").lacks("make").setup("build");
    assert!(
        !result.succeeded && result.stderr.contains("lacks make, m4, and no package manager"),
        "{result:?}"
    );
}

#[test]
fn rust_that_is_missing_or_too_old_is_named_with_its_remedy() {
    let result = StubMachine::new(1000).lacks("cargo").setup("build");
    assert!(!result.succeeded && result.stderr.contains("lacks cargo (Rust 1."), "{result:?}");
    assert!(result.suggested_command.contains("https://sh.rustup.rs"), "{result:?}");

    let machine = StubMachine::new(1000).has("rustup", "exit 1");
    machine.stub("cargo", "echo 'cargo 1.9.0 (0000000 2016-01-01)'");
    let result = machine.setup("build");
    assert!(!result.succeeded && result.stderr.contains("cargo is version 1.9.0"), "{result:?}");
    assert_eq!(
        (result.suggested_command.as_str(), machine.log().as_str()),
        ("rustup update stable && rustup default stable", "")
    );
}

#[test]
fn lints_and_formatting_are_wanted_for_tests_and_added_by_rustup() {
    let machine = StubMachine::new(1000).has("rustup", "exit 0");
    machine.stub("cargo", "[ \"$1\" = --version ] || exit 101\necho 'cargo 1.999.0'");
    assert!(machine.setup("build").succeeded);
    assert_eq!(machine.log(), "");
    assert!(machine.setup("ci").succeeded);
    assert_eq!(machine.log(), "rustup component add clippy rustfmt\n");
}

/// A machine with all that `make test-packages` takes from Debian.
fn machine_with_schedulers() -> StubMachine {
    let machine = StubMachine::new(0);
    let programs =
        "debootstrap podman runc containerd openssl curl slurmctld slurmd munge sbatch dnsmasq bridge";
    for program in programs.split(' ') {
        machine.stub(program, "exit 0");
    }
    machine
}

#[test]
fn a_scheduler_is_installed_without_starting_or_enabling_its_service() {
    let mut machine = machine_with_schedulers().lacks("containerd").has("kube-apiserver", "exit 1");
    for helper in ["deb-systemd-helper", "deb-systemd-invoke", "invoke-rc.d", "update-rc.d"] {
        machine = machine.has(helper, "exit 0");
    }
    // Calls what a package's script calls, with dpkg's PATH. The stubs stand in for the rest of that PATH.
    let package = format!(
        "{}\nfor word; do case $word in DPkg::Path=*) first=${{word#*=}}; PATH=${{first%%:*}}:$PATH ;; esac; done
        deb-systemd-helper unmask a.service; deb-systemd-helper enable a.service; deb-systemd-invoke start a.service
        update-rc.d a defaults; invoke-rc.d a start",
        machine.install_command("containerd")
    );
    let machine = machine.has("apt-get", &package);
    let result = machine.setup("schedulers");
    assert!(result.succeeded, "{result:?}");
    let log = machine.log();
    let (install, calls) = log.split_once('\n').unwrap();
    assert!(install.contains(" --no-remove ") && install.ends_with(" containerd"), "{install}");
    assert_eq!(
        calls,
        "deb-systemd-helper unmask a.service\ndeb-systemd-helper update-state a.service\nupdate-rc.d a defaults-disabled\n"
    );
}

#[test]
fn kubernetes_is_installed_once_and_only_with_micromamba() {
    let machine = machine_with_schedulers();
    let result = machine.setup("schedulers");
    assert!(!result.succeeded && result.stderr.contains("install micromamba"), "{result:?}");

    let machine = machine.has("micromamba", "exit 1");
    let result = machine.setup("schedulers");
    assert!(!result.succeeded && result.stderr.contains("reaches conda-forge"), "{result:?}");
    let machine = machine.has("micromamba", "mkdir \"$CARGO_TARGET_DIR/kubernetes\"");
    assert!(machine.setup("schedulers").succeeded && machine.setup("schedulers").succeeded);
    assert_eq!(
        machine.log().matches("--channel conda-forge kubernetes").count(),
        2,
        "one failure and one success"
    );
}

#[test]
fn an_unknown_purpose_is_refused() {
    let result = StubMachine::new(0).setup("everything");
    assert!(
        !result.succeeded
            && result.stderr.contains(
                "usage: scripts/setup build|lints|test|ci|python|tint|pari|drivers|peers|packages|schedulers|windows|platforms (got 'everything')"
            )
    );
}
