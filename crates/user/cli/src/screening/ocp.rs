//! Writes findings in version 2.0 of the Open Compute Project's format for diagnostics.
//!
//! A screening is one test run, whose hardware is the units. Each unit is a step, with its rounds as measurements and
//! one diagnosis. What was not tested is logged. The lines are written after the screening, so all but those that
//! begin the run have the time of its end.

use std::{fmt::Write as _, time::SystemTime};

use job::screening::{MachineFindings, ScreeningFindings, UnitFindings, UntestedPart};
use serde_json::{Value, json};
use wire::{domain::Engine, unit::UnitVerdict};

use crate::secret;

/// Numbers and stamps the lines.
#[derive(Debug)]
struct OcpLines {
    text: String,
    sequence_number: u64,
    timestamp: String,
}

impl OcpLines {
    fn push(&mut self, kind: &str, artifact: &Value) {
        let Self { text, sequence_number, timestamp } = self;
        // Writing to a `String` cannot fail.
        let _ = writeln!(
            text,
            r#"{{"{kind}":{artifact},"sequenceNumber":{sequence_number},"timestamp":"{timestamp}"}}"#
        );
        *sequence_number += 1;
    }

    fn of_run(&mut self, kind: &str, content: Value) {
        self.push("testRunArtifact", &Value::from_iter([(kind, content)]));
    }

    fn of_step(&mut self, step: &str, kind: &str, content: Value) {
        self.push("testStepArtifact", &Value::from_iter([("testStepId", step.into()), (kind, content)]));
    }
}

fn timestamp(time: SystemTime) -> String {
    humantime::format_rfc3339_millis(time.max(SystemTime::UNIX_EPOCH)).to_string()
}

pub(super) fn lines(findings: &ScreeningFindings, started: SystemTime) -> String {
    let mut lines = OcpLines { text: String::new(), sequence_number: 0, timestamp: timestamp(started) };
    lines.push("schemaVersion", &json!({ "major": 2, "minor": 0 }));
    lines.of_run("testRunStart", run_start(findings));
    lines.timestamp = timestamp(SystemTime::now().max(started));
    for machine in &findings.machines {
        let name = machine.worker.as_ref().map_or_default(|worker| format!("{}: ", worker.name));
        if let Some(absence) = &machine.absence {
            lines.of_run("log", json!({ "severity": "ERROR", "message": format!("{name}{absence}") }));
        }
        for part in &machine.untested {
            lines.of_run("log", untested_log(&name, part));
        }
    }
    for (index, (machine, unit)) in findings.units().enumerate() {
        write_step(&mut lines, &index.to_string(), machine, unit);
    }
    // The format reserves errors for a run without a result.
    let message = findings.headline();
    if findings.verdict() == UnitVerdict::Unknown {
        lines.of_run("error", json!({ "symptom": "not-all-units-judged", "message": message }));
    } else {
        lines.of_run("log", json!({ "severity": "INFO", "message": message }));
    }
    let (status, result) = match findings.verdict() {
        UnitVerdict::Pass => ("COMPLETE", "PASS"),
        UnitVerdict::Fail => ("COMPLETE", "FAIL"),
        UnitVerdict::Unknown => ("ERROR", "NOT_APPLICABLE"),
    };
    lines.of_run("testRunEnd", json!({ "status": status, "result": result }));
    lines.text
}

fn run_start(findings: &ScreeningFindings) -> Value {
    let arguments: Vec<String> =
        std::env::args_os().map(|word| word.to_string_lossy().into_owned()).collect();
    let is_fleet = findings.machines.iter().any(|machine| machine.worker.is_some());
    let hardware =
        findings.units().enumerate().map(|(index, (machine, unit))| hardware_info(index, machine, unit));
    let mut start = json!({
        "name": "quorate-screen",
        "version": env!("CARGO_PKG_VERSION"),
        "commandLine": secret::redact(&arguments.join(" ")),
        "parameters": { "seed": findings.seed },
        "dutInfo": { "dutInfoId": if is_fleet { "fleet" } else { "machine" } },
    });
    start["dutInfo"]["hardwareInfos"] = hardware.collect();
    start
}

fn hardware_info(index: usize, machine: &MachineFindings, unit: &UnitFindings) -> Value {
    let card = unit.identity.card.as_ref();
    let part_type = match unit.identity.unit.engine() {
        Engine::Cpu => "CPU",
        Engine::Gpu => "GPU",
    };
    let fields = [
        ("hardwareInfoId", Some(index.to_string())),
        ("name", Some(unit.identity.unit.to_string())),
        ("partType", Some(part_type.to_owned())),
        ("computerSystem", machine.worker.as_ref().map(|worker| worker.name.clone())),
        ("version", Some(card.map_or(&machine.cpu, |card| &card.model).clone())),
        ("location", card.and_then(|card| card.bus_address.clone())),
        ("serialNumber", card.and_then(|card| card.uuid.clone())),
    ];
    fields.into_iter().filter_map(|(key, text)| Some((key, text.filter(|text| !text.is_empty())?))).collect()
}

fn untested_log(prefix: &str, part: &UntestedPart) -> Value {
    json!({ "severity": "WARNING", "message": format!("{prefix}not tested: {}: {}", part.part, part.reason) })
}

/// `id` names both the step and the unit's hardware.
fn write_step(lines: &mut OcpLines, id: &str, machine: &MachineFindings, unit: &UnitFindings) {
    let name = machine.name_of(&unit.identity.unit);
    lines.of_step(id, "testStepStart", json!({ "name": name }));
    for test in &unit.tests {
        let measurement = json!({
            "name": format!("{}-rounds", test.test),
            "value": test.rounds,
            "hardwareInfoId": id,
            "metadata": test,
        });
        lines.of_step(id, "measurement", measurement);
    }
    let wrong_rounds = json!({
        "name": "wrong-rounds",
        "value": unit.wrong_round_count(),
        "validators": [{ "type": "EQUAL", "value": 0 }],
        "hardwareInfoId": id,
    });
    lines.of_step(id, "measurement", wrong_rounds);
    for part in &unit.untested {
        lines.of_step(id, "log", untested_log("", part));
    }
    let mut message =
        format!("{name}: {}", unit.reason.as_deref().unwrap_or("every checked round was right"));
    for (index, fault) in unit.faults_json().into_iter().enumerate() {
        if let (0, Some(place), Some(command)) = (index, fault["summary"].as_str(), fault["repeat"].as_str())
        {
            message = format!("{message}; {place}; repeat: {command}");
        }
        lines.of_step(id, "extension", json!({ "name": "finding", "content": fault }));
    }
    let (kind, verdict, status) = match unit.verdict {
        UnitVerdict::Pass => ("PASS", "unit-computes-correctly", "COMPLETE"),
        UnitVerdict::Fail => ("FAIL", "unit-computes-wrongly", "COMPLETE"),
        UnitVerdict::Unknown => ("UNKNOWN", "unit-not-judged", "ERROR"),
    };
    if unit.verdict == UnitVerdict::Unknown {
        lines.of_step(id, "error", json!({ "symptom": verdict, "message": message }));
    }
    let diagnosis = json!({ "verdict": verdict, "type": kind, "message": message, "hardwareInfoId": id });
    lines.of_step(id, "diagnosis", diagnosis);
    lines.of_step(id, "testStepEnd", json!({ "status": status }));
}
