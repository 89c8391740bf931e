//! Explains a certificate as text or JSON: what it proves, who signed it, under which assumptions, and what it
//! does not prove.

use std::{fmt::Write as _, time::Duration};

use client::{headline::conclusion_text, report::listed, summary, unproven::unproven_claims};
use job::{policy::Mode, task::CHAIN_AUDIT_ERROR_LOG2};
use record::certificate::{Cosigners, Findings, WorkerFindings};
use serde::Serialize;
use serde_json::json;
use user_files::kinds::run_outputs::OUTPUTS_DIR;
use wire::{
    conclusion::Conclusion,
    identity::NodeId,
    thousands::{counted, with_commas},
};

use super::{
    CertificateCheck, Compared, OutputFiles, PlainReport, ProvenAssessment, SampleReport, VersionChanges,
    report_page,
};

/// The maximum number of workers listed individually.
const WORKERS_SHOWN_MAX: usize = 50;
/// The suggested size of a sample. It catches a tenth of false blocks with a probability above 99.9 %.
const SUGGESTED_SAMPLE_SIZE: u32 = 80;

/// A titled list of sentences about a certificate.
#[derive(Debug, Serialize)]
pub struct ExplanationSection {
    pub title: String,
    pub sentences: Vec<String>,
}

impl CertificateCheck {
    /// Returns the object that `coordinator verify --json` prints.
    pub fn to_json(&self) -> serde_json::Value {
        let value = self.value.as_ref().map(|(path, compared)| {
            let (bytes, is_exact) = match compared {
                Compared::Same { bytes, is_exact } => (Some(*bytes), *is_exact),
                Compared::Differs(_) => (None, false),
            };
            json!({ "file": path, "bytes": bytes, "exact": is_exact, "stage": self.value_stage })
        });
        let mut object = json!({
            "conclusion": self.conclusion,
            "holds": true,
            "findings": self.findings,
            "value": value,
            "output_files": match &self.output_files {
                OutputFiles::None => json!(null),
                OutputFiles::Uncompared => json!({ "compared": false }),
                OutputFiles::Same { folder, files } => json!({ "compared": true, "folder": folder, "files": files }),
            },
            "bounds_file": self.bounds_file,
            "claim": null,
            "rechecked_tasks": self.rechecked.as_ref().map(|rechecked| rechecked.tasks),
            "newer_answers": self.rechecked.as_ref().and_then(|rechecked| rechecked.version_changes.as_ref()).map(VersionChanges::to_json),
            "sample": self.sample.as_ref().map(SampleReport::to_json),
            "plain": self.plain.as_ref().map(PlainReport::to_json),
            "formula_caveats": self.caveats.sentences,
            "assumes": assumptions(self),
            "does_not_prove": self.limits(),
        });
        if let Some(excerpt) = &self.excerpt {
            object["report"] = json!(excerpt);
            object["report"]["caveat"] = json!(report_page::UNCHECKED_TEXT);
        }
        if let Some(proven) = &self.assessment {
            object[proven.assessment.json_key()] = assessment_to_json(proven);
        }
        object
    }

