//! Lists the machine's GPU adapters and selects among them.
//!
//! A software adapter (Mesa's lavapipe) works like any other, but is selected only by name or index, or if
//! there is no hardware adapter.
//!
//! A card that several drivers offer has an adapter for each. All of them are the unit of the first.

use std::{collections::BTreeMap, fmt, path::Path, str::FromStr};

use wire::{
    limits::NAME_BYTES_MAX,
    unit::{CardIdentity, Unit, UnitIdentity},
};

use super::{
    allotment,
    cards::{CardVendor, PciCard},
    diagnosis::{DiagnosedHost, GpuProblem, OfferedAdapter},
    fault::GpuError,
    shader::Variant,
    slurm::{self, SchedulableCard},
    vulkan,
};

/// A user's selection of adapters.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum GpuChoice {
    /// Every hardware adapter that is not withheld, or the software adapters if there is none.
    Best,
    /// The adapter at this index in the list.
    Index(usize),
    /// The adapters whose name contains this string, ignoring case. Withheld ones count only if no other matches.
    Name(String),
    /// The cards that Slurm has given to this process.
    Slurm,
}

impl FromStr for GpuChoice {
    type Err = !;

    fn from_str(text: &str) -> Result<Self, !> {
        Ok(match text.parse() {
            _ if text.is_empty() => Self::Best,
            _ if text == "slurm" => Self::Slurm,
            Ok(index) => Self::Index(index),
            Err(_) => Self::Name(text.to_owned()),
        })
    }
}

impl fmt::Display for GpuChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Best => Ok(()),
            Self::Index(index) => index.fmt(f),
            Self::Name(name) => name.fmt(f),
            Self::Slurm => f.write_str("slurm"),
        }
    }
}

/// A GPU as exposed by one of the system's drivers.
#[derive(Debug, Clone)]
pub struct GpuAdapter {
    adapter: wgpu::Adapter,
    info: wgpu::AdapterInfo,
    index: usize,
    /// The index of the first adapter of the same card.
    card: usize,
    device_name: String,
    uuid: Option<u128>,
    withheld: Option<String>,
}

impl GpuAdapter {
    /// Returns all adapters in index order, hardware first. A GPU that several backends expose is listed
    /// once.
    pub fn all() -> Vec<Self> {
        crate::shader_cache::prepare();
        let mut descriptor = wgpu::InstanceDescriptor::new_without_display_handle();
        // Disable the backend's validation layers, which are meant for developers. wgpu does its own
        // validation.
        descriptor.flags = wgpu::InstanceFlags::empty();
        // WSL2 offers its cards through a driver that has not passed Vulkan's conformance tests. On Windows itself,
        // that driver would list each card a second time.
        descriptor
            .flags
            .set(wgpu::InstanceFlags::ALLOW_UNDERLYING_NONCOMPLIANT_ADAPTER, cfg!(target_os = "linux"));
        let instance = wgpu::Instance::new(descriptor);
        let adapters = pollster::block_on(instance.enumerate_adapters(wgpu::Backends::all()));
        let mut found: Vec<(wgpu::AdapterInfo, wgpu::Adapter)> = Vec::new();
        for adapter in adapters {
            let info = adapter.get_info();
            let same = |(known, _): &(wgpu::AdapterInfo, _)| is_same_device(known, &info);
            if !found.iter().any(same) {
                found.push((info, adapter));
            }
        }
        found.sort_by_key(|(info, _)| rank(info.device_type));
        let device_names = numbered(found.iter().map(|(info, _)| model_name(info)).collect());
        let place_of = |(info, adapter): &(wgpu::AdapterInfo, wgpu::Adapter)| {
            // A software driver gives the same UUID on every machine.
            if info.device_type == wgpu::DeviceType::Cpu {
                return CardPlace::default();
            }
            CardPlace { bus_address: info.device_pci_bus_id.clone(), uuid: vulkan::uuid(adapter) }
        };
        let places: Vec<CardPlace> = found.iter().map(place_of).collect();
        let cards = first_adapters(&places);
        let uuids = only_unique(&places, &cards);
        let adapter = |(index, ((info, adapter), device_name))| Self {
            adapter,
            info,
            index,
            card: cards[index],
            device_name,
            uuid: uuids[index],
            withheld: None,
        };
        let mut all: Vec<Self> = found.into_iter().zip(device_names).enumerate().map(adapter).collect();
        mark_withheld(&mut all);
        all
    }

