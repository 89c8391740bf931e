//! Finds out which cards a scheduler has given to this process, so that it leaves those of other jobs alone.
//!
//! Schedulers name a job's cards in the variables of the makers' own runtimes, which no Vulkan driver reads. Their numbers
//! count the cards that the process can reach, and schedulers count in the order of the bus.

use crate::{
    cards::{CardVendor, PciCard},
    slurm::{self, SchedulableCard, SlurmCardsError},
};

/// One of these is set in every job of Slurm.
const SLURM_VARIABLES: [&str; 2] = ["SLURM_JOB_ID", "SLURM_GPUS_ON_NODE"];
/// The variables that name a vendor's cards. The first one that is set counts.
const VISIBILITY_VARIABLES: [(CardVendor, &str); 4] = [
    (CardVendor::Nvidia, "CUDA_VISIBLE_DEVICES"),
    (CardVendor::Amd, "ROCR_VISIBLE_DEVICES"),
    (CardVendor::Amd, "HIP_VISIBLE_DEVICES"),
    (CardVendor::Intel, "ZE_AFFINITY_MASK"),
];

/// Returns for each of the `offered` cards why the process with these variables must leave it alone, if it must.
pub(crate) fn withheld(
    variable: &dyn Fn(&str) -> Option<String>,
    offered: &[SchedulableCard],
    on_the_bus: &dyn Fn() -> Vec<PciCard>,
) -> Vec<Option<String>> {
    let by_variables = || offered.iter().map(|card| hiding_variable(variable, card, offered)).collect();
    if SLURM_VARIABLES.iter().all(|name| variable(name).is_none()) {
        return by_variables();
    }
    let names_cards = || VISIBILITY_VARIABLES.iter().any(|(_, name)| variable(name).is_some());
    match slurm::given_cards(variable, offered, &on_the_bus()) {
        // The job's script may have divided its cards further.
        Ok(given) if given.len() == offered.len() => by_variables(),
        Ok(given) => {
            let reason = || "Slurm has not given it to this job".to_owned();
            offered.iter().map(|card| (!given.contains(&card.index)).then(reason)).collect()
        }
        // A prolog, and a job of an old Slurm, get no count of their cards.
        Err(SlurmCardsError::NoneGiven) if slurm::lists_cards(variable) && names_cards() => by_variables(),
        Err(error) => vec![Some(error.to_string()); offered.len()],
    }
}

/// Returns a sentence about the variable that leaves `card` out, if one does.
fn hiding_variable(
    variable: &dyn Fn(&str) -> Option<String>,
    card: &SchedulableCard,
    offered: &[SchedulableCard],
) -> Option<String> {
    let vendor = card.vendor?;
    let own = VISIBILITY_VARIABLES.iter().filter(|(named, _)| *named == vendor);
    // Some schedulers set one variable, whoever has made the cards.
    let borrowed = VISIBILITY_VARIABLES
        .iter()
        .filter(|(named, _)| offered.iter().all(|card| card.vendor != Some(*named)));
    let (name, value) = own.chain(borrowed).find_map(|(_, name)| Some((name, variable(name)?)))?;
    let mut counted: Vec<&SchedulableCard> =
        offered.iter().filter(|card| card.vendor == Some(vendor)).collect();
    counted.sort_by_key(|card| (card.rank, &card.bus_address));
    let has_order = counted.len() == 1 || counted.iter().all(|card| !card.bus_address.is_empty());
    // As in CUDA, the list ends at the first entry that names no card.
    let named: Vec<usize> = value.split(',').map_while(|entry| named_card(entry.trim(), &counted)).collect();
    let is_sure =
        has_order || value.starts_with("GPU-") || counted.iter().all(|card| named.contains(&card.index));
    match (is_sure, named.contains(&card.index)) {
        (true, true) => None,
        (true, false) => Some(format!("{name} is {value:?}, which does not name it")),
        (false, _) => {
            Some(format!("{name} is {value:?}, and the driver does not tell the order of the cards"))
        }
    }
}

