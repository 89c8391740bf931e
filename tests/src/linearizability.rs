//! Decides whether the operations on one agreed value are linearizable (Herlihy and Wing, 1990): whether each can take
//! effect at one moment between its beginning and its answer, so that a single register gives all the answers.
//!
//! An operation without an answer may take effect at any later moment, or never. The search is that of Wing and Gong
//! (1993), with Lowe's memory of visited states (2017). Three rules keep it short:
//!
//! - Versions only grow, so no operation may raise the version beyond one that a remaining operation has seen.
//! - An unanswered operation need never take effect, so a state is no better than a visited one that has more of
//!   them left.
//! - Unanswered operations are interchangeable if they differ only in values that no read has found. Only the oldest of
//!   them is tried.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    fmt,
    time::Duration,
};

/// How many operations before the unexplained ones a message shows.
const CONTEXT_OPERATIONS: usize = 12;

/// A request. A condition names the version that the key must have, where 0 means no value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum ValueCall {
    Read,
    Write { value: u64, if_version: Option<u64> },
    Delete { if_version: Option<u64> },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ValueAnswer {
    Found {
        value: u64,
        version: u64,
    },
    /// A read or a delete found no value.
    Absent,
    Written {
        version: u64,
    },
    Deleted,
    /// The condition did not hold.
    Refused,
}

/// An operation, with times on one clock.
#[derive(Debug, Clone, Copy)]
pub struct ValueOperation {
    pub call: ValueCall,
    pub began: Duration,
    /// `None` if the outcome is unknown.
    pub answered: Option<(Duration, ValueAnswer)>,
}

impl ValueOperation {
    fn ended(&self) -> Option<Duration> {
        self.answered.map(|(ended, _)| ended)
    }

    fn seen_version(&self) -> Option<u64> {
        match self.answered?.1 {
            ValueAnswer::Found { version, .. } | ValueAnswer::Written { version } => Some(version),
            _ => None,
        }
    }
}

/// The specification of a key. Each write adds 1 to the version. A write to a key without a value gets any version
/// that is higher than all earlier ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct VersionedRegister {
    value: Option<u64>,
    /// Only a lower bound, unless `is_exact` is set.
    version: u64,
    is_exact: bool,
}

impl VersionedRegister {
    /// Returns the register after the operation, or `None` if the operation cannot take effect now.
    #[must_use]
    pub fn after(self, operation: &ValueOperation) -> Option<Self> {
        use {ValueAnswer as Answer, ValueCall as Call};
        match (operation.call, operation.answered.map(|(_, answer)| answer)) {
            (Call::Read, Some(Answer::Found { value, version })) => {
                self.at(Some(version)).filter(|_| self.value == Some(value))
            }
            (Call::Read | Call::Delete { .. }, Some(Answer::Absent)) => self.at(Some(0)),
            (Call::Write { value, if_version }, None) => Some(self.at(if_version)?.with(value)),
            (Call::Write { value, if_version }, Some(Answer::Written { version })) => {
                self.at(if_version)?.with(value).at(Some(version))
            }
            (Call::Delete { if_version }, None | Some(Answer::Deleted)) => {
                let register = self.at(if_version).filter(|_| self.value.is_some())?;
                Some(Self { value: None, is_exact: false, ..register })
            }
            (Call::Write { if_version, .. } | Call::Delete { if_version }, Some(Answer::Refused)) => {
                // The condition is certain to hold only if it tells nothing new.
                (self.at(if_version) != Some(self)).then_some(self)
            }
            _ => None,
        }
    }

    /// Returns the register with the knowledge that it has this version, or `None` if it cannot have it.
    fn at(self, version: Option<u64>) -> Option<Self> {
        match version {
            None => Some(self),
            Some(0) => self.value.is_none().then_some(self),
            Some(version) => {
                let fits = version == self.version || !self.is_exact && version > self.version;
                (fits && self.value.is_some()).then_some(Self { version, is_exact: true, ..self })
            }
        }
    }

    fn with(self, value: u64) -> Self {
        Self { value: Some(value), version: self.version + 1, ..self }
    }
}

/// Shows the furthest point that any order of the operations reaches.
#[derive(Debug)]
pub struct NotLinearizable {
    earlier: Vec<ValueOperation>,
    unexplained: Vec<ValueOperation>,
    /// The later operation that has seen the lowest version. A stale read stops the search at the write that it missed.
    lowest_later: Option<Box<ValueOperation>>,
}