    /// Returns those of `all` that match any of `choices`, without duplicates.
    ///
    /// # Errors
    /// Returns [`GpuError::NoAdapter`] if the machine has no adapter, and [`GpuError::NoSuchAdapter`],
    /// [`GpuError::Slurm`] or [`GpuError::Withheld`] if a choice matches none.
    pub fn choose_among(all: &[Self], choices: &[GpuChoice]) -> Result<Vec<Self>, GpuError> {
        if all.is_empty() && !choices.is_empty() {
            return Err(GpuError::NoAdapter(Self::problems(all)));
        }
        let candidates: Vec<Candidate> = all.iter().map(Self::candidate).collect();
        let mut selected = Vec::new();
        for choice in choices {
            selected.extend(match choice {
                GpuChoice::Slurm => given_by_slurm(all)?,
                _ => selected_indices(choice, &candidates)?,
            });
        }
        selected.sort_unstable();
        selected.dedup();
        Ok(selected.into_iter().filter_map(|position| all.get(position).cloned()).collect())
    }

    /// Returns what keeps this machine from offering more than the adapters `all`. Only Linux is diagnosed.
    pub fn problems(all: &[Self]) -> Vec<GpuProblem> {
        if cfg!(not(target_os = "linux")) {
            return Vec::new();
        }
        DiagnosedHost::own().problems(&all.iter().map(Self::offered).collect::<Vec<_>>())
    }

    /// Returns what the diagnosis needs to know of this adapter.
    pub fn offered(&self) -> OfferedAdapter {
        if self.is_hardware() { OfferedAdapter::Hardware(self.vendor()) } else { OfferedAdapter::Software }
    }

    /// Returns why the card belongs to other jobs, if it does.
    pub fn withheld(&self) -> Option<&str> {
        self.withheld.as_deref()
    }

    /// Returns the adapter's index, which changes when adapters are added or removed.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Returns the name that the driver reports.
    pub fn name(&self) -> String {
        self.info.name.clone()
    }

    /// Returns `discrete`, `integrated`, `virtual`, `software` or `other`.
    pub fn kind(&self) -> &'static str {
        match self.info.device_type {
            wgpu::DeviceType::DiscreteGpu => "discrete",
            wgpu::DeviceType::IntegratedGpu => "integrated",
            wgpu::DeviceType::VirtualGpu => "virtual",
            wgpu::DeviceType::Cpu => "software",
            wgpu::DeviceType::Other => "other",
        }
    }

    pub fn is_hardware(&self) -> bool {
        self.info.device_type != wgpu::DeviceType::Cpu
    }

    /// Returns the driver's name and version, and the backend.
    pub fn driver(&self) -> String {
        let words = [self.info.driver.as_str(), self.info.driver_info.as_str()];
        let named: Vec<&str> = words.into_iter().filter(|word| !word.is_empty()).collect();
        format!("{} ({})", named.join(" "), self.info.backend)
    }

    /// Returns the name used in ballots: adapter and driver, in at most `NAME_BYTES_MAX` bytes. Identical cards
    /// share it, as they share their faults.
    pub fn model_name(&self) -> String {
        model_name(&self.info)
    }

    /// Returns the name used in messages: that of the model, with a number for each further identical card.
    pub fn device_name(&self) -> String {
        self.device_name.clone()
    }

    /// Returns the adapter's card as a unit, such as `gpu 0`.
    pub fn unit(&self) -> Unit {
        Unit::Gpu(u16::try_from(self.card).unwrap_or(u16::MAX))
    }

    /// Returns the unit with what tells its card from others. A UUID that does not do so is left out.
    pub fn unit_identity(&self) -> UnitIdentity {
        let card = CardIdentity {
            model: self.model_name(),
            bus_address: Some(self.info.device_pci_bus_id.clone()).filter(|address| !address.is_empty()),
            uuid: self.uuid.map(uuid_text),
        };
        UnitIdentity { unit: self.unit(), card: Some(card) }
    }

    /// Returns the supported kernel variants. Only a measurement tells which is faster.
    pub fn variants(&self) -> &'static [Variant] {
        if self.adapter.features().contains(wgpu::Features::SHADER_INT64) {
            &[Variant::Native, Variant::Base]
        } else {
            &[Variant::Base]
        }
    }

    /// Returns the adapter limits that matter to the kernels, under their WebGPU names.
    pub fn limits(&self) -> [(&'static str, u64); 5] {
        let limits = self.adapter.limits();
        [
            ("maxBufferSize", limits.max_buffer_size),
            ("maxStorageBufferBindingSize", limits.max_storage_buffer_binding_size),
            ("maxComputeWorkgroupsPerDimension", limits.max_compute_workgroups_per_dimension.into()),
            ("maxComputeInvocationsPerWorkgroup", limits.max_compute_invocations_per_workgroup.into()),
            ("maxComputeWorkgroupStorageSize", limits.max_compute_workgroup_storage_size.into()),
        ]
    }

    fn candidate(&self) -> Candidate {
        Candidate { name: self.name(), is_hardware: self.is_hardware(), withheld: self.withheld.clone() }
    }

    fn vendor(&self) -> Option<CardVendor> {
        CardVendor::of(self.info.vendor)
    }

    pub(super) fn info(&self) -> &wgpu::AdapterInfo {
        &self.info
    }

    pub(super) fn wgpu(&self) -> &wgpu::Adapter {
        &self.adapter
    }
}

