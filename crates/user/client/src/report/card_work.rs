//! Sums up a job's ballots by card, and says in one line what the cards did, or why they did nothing.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use job::plan::Plan;
use record::report::{CardReport, CardsReport, IdleCardReport};
use wire::{
    ballot::Ballot,
    card_note::CardNote,
    domain::Engine,
    identity::NodeId,
    idle_card::{IdleCardCause, is_software_adapter},
    thousands::{counted, with_commas},
};

use super::{Reporter, tasks::FinishedTask, worth::listed};

/// The ballots of further cards count only in the totals. A worker may name another device in each ballot.
const CARDS_SUMMED_MAX: usize = 16 * 1024;
const CARDS_LISTED_MAX: usize = 64;
const CARDS_NAMED_MAX: usize = 3;

/// A ballot does not tell the identical cards of one worker apart. The workers of an embedded cluster number theirs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum CardHolder {
    Worker(NodeId),
    Shared(u16),
}

#[derive(Debug, Default)]
struct CardTotals {
    ballots: u64,
    tasks: u64,
    last_task: Option<u64>,
    audits: u64,
    outvoted: u64,
    unaccepted: u64,
    late: u64,
    /// The number of ballots that give the card's share, and the sum of these shares.
    shares: u64,
    percent_sum: u64,
}

#[derive(Debug, Default)]
pub(super) struct CardWork {
    all_ballots: u64,
    /// The ballots whose engine is the GPU.
    ballots: u64,
    /// How many of them name a software adapter.
    software_ballots: u64,
    tasks: u64,
    cards: BTreeMap<(CardHolder, Arc<str>), CardTotals>,
    /// The workers that have cast a ballot, and whether a card has computed one of them.
    voters: BTreeMap<NodeId, bool>,
}

impl CardTotals {
    fn add(&mut self, ballot: &Ballot, is_late: bool, task: &FinishedTask) {
        let index = Some(task.decided.index);
        self.ballots += 1;
        self.tasks += u64::from(std::mem::replace(&mut self.last_task, index) != index);
        self.audits += u64::from(ballot.audit.is_some());
        self.late += u64::from(is_late);
        match task.accepted() {
            Some(accepted) => self.outvoted += u64::from(!ballot.is_right(accepted)),
            None => self.unaccepted += 1,
        }
        if let Some(percent) = CardNote::of(&ballot.domain).percent {
            self.shares += 1;
            self.percent_sum += u64::from(percent);
        }
    }

    fn report(&self, job: &Reporter, holder: CardHolder, device: &str) -> CardReport {
        let (worker, shared_card) = match holder {
            CardHolder::Worker(worker) => (Some(worker), None),
            CardHolder::Shared(number) => (None, Some(number)),
        };
        CardReport {
            device: device.to_owned(),
            software: is_software_adapter(device),
            name: worker.map(|worker| job.name_of(worker)),
            worker: worker.map(|worker| worker.to_string()),
            shared_card,
            ballots: self.ballots,
            tasks: self.tasks,
            audits: self.audits,
            outvoted: self.outvoted,
            unaccepted: self.unaccepted,
            late: self.late,
            card_percent: (self.shares == self.ballots).then(|| self.percent_sum / self.ballots),
        }
    }
}

impl CardWork {
    pub(super) fn add(&mut self, task: &FinishedTask) {
        let ballots_before = self.ballots;
        for (cast, is_late) in task.ballots.values().chain(&task.audits) {
            let ballot = &cast.ballot.ballot;
            let is_of_card = ballot.domain.engine == Engine::Gpu;
            self.all_ballots += 1;
            *self.voters.entry(ballot.worker).or_default() |= is_of_card;
            if !is_of_card {
                continue;
            }
            self.ballots += 1;
            self.software_ballots += u64::from(is_software_adapter(&ballot.domain.device));
            let shared_card = CardNote::of(&ballot.domain).shared_card;
            let holder = shared_card.map_or(CardHolder::Worker(ballot.worker), CardHolder::Shared);
            let card = (holder, Arc::clone(&ballot.domain.device));
            if self.cards.len() < CARDS_SUMMED_MAX || self.cards.contains_key(&card) {
                self.cards.entry(card).or_default().add(ballot, *is_late, task);
            }
        }
        self.tasks += u64::from(self.ballots > ballots_before);
    }

