//! Reads and writes the list of the workers that a screening covers.
//!
//! Each line ends with a line feed, and tabs separate its fields. A worker's cards follow its own line. An unknown bus
//! address or UUID is empty. The first line may name a [`Workload`]. A later thread of a physical core is followed by a
//! colon and the first thread, as in `0 1 2:0 3:1`.
//!
//! ```text
//! job     PATH    PIECES OF THE JOB   ALL PIECES, both separated by spaces
//! worker  KEY     NAME   PRESENCE     CORES, separated by spaces
//! gpu     NUMBER  MODEL  BUS ADDRESS  UUID
//! ```

use std::{collections::BTreeSet, fmt::Write as _};

use wire::{
    digest::Digest,
    identity::NodeId,
    limits::{
        CARDS_MAX, CORES_MAX, NAME_BYTES_MAX, PIECES_CACHED_MAX, SCREENED_UNITS_MAX, SCREENED_WORKERS_MAX,
        TEXT_BYTES_MAX,
    },
    topology::CoreTopology,
    unit::{CardIdentity, Unit, UnitIdentity},
};

use super::workload::Workload;

/// The contents of the list.
#[derive(Debug)]
pub(crate) struct ScreeningRoster {
    pub(crate) workload: Option<Workload>,
    pub(crate) workers: Vec<ListedWorker>,
}

/// A worker as it was known when the screening was submitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedWorker {
    pub key: NodeId,
    pub name: String,
    pub presence: WorkerPresence,
    /// Empty if the worker has never named them.
    pub units: Vec<UnitIdentity>,
    pub topology: CoreTopology,
}

/// Whether a listed worker can be screened. Only one that is ready gets a task, so nobody waits for the others.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WorkerPresence {
    Ready,
    Disconnected,
    /// The worker names no units, as one that lacks the capability [`SCREENING`](super::SCREENING).
    TooOld,
}

impl WorkerPresence {
    const ALL: [Self; 3] = [Self::Ready, Self::Disconnected, Self::TooOld];

    fn name(self) -> &'static str {
        match self {
            Self::Ready => "ready",
            Self::Disconnected => "disconnected",
            Self::TooOld => "too-old",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RosterFault {
    #[error("the list of workers was not given; start a screening with `coordinator screen`")]
    NotGiven,
    #[error("line {0} is not a worker or one of its cards; start a screening with `coordinator screen`")]
    Malformed(usize),
    #[error("line {0} repeats a worker; list each once")]
    Repeated(usize),
    #[error(
        "a screening covers at most {SCREENED_WORKERS_MAX} workers and {SCREENED_UNITS_MAX} units; screen a part \
         with `--names`"
    )]
    TooLong,
    #[error("no listed worker is ready; start one, or upgrade it")]
    NobodyReady,
}

pub(crate) fn write(workers: &[ListedWorker]) -> String {
    let field = |text: &str| {
        let line = text.replace(char::is_control, " ");
        line[..line.floor_char_boundary(NAME_BYTES_MAX)].to_owned()
    };
    let mut text = String::new();
    for worker in workers {
        let mut units: Vec<&UnitIdentity> = worker.units.iter().collect();
        units.sort_by_key(|identity| identity.unit);
        units.dedup_by_key(|identity| identity.unit);
        let mut cores = Vec::new();
        let mut cards = String::new();
        // Writing to a `String` cannot fail.
        for identity in units {
            match identity.unit {
                Unit::Core(number) => cores.push(match worker.topology.first_thread(identity.unit) {
                    Some(first) => format!("{number}:{first}"),
                    None => number.to_string(),
                }),
                Unit::Cpu => cores.push(Unit::CPU_NUMBER.to_string()),
                Unit::Gpu(number) => {
                    let card = identity.card.as_ref();
                    let model = field(card.map_or("", |card| &card.model));
                    let bus_address = field(card.and_then(|card| card.bus_address.as_deref()).unwrap_or(""));
                    let uuid = field(card.and_then(|card| card.uuid.as_deref()).unwrap_or(""));
                    let _ = writeln!(cards, "gpu\t{number}\t{model}\t{bus_address}\t{uuid}");
                }
            }
        }
        let name = field(&worker.name);
        let presence = worker.presence.name();
        let _ = write!(text, "worker\t{}\t{name}\t{presence}\t{}\n{cards}", worker.key, cores.join(" "));
    }
    text
}

