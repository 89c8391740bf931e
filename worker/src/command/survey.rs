//! `worker gpus`: lists this machine's GPUs, each with its families of kernels and its rate of digit extraction, and what
//! hides others.

use std::{process::ExitCode, sync::Arc};

use gpu::{GpuChoice, KernelFamily, Variant};
use serde_json::{Value, json};
use tokio::sync::watch;

use crate::{
    arguments::ListGpus,
    bench::report::format_si,
    gpus::{
        census,
        failure::CardFailure,
        listing::{AdapterListing, ListedAdapter, ListedProblem},
        protocol::{CardReply, CardRequest},
        slot::{AdmittedKernels, GpuOptions, GpuSlot},
    },
    rates::{kernels::DIGIT_EXTRACTION, measure::MeasureError},
};

/// The digit position at which the rate is measured.
const LISTED_AFTER: u64 = 100_000_000;

/// What the known-answer tests of one family have shown.
struct FamilyFinding {
    family: KernelFamily,
    passed: Option<Variant>,
    /// A failure without a variant has kept the tests from running.
    failures: Vec<(Option<Variant>, CardFailure)>,
    /// Only digit extraction has a rate.
    terms_per_s: Option<f64>,
}

pub(crate) fn list_gpus(arguments: &ListGpus) -> Result<ExitCode, MeasureError> {
    let options = GpuOptions { driving: arguments.driving, ..GpuOptions::default() };
    let AdapterListing { all, problems, chosen, .. } = census::list(&[GpuChoice::Best], options.driving);
    let mut listed = Vec::new();
    for card in &all {
        if !arguments.json {
            println!("{}  {} ({})", card.index, card.name, card.kind);
        }
        let mut json = survey(card, options, arguments.json);
        let mut reserves = Vec::new();
        for reserve in &card.reserves {
            if !arguments.json {
                println!(
                    "   reserve   the same card with another driver, which --gpu={} chooses",
                    reserve.index
                );
            }
            reserves.push(survey(reserve, options, arguments.json));
        }
        json["reserves"] = reserves.into();
        listed.push(json);
    }
    if arguments.json {
        let problems: Vec<Value> = problems.iter().map(problem_json).collect();
        println!("{}", json!({ "after": LISTED_AFTER, "adapters": listed, "problems": problems }));
    }
    // Without any adapter, the error names the problems, or the first driver that has failed.
    if !arguments.json && (!all.is_empty() || problems.iter().any(ListedProblem::is_failed_driver)) {
        for problem in &problems {
            println!("problem: {}", problem.finding);
            println!("   remedy    {}", problem.remedy);
        }
    }
    if all.is_empty() {
        chosen?;
    }
    Ok(ExitCode::SUCCESS)
}

/// Tests one adapter, unless its card belongs to other jobs. Prints each finding as it is made, unless `is_quiet`.
fn survey(adapter: &ListedAdapter, options: GpuOptions, is_quiet: bool) -> Value {
    if !is_quiet {
        print_adapter(adapter);
    }
    let slot = GpuSlot::new(adapter.clone(), options, watch::Sender::default());
    let mut findings = Vec::new();
    for family in KernelFamily::ALL.into_iter().filter(|_| adapter.withheld.is_none()) {
        let finding = examine(&slot, family);
        if !is_quiet {
            print_finding(&finding);
        }
        findings.push(finding);
    }
    adapter_json(adapter, &findings)
}

fn examine(slot: &Arc<GpuSlot>, family: KernelFamily) -> FamilyFinding {
    let admitted = slot.admit(family);
    let failures = slot.refusals(family).into_iter().map(|(variant, failure)| (Some(variant), failure));
    let mut finding = FamilyFinding { family, passed: None, failures: failures.collect(), terms_per_s: None };
    match admitted {
        Ok(Some(kernels)) => {
            match (family == KernelFamily::HexDigits).then(|| terms_per_s(&kernels)).transpose() {
                Ok(rate) => {
                    finding.passed = Some(kernels.variant);
                    finding.terms_per_s = rate;
                }
                Err(failure) => finding.failures.push((Some(kernels.variant), failure)),
            }
        }
        Ok(None) => {}
        Err(failure) => finding.failures.push((None, failure)),
    }
    finding
}

fn terms_per_s(kernels: &AdmittedKernels) -> Result<f64, CardFailure> {
    let channel = kernels.channel(KernelFamily::HexDigits);
    let request = CardRequest::MeasureKernel {
        variant: kernels.variant,
        kernel: DIGIT_EXTRACTION,
        after: LISTED_AFTER,
    };
    match channel.ask(&request)? {
        CardReply::Rates(rates) if !rates.is_empty() => Ok(rates[0].items_per_s),
        _ => Err(channel.unexpected()),
    }
}

fn print_adapter(adapter: &ListedAdapter) {
    println!("   driver    {}", adapter.driver);
    println!("   kernels   {}", variants(adapter).join(", "));
    for (name, value) in &adapter.limits {
        println!("   {name} {value}");
    }
    if let Some(reason) = &adapter.withheld {
        println!("   not tested, and left to other jobs: {reason}");
    }
}

fn print_finding(FamilyFinding { family, passed, failures, terms_per_s }: &FamilyFinding) {
    match passed {
        Some(variant) => println!("   {family:<21}known-answer tests passed, {variant} kernels"),
        None => println!("   {family:<21}out of service"),
    }
    for (variant, failure) in failures {
        match variant {
            Some(variant) => println!("      the {variant} kernels failed: {failure}"),
            None => println!("      not tested: {failure}"),
        }
    }
    if let Some(rate) = terms_per_s {
        println!("      digit_extraction {} terms/s (pi after {LISTED_AFTER} digits)", format_si(*rate));
    }
}

/// The first finding is that of digit extraction.
fn adapter_json(adapter: &ListedAdapter, findings: &[FamilyFinding]) -> Value {
    let limits: serde_json::Map<String, Value> =
        adapter.limits.iter().map(|(name, value)| (name.clone(), (*value).into())).collect();
    let mut unused = findings.iter().filter(|finding| finding.passed.is_none());
    json!({
        "index": adapter.index,
        "name": adapter.name,
        "device": adapter.device_name,
        "type": adapter.kind,
        "driver": adapter.driver,
        "variants": variants(adapter),
        "chosen_variant": findings.first().and_then(|finding| finding.passed).map(|variant| variant.to_string()),
        "limits": limits,
        "digit_extraction_terms_per_s": findings.first().and_then(|finding| finding.terms_per_s),
        "withheld": adapter.withheld,
        "families": findings.iter().map(finding_json).collect::<Vec<_>>(),
        "error": unused.find_map(|finding| finding.failures.first()).map(|(_, failure)| &failure.message),
    })
}

fn finding_json(finding: &FamilyFinding) -> Value {
    let name = |variant: &Option<Variant>| variant.map(|variant| variant.to_string());
    let failures = finding
        .failures
        .iter()
        .map(|(variant, failure)| json!({ "variant": name(variant), "error": failure.message }));
    json!({
        "name": finding.family.to_string(),
        "variant": name(&finding.passed),
        "failures": failures.collect::<Vec<_>>(),
    })
}

fn problem_json(problem: &ListedProblem) -> Value {
    json!({ "code": problem.code, "vendor": problem.vendor, "finding": problem.finding, "remedy": problem.remedy })
}

fn variants(adapter: &ListedAdapter) -> Vec<String> {
    adapter.variants.iter().map(ToString::to_string).collect()
}