/// Formats the adapter and driver name in at most `NAME_BYTES_MAX` bytes.
fn model_name(info: &wgpu::AdapterInfo) -> String {
    let mut name = info.name.split(" (").next().unwrap_or_default().trim().to_owned();
    for part in [&info.driver, &info.driver_info] {
        // Drop the part in parentheses, which names the driver's compiler and not the device.
        let part = part.split(" (").next().unwrap_or_default().trim();
        if !part.is_empty() && !name.contains(part) {
            name = format!("{name}, {part}");
        }
    }
    name.retain(|character| !character.is_control());
    name.truncate(name.floor_char_boundary(NAME_BYTES_MAX));
    if name.is_empty() { "an unnamed GPU".to_owned() } else { name }
}

/// Makes the names unique: the second occurrence of a name gets the suffix ` #2`, the third ` #3`, and so on.
fn numbered(names: Vec<String>) -> Vec<String> {
    let mut seen: BTreeMap<String, usize> = BTreeMap::new();
    let number = |mut name: String| {
        let times = seen.entry(name.clone()).or_default();
        *times += 1;
        if *times > 1 {
            let suffix = format!(" #{times}");
            name.truncate(name.floor_char_boundary(NAME_BYTES_MAX - suffix.len()));
            name.push_str(&suffix);
        }
        name
    };
    names.into_iter().map(number).collect()
}

/// What a driver tells about where its card is.
#[derive(Debug, Default)]
struct CardPlace {
    /// Empty if the driver tells none.
    bus_address: String,
    uuid: Option<u128>,
}

impl CardPlace {
    /// The bus decides, because some drivers give all cards of a model the same UUID.
    fn is(&self, other: &Self) -> bool {
        if self.bus_address.is_empty() || other.bus_address.is_empty() {
            return self.uuid.is_some() && self.uuid == other.uuid;
        }
        self.bus_address == other.bus_address
    }
}

/// Returns for each adapter the index of the first one of the same card.
fn first_adapters(places: &[CardPlace]) -> Vec<usize> {
    let mut firsts: Vec<usize> = Vec::new();
    for (index, place) in places.iter().enumerate() {
        let fits = |first: &usize| {
            let mut same_card =
                places.iter().zip(&firsts).filter(|(_, card)| *card == first).map(|(known, _)| known);
            let is_elsewhere = |known: &CardPlace| {
                !known.bus_address.is_empty() && !place.bus_address.is_empty() && !known.is(place)
            };
            same_card.clone().any(|known| known.is(place)) && !same_card.any(is_elsewhere)
        };
        let first = (0..index).find(fits).unwrap_or(index);
        firsts.push(first);
    }
    firsts
}

/// Returns the UUIDs, without those that several `cards` have.
fn only_unique(places: &[CardPlace], cards: &[usize]) -> Vec<Option<u128>> {
    let adapters = || places.iter().map(|place| place.uuid).zip(cards);
    let is_unique = |uuid, card| adapters().all(|(other, its_card)| other != Some(uuid) || its_card == card);
    adapters().map(|(uuid, card)| uuid.filter(|uuid| is_unique(*uuid, card))).collect()
}

