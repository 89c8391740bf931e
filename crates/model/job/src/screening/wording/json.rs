//! Writes the findings as JSON.

use serde_json::{Value, json};

use super::fault::hexadecimal;
use crate::screening::{
    findings::{MachineFindings, OutvotedChecksum, ScreeningFindings, UnitFindings},
    report::WrongRound,
};

impl ScreeningFindings {
    /// Returns the object that `--json` prints. `machines` also has the workers that never named their units.
    #[must_use]
    pub fn to_json(&self) -> Value {
        let counts = self.counts();
        let mut object = json!({
            "verdict": self.verdict(),
            "summary": self.headline(),
            "seed": self.seed,
            "counts": { "pass": counts.pass, "fail": counts.fail, "unknown": counts.unknown },
        });
        object["machines"] = self.machines.iter().map(machine_json).collect();
        object["units"] = self.units().map(|(machine, unit)| unit.to_json(machine)).collect();
        object
    }
}

impl UnitFindings {
    fn to_json(&self, machine: &MachineFindings) -> Value {
        let card = self.identity.card.as_ref();
        let mut object = json!({
            "unit": self.identity.unit,
            "verdict": self.verdict,
            "reason": self.reason,
            "model": card.map_or(&machine.cpu, |card| &card.model),
            "bus_address": card.and_then(|card| card.bus_address.as_ref()),
            "uuid": card.and_then(|card| card.uuid.as_ref()),
            "rounds": self.rounds(),
            "wrong_rounds": self.wrong_round_count(),
            "tested": self.tests,
            "not_tested": self.untested,
        });
        object["findings"] = self.faults_json().into();
        name_worker(&mut object, machine);
        object
    }

    /// Returns an object for each of the unit's wrong rounds and outvoted checksums.
    #[must_use]
    pub fn faults_json(&self) -> Vec<Value> {
        let rounds = self.wrong_rounds.iter().map(|round| self.wrong_round_json(round));
        rounds.chain(self.outvoted.iter().map(|checksum| self.outvoted_json(checksum))).collect()
    }

    fn wrong_round_json(&self, round: &WrongRound) -> Value {
        json!({
            "kind": "wrong-round",
            "summary": round.location(),
            "seed": self.seed,
            "test": round.test,
            "round": round.round,
            "lanes": round.lanes,
            "bits": bit_positions(round.bits),
            "mask": hexadecimal(round.bits),
            "place": round.place,
            "after_ms": round.after_ms,
            "alone": round.was_alone,
            "oracle": round.oracle,
            "wrong_words": round.wrong_words,
            "word": round.first.map(|word| word.index),
            "expected": round.first.map(|word| hexadecimal(word.expected)),
            "found": round.first.map(|word| hexadecimal(word.found)),
            "replays": round.replays,
            "repeat": self.repeat_command(&round.test, Some(round.round)),
        })
    }

    fn outvoted_json(&self, checksum: &OutvotedChecksum) -> Value {
        json!({
            "kind": "outvoted",
            "summary": checksum.location(),
            "seed": self.seed,
            "test": checksum.test,
            "round": checksum.round(),
            "rounds": checksum.rounds,
            "lanes": checksum.lanes,
            "bits": bit_positions(checksum.bits),
            "mask": hexadecimal(checksum.bits),
            "majority": checksum.majority,
            "expected": hexadecimal(checksum.expected),
            "found": hexadecimal(checksum.found),
            "repeat": self.repeat_command(&checksum.test, checksum.round()),
        })
    }
}

fn machine_json(machine: &MachineFindings) -> Value {
    let mut object = json!({
        "verdict": machine.verdict(),
        "reason": machine.absence,
        "cpu": machine.cpu,
        "elapsed_ms": machine.elapsed_ms,
        "not_tested": machine.untested,
    });
    name_worker(&mut object, machine);
    object
}

fn name_worker(object: &mut Value, machine: &MachineFindings) {
    if let Some(worker) = &machine.worker {
        object["worker"] = worker.name.as_str().into();
        object["key"] = worker.key.to_string().into();
    }
}

/// The positions of the bits that are set, ascending.
fn bit_positions(bits: u64) -> Vec<u32> {
    (0..u64::BITS).filter(|bit| (bits >> bit) & 1 == 1).collect()
}