    fn limits(&self) -> Vec<&'static str> {
        unproven_claims(&self.conclusion, self.is_screening, self.findings.over.is_none())
    }

    pub fn headline(&self) -> String {
        let Findings { name, job, trusted, .. } = &self.findings;
        let caveat = if trusted.retired_key.is_some() {
            "; the key that you trust is retired, and a successor has signed"
        } else {
            ""
        };
        format!("the certificate holds: {}, of job {name} ({job}){caveat}", self.file.display())
    }

    pub fn sections(&self) -> Vec<ExplanationSection> {
        let section = |title: &str, sentences| ExplanationSection { title: title.to_owned(), sentences };
        let verdict = |proven: &ProvenAssessment| {
            let sentences = assessment_sentences(proven, &self.conclusion);
            section(&format!("the verdict on {}", proven.assessment.subject()), sentences)
        };
        let spot_check = self.sample.iter().map(|sample| section("spot check", sample.sentences()));
        let others = [
            section("signed by", signers(&self.findings)),
            section("assuming that", assumptions(self)),
            section("not proven", not_proven(self)),
        ];
        let verdict = self.assessment.iter().map(verdict);
        let caveats = &self.caveats.sentences;
        let caveats = (!caveats.is_empty()).then(|| section("the formulas", caveats.clone()));
        verdict
            .chain(caveats)
            .chain([section("proven", proven(self))])
            .chain(spot_check)
            .chain(others)
            .collect()
    }

    pub fn to_text(&self) -> String {
        let mut text = conclusion_text(&self.conclusion);
        text.extend(
            self.excerpt.iter().flat_map(report_page::lines).chain([self.headline()]).map(|line| line + "\n"),
        );
        // Writing to a string cannot fail.
        for ExplanationSection { title, sentences } in self.sections() {
            let _ = writeln!(text, "{title}:");
            for sentence in sentences {
                let _ = writeln!(text, "  - {sentence}");
            }
        }
        let file = self.file.display();
        let is_repeatable = self.findings.accepted > 0 && !self.is_screening;
        if self.rechecked.is_none() && self.sample.is_none() && self.plain.is_none() && is_repeatable {
            let _ = writeln!(
                text,
                "to test it without trusting any key: coordinator verify {file} --recheck --sample {SUGGESTED_SAMPLE_SIZE}"
            );
        }
        if let Some(value) = &self.uncompared_value {
            let value = value.display();
            let _ = writeln!(text, "to compare the value: coordinator verify {file} --value {value}");
        }
        text
    }
}

/// Returns the object that `coordinator verify --json` prints if the certificate does not hold.
pub fn unproven_to_json(reason: &str) -> serde_json::Value {
    json!({ "holds": false, "reason": reason })
}

/// Returns the object that `coordinator verify --json` prints if this machine could not recompute a task.
pub fn unchecked_to_json(reason: &str) -> serde_json::Value {
    json!({ "holds": null, "checked": false, "reason": reason })
}

fn not_proven(verified: &CertificateCheck) -> Vec<String> {
    let uncompared = matches!(verified.output_files, OutputFiles::Uncompared).then(|| {
        format!(
            "that any output file is the accepted one: no folder `{OUTPUTS_DIR}` is beside the certificate"
        )
    });
    let unchecked_drops = (verified.findings.unchecked_drops > 0)
        .then(|| "that the dropped tasks were not needed: the certificate holds no outcomes".to_owned());
    let unanswered = verified.plain.as_ref().and_then(PlainReport::omission);
    let visible_text =
        verified.excerpt.as_ref().map(|_| "that the report's visible text is right".to_owned());
    visible_text
        .into_iter()
        .chain(uncompared)
        .chain(unchecked_drops)
        .chain(unanswered)
        .chain(verified.limits().into_iter().map(str::to_owned))
        .collect()
}

fn assessment_to_json(proven: &ProvenAssessment) -> serde_json::Value {
    let mut json = summary::assessment_json(&*proven.assessment);
    json["file"] = json!(proven.data_noun.map(|_| proven.assessment.subject()));
    json["data"] = json!(proven.data);
    json["parts"] = json!(proven.parts);
    json
}

fn assessment_sentences(proven: &ProvenAssessment, conclusion: &Conclusion) -> Vec<String> {
    let identity = proven.data_noun.map(|content| match &proven.data {
        Some(path) => format!("{} has the {content} that were verified", path.display()),
        None => format!("--data FILE checks that a file has the {content} that were verified"),
    });
    let assessment = &proven.assessment;
    // The conclusion stands above, and as a rule it is this sentence.
    let mut sentences = Vec::from_iter(Some(assessment.sentence()).filter(|it| *it != conclusion.sentence));
    sentences.extend(assessment.printed_method());
    sentences.extend(proven.parts.iter().cloned());
    sentences.push(assessment.printed_worth());
    sentences.extend(identity);
    sentences
}