    /// Returns `None` if no ballot names a card, and nobody has said that one was idle.
    pub(super) fn report(&self, job: &Reporter, tasks: u64) -> Option<CardsReport> {
        let idle = self.idle_card(job);
        if self.ballots == 0 && idle.is_none() {
            return None;
        }
        let mut cards: Vec<_> = self.cards.iter().collect();
        cards.sort_by_key(|(_, totals)| Reverse(totals.ballots));
        cards.truncate(CARDS_LISTED_MAX);
        let by_card: Vec<_> =
            cards.iter().map(|((holder, device), totals)| totals.report(job, *holder, device)).collect();
        // Workers without a card may have got larger tasks.
        let is_of_all_tasks =
            tasks == 1 || self.voters.keys().all(|voter| job.context.idle_cards.contains_key(voter));
        let reason = idle.as_ref().map(|idle| reason(idle, &job.plan, is_of_all_tasks));
        let summary = match reason {
            Some(reason) if self.ballots == 0 => format!("No ballot came from a card, since {reason}."),
            Some(reason) => {
                format!("{} Not every card got work, since {reason}.", self.describe(&by_card, tasks))
            }
            None => self.describe(&by_card, tasks),
        };
        Some(CardsReport {
            // Workers choose the names of their devices.
            summary: summary.replace(char::is_control, ""),
            ballots: self.ballots,
            all_ballots: self.all_ballots,
            tasks: self.tasks,
            by_card,
            idle,
        })
    }

    /// Chooses the cause that explains most. The ballots overrule what the coordinator remembers.
    fn idle_card(&self, job: &Reporter) -> Option<IdleCardReport> {
        let causes = &job.context.idle_cards;
        let is_sharing = self.cards.keys().any(|(holder, _)| matches!(holder, CardHolder::Shared(_)));
        // A screening tests the cards, although its ballots name the CPU.
        if is_sharing || job.plan.is_screening() {
            return None;
        }
        let checked = causes.iter().filter_map(|(worker, cause)| match (self.voters.get(worker), cause) {
            (Some(true), _) => None,
            (Some(false), IdleCardCause::NoBallot | IdleCardCause::NoTask) => {
                Some((IdleCardCause::Unknown, *worker))
            }
            _ => Some((*cause, *worker)),
        });
        let (cause, worker) = checked.min()?;
        let cause = match cause {
            IdleCardCause::Absent => return None,
            // Beside a card that has voted, only a card that could have is worth a word.
            cause if cause >= IdleCardCause::NoKernel && self.ballots > 0 => return None,
            _ if !job.plan.may_use_card() => IdleCardCause::NoKernel,
            _ if self.ballots == 0 && job.plan.tried_obstacle().is_some() => IdleCardCause::NoKernel,
            cause => cause,
        };
        Some(IdleCardReport { cause, name: job.name_of(worker), worker: worker.to_string() })
    }

    fn describe(&self, by_card: &[CardReport], tasks: u64) -> String {
        let source = match self.software_ballots {
            0 => "a card",
            all if all == self.ballots => "a software adapter, which is no card",
            _ => "a card or a software adapter",
        };
        let named = &by_card[..by_card.len().min(CARDS_NAMED_MAX)];
        let is_mixed = (1..self.ballots).contains(&self.software_ballots);
        let mut parts: Vec<_> = named.iter().map(|card| card_text(card, self.ballots, is_mixed)).collect();
        if let others @ 1.. = self.ballots - named.iter().map(|card| card.ballots).sum::<u64>() {
            parts.push(format!("{} from others", with_commas(others)));
        }
        let extent = match tasks {
            1 => String::new(),
            _ => format!(", in {} of {},", with_commas(self.tasks), counted(tasks, "task")),
        };
        format!(
            "{} of {}{extent} came from {source}: {}.",
            with_commas(self.ballots),
            counted(self.all_ballots, "ballot"),
            listed(parts).unwrap_or_default()
        )
    }
}

