//! Holds the results of `worker bench`, and prints them as tables or as JSON.

use serde_json::{Value, json};

use crate::rates::kernels::{FACTOR_BITS, FRACTION_BITS, KERNELS, KernelRate, RANGE_BODY, RateForm};

/// One engine's results so far.
#[derive(Default)]
pub(super) struct EngineRates {
    name: String,
    variant: String,
    /// The peak rate of 32-bit operations. `None` for the CPU.
    pub(super) peak: Option<f64>,
    /// The measurements of the kernels that have finished, in the order of [`KERNELS`].
    pub(super) kernels: Vec<Vec<KernelRate>>,
}

impl EngineRates {
    pub(super) fn new(name: String, variant: String) -> Self {
        Self { name, variant, ..Self::default() }
    }

    pub(super) fn left_out(&self) -> Vec<&'static str> {
        KERNELS.iter().skip(self.kernels.len()).map(|kernel| kernel.name).collect()
    }

    fn of_kernel(&self, kernel: usize) -> &[KernelRate] {
        self.kernels.get(kernel).map_or(&[], Vec::as_slice)
    }

    fn variant_of(&self, measurement: &KernelRate) -> String {
        format!("{}{}", if measurement.is_twin { "twin, " } else { "" }, self.variant)
    }

    fn share_of_peak(&self, measurement: &KernelRate) -> Option<f64> {
        // Half of the peak's operations are multiplications.
        Some(measurement.items_per_s * measurement.multiplications? / (self.peak? / 2.0))
    }
}

pub(super) struct KernelRates {
    /// The CPU on one thread, the CPU on all threads, and then the GPUs.
    pub(super) engines: Vec<EngineRates>,
    /// Why kernels were left out. `None` if all were measured.
    pub(super) stopped: Option<String>,
}

/// How many times as fast as all threads of the CPU a card is, in its faster variant.
struct CardGain<'r> {
    card: &'r EngineRates,
    kernel: &'static str,
    work: &'static str,
    ratio: f64,
}