fn proven(verified: &CertificateCheck) -> Vec<String> {
    let found = &verified.findings;
    let mut sentences = vec![task_counts(found)];
    sentences.extend(verified.conclusion.bounds.iter().map(|bound| {
        format!("expression {} has {}, with no gap from {} on", bound.expression, bound.finding, bound.from)
    }));
    sentences
        .extend(verified.bounds_file.iter().map(|path| format!("{} has the proven bounds", path.display())));
    if verified.is_screening {
        sentences.push("each report was signed by the worker that the job lists for it".to_owned());
    } else if let (Some(quorum), Some(together)) = (found.quorum_min, found.wrong_together_min) {
        let is_audited = found.policy.auditing.mode == Mode::Audited;
        let who = if is_audited { "who computed or tested it" } else { "a majority of its voters" };
        sentences.push(format!(
            "each accepted value was signed by at least {}, {who}; the policy asks for {quorum}",
            counted(together.into(), "worker")
        ));
        sentences.extend(audits(found));
        sentences.push(match together {
            0 | 1 => {
                "one worker's mistake would go undetected: no other worker checked its values".to_owned()
            }
            _ => "a wrong value would need the same mistake, or the same lie, from all of these workers"
                .to_owned(),
        });
        sentences.extend(differences(found));
    }
    if found.disputed > 0 || found.corrections > 0 {
        sentences.push(format!(
            "the workers disagreed on {}, and have corrected {}",
            tasks(found.disputed),
            counted(found.corrections, "wrong answer")
        ));
    }
    sentences.extend(verified.data.iter().cloned());
    if found.superfluous > 0 && found.unchecked_drops == 0 {
        sentences.push(
            "each task that was not needed follows an accepted outcome that decides its search".to_owned(),
        );
    }
    if found.stages > 0 && found.unchecked_stages_from.is_none() {
        sentences.push(format!(
            "the job added {}, which this machine has derived again from the accepted outcomes",
            counted(found.stages as u64, "stage")
        ));
    }
    let of_stage = verified.value_stage.map_or_default(|number| format!(" of stage {number}"));
    match &verified.value {
        Some((path, Compared::Same { bytes, is_exact })) => {
            let layout = if *is_exact {
                ""
            } else {
                ", in another layout (line ends, blanks, a header, or digits without the integer part)"
            };
            let bytes = counted(*bytes, "byte");
            sentences.push(format!(
                "{} is the accepted value{of_stage}, all {bytes} of it{layout}",
                path.display()
            ));
        }
        Some((_, Compared::Differs(_))) | None => {}
    }
    if let OutputFiles::Same { folder, files } = &verified.output_files {
        let files = counted(*files, "accepted output file");
        sentences.push(format!("{} has the {files}, byte for byte, and no others", folder.display()));
    }
    if let Some(rechecked) = &verified.rechecked {
        let count = tasks(rechecked.tasks);
        let plural = if rechecked.tasks == 1 { "" } else { "s" };
        sentences.push(format!("computed again on this machine, {count} gave the same digest{plural}"));
        sentences.extend(rechecked.version_changes.as_ref().map(VersionChanges::sentence));
        if rechecked.has_reference {
            sentences.push(
                "the reference evaluator found no difference at random points, as far as they are not too costly for \
                 it; --plain compares whole statements"
                    .to_owned(),
            );
        }
    }
    sentences.extend(verified.plain.as_ref().map(PlainReport::sentence));
    sentences
}

const SAMPLED_AUDITS: &str = "each audit recomputed some members and proves nothing about the others";

