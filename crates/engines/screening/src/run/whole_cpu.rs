//! Joins the reports of threads that were not pinned into one report about the whole CPU.

use job::screening::{RoundReplay, UnitReport, UntestedPart};
use wire::{
    limits::{CORES_MAX, WRONG_ROUNDS_REPORTED_MAX},
    unit::Unit,
};

pub fn untested_part() -> UntestedPart {
    let reason = format!("this system pins no threads, or has more than {CORES_MAX} cores");
    UntestedPart { part: "each core by itself".to_owned(), reason }
}

/// `units` has the threads as if they were cores, and then the cards.
pub(super) fn join_threads(mut units: Vec<UnitReport>) -> Vec<UnitReport> {
    let cards = units.split_off(units.partition_point(|unit| unit.identity.unit.core().is_some()));
    let Some(mut cpu) = units.into_iter().reduce(add_thread) else { return cards };
    cpu.identity.unit = Unit::Cpu;
    cpu.wrong_rounds.sort_by_key(|wrong| wrong.after_ms);
    cpu.wrong_rounds.truncate(WRONG_ROUNDS_REPORTED_MAX);
    for wrong in &mut cpu.wrong_rounds {
        let of_threads = wrong.replays.extract_if(.., |replay| replay.unit.core().is_some());
        let sum = of_threads.fold(RoundReplay { unit: Unit::Cpu, runs: 0, wrong_runs: 0 }, |sum, replay| {
            RoundReplay {
                runs: sum.runs + replay.runs,
                wrong_runs: sum.wrong_runs + replay.wrong_runs,
                ..sum
            }
        });
        if sum.runs > 0 {
            wrong.replays.insert(0, sum);
        }
    }
    std::iter::once(cpu).chain(cards).collect()
}

fn add_thread(mut cpu: UnitReport, thread: UnitReport) -> UnitReport {
    for test in thread.tests {
        test.add_to(&mut cpu.tests);
    }
    for wrong in thread.wrong_rounds {
        if !cpu.wrong_rounds.iter().any(|known| known.test == wrong.test && known.round == wrong.round) {
            cpu.wrong_rounds.push(wrong);
        }
    }
    for checksum in thread.checksums {
        if !cpu.checksums.iter().any(|known| known.test == checksum.test && known.rounds == checksum.rounds) {
            cpu.checksums.push(checksum);
        }
    }
    if cpu.untested.is_empty() {
        cpu.untested = thread.untested;
    }
    cpu.trouble = UnitReport::gravest_trouble(cpu.trouble.into_iter().chain(thread.trouble));
    cpu
}