/// Formats a UUID as `vulkaninfo` does, and as `nvidia-smi` does after `GPU-`.
fn uuid_text(uuid: u128) -> String {
    let digits = format!("{uuid:032x}");
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-")
}

fn rank(kind: wgpu::DeviceType) -> u8 {
    match kind {
        wgpu::DeviceType::DiscreteGpu => 0,
        wgpu::DeviceType::IntegratedGpu => 1,
        wgpu::DeviceType::VirtualGpu => 2,
        wgpu::DeviceType::Other => 3,
        wgpu::DeviceType::Cpu => 4,
    }
}

/// Returns whether two backends expose the same device. Identical cards differ in their PCI bus ID.
fn is_same_device(one: &wgpu::AdapterInfo, other: &wgpu::AdapterInfo) -> bool {
    one.backend != other.backend
        && one.vendor == other.vendor
        && one.device == other.device
        && (one.device_pci_bus_id == other.device_pci_bus_id
            || one.device_pci_bus_id.is_empty()
            || other.device_pci_bus_id.is_empty())
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok()
}

/// Describes each card once, by its first adapter.
fn schedulable_cards(all: &[GpuAdapter]) -> Vec<SchedulableCard> {
    let card = |adapter: &GpuAdapter| SchedulableCard {
        index: adapter.index,
        rank: rank(adapter.info.device_type),
        vendor: adapter.vendor(),
        bus_address: adapter.info.device_pci_bus_id.clone(),
        uuid: adapter.uuid.map(uuid_text),
    };
    all.iter().filter(|adapter| adapter.card == adapter.index).map(card).collect()
}

fn mark_withheld(all: &mut [GpuAdapter]) {
    let mut cards = schedulable_cards(all);
    cards.retain(|card| all[card.index].is_hardware());
    let reasons = allotment::withheld(&variable, &cards, &|| PciCard::all(Path::new("/")));
    for (card, reason) in cards.iter().zip(reasons) {
        for adapter in all.iter_mut().filter(|adapter| adapter.card == card.index) {
            adapter.withheld.clone_from(&reason);
        }
    }
}

/// Returns the indices of the adapters of the cards that Slurm has given to this process.
fn given_by_slurm(all: &[GpuAdapter]) -> Result<Vec<usize>, GpuError> {
    let cards = slurm::given_cards(&variable, &schedulable_cards(all), &PciCard::all(Path::new("/")))?;
    Ok(all.iter().filter(|adapter| cards.contains(&adapter.card)).map(GpuAdapter::index).collect())
}

/// What a choice needs to know of an adapter.
struct Candidate {
    name: String,
    is_hardware: bool,
    withheld: Option<String>,
}

