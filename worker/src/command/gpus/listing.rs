//! Describes the machine's adapters to a process that loads no driver.

use std::path::Path;

use gpu::{
    GpuAdapter, GpuChoice, GpuError, Variant,
    diagnosis::{DiagnosedHost, GpuProblem, OfferedAdapter},
};
use serde::{Deserialize, Serialize};
use tracing::warn;
use wire::unit::{Unit, UnitIdentity};

use super::failure::CardFailure;

const FAILED_DRIVER: &str = "driver_fails";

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
    pub(crate) offered: OfferedAdapter,
    pub(crate) withheld: Option<String>,
    /// The adapters of the same card's other drivers.
    pub(crate) reserves: Vec<ListedAdapter>,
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
            offered: adapter.offered(),
            withheld: adapter.withheld().map(str::to_owned),
            reserves: Vec::new(),
        }
    }

    /// Names the card, its driver and the driver's version, for the records of its speed.
    pub(super) fn record_name(&self) -> String {
        format!("{} {:?} {}", self.device_name, self.identity.card, self.driver)
    }

    /// Returns one adapter for each card, with the card's other adapters as its reserves.
    fn by_card(adapters: &[GpuAdapter]) -> Vec<Self> {
        let mut cards: Vec<Self> = Vec::new();
        for adapter in adapters.iter().map(Self::of) {
            match cards.iter_mut().find(|card| card.identity.unit == adapter.identity.unit) {
                Some(card) => card.reserves.push(adapter),
                None => cards.push(adapter),
            }
        }
        cards
    }

    /// Returns this adapter and its reserves, all as `unit`.
    pub(super) fn into_drivers(mut self, unit: Unit) -> Vec<Self> {
        let mut drivers = std::mem::take(&mut self.reserves);
        drivers.insert(0, self);
        for driver in &mut drivers {
            driver.identity.unit = unit;
        }
        drivers
    }

    pub(super) fn bus_address(&self) -> Option<&str> {
        self.identity.card.as_ref().filter(|_| self.is_hardware)?.bus_address.as_deref()
    }

    pub(super) fn uuid(&self) -> Option<&str> {
        self.identity.card.as_ref()?.uuid.as_deref()
    }

    /// Returns whether `other`, which may be of another listing, is this card. It compares the bus addresses, or else the
    /// UUIDs. Names are the last resort, because the number in a name changes when an identical card comes or goes.
    pub(super) fn is_same_card(&self, other: &Self) -> bool {
        let is_same = match (self.bus_address().zip(other.bus_address()), self.uuid().zip(other.uuid())) {
            (Some((own, others)), _) | (None, Some((own, others))) => own == others,
            (None, None) => self.device_name == other.device_name,
        };
        is_same || self.reserves.iter().any(|reserve| reserve.is_same_card(other))
    }

    /// Returns whether `adapter` is this card with this driver.
    pub(super) fn is(&self, adapter: &GpuAdapter) -> bool {
        adapter.model_name() == self.model_name && self.is_same_card(&Self::of(adapter))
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
    pub(crate) hides_card: bool,
}

impl ListedProblem {
    fn of(problem: &GpuProblem) -> Self {
        Self {
            code: problem.code().to_owned(),
            vendor: problem.vendor.map(|vendor| vendor.to_string()),
            finding: problem.finding(),
            remedy: problem.remedy(),
            message: problem.to_string(),
            hides_card: problem.hides_card,
        }
    }