impl KernelRates {
    /// Compares whole tasks, so a range is not compared with the kernel's twin. Omits what was not measured.
    fn gains(&self) -> Vec<CardGain<'_>> {
        let [_, cores, cards @ ..] = &self.engines[..] else { return Vec::new() };
        let mut gains = Vec::new();
        for variants in cards.chunk_by(|one, other| one.name == other.name) {
            for (number, kernel) in KERNELS.iter().enumerate() {
                let Some(work) = kernel.summary else { continue };
                let rate = |engine: &EngineRates| Some(engine.of_kernel(number).first()?.items_per_s);
                let gain = |card| {
                    Some(CardGain { card, kernel: kernel.name, work, ratio: rate(card)? / rate(cores)? })
                };
                gains.extend(
                    variants.iter().filter_map(gain).max_by(|one, other| one.ratio.total_cmp(&other.ratio)),
                );
            }
        }
        gains
    }

    fn summary(&self) -> Vec<String> {
        let gains = self.gains();
        if gains.is_empty() {
            return vec!["no card was measured".to_owned()];
        }
        let width = gains.iter().map(|gain| gain.card.name.chars().count()).max().unwrap_or(0);
        let title = format!(
            "how many times as fast as this machine's cores ({}) each card is:",
            self.engines[1].variant
        );
        let row = |CardGain { card, work, ratio, .. }: &CardGain<'_>| {
            let decimals = if *ratio < 0.1 { 4 } else { 2 };
            format!("{:<width$}  {work:<20}{ratio:>10.decimals$}", card.name)
        };
        std::iter::once(title).chain(gains.iter().map(row)).collect()
    }

    /// Returns a rate relative to the CPU on one thread and on all, or to the twin if the kernel has one. A missing
    /// rate gives NaN, which is `null` in JSON.
    fn ratios(&self, kernel: usize, measurement: &KernelRate) -> [f64; 2] {
        let baseline =
            |cpu: usize| self.engines[cpu].of_kernel(kernel).last().map_or(f64::NAN, |base| base.items_per_s);
        [0, 1].map(|cpu| measurement.items_per_s / baseline(cpu))
    }

    pub(super) fn text(&self, after: u64) -> String {
        let mut lines = Vec::new();
        for (number, kernel) in KERNELS.iter().enumerate() {
            lines.push((kernel.title)(after));
            lines.push(header(kernel.form));
            for engine in &self.engines {
                lines.extend(self.rows(number, engine));
            }
            if number == 0 {
                lines.extend(self.engines.iter().filter_map(
                    |EngineRates { name, variant, peak, .. }| {
                        Some(format!(
                            "integer peak: {name} ({variant}): {} 32-bit operations/s",
                            format_si((*peak)?)
                        ))
                    },
                ));
            }
        }
        for engine in self.unfinished() {
            lines.push(format!(
                "left out: {} ({}): {}",
                engine.name,
                engine.variant,
                engine.left_out().join(", ")
            ));
        }
        lines.extend(self.stopped.iter().map(|reason| format!("stopped early: {reason}")));
        lines.push(String::new());
        lines.extend(self.summary());
        lines.join("\n")
    }

    fn unfinished(&self) -> impl Iterator<Item = &EngineRates> {
        self.engines.iter().filter(|engine| !engine.left_out().is_empty())
    }

    /// Returns an engine's lines in the table of a kernel.
    fn rows(&self, kernel: usize, engine: &EngineRates) -> Vec<String> {
        let Some(measurements) = engine.kernels.get(kernel) else { return Vec::new() };
        let form = KERNELS[kernel].form;
        let percent = |measurement| engine.share_of_peak(measurement).map(|share| share * 100.0);
        if let RateForm::ByFactorLength = form {
            let cells = measurements.iter().map(|measurement| {
                let share =
                    percent(measurement).map_or_else(String::new, |percent| format!(" {percent:4.1} %"));
                format!("{:.2}{share}", 1000.0 / measurement.items_per_s)
            });
            return vec![row(form, &engine.name, &engine.variant, cells)];
        }
        let rate_row = |measurement| {
            let [one, all] = self.ratios(kernel, measurement).map(|ratio| format!("{ratio:.2}"));
            let share = percent(measurement).map_or_else(String::new, |percent| format!("{percent:.1} %"));
            row(
                form,
                &engine.name,
                &engine.variant_of(measurement),
                [format_si(measurement.items_per_s), one, all, share],
            )
        };
        measurements.iter().map(rate_row).collect()
    }

    pub(super) fn json(&self, after: u64) -> Value {
        let mut rates = Vec::new();
        let mut range_rates = Vec::new();
        let mut long_products = Vec::new();
        for engine in &self.engines {
            for (number, kernel) in KERNELS.iter().enumerate() {
                for (position, measurement) in engine.of_kernel(number).iter().enumerate() {
                    let [one, all] = self.ratios(number, measurement);
                    let share = engine.share_of_peak(measurement);
                    let mut row = json!({ "engine": engine.name, "variant": engine.variant_of(measurement) });
                    match kernel.form {
                        RateForm::AgainstCpu { items, has_share } => {
                            row["kernel"] = kernel.name.into();
                            row[format!("{items}_per_s")] = measurement.items_per_s.into();
                            row["ratio_to_one_thread"] = one.into();
                            row["ratio_to_all_threads"] = all.into();
                            if has_share {
                                row["share_of_integer_peak"] = share.into();
                            }
                            rates.push(row);
                        }
                        RateForm::AgainstTwin => {
                            row["kernel"] = kernel.name.into();
                            row["body"] = RANGE_BODY.into();
                            row["values_per_s"] = measurement.items_per_s.into();
                            row["ratio_to_one_thread_of_the_twin"] = one.into();
                            row["ratio_to_all_threads_of_the_twin"] = all.into();
                            range_rates.push(row);
                        }
                        RateForm::ByFactorLength => {
                            row["factor_bits"] = FACTOR_BITS[position].into();
                            row["seconds"] = measurement.items_per_s.recip().into();
                            row["share_of_integer_peak"] = share.into();
                            long_products.push(row);
                        }
                    }
                }
            }
        }
        // The rows of digit extraction come first.
        rates.sort_by_key(|row| row["kernel"] != KERNELS[0].name);
        let peak = |EngineRates { name, variant, peak, .. }: &EngineRates| {
            Some(json!({ "engine": name, "variant": variant, "operations_per_s": (*peak)? }))
        };
        let left_out = |engine: &EngineRates| {
            let EngineRates { name, variant, .. } = engine;
            json!({ "engine": name, "variant": variant, "kernels": engine.left_out(), "reason": self.stopped })
        };
        let gain = |CardGain { card, kernel, work, ratio }| {
            json!({
                "engine": card.name,
                "variant": card.variant,
                "kernel": kernel,
                "work": work,
                "ratio_to_all_threads": ratio,
            })
        };
        json!({
            "after": after,
            "fraction_bits": FRACTION_BITS,
            "rates": rates,
            "range_rates": range_rates,
            "long_products": long_products,
            "integer_peaks": self.engines.iter().filter_map(peak).collect::<Value>(),
            "cards_against_cores": self.gains().into_iter().map(gain).collect::<Value>(),
            "left_out": self.unfinished().map(left_out).collect::<Value>(),
        })
    }
}

