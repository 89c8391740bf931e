//! Describes a wrong round or an outvoted checksum.

use wire::{
    thousands::{counted, with_commas},
    unit::CardIdentity,
};

use super::folding::{first_few, numbered};
use crate::screening::{
    findings::OutvotedChecksum,
    report::{RoundOracle, WrongRound},
    workload::WORKLOAD_TEST,
};

/// Writes a word as a string, because JSON's numbers lose its last bits.
pub(super) fn hexadecimal(word: u64) -> String {
    format!("{word:#018x}")
}

pub(super) fn seconds(ms: u64) -> String {
    format!("{}.{} s", with_commas(ms / 1000), ms % 1000 / 100)
}

pub(super) fn describe_card(card: &CardIdentity) -> String {
    let parts = [Some(&card.model), card.bus_address.as_ref(), card.uuid.as_ref()];
    parts.into_iter().flatten().map(String::as_str).collect::<Vec<_>>().join(", ")
}

fn describe_place(start: String, lanes: &[u32], bits: u64, place: Option<String>) -> String {
    // A wrong bit that goes into a sum also changes bits above it, so the lowest one tells most.
    let bits = match bits.count_ones() {
        0 => None,
        1 => Some(format!("bit {}", bits.trailing_zeros())),
        count => Some(format!("{count} bits from bit {}", bits.trailing_zeros())),
    };
    let parts = [Some(start), place, numbered("lane", lanes), bits];
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

impl WrongRound {
    /// Says where the round was wrong, as in `fma-f64x4, round 17, lane 3, bit 0`.
    #[must_use]
    pub fn location(&self) -> String {
        let round = if self.test == WORKLOAD_TEST { "task" } else { "round" };
        let start = format!("{}, {round} {}", self.test, self.round);
        describe_place(start, &self.lanes, self.bits, self.place.clone())
    }

    /// Says what was wrong, who says so, and what the replays gave, each in one line.
    pub(super) fn evidence(&self) -> Vec<String> {
        let load = if self.was_alone { "while the other units rested" } else { "with all units running" };
        let oracle = match self.oracle {
            RoundOracle::Reference => "a reference in integers",
            RoundOracle::OwnReference => "a reference in integers from the same core",
            RoundOracle::OtherUnits => "the other units",
            RoundOracle::Repetition => "its own repetition",
        };
        if self.test == WORKLOAD_TEST {
            let oracle = if self.oracle == RoundOracle::Reference { "the CPU's check" } else { oracle };
            return vec![format!("its answer differed from {oracle}")];
        }
        let words = counted(self.wrong_words, "word");
        let mut lines =
            vec![format!("after {}, {load}: {words} differed from {oracle}", seconds(self.after_ms))];
        lines.extend(self.first.map(|word| {
            format!("word {} was {}, not {}", word.index, hexadecimal(word.found), hexadecimal(word.expected))
        }));
        let replays = self.replays.iter().map(|replay| {
            format!("{} of {} on {}", with_commas(replay.wrong_runs), with_commas(replay.runs), replay.unit)
        });
        lines.push(match self.replays.len() {
            0 => "not replayed".to_owned(),
            count => format!("wrong replays: {}", first_few(replays, count, ", ")),
        });
        lines
    }
}

impl OutvotedChecksum {
    /// Says where the results differ, as in `random-f32, rounds 0-7, lane 3, bit 0`.
    #[must_use]
    pub fn location(&self) -> String {
        let start = match self.round() {
            Some(round) => format!("{}, round {round}", self.test),
            None => format!("{}, rounds 0-{}", self.test, self.rounds.saturating_sub(1)),
        };
        describe_place(start, &self.lanes, self.bits, None)
    }

    pub(super) fn evidence(&self) -> String {
        let others = counted(self.majority, "other unit");
        format!(
            "its checksum is {}, and {others} have {}",
            hexadecimal(self.found),
            hexadecimal(self.expected)
        )
    }
}
