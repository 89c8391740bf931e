//! Describes the machine's adapters to a process that loads no driver.

use gpu::{GpuAdapter, GpuChoice, Variant, diagnosis::GpuProblem};
use serde::{Deserialize, Serialize};
use tracing::warn;
use wire::unit::UnitIdentity;

use super::failure::CardFailure;

/// The fields are what the methods of a [`GpuAdapter`] return.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ListedAdapter {
    pub(crate) index: usize,
    pub(crate) name: String,
    pub(crate) kind: String,
    pub(crate) is_hardware: bool,
    pub(crate) shares_memory: bool,
    pub(crate) driver: String,
    pub(crate) model_name: String,
    pub(crate) device_name: String,
    pub(crate) identity: UnitIdentity,
    pub(crate) variants: Vec<Variant>,
    pub(crate) limits: Vec<(String, u64)>,
}

impl ListedAdapter {
    fn of(adapter: &GpuAdapter) -> Self {
        Self {
            index: adapter.index(),
            name: adapter.name(),
            kind: adapter.kind().to_owned(),
            is_hardware: adapter.is_hardware(),
            shares_memory: adapter.shares_memory(),
            driver: adapter.driver(),
            model_name: adapter.model_name(),
            device_name: adapter.device_name(),
            identity: adapter.unit_identity(),
            variants: adapter.variants().to_vec(),
            limits: adapter.limits().map(|(name, value)| (name.to_owned(), value)).to_vec(),
        }
    }

    /// Returns whether `adapter` is this card. The number in a name changes if an identical card is lost.
    pub(super) fn is(&self, adapter: &GpuAdapter) -> bool {
        let has_uuid = self.identity.card.as_ref().is_some_and(|card| card.uuid.is_some());
        adapter.unit_identity().card == self.identity.card
            && (has_uuid || adapter.device_name() == self.device_name)
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ListedProblem {
    pub(crate) code: String,
    pub(crate) vendor: Option<String>,
    pub(crate) finding: String,
    pub(crate) remedy: String,
    /// The finding with its remedy.
    pub(crate) message: String,
}

impl ListedProblem {
    fn of(problem: &GpuProblem) -> Self {
        Self {
            code: problem.code().to_owned(),
            vendor: problem.vendor.map(|vendor| vendor.to_string()),
            finding: problem.finding(),
            remedy: problem.remedy(),
            message: problem.to_string(),
        }
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct AdapterListing {
    pub(crate) all: Vec<ListedAdapter>,
    pub(crate) problems: Vec<ListedProblem>,
    /// An error if a choice matches no adapter.
    pub(crate) chosen: Result<Vec<ListedAdapter>, CardFailure>,
}

impl AdapterListing {
    /// Loads the drivers.
    pub(super) fn of(choices: &[GpuChoice]) -> Self {
        let all = GpuAdapter::all();
        let listed = |adapters: &[GpuAdapter]| adapters.iter().map(ListedAdapter::of).collect();
        Self {
            all: listed(&all),
            problems: GpuAdapter::problems(&all).iter().map(ListedProblem::of).collect(),
            chosen: GpuAdapter::choose_among(&all, choices)
                .map(|chosen| listed(&chosen))
                .map_err(CardFailure::from),
        }
    }

    /// Returns the adapters that `--gpu` selects. Warns of a software adapter, and of what hides a card.
    pub(crate) fn chosen_with_warnings(self) -> Result<Vec<ListedAdapter>, CardFailure> {
        // Without any adapter, the error names the problems.
        for problem in self.problems.iter().filter(|_| !self.all.is_empty()) {
            warn!("{}", problem.message);
        }
        let chosen = self.chosen?;
        for software in chosen.iter().filter(|adapter| !adapter.is_hardware) {
            warn!(
                device = software.device_name,
                "--gpu takes a software adapter, which is no graphics card: it runs the kernels on the CPU, more slowly \
                 than the worker computes without --gpu; `worker gpus` lists the adapters"
            );
        }
        Ok(chosen)
    }
}