/// Describes the audits of a job in which the auditors evaluated `whole` of the `accepted` tasks again.
fn whole_audits(whole: u64, accepted: u64) -> String {
    let sampled = accepted - whole;
    let which = if sampled == 0 { "every task".to_owned() } else { tasks(whole) };
    let mut text = format!(
        "; the auditors evaluated {which} again, and took only \"composite\" from a witness: a prime passes an honest auditor \
         as composite with a probability of at most 2^{CHAIN_AUDIT_ERROR_LOG2}, as docs/concepts/audits.md explains"
    );
    if sampled > 0 {
        let _ = write!(text, "; in {}, {SAMPLED_AUDITS}", counted(sampled, "other task"));
    }
    text
}

/// Describes what the audits show. Returns `None` if there were no audits.
fn audits(found: &Findings) -> Option<String> {
    let passed = found.audits_min?;
    let count = if passed == 1 { "1 audit".to_owned() } else { format!("{passed} audits") };
    let guarantee = match found.audit_error_log2 {
        Some(log2) => format!(
            "; wrong digits pass one by an honest auditor with a probability below 2^{log2}, as docs/concepts/audits.md explains"
        ),
        None if found.evaluated_by_audits > 0 => whole_audits(found.evaluated_by_audits, found.accepted),
        None => format!("; {SAMPLED_AUDITS}"),
    };
    Some(format!(
        "each accepted value passed at least {count}: tests with random challenges \
         that the auditors chose and signed{guarantee}"
    ))
}

fn task_counts(found: &Findings) -> String {
    let mut sentence = match (found.accepted, found.tasks) {
        (1, 1) => "the job's only task was accepted".to_owned(),
        (accepted, all) if accepted == all => format!("all {} were accepted", tasks(all)),
        (accepted, all) => format!("the vote accepted {} of {}", with_commas(accepted), tasks(all)),
    };
    for (count, label) in [
        (found.superfluous, "were not needed"),
        (found.undecided, "ended undecided"),
        (found.failed, "could be run by no worker"),
        (found.open, "remained open"),
    ] {
        if count > 0 {
            let _ = write!(sentence, ", {} {label}", with_commas(count));
        }
    }
    if found.over.is_none() {
        sentence.push_str("; the ledger does not say that the job was over");
    }
    sentence
}

fn tasks(count: u64) -> String {
    counted(count, "task")
}

fn differences(found: &Findings) -> Vec<String> {
    let different = found.spread.iter().filter(|spread| spread.values_min > 1);
    let different = different.map(|spread| counted(spread.values_min.into(), spread.axis));
    let alike = found.spread.iter().filter(|spread| spread.values_min <= 1);
    let alike = alike.map(|spread| spread.axis.to_owned());
    let mut sentences = Vec::new();
    if let Some(different) = listed(different.collect()) {
        sentences.push(format!("by their own report, these workers have at least {different} among them"));
    }
    if let Some(alike) = listed(alike.collect()) {
        let scope = if found.accepted == 1 { "" } else { "for at least one value, " };
        sentences.push(format!(
            "{scope}these workers have the same {alike}, so a fault there could have misled all of them"
        ));
    }
    sentences
}

fn signers(found: &Findings) -> Vec<String> {
    let mut sentences: Vec<String> = found.workers.iter().take(WORKERS_SHOWN_MAX).map(worker).collect();
    if let Some(more) = found.workers.len().checked_sub(WORKERS_SHOWN_MAX).filter(|more| *more > 0) {
        sentences.push(format!("{more} more workers; --json names them all"));
    }
    sentences.push(format!(
        "coordinator {}{}: its ledger of {} entries, signed at {}, holds the job",
        found.coordinator,
        if found.trusted.coordinator { ", which you trust" } else { "" },
        with_commas(found.ledger.size),
        time(found.head_at_ms)
    ));
    sentences.extend(found.key_changes.iter().map(|change| format!("the cluster changed its key {change}")));
    sentences.extend(found.cosigned.as_ref().map(cosigners));
    sentences
}

