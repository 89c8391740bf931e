//! `worker gpus`: lists this machine's GPUs, each with its rate of digit extraction, and what hides others.

use std::process::ExitCode;

use gpu::{GpuAdapter, GpuEngine, GpuError, Variant, diagnosis::GpuProblem};
use serde_json::{Value, json};

use crate::{
    arguments::ListGpus,
    bench::{
        kernels::digit_extraction,
        measure::{MeasureError, MeasuredEngine},
        report::format_si,
    },
    gpus::CardLoan,
};

/// The digit position at which the rate is measured.
const LISTED_AFTER: u64 = 100_000_000;

/// An adapter that has passed its known-answer tests.
struct ListedRate {
    variant: Variant,
    terms_per_s: f64,
}

pub(crate) fn list_gpus(arguments: &ListGpus) -> Result<ExitCode, MeasureError> {
    let adapters = GpuAdapter::all();
    let problems = GpuAdapter::problems(&adapters);
    let mut listed = Vec::new();
    for adapter in &adapters {
        let rate = rate_of(adapter);
        if arguments.json {
            listed.push(adapter_json(adapter, &rate));
        } else {
            print_adapter(adapter, &rate);
        }
    }
    if arguments.json {
        let problems: Vec<Value> = problems.iter().map(problem_json).collect();
        println!("{}", json!({ "after": LISTED_AFTER, "adapters": listed, "problems": problems }));
    }
    if adapters.is_empty() {
        return Err(GpuError::NoAdapter(problems).into());
    }
    if !arguments.json {
        for problem in &problems {
            println!("problem: {}", problem.finding());
            println!("   remedy    {}", problem.remedy());
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn rate_of(adapter: &GpuAdapter) -> Result<ListedRate, MeasureError> {
    let loan = CardLoan::for_measuring(GpuEngine::open(adapter)?, adapter);
    let terms_per_s = digit_extraction(MeasuredEngine::Gpu(&loan), LISTED_AFTER)?.items_per_s;
    Ok(ListedRate { variant: loan.engine.variant(), terms_per_s })
}

fn print_adapter(adapter: &GpuAdapter, rate: &Result<ListedRate, MeasureError>) {
    println!("{}  {} ({})", adapter.index(), adapter.name(), adapter.kind());
    println!("   driver    {}", adapter.driver());
    println!("   kernels   {}", variants(adapter).join(", "));
    for (name, value) in adapter.limits() {
        println!("   {name} {value}");
    }
    match rate {
        Ok(ListedRate { variant, terms_per_s }) => println!(
            "   digit_extraction {} terms/s (pi after {LISTED_AFTER} digits, {variant} kernels); known-answer tests passed",
            format_si(*terms_per_s)
        ),
        Err(error) => println!("   out of service: {error}"),
    }
}

fn adapter_json(adapter: &GpuAdapter, rate: &Result<ListedRate, MeasureError>) -> Value {
    let limits: serde_json::Map<String, Value> =
        adapter.limits().into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect();
    json!({
        "index": adapter.index(),
        "name": adapter.name(),
        "device": adapter.device_name(),
        "type": adapter.kind(),
        "driver": adapter.driver(),
        "variants": variants(adapter),
        "chosen_variant": rate.as_ref().ok().map(|rate| rate.variant.to_string()),
        "limits": limits,
        "digit_extraction_terms_per_s": rate.as_ref().ok().map(|rate| rate.terms_per_s),
        "error": rate.as_ref().err().map(ToString::to_string),
    })
}

fn problem_json(problem: &GpuProblem) -> Value {
    json!({
        "code": problem.code(),
        "vendor": problem.vendor.map(|vendor| vendor.to_string()),
        "finding": problem.finding(),
        "remedy": problem.remedy(),
    })
}

fn variants(adapter: &GpuAdapter) -> Vec<String> {
    adapter.variants().iter().map(ToString::to_string).collect()
}