/// Returns the indices of the adapters that `choice` selects.
fn selected_indices(choice: &GpuChoice, all: &[Candidate]) -> Result<Vec<usize>, GpuError> {
    let is_free = |index: &usize| all[*index].withheld.is_none();
    let matches = |index: &usize| match choice {
        GpuChoice::Best => is_free(index),
        GpuChoice::Index(wanted) => wanted == index,
        GpuChoice::Name(part) => all[*index].name.to_lowercase().contains(&part.to_lowercase()),
        GpuChoice::Slurm => false,
    };
    let is_preferred =
        |index: &usize| is_free(index) && (*choice != GpuChoice::Best || all[*index].is_hardware);
    let mut selected: Vec<usize> = (0..all.len()).filter(matches).collect();
    if selected.iter().any(is_preferred) {
        selected.retain(is_preferred);
    }
    if !selected.is_empty() {
        return Ok(selected);
    }
    if let (GpuChoice::Best, Some(Candidate { name, withheld: Some(reason), .. })) = (choice, all.first()) {
        return Err(GpuError::Withheld { device: name.clone(), reason: reason.clone() });
    }
    let known: Vec<String> =
        all.iter().enumerate().map(|(index, adapter)| format!("{index} ({})", adapter.name)).collect();
    Err(GpuError::NoSuchAdapter { wanted: choice.to_string(), known: known.join(", ") })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(list: &[&str]) -> Vec<String> {
        list.iter().map(|name| (*name).to_owned()).collect()
    }

    /// An adapter is withheld if its name ends in `!`.
    fn candidates(names: &[&str]) -> Vec<Candidate> {
        let candidate = |name: &&str| Candidate {
            name: (*name).to_owned(),
            is_hardware: *name != "llvmpipe",
            withheld: name.ends_with('!').then(|| "it is taken".to_owned()),
        };
        names.iter().map(candidate).collect()
    }

    fn choice(text: &str) -> GpuChoice {
        match text.parse() {
            Ok(choice) => choice,
            Err(never) => match never {},
        }
    }

    #[test]
    fn the_default_is_all_hardware_adapters_or_else_software() {
        let both = candidates(&["Big GPU", "Small GPU", "llvmpipe"]);
        assert_eq!(selected_indices(&GpuChoice::Best, &both), Ok(vec![0, 1]));
        assert_eq!(selected_indices(&GpuChoice::Best, &candidates(&["llvmpipe"])), Ok(vec![0]));
    }

    #[test]
    fn a_number_selects_by_index_and_a_string_by_substring() {
        let all = candidates(&["Big GPU", "Small GPU", "llvmpipe"]);
        assert_eq!(selected_indices(&choice("2"), &all), Ok(vec![2]));
        assert_eq!(selected_indices(&choice("LLVM"), &all), Ok(vec![2]));
        assert_eq!(selected_indices(&choice("gpu"), &all), Ok(vec![0, 1]));
        assert_eq!(choice(""), GpuChoice::Best);
    }

    #[test]
    fn identical_cards_are_numbered_within_the_name_limit() {
        let cards = names(&["Big GPU, driver 1", "Small GPU", "Big GPU, driver 1", "Big GPU, driver 1"]);
        let expected = ["Big GPU, driver 1", "Small GPU", "Big GPU, driver 1 #2", "Big GPU, driver 1 #3"];
        assert_eq!(numbered(cards), expected);
        let long = "x".repeat(NAME_BYTES_MAX);
        let [first, second] = &numbered(vec![long.clone(), long.clone()])[..] else { panic!("two names") };
        assert_eq!(first, &long);
        assert!(second.len() == NAME_BYTES_MAX && second.ends_with("x #2"), "{second}");
    }

    #[test]
    fn the_card_of_another_job_is_taken_only_on_explicit_request() {
        let all = candidates(&["Big GPU!", "Big GPU", "Small GPU!", "llvmpipe"]);
        for (text, index) in [("", 1), ("big", 1), ("small", 2), ("0", 0)] {
            assert_eq!(selected_indices(&choice(text), &all), Ok(vec![index]), "{text}");
        }
        assert_eq!(selected_indices(&GpuChoice::Best, &all[2..]), Ok(vec![1]));
        assert!(matches!(selected_indices(&GpuChoice::Best, &all[..1]), Err(GpuError::Withheld { .. })));
    }

    #[test]
    fn a_place_on_the_bus_or_else_a_uuid_is_one_card_and_a_uuid_of_two_cards_names_neither() {
        let places = [("", 7), ("a", 7), ("b", 7), ("b", 8), ("c", 9), ("", 9), ("", 0), ("", 0)]
            .map(|(bus, uuid)| CardPlace { bus_address: bus.to_owned(), uuid: (uuid != 0).then_some(uuid) });
        let cards = first_adapters(&places);
        assert_eq!(cards, [0, 0, 2, 2, 4, 4, 6, 7]);
        assert_eq!(only_unique(&places, &cards), [None, None, None, Some(8), Some(9), Some(9), None, None]);
        assert_eq!(
            uuid_text(0x0023_4567_89ab_cdef_0123_4567_89ab_cdef),
            "00234567-89ab-cdef-0123-456789abcdef"
        );
    }

    #[test]
    fn a_choice_without_a_match_lists_the_known_adapters() {
        let error = selected_indices(&choice("7"), &candidates(&["llvmpipe"])).expect_err("one adapter");
        assert_eq!(error.to_string(), "no GPU adapter is `7`; known are 0 (llvmpipe)");
        let error = GpuAdapter::choose_among(&[], &[GpuChoice::Best]).expect_err("no adapter");
        assert!(error.to_string().starts_with("no GPU adapter was found; "), "{error}");
    }
}
