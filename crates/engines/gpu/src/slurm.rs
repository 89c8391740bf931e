//! Selects the cards that Slurm has given to this process.
//!
//! Slurm tells CUDA and other runtimes their cards through variables that no Vulkan driver reads. It hides the other
//! cards only where the site sets `ConstrainDevices`. So the rules are, in this order:
//!
//! 1. If `CUDA_VISIBLE_DEVICES` has UUIDs, they name the cards.
//! 2. If Vulkan offers no more cards than Slurm gave, the others are hidden, or the job has them all.
//! 3. Otherwise Slurm's numbers count the cards in the order of their bus addresses ("GPU Management" in its
//!    `gres.html`). That needs cards of one vendor, all of which Vulkan offers. A `gres.conf` in another order
//!    misleads CUDA in the same way.

use crate::cards::{CardVendor, PciCard};

/// The variables with the node's own numbers of the cards: of a step, and of a batch script.
const NUMBER_VARIABLES: [&str; 2] = ["SLURM_STEP_GPUS", "SLURM_JOB_GPUS"];

/// The reason that the cards which Slurm gave are not known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SlurmCardsError {
    #[error("Slurm gave this process no GPU; ask for some, as with sbatch --gpus-per-node=1")]
    NoneGiven,
    #[error("{variable} is {value:?}, which is no list of numbers; choose the cards with --gpu=INDEX")]
    BadNumbers { variable: &'static str, value: String },
    #[error(
        "Slurm gave the GPU {uuid:?}, which Vulkan does not offer; ask for whole cards, not MIG instances"
    )]
    NotOffered { uuid: String },
    #[error(
        "Slurm gave {given} of the {offered} GPUs that Vulkan offers here, and its numbers do not tell which; ask for \
         all of them, or have ConstrainDevices=yes set in cgroup.conf"
    )]
    Ambiguous { given: usize, offered: usize },
}

/// A card that a scheduler may manage.
#[derive(Debug, Clone)]
pub(crate) struct SchedulableCard {
    /// The index of its adapter.
    pub(crate) index: usize,
    /// Lower for a better kind of card.
    pub(crate) rank: u8,
    pub(crate) vendor: Option<CardVendor>,
    /// Empty if the driver tells none.
    pub(crate) bus_address: String,
    pub(crate) uuid: Option<String>,
}

/// Returns the indices of those of the `offered` adapters that Slurm gave to the process with these variables. Only
/// those of the best kind count: Slurm does not manage an integrated GPU beside discrete ones.
pub(crate) fn given_cards(
    variable: &dyn Fn(&str) -> Option<String>,
    offered: &[SchedulableCard],
    on_the_bus: &[PciCard],
) -> Result<Vec<usize>, SlurmCardsError> {
    let best_rank = offered.iter().map(|card| card.rank).min();
    let offered: Vec<_> = offered.iter().filter(|card| Some(card.rank) == best_rank).cloned().collect();
    let offered = offered.as_slice();
    let numbers = given_numbers(variable)?;
    let visible = variable("CUDA_VISIBLE_DEVICES").unwrap_or_default();
    if visible.starts_with("GPU-") || visible.starts_with("MIG-") {
        return visible.split(',').map(|uuid| by_uuid(uuid, offered)).collect();
    }
    if offered.len() <= numbers.len() {
        return Ok(offered.iter().map(|card| card.index).collect());
    }
    let ambiguous = SlurmCardsError::Ambiguous { given: numbers.len(), offered: offered.len() };
    by_bus_order(&numbers, offered, on_the_bus).ok_or(ambiguous)
}

/// Returns whether the job, though perhaps not this step of it, has cards.
pub(crate) fn lists_cards(variable: &dyn Fn(&str) -> Option<String>) -> bool {
    NUMBER_VARIABLES.iter().any(|name| variable(name).is_some())
}

fn given_numbers(variable: &dyn Fn(&str) -> Option<String>) -> Result<Vec<usize>, SlurmCardsError> {
    // A step without GPUs inherits the batch script's list, but Slurm unsets this count.
    variable("SLURM_GPUS_ON_NODE").ok_or(SlurmCardsError::NoneGiven)?;
    let listed = NUMBER_VARIABLES.into_iter().find_map(|name| Some((name, variable(name)?)));
    let (variable, value) = listed.ok_or(SlurmCardsError::NoneGiven)?;
    let numbers: Result<Vec<usize>, _> = value.split(',').map(str::parse).collect();
    numbers.map_err(|_| SlurmCardsError::BadNumbers { variable, value })
}