/// An entry is a number, or the beginning of one card's UUID. Level Zero names a part of a card behind a dot.
fn named_card(entry: &str, counted: &[&SchedulableCard]) -> Option<usize> {
    let Some(beginning) = entry.strip_prefix("GPU-") else {
        let number: usize = entry.split('.').next()?.parse().ok()?;
        return Some(counted.get(number)?.index);
    };
    let mut matching =
        counted.iter().filter(|card| card.uuid.as_ref().is_some_and(|uuid| uuid.starts_with(beginning)));
    matching.next().filter(|_| matching.next().is_none()).map(|card| card.index)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NVIDIA: [(CardVendor, u8); 3] =
        [(CardVendor::Nvidia, 3), (CardVendor::Nvidia, 1), (CardVendor::Nvidia, 2)];
    const JOB: (&str, &str) = ("SLURM_JOB_ID", "7");
    const COUNT: (&str, &str) = ("SLURM_GPUS_ON_NODE", "1");

    /// Returns the buses of the cards that the process may open.
    fn given(variables: &[(&str, &str)], cards: &[(CardVendor, u8)]) -> Vec<u8> {
        let card = |(index, (vendor, bus)): (usize, &(CardVendor, u8))| SchedulableCard {
            index,
            rank: 0,
            vendor: Some(*vendor),
            bus_address: format!("0000:{bus:02x}:00.0"),
            uuid: Some(format!("u{bus}-end")),
        };
        let offered: Vec<SchedulableCard> = cards.iter().enumerate().map(card).collect();
        let variable = |name: &str| variables.iter().find(|set| set.0 == name).map(|set| set.1.to_owned());
        let reasons = withheld(&variable, &offered, &Vec::new);
        cards.iter().zip(reasons).filter(|(_, reason)| reason.is_none()).map(|(card, _)| card.1).collect()
    }

    #[test]
    fn a_variable_names_cards_by_their_order_on_the_bus_or_by_uuid() {
        assert_eq!(given(&[], &NVIDIA), [3, 1, 2]);
        for (value, buses) in [
            ("0,2", &[3, 1][..]),
            ("GPU-u2", &[2]),
            ("1,-1,0", &[2]),
            ("GPU-u", &[]),
            ("", &[]),
            ("NoDevFiles", &[]),
            ("MIG-u1-end", &[]),
        ] {
            assert_eq!(given(&[("CUDA_VISIBLE_DEVICES", value)], &NVIDIA), buses, "{value}");
        }
    }

    #[test]
    fn a_variable_counts_the_cards_of_its_vendor_or_else_all() {
        let mixed = [(CardVendor::Nvidia, 1), (CardVendor::Amd, 2), (CardVendor::Amd, 3)];
        assert_eq!(given(&[("ROCR_VISIBLE_DEVICES", "1")], &mixed), [1, 3]);
        assert_eq!(given(&[("CUDA_VISIBLE_DEVICES", "1")], &mixed[1..]), [3]);
    }

    #[test]
    fn a_job_of_slurm_gets_its_own_cards_or_none() {
        let second = ("SLURM_JOB_GPUS", "1");
        assert_eq!(given(&[JOB], &NVIDIA), [0; 0]);
        assert_eq!(given(&[JOB, second], &NVIDIA), [0; 0], "a step without cards");
        assert_eq!(given(&[JOB, COUNT, second], &NVIDIA), [2]);
        assert_eq!(given(&[JOB, second, ("CUDA_VISIBLE_DEVICES", "1")], &NVIDIA), [2]);
        assert_eq!(given(&[JOB, COUNT, second, ("CUDA_VISIBLE_DEVICES", "0")], &NVIDIA[2..]), [2]);
        let lost = [JOB, COUNT, second, ("CUDA_VISIBLE_DEVICES", "1")];
        assert_eq!(given(&lost, &NVIDIA[1..2]), [0; 0], "only another job's card is offered");
    }
}