pub(crate) fn write_workload(workload: &Workload) -> String {
    let list = |digests: &[Digest]| digests.iter().map(Digest::to_string).collect::<Vec<_>>().join(" ");
    let path = workload.path.replace(char::is_control, " ");
    let path = &path[..path.floor_char_boundary(TEXT_BYTES_MAX)];
    format!("job\t{path}\t{}\t{}\n", list(&workload.job), list(&workload.pieces))
}

fn parse_workload(path: &str, job: &str, pieces: &str) -> Option<Workload> {
    let list = |text: &str| {
        let digests: Vec<Digest> = text.split(' ').map(Digest::from_hex).collect::<Option<_>>()?;
        (digests.len() <= PIECES_CACHED_MAX).then_some(digests)
    };
    let is_plain = path.len() <= TEXT_BYTES_MAX && !path.contains(char::is_control);
    is_plain.then_some(Workload::new(path.to_owned(), list(job)?, &list(pieces)?))
}

pub(crate) fn parse(text: &str) -> Result<ScreeningRoster, RosterFault> {
    let mut workload = None;
    let mut workers: Vec<ListedWorker> = Vec::new();
    let mut keys = BTreeSet::new();
    let mut units = 0;
    for (line, number) in text.split_inclusive('\n').zip(1..) {
        let malformed = || RosterFault::Malformed(number);
        let fields: Vec<&str> = line.strip_suffix('\n').ok_or_else(malformed)?.splitn(6, '\t').collect();
        match fields[..] {
            ["job", path, job, pieces] if number == 1 => {
                workload = Some(parse_workload(path, job, pieces).ok_or_else(malformed)?);
            }
            ["worker", key, name, presence, cores] => {
                let worker = parse_worker(key, name, presence, cores).ok_or_else(malformed)?;
                if !keys.insert(worker.key) {
                    return Err(RosterFault::Repeated(number));
                }
                units += worker.units.len();
                workers.push(worker);
            }
            ["gpu", card, model, bus_address, uuid] => {
                let card = parse_card(card, model, bus_address, uuid).ok_or_else(malformed)?;
                let listed = &mut workers.last_mut().ok_or_else(malformed)?.units;
                let cards = listed.iter().rev().take_while(|other| other.card.is_some()).count();
                if cards == CARDS_MAX || listed.last().is_some_and(|last| last.unit >= card.unit) {
                    return Err(malformed());
                }
                units += 1;
                listed.push(card);
            }
            _ => return Err(malformed()),
        }
        if workers.len() > SCREENED_WORKERS_MAX || units > SCREENED_UNITS_MAX {
            return Err(RosterFault::TooLong);
        }
    }
    Ok(ScreeningRoster { workload, workers })
}

fn parse_worker(key: &str, name: &str, presence: &str, cores: &str) -> Option<ListedWorker> {
    let mut units: Vec<UnitIdentity> = Vec::new();
    let mut topology = CoreTopology::default();
    for core in cores.split(' ').filter(|_| !cores.is_empty()) {
        let (thread, first) = core.split_once(':').unwrap_or((core, core));
        let thread = parse_number(thread)?;
        topology.insert(thread, parse_number(first)?);
        let unit = Unit::of_core_number(thread);
        if units.len() == CORES_MAX || units.last().is_some_and(|last| last.unit >= unit) {
            return None;
        }
        units.push(UnitIdentity { unit, card: None });
    }
    let presence = WorkerPresence::ALL.into_iter().find(|known| known.name() == presence)?;
    Some(ListedWorker { key: NodeId::from_hex(key)?, name: parse_text(name)?, presence, units, topology })
}

fn parse_card(number: &str, model: &str, bus_address: &str, uuid: &str) -> Option<UnitIdentity> {
    let card = CardIdentity {
        model: parse_text(model)?,
        bus_address: Some(parse_text(bus_address)?).filter(|text| !text.is_empty()),
        uuid: Some(parse_text(uuid)?).filter(|text| !text.is_empty()),
    };
    Some(UnitIdentity { unit: Unit::Gpu(parse_number(number)?), card: Some(card) })
}

fn parse_number(digits: &str) -> Option<u16> {
    digits.parse().ok().filter(|number: &u16| number.to_string() == digits)
}

fn parse_text(text: &str) -> Option<String> {
    (text.len() <= NAME_BYTES_MAX && !text.contains(char::is_control)).then(|| text.to_owned())
}