fn by_uuid(uuid: &str, offered: &[SchedulableCard]) -> Result<usize, SlurmCardsError> {
    let wanted = uuid.strip_prefix("GPU-").unwrap_or(uuid);
    let card = offered.iter().find(|card| card.uuid.as_deref() == Some(wanted));
    card.map(|card| card.index).ok_or_else(|| SlurmCardsError::NotOffered { uuid: uuid.to_owned() })
}

fn by_bus_order(
    numbers: &[usize],
    offered: &[SchedulableCard],
    on_the_bus: &[PciCard],
) -> Option<Vec<usize>> {
    let vendor = offered.first()?.vendor?;
    let adapter_of = |card: &PciCard| offered.iter().find(|offered| offered.bus_address == card.bus_address);
    let mut in_order: Vec<&SchedulableCard> =
        on_the_bus.iter().filter(|card| card.vendor == vendor).map(adapter_of).collect::<Option<_>>()?;
    // A container may see no bus.
    if in_order.is_empty() {
        in_order.extend(
            offered.iter().filter(|card| card.vendor == Some(vendor) && !card.bus_address.is_empty()),
        );
        in_order.sort_by_key(|card| &card.bus_address);
    }
    if in_order.len() != offered.len() {
        return None;
    }
    numbers.iter().map(|number| Some(in_order.get(*number)?.index)).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    /// Selects among NVIDIA cards on the buses `offered`, in a machine that has cards on the buses 1 to 4.
    fn given(variables: &[(&str, &str)], offered: &[u8]) -> Result<Vec<usize>, SlurmCardsError> {
        let root = tempfile::tempdir().expect("a temporary folder");
        let address = |bus: u8| format!("0000:{bus:02x}:00.0");
        for bus in 1..=4 {
            let card = root.path().join("sys/bus/pci/devices").join(address(bus));
            fs::create_dir_all(&card).expect("writable");
            fs::write(card.join("class"), "0x030200\n").expect("writable");
            fs::write(card.join("vendor"), "0x10de\n").expect("writable");
        }
        let card = |index: usize| SchedulableCard {
            index,
            rank: 0,
            vendor: Some(CardVendor::Nvidia),
            bus_address: address(offered[index]),
            uuid: Some(format!("u{}", offered[index])),
        };
        let offered: Vec<SchedulableCard> = (0..offered.len()).map(card).collect();
        let variable = |name: &str| variables.iter().find(|set| set.0 == name).map(|set| set.1.to_owned());
        given_cards(&variable, &offered, &PciCard::all(root.path()))
    }

    const COUNT: (&str, &str) = ("SLURM_GPUS_ON_NODE", "2");

    #[test]
    fn slurms_numbers_count_cards_in_bus_order_and_a_steps_list_comes_first() {
        let step = [COUNT, ("SLURM_JOB_GPUS", "0,1,2,3"), ("SLURM_STEP_GPUS", "0,2")];
        assert_eq!(given(&step, &[4, 3, 2, 1]), Ok(vec![3, 1]));
        assert_eq!(given(&step[..2], &[4, 3, 2, 1]), Ok(vec![0, 1, 2, 3]));
    }

    #[test]
    fn where_slurm_hides_the_other_cards_all_offered_ones_are_taken() {
        assert_eq!(given(&[COUNT, ("SLURM_STEP_GPUS", "2,3")], &[3, 4]), Ok(vec![0, 1]));
    }

    #[test]
    fn a_uuid_names_its_card_and_a_mig_instance_is_refused() {
        let with =
            |visible| given(&[COUNT, ("SLURM_STEP_GPUS", "0"), ("CUDA_VISIBLE_DEVICES", visible)], &[1, 2]);
        assert_eq!(with("GPU-u2"), Ok(vec![1]));
        assert_eq!(with("MIG-u2"), Err(SlurmCardsError::NotOffered { uuid: "MIG-u2".to_owned() }));
    }

    #[test]
    fn no_card_is_guessed() {
        let ambiguous = |offered| Err(SlurmCardsError::Ambiguous { given: 1, offered });
        assert_eq!(given(&[COUNT, ("SLURM_STEP_GPUS", "1")], &[2, 3, 4]), ambiguous(3));
        assert_eq!(given(&[COUNT, ("SLURM_STEP_GPUS", "4")], &[1, 2, 3, 4]), ambiguous(4));
        assert_eq!(given(&[("SLURM_JOB_GPUS", "0")], &[1]), Err(SlurmCardsError::NoneGiven));
        assert!(matches!(
            given(&[COUNT, ("SLURM_STEP_GPUS", "")], &[1]),
            Err(SlurmCardsError::BadNumbers { .. })
        ));
    }
}