fn header(form: RateForm) -> String {
    let with_ratios =
        |items: &str| [&format!("{items}/s"), "/1 thread", "/all", "peak"].map(str::to_owned).to_vec();
    let cells = match form {
        RateForm::AgainstCpu { items, .. } => with_ratios(items),
        RateForm::AgainstTwin => with_ratios("n"),
        RateForm::ByFactorLength => FACTOR_BITS.map(|bits| (bits / 1_000_000).to_string()).to_vec(),
    };
    row(form, "engine", "variant", cells)
}

/// Aligns a line of a table. Cells that the form has no column for are dropped.
fn row(form: RateForm, engine: &str, variant: &str, cells: impl IntoIterator<Item = String>) -> String {
    let variant_width = if let RateForm::AgainstTwin = form { 18 } else { 12 };
    let widths: &[usize] = match form {
        RateForm::AgainstCpu { .. } => &[12, 12, 12, 8],
        RateForm::AgainstTwin => &[12, 12, 12],
        RateForm::ByFactorLength => &[16; FACTOR_BITS.len()],
    };
    let cells = cells.into_iter().zip(widths).map(|(cell, width)| format!("{cell:>width$}"));
    cells.fold(format!("{engine:<44}{variant:<variant_width$}"), |line, cell| line + &cell)
}

/// Formats a value with two decimals and an SI prefix.
pub(crate) fn format_si(value: f64) -> String {
    let prefixes = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];
    let (scale, prefix) = prefixes.into_iter().find(|(scale, _)| value >= *scale).unwrap_or((1.0, ""));
    format!("{:.2} {prefix}", value / scale)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_formatted_with_si_prefixes() {
        let texts = [999.0, 1_500.0, 2e6, 25e9, 16.7e12].map(format_si);
        assert_eq!(texts, ["999.00 ", "1.50 k", "2.00 M", "25.00 G", "16.70 T"]);
    }

    #[test]
    fn the_report_ends_with_each_cards_faster_variant_against_whole_tasks_on_all_threads() {
        let engine = |name: &str, variant: &str, items_per_s, kernels| {
            let own = KernelRate { items_per_s, ..KernelRate::default() };
            let twin = KernelRate { items_per_s: 1.0, is_twin: true, ..own };
            EngineRates {
                kernels: vec![vec![own, twin]; kernels],
                ..EngineRates::new(name.into(), variant.into())
            }
        };
        let engines = vec![
            engine("cpu", "1 thread", 2.0, 4),
            engine("cpu", "4 threads", 8.0, 4),
            engine("fast", "32-bit", 80.0, 4),
            engine("fast", "64-bit", 100.0, 1),
            engine("slow", "32-bit", 0.02, 1),
            engine("late", "32-bit", 0.0, 0),
        ];
        let mut report = KernelRates { engines, stopped: None };
        let table = [
            "how many times as fast as this machine's cores (4 threads) each card is:",
            "fast  hexadecimal digits       12.50",
            "fast  ranges                   10.00",
            "slow  hexadecimal digits      0.0025",
        ];
        assert!(report.text(7).ends_with(&table.join("\n")), "{}", report.text(7));
        let row = &report.json(7)["cards_against_cores"][1];
        assert_eq!([&row["engine"], &row["variant"], &row["work"]], ["fast", "32-bit", "ranges"]);
        assert_eq!(row["ratio_to_all_threads"], 10.0);
        report.engines.truncate(2);
        assert!(report.text(7).ends_with("no card was measured"));
    }

    #[test]
    fn ratios_are_to_the_cpu_and_for_ranges_to_its_twin() {
        let cpu = |items_per_s: f64| {
            let own = KernelRate { items_per_s, ..KernelRate::default() };
            let twin = KernelRate { items_per_s: items_per_s / 4.0, is_twin: true, ..own };
            EngineRates {
                kernels: vec![vec![own], vec![own], vec![own], vec![own, twin]],
                ..EngineRates::default()
            }
        };
        let report = KernelRates { engines: vec![cpu(8.0), cpu(16.0)], stopped: None }.json(7);
        let column = |field| (2..6).map(|row| report["rates"][row][field].clone()).collect::<Vec<_>>();
        assert_eq!(column("kernel"), ["residues", "series_residues", "residues", "series_residues"]);
        assert_eq!(column("ratio_to_one_thread"), [1.0, 1.0, 2.0, 2.0]);
        assert_eq!(report["range_rates"][2]["ratio_to_one_thread_of_the_twin"], 8.0);
        assert_eq!(report["range_rates"][2]["ratio_to_all_threads_of_the_twin"], 4.0);
    }
}