impl fmt::Display for NotLinearizable {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (title, operations) in [
            ("after", self.earlier.as_slice()),
            ("no order explains", self.unexplained.as_slice()),
            ("before", self.lowest_later.as_deref().map_or_default(std::slice::from_ref)),
        ] {
            writeln!(formatter, "{title}")?;
            operations.iter().try_for_each(|operation| writeln!(formatter, "  {operation:?}"))?;
        }
        Ok(())
    }
}

/// A state of the search. Operations are numbered in the order of their beginnings.
#[derive(Clone, Default, PartialEq, Eq, Hash)]
struct SearchPoint {
    register: VersionedRegister,
    /// The number of operations that have begun.
    begun: usize,
    /// Those of them that have an answer and have not taken effect yet.
    waiting: Vec<usize>,
}

/// Returns a copy in which all writes that no read has found write one value, which no read has found either.
fn with_unread_values_merged(history: &[ValueOperation]) -> Vec<ValueOperation> {
    let found_value = |operation: &ValueOperation| match operation.answered?.1 {
        ValueAnswer::Found { value, .. } => Some(value),
        _ => None,
    };
    let found: HashSet<u64> = history.iter().filter_map(found_value).collect();
    let mut first_unread = None;
    let mut merged = history.to_vec();
    for operation in &mut merged {
        if let ValueCall::Write { value, .. } = &mut operation.call
            && !found.contains(value)
        {
            *value = *first_unread.get_or_insert(*value);
        }
    }
    merged
}

/// Returns for each number, up to the length, the lowest version that the operations from this number on have seen.
fn lowest_later_versions(history: &[ValueOperation]) -> Vec<u64> {
    let mut lowest = vec![u64::MAX; history.len() + 1];
    for (number, operation) in history.iter().enumerate().rev() {
        lowest[number] = lowest[number + 1].min(operation.seen_version().unwrap_or(u64::MAX));
    }
    lowest
}

/// Checks the history of a key that had no value at first.
///
/// # Errors
/// If no order of the operations explains their answers.
pub fn check(history: &[ValueOperation]) -> Result<(), NotLinearizable> {
    let mut recorded = history.to_vec();
    recorded.sort_by_key(|operation| operation.began);
    let history = with_unread_values_merged(&recorded);
    let lowest_later = lowest_later_versions(&history);
    // Each point is paired with the unanswered operations that have begun and have not taken effect.
    let mut stack = vec![(SearchPoint::default(), BTreeSet::new())];
    let mut visited: HashMap<SearchPoint, Vec<BTreeSet<usize>>> = HashMap::new();
    while let Some((mut point, mut unanswered)) = stack.pop() {
        // An operation may be the next to take effect unless a waiting one has ended before it began.
        while let Some(next) = history.get(point.begun)
            && point.waiting.iter().all(|waiting| history[*waiting].ended() >= Some(next.began))
        {
            if next.answered.is_some() {
                point.waiting.push(point.begun);
            } else {
                unanswered.insert(point.begun);
            }
            point.begun += 1;
        }
        if point.waiting.is_empty() {
            return Ok(());
        }
        let earlier = visited.entry(point.clone()).or_default();
        if earlier.iter().any(|left| left.is_superset(&unanswered)) {
            continue;
        }
        earlier.push(unanswered.clone());
        let seen_versions = point.waiting.iter().filter_map(|waiting| history[*waiting].seen_version());
        let version_max = seen_versions.fold(lowest_later[point.begun], u64::min);
        let mut tried_calls = HashSet::new();
        let distinct = unanswered.iter().filter(|number| tried_calls.insert(history[**number].call));
        // The stack yields the oldest answered operation first, and the unanswered ones last.
        for number in distinct.chain(point.waiting.iter().rev()) {
            let after = point.register.after(&history[*number]);
            if let Some(register) = after.filter(|after| after.version <= version_max) {
                let waiting = point.waiting.iter().copied().filter(|other| other != number).collect();
                let left = unanswered.iter().copied().filter(|other| other != number).collect();
                stack.push((SearchPoint { register, begun: point.begun, waiting }, left));
            }
        }
    }
    let furthest = visited.into_keys().max_by_key(|point| (point.begun, point.begun - point.waiting.len()));
    let SearchPoint { begun, waiting, .. } = furthest.unwrap_or_default();
    let earlier =
        (begun.saturating_sub(CONTEXT_OPERATIONS)..begun).filter(|number| !waiting.contains(number));
    Err(NotLinearizable {
        earlier: earlier.map(|number| recorded[number]).collect(),
        unexplained: waiting.iter().map(|number| recorded[*number]).collect(),
        lowest_later: recorded[begun..]
            .iter()
            .copied()
            .find(|later| later.seen_version() == Some(lowest_later[begun]))
            .map(Box::new),
    })
}