    pub(crate) fn is_failed_driver(&self) -> bool {
        self.code == FAILED_DRIVER
    }
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct AdapterListing {
    /// One adapter for each card.
    pub(crate) all: Vec<ListedAdapter>,
    pub(crate) problems: Vec<ListedProblem>,
    /// An error if a choice matches no adapter.
    pub(crate) chosen: Result<Vec<ListedAdapter>, CardFailure>,
    /// The adapters that the choices select. A choice that matches no adapter is ignored here.
    pub(super) matching: Vec<ListedAdapter>,
    /// Set if a driver has failed, so that cards may be missing.
    pub(crate) failure: Option<CardFailure>,
    /// Whether the Vulkan loader and a driver load, but list no adapter.
    pub(super) is_empty_with_sound_driver: bool,
    /// The fingerprint of the device nodes and drivers, taken before the listing.
    pub(super) fingerprint: u64,
}

impl AdapterListing {
    /// Loads the drivers.
    pub(super) fn of(choices: &[GpuChoice]) -> Self {
        let all = GpuAdapter::all();
        let choose = |choices: &[GpuChoice]| {
            GpuAdapter::choose_among(&all, choices).map(|chosen| ListedAdapter::by_card(&chosen))
        };
        let mut matched = choices.to_vec();
        matched.retain(|choice| choose(std::slice::from_ref(choice)).is_ok());
        Self {
            all: ListedAdapter::by_card(&all),
            problems: GpuAdapter::problems(&all).iter().map(ListedProblem::of).collect(),
            chosen: choose(choices).map_err(CardFailure::from),
            matching: choose(&matched).unwrap_or_default(),
            is_empty_with_sound_driver: cfg!(target_os = "linux")
                && all.is_empty()
                && DiagnosedHost::own().has_sound_driver(),
            ..Self::empty()
        }
    }

    pub(super) fn empty() -> Self {
        Self {
            all: Vec::new(),
            problems: Vec::new(),
            chosen: Err(GpuError::NoAdapter(Vec::new()).into()),
            matching: Vec::new(),
            failure: None,
            is_empty_with_sound_driver: false,
            fingerprint: 0,
        }
    }

    /// Notes that a driver has failed while it listed its adapters. Its manifest may be unknown.
    pub(super) fn add_failure(&mut self, manifest: Option<&Path>, failure: &CardFailure) {
        let driver = manifest.map_or_else(
            || "a driver".to_owned(),
            |manifest| {
                format!("the Vulkan driver {}", manifest.display()).replace(char::is_control, "\u{fffd}")
            },
        );
        // The advice after the semicolon is about failed tasks, and does not fit a listing.
        let event = failure.message.split("; ").next().unwrap_or_default();
        let finding = format!("{driver} fails while it lists its cards: {event}");
        let remedy = "update or remove that driver".to_owned();
        let message = format!("{finding}; {remedy}");
        let failure = CardFailure { cause: failure.cause, message: message.clone() };
        if self.all.is_empty() && self.failure.is_none() {
            self.chosen = Err(failure.clone());
        }
        self.failure.get_or_insert(failure);
        // The worker itself has restricted the drivers, to leave out the failing one.
        self.problems.retain(|problem| problem.code != "drivers_restricted");
        let code = FAILED_DRIVER.to_owned();
        self.problems.push(ListedProblem { code, vendor: None, finding, remedy, message, hides_card: true });
    }

    /// Returns the adapters that `--gpu` selects, after [`AdapterListing::warn`].
    pub(crate) fn chosen_with_warnings(self) -> Result<Vec<ListedAdapter>, CardFailure> {
        self.warn();
        self.chosen
    }

    /// Warns of the listing's problems, and of a software adapter that `--gpu` selects.
    pub(crate) fn warn(&self) {
        let is_told = |problem: &&ListedProblem| {
            self.chosen.as_ref().is_err_and(|error| error.message.contains(&problem.message))
        };
        for problem in self.problems.iter().filter(|problem| !is_told(problem)) {
            warn!("{}", problem.message);
        }
        if self.chosen.is_ok() {
            self.warn_of_withheld();
        }
        for software in self.matching.iter().filter(|adapter| !adapter.is_hardware) {
            warn!(
                device = software.device_name,
                "--gpu takes a software adapter, which is no graphics card: it runs the kernels on the CPU, more slowly \
                 than the worker computes without --gpu; `worker gpus` lists the adapters"
            );
        }
    }

    pub(crate) fn warn_of_failed_drivers(&self) {
        for problem in self.problems.iter().filter(|problem| problem.is_failed_driver()) {
            warn!("{}", problem.message);
        }
    }

    /// Warns of each card that belongs to other jobs, unless a hardware card is selected.
    pub(crate) fn warn_of_withheld(&self) {
        if self.matching.iter().any(|adapter| adapter.is_hardware) {
            return;
        }
        for adapter in &self.all {
            if let Some(reason) = &adapter.withheld {
                warn!("{} ({}) is left to other jobs: {reason}", adapter.identity.unit, adapter.name);
            }
        }
    }
}