/// Such as `8 from gpu-1 (Radeon; 97 % of their work; 1 outvoted)`. All cards together have `all_ballots`.
fn card_text(card: &CardReport, all_ballots: u64, marks_software: bool) -> String {
    let mut facts = vec![card.device.clone()];
    facts.extend((card.software && marks_software).then(|| "software".to_owned()));
    facts.extend((card.ballots < all_ballots && card.ballots > 1).then(|| counted(card.tasks, "task")));
    let whose = if card.ballots == 1 { "its" } else { "their" };
    facts.extend(card.card_percent.map(|percent| format!("{percent} % of {whose} work")));
    facts.extend((card.audits > 0).then(|| counted(card.audits, "audit")));
    let caveats = [
        (card.outvoted, "outvoted"),
        (card.unaccepted, "with no value accepted"),
        (card.late, "after the verdict"),
    ];
    let caveats = caveats.into_iter().filter(|(count, _)| *count > 0);
    facts.extend(caveats.map(|(count, words)| format!("{} {words}", with_commas(count))));
    let holder = match (&card.name, card.shared_card) {
        (Some(name), _) => name.clone(),
        (None, number) => format!("the shared adapter {}", number.unwrap_or_default()),
    };
    format!("{} from {holder} ({})", with_commas(card.ballots), facts.join("; "))
}

/// Returns the words that follow `since`. An embedded cluster that has loaded no driver does not know its cards, so the words
/// for its causes name none.
fn reason(idle: &IdleCardReport, plan: &Plan, is_of_all_tasks: bool) -> String {
    let name = &idle.name;
    let too_small = if is_of_all_tasks {
        "the tasks are too small for one".to_owned()
    } else {
        format!("the tasks that {name} got are too small for one")
    };
    match idle.cause {
        IdleCardCause::NoKernel => {
            plan.tried_obstacle().or_else(|| plan.kernel_obstacle()).unwrap_or(too_small)
        }
        IdleCardCause::TooSmall => too_small,
        IdleCardCause::SwitchedOff => "`--no-gpu` forbids that".to_owned(),
        IdleCardCause::NoProcess => {
            "the executable `worker`, which opens cards, is missing or has ended".to_owned()
        }
        IdleCardCause::NotOpen => "the cores ended the tasks before one was open".to_owned(),
        IdleCardCause::Quarantined => format!("the card of {name} was in quarantine"),
        IdleCardCause::OutOfService => {
            format!("the card of {name} was out of service, or had failed to open")
        }
        IdleCardCause::Declined => format!("the card of {name} could not compute the tasks"),
        IdleCardCause::CoresFaster => format!("the cores of {name} were faster than its card"),
        IdleCardCause::CoresAhead => {
            format!("the card of {name} had other work, or was timed too late to overtake the cores")
        }
        IdleCardCause::NotTimed => format!("the cores of {name} ended the tasks before its card was timed"),
        IdleCardCause::LeasedForCores => format!("the vote asked {name} for ballots of its CPU"),
        IdleCardCause::Audited => format!("{name}, which has one, only audited, on its cores"),
        IdleCardCause::NoBallot => format!("{name}, which has one, got a task but cast no ballot"),
        IdleCardCause::NoTask => "no worker with a card got a task".to_owned(),
        IdleCardCause::Absent | IdleCardCause::Unknown => {
            format!("{name}, which has one, computed on its cores and did not say why")
        }
    }
}
