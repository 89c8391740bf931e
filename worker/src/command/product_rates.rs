//! Benchmarks long integer multiplication on each engine of this machine. Computing decimals consists of such
//! products.

use std::time::{Duration, Instant};

use compute::{engine, product};
use gpu::{GpuEngine, GpuError, multiplications_per_long_product};
use serde_json::{Value, json};

use crate::survey::SurveyError;

/// The factor lengths in words, from 1 million to 67 million bits.
const WORDS: [usize; 3] = [1 << 14, 1 << 17, 1 << 20];
/// The best of this many runs is reported.
const RUNS: usize = 3;
/// Once a product takes longer than this, longer factors are skipped.
const PRODUCT_TIME_MAX: Duration = Duration::from_secs(1);

/// The results of one engine.
pub(crate) struct ProductRow {
    engine: String,
    variant: String,
    products: Vec<ProductTiming>,
}

/// The result for one factor length.
struct ProductTiming {
    bits: usize,
    seconds: f64,
    /// The fraction of the adapter's integer peak. `None` for the CPU.
    share_of_peak: Option<f64>,
}

pub(crate) fn on_cpu(threads: usize) -> Result<ProductRow, SurveyError> {
    let pool = rayon::ThreadPoolBuilder::new().num_threads(threads).build()?;
    let products = measure(|a, b| {
        pool.install(|| std::hint::black_box(product::multiply_on_cpu(a, b)));
        Ok::<_, SurveyError>(true)
    })?;
    let plural = if threads == 1 { "" } else { "s" };
    let engine = engine::cpu_name();
    let variant = format!("{threads} thread{plural}");
    Ok(ProductRow { engine, variant, products })
}

pub(crate) fn on_gpu(engine: &GpuEngine, peak_operations_per_s: f64) -> Result<ProductRow, GpuError> {
    let mut products =
        measure(|a, b| Ok::<_, GpuError>(engine.long_products_blocking([a], Some(b))?.is_some()))?;
    for product in &mut products {
        let multiplications = multiplications_per_long_product(engine.variant(), 2 * product.bits / 64);
        // Half of the peak's operations are multiplications.
        product.share_of_peak = Some(multiplications / product.seconds / (peak_operations_per_s / 2.0));
    }
    let (engine, variant) = (engine.device_name().to_owned(), engine.variant().to_string());
    Ok(ProductRow { engine, variant, products })
}

/// Returns the best time for each factor length. Stops early if `multiply` returns `false` because the
/// factors do not fit.
fn measure<E>(multiply: impl Fn(&[u64], &[u64]) -> Result<bool, E>) -> Result<Vec<ProductTiming>, E> {
    let mut all = Vec::new();
    for words in WORDS {
        let a = product::sample(words, 1 << 40);
        let b = product::sample(words, 1 << 41);
        // This warm-up run creates the buffers and kernels.
        if !multiply(&a, &b)? {
            break;
        }
        let mut best = Duration::MAX;
        for _ in 0..RUNS {
            let start = Instant::now();
            multiply(&a, &b)?;
            best = best.min(start.elapsed());
        }
        all.push(ProductTiming { bits: 64 * words, seconds: best.as_secs_f64(), share_of_peak: None });
        if best > PRODUCT_TIME_MAX {
            break;
        }
    }
    Ok(all)
}

pub(crate) fn print(rows: &[ProductRow]) {
    println!("long products: milliseconds and share of the peak, by factor size in millions of bits");
    print!("{:<44}{:<12}", "engine", "variant");
    for words in WORDS {
        print!("{:>16}", words * 64 / 1_000_000);
    }
    println!();
    for ProductRow { engine, variant, products } in rows {
        print!("{engine:<44}{variant:<12}");
        for ProductTiming { seconds, share_of_peak, .. } in products {
            let share = share_of_peak.map_or_else(String::new, |share| format!(" {:4.1} %", share * 100.0));
            print!("{:>16}", format!("{:.2}{share}", seconds * 1000.0));
        }
        println!();
    }
}

pub(crate) fn json(rows: &[ProductRow]) -> Vec<Value> {
    let of_row = |row: &ProductRow| {
        let ProductRow { engine, variant, products } = row;
        let of_product = |product: &ProductTiming| {
            json!({
                "engine": engine,
                "variant": variant,
                "factor_bits": product.bits,
                "seconds": product.seconds,
                "share_of_integer_peak": product.share_of_peak,
            })
        };
        products.iter().map(of_product).collect::<Vec<_>>()
    };
    rows.iter().flat_map(of_row).collect()
}
