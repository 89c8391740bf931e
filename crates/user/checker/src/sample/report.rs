//! Says what a passed spot check shows and what it leaves open, as sentences and as JSON.

use std::collections::BTreeMap;

use job::strict_toml::quoted;
use serde_json::{Value, json};
use wire::thousands::{counted, with_commas};

use super::{draw::Draw, odds::DrawOdds};

/// The most long ranges that get a sentence of their own.
const RANGES_SHOWN_MAX: usize = 8;

pub(crate) struct SampleReport {
    seed: u64,
    is_seed_given: bool,
    /// The uniform draw from all units.
    uniform: DrawOdds,
    /// The number of computed units, including the extra draws that give each long range its share.
    computed: u64,
    blocks: u64,
    ranges: u64,
    /// The number of ranges of which no unit was computed.
    untouched_ranges: u64,
    /// The statement and the draw of each range that was owed a unit, the largest draw first.
    long_ranges: Vec<(String, DrawOdds)>,
    named_points: u64,
    computed_points: u64,
    /// The number of tasks without an accepted outcome.
    unaccepted_tasks: u64,
}

impl SampleReport {
    pub(crate) fn of(draw: &Draw, is_seed_given: bool, unaccepted_tasks: u64) -> Self {
        let units = draw.drawn_units();
        let mut drawn_by_range: BTreeMap<u64, u64> = BTreeMap::new();
        for range in units.iter().filter_map(|unit| unit.range) {
            *drawn_by_range.entry(range).or_default() += 1;
        }
        let mut long_ranges = Vec::new();
        for range in &draw.long_ranges {
            let odds = DrawOdds { drawn: drawn_by_range[&range.number], units: range.units.offered };
            long_ranges.push((range.statement.clone(), odds));
        }
        long_ranges.sort_by_key(|(_, odds)| std::cmp::Reverse(odds.drawn));
        Self {
            seed: draw.seed,
            is_seed_given,
            uniform: DrawOdds { drawn: draw.units.items.len() as u64, units: draw.units.offered },
            computed: units.len() as u64,
            blocks: draw.blocks,
            ranges: draw.ranges,
            untouched_ranges: draw.ranges - drawn_by_range.len() as u64,
            long_ranges,
            named_points: draw.named.offered,
            computed_points: draw.named.items.len() as u64,
            unaccepted_tasks,
        }
    }

    /// Returns whether every accepted task was computed.
    pub(crate) fn is_complete(&self) -> bool {
        self.computed == self.uniform.units
    }

    /// Names one unit.
    fn noun(&self) -> &'static str {
        match self.blocks {
            0 => "task",
            blocks if blocks == self.uniform.units => "block",
            _ => "unit",
        }
    }

    pub(crate) fn sentences(&self) -> Vec<String> {
        let noun = self.noun();
        let DrawOdds { drawn, units } = self.uniform;
        let mut sentences = Vec::new();
        if units == 0 {
            sentences.push("nothing was computed, because no task is accepted".to_owned());
        } else if self.is_complete() {
            let all = counted(units, noun);
            sentences.push(format!(
                "the sample covers everything: {all}, computed here, as the certificate claims"
            ));
        } else {
            sentences.push(format!(
                "{} of {}, drawn at random and computed here: as the certificate claims",
                with_commas(drawn),
                counted(units, noun)
            ));
        }
        if noun == "unit" {
            let blocks = counted(self.blocks, "block");
            let tasks = counted(units - self.blocks, "whole task");
            sentences.push(format!("the units are {blocks} of ranges, and {tasks}"));
        }
        if !self.is_complete() {
            sentences.extend(self.partial_sentences());
        }
        if self.unaccepted_tasks > 0 {
            let tasks = counted(self.unaccepted_tasks, "task");
            sentences.push(format!("not in the draw: {tasks} without an accepted outcome"));
        }
        sentences
    }

    fn partial_sentences(&self) -> Vec<String> {
        let noun = self.noun();
        let DrawOdds { drawn, units } = self.uniform;
        let mut sentences = vec![caught(self.uniform, noun)];
        if self.computed > drawn {
            sentences.push(format!(
                "{} more came from long ranges, so that each has its share by its number of values",
                with_commas(self.computed - drawn)
            ));
        }
        let partial = self.long_ranges.iter().filter(|(_, odds)| odds.units < units);
        for (statement, odds) in partial.take(RANGES_SHOWN_MAX) {
            let drawn = format!("{} of {}", with_commas(odds.drawn), counted(odds.units, noun));
            sentences.push(format!("`{}`: {drawn}; {}", quoted(statement), caught(*odds, noun)));
        }
        if self.named_points > 0 {
            sentences.push(format!(
                "hits, counterexamples and compared values: {} of {} computed here, and confirmed",
                with_commas(self.computed_points),
                with_commas(self.named_points)
            ));
        }
        sentences.push(format!(
            "not computed: the other {}; one false {noun} can change an answer, and the draw hits a single one with a \
             chance of {} in {}",
            counted(units - self.computed, noun),
            with_commas(drawn),
            with_commas(units)
        ));
        if self.untouched_ranges > 0 {
            let ranges = counted(self.ranges, "range");
            sentences
                .push(format!("no {noun} was drawn from {} of {ranges}", with_commas(self.untouched_ranges)));
        }
        sentences.push(if self.is_seed_given {
            format!(
                "you gave the seed {}: these chances hold only if the author could not know it",
                self.seed
            )
        } else {
            format!("the seed came from this machine; --seed {} repeats the draw", self.seed)
        });
        sentences
    }

    pub(crate) fn to_json(&self) -> Value {
        let range = |(statement, odds): &(String, DrawOdds)| json!({ "statement": statement, "units": odds.units, "drawn": odds.drawn, "catches": caught_json(*odds) });
        json!({
            // JavaScript would round a number of 64 bits.
            "seed": self.seed.to_string(),
            "seed_given": self.is_seed_given,
            "units": self.uniform.units,
            "blocks": self.blocks,
            "drawn": self.uniform.drawn,
            "computed": self.computed,
            "complete": self.is_complete(),
            "catches": caught_json(self.uniform),
            "ranges": self.ranges,
            "untouched_ranges": self.untouched_ranges,
            "long_ranges": self.long_ranges.iter().map(range).collect::<Vec<_>>(),
            "named_points": self.named_points,
            "computed_points": self.computed_points,
            "unaccepted_tasks": self.unaccepted_tasks,
        })
    }
}

fn caught(odds: DrawOdds, noun: &str) -> String {
    let false_units = odds.caught_units_min();
    format!(
        "the draw would have caught {} ({}) with a probability of {}",
        counted(false_units, &format!("false {noun}")),
        odds.share_percentage(false_units),
        odds.hit_percentage(false_units)
    )
}

fn caught_json(odds: DrawOdds) -> Option<Value> {
    (odds.drawn > 0).then(|| {
        let false_units = odds.caught_units_min();
        let probability = odds.hit_probability(false_units);
        json!({ "false_units": false_units, "share": odds.share(false_units), "probability": probability })
    })
}
