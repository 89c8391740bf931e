//! Runs `worker screen` on this machine's cores and on two software cards, and reads its JSON.

use std::{
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use job::screening::TestCoverage;
use quorate_benches::executable::{command_at, run};
use serde::Deserialize;
use tempfile::TempDir;
use wire::unit::{Unit, UnitVerdict};

/// The number of times that lavapipe is listed.
pub(crate) const CARDS: usize = 2;
/// A small share of the cards' memory is quickly allocated and filled.
pub(crate) const CARD_MEMORY_PERCENT: u8 = 1;
const LAVAPIPE_MANIFEST: &str = r#"{"file_format_version": "1.0.0", "ICD": {"library_path": "libvulkan_lvp.so", "api_version": "1.3.0"}}"#;

pub(crate) struct ScreenedMachine {
    pub worker: PathBuf,
    pub cores: Vec<u16>,
    dir: TempDir,
    /// The paths of the cards' manifests.
    manifests: Vec<PathBuf>,
}

#[derive(Deserialize)]
pub(crate) struct PrintedScreening {
    pub seed: u32,
    pub machines: [PrintedMachine; 1],
    pub units: Vec<PrintedUnit>,
}

#[derive(Deserialize)]
pub(crate) struct PrintedMachine {
    pub elapsed_ms: f64,
}

#[derive(Deserialize)]
pub(crate) struct PrintedUnit {
    pub unit: Unit,
    pub verdict: UnitVerdict,
    pub reason: Option<String>,
    pub rounds: u64,
    pub wrong_rounds: u64,
    pub tested: Vec<TestCoverage>,
    pub findings: Vec<PrintedFinding>,
}

#[derive(Deserialize)]
pub(crate) struct PrintedFinding {
    pub test: String,
    pub round: Option<u64>,
}

impl ScreenedMachine {
    pub(crate) fn new(worker: PathBuf, cores: Vec<u16>) -> Result<Self, Box<dyn Error>> {
        let dir = tempfile::tempdir()?;
        let manifests: Vec<_> = (0..CARDS).map(|card| dir.path().join(format!("card-{card}.json"))).collect();
        for manifest in &manifests {
            fs::write(manifest, LAVAPIPE_MANIFEST)?;
        }
        Ok(Self { worker, cores, dir, manifests })
    }

    /// Returns a command that sees the software cards and no others.
    pub(crate) fn command(&self, program: &Path) -> Result<Command, Box<dyn Error>> {
        let mut command = command_at(program);
        command.env("VK_ICD_FILENAMES", env::join_paths(&self.manifests)?).env_remove("VK_DRIVER_FILES");
        command.env("LP_NUM_THREADS", "1").env("XDG_CACHE_HOME", self.dir.path());
        Ok(command)
    }

    pub(crate) fn screen(&self, duration: Duration, seed: usize) -> Result<Command, Box<dyn Error>> {
        let mut command = self.command(&self.worker)?;
        command.args(["screen", "--json", "--for", &format!("{}ms", duration.as_millis())]);
        command.args(["--seed", &seed.to_string()]);
        Ok(command)
    }

    /// Compiles a C file of this folder, and returns the path of the result.
    pub(crate) fn compile(&self, name: &str, options: &[&str]) -> Result<PathBuf, Box<dyn Error>> {
        let output = self.dir.path().join(name);
        let source = format!("{}/screening/{name}.c", env!("CARGO_MANIFEST_DIR"));
        run(Command::new("cc").args(["-O2", &source, "-o"]).arg(&output).args(options))?;
        Ok(output)
    }
}

/// Adds the cards to a screening.
pub(crate) fn with_cards(screen: &mut Command) -> &mut Command {
    screen
        .args((0..CARDS).map(|card| format!("--gpu={card}")))
        .args(["--gpu-memory", &CARD_MEMORY_PERCENT.to_string()])
}

impl PrintedScreening {
    /// Runs a screening, whatever its verdict.
    pub(crate) fn of(screen: &mut Command) -> Result<Self, Box<dyn Error>> {
        let output = screen.output()?;
        serde_json::from_slice(&output.stdout).map_err(|error| {
            let said = String::from_utf8_lossy(&output.stderr);
            format!("{screen:?} ended with {} and no report ({error}): {said}", output.status).into()
        })
    }

    pub(crate) fn unit(&self, unit: Unit) -> Result<&PrintedUnit, String> {
        self.units.iter().find(|found| found.unit == unit).ok_or_else(|| format!("{unit} was not screened"))
    }
}