/// Describes which coordinators signed the ledger, and how many would have to lie to fork it.
fn cosigners(found: &Cosigners) -> String {
    let Cosigners { coordinators, signed, liars_needed } = found;
    let keys: Vec<String> = signed.iter().map(ToString::to_string).collect();
    let guarantee = match liars_needed {
        0 => "another history may have as many signatures".to_owned(),
        1 => "another history with as many signatures needs one of them to sign both".to_owned(),
        liars => format!("another history with as many signatures needs {liars} of them to sign both"),
    };
    format!(
        "{} of the {coordinators} coordinators that share this ledger signed that it has these entries: {}; {guarantee}",
        signed.len(),
        keys.join(", ")
    )
}

fn worker(found: &WorkerFindings) -> String {
    let operators: Vec<&str> = found.operators.iter().map(String::as_str).collect();
    let mut sentence = format!("worker {} of operator {}", found.worker, operators.join(" and "));
    if found.trusted {
        sentence.push_str(", which you trust");
    }
    let deeds = [
        (found.agreed, "agreed on", "task"),
        (found.audits, "made", "audit"),
        (found.dissented, "was outvoted on", "task"),
        (found.corrected, "corrected", "answer"),
        (found.undecided, "voted without a result on", "task"),
        (found.equivocated, "signed two different answers on", "task"),
    ];
    let done = deeds.into_iter().filter(|(count, ..)| *count > 0);
    let done = done.map(|(count, deed, noun)| format!("{deed} {}", counted(count, noun)));
    match listed(done.collect()) {
        Some(done) => format!("{sentence}: {done}"),
        None => sentence,
    }
}

/// Lists the claims that rest on the certificate alone, and how the user can confirm them.
fn assumptions(verified: &CertificateCheck) -> Vec<String> {
    let found = &verified.findings;
    let mut sentences = Vec::new();
    if found.trusted.workers {
        sentences.push(
            "the workers whose keys you named do not lie together: they alone make up the quorum of each task".to_owned(),
        );
    } else {
        sentences.push(
            "the keys above belong to different workers: only the certificate itself says so; compare them with the keys that their owners publish, and name them with --trust"
                .to_owned(),
        );
    }
    if found.unnamed_inputs > 0 && verified.rechecked.is_none() {
        sentences.push(format!(
            "the coordinator gave {} that fold or continue others their accepted inputs: this job's tasks do not name \
             them, so only --recheck rules out an invented one",
            tasks(found.unnamed_inputs)
        ));
    }
    if let Some(number) = found.unchecked_stages_from {
        sentences.push(format!(
            "the coordinator added the right stages from stage {number} on, and left none out: an accepted outcome is \
             missing, so they cannot be derived here"
        ));
    }
    if found.fewer_ways > 0 {
        sentences.push(format!(
            "{} could be computed in fewer ways when decided than today: only the coordinator says so, and less difference was \
             asked of the winners",
            tasks(found.fewer_ways)
        ));
    }
    let key: NodeId = found.coordinator;
    if let Some(retired) = found.trusted.retired_key {
        sentences.push(format!(
            "the cluster itself replaced {retired}, which you trust, with {key}: a thief of a retired key can forge a change \
             and its voters; ask the cluster's owner for the new key, and name it with --trust"
        ));
    } else if !found.trusted.coordinator {
        sentences.push(format!("{key} is the coordinator's key: only the certificate itself says so"));
    }
    if found.cosigned.is_some() {
        sentences.push(
            "these are the coordinators that share the ledger: only the certificate itself says so; compare the beginnings of \
             their keys with `coordinator members`"
                .to_owned(),
        );
    }
    sentences
}

fn time(ms: u64) -> String {
    let at = std::time::UNIX_EPOCH.checked_add(Duration::from_millis(ms));
    at.map_or_else(|| format!("{ms} ms"), |at| humantime::format_rfc3339_seconds(at).to_string())
}
