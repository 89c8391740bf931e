//! Opens the adapters that the tests run on.

use std::sync::{Arc, LazyLock};

use arithmetic::card::LongCard;
use gpu::{GpuAdapter, GpuCard, GpuEngine, KernelFamily, Variant};

/// Returns an engine for every adapter and variant. The tests share them, because a software adapter takes
/// seconds to compile its kernels.
pub(crate) fn engines() -> &'static [Arc<GpuEngine>] {
    static ENGINES: LazyLock<Vec<Arc<GpuEngine>>> =
        LazyLock::new(|| open_engines().into_iter().map(Arc::new).collect());
    note_skip(&ENGINES);
    &ENGINES
}

/// Returns a card for one computation.
pub(crate) fn long_card(engine: &Arc<GpuEngine>, spare_bytes: u64) -> Box<dyn LongCard> {
    Box::new(GpuCard::new(Arc::clone(engine), spare_bytes))
}

/// Lists the adapters and prints their names. The result is empty only if `QUORATE_GPU_TESTS=skip` is set.
pub(crate) fn adapters() -> Vec<GpuAdapter> {
    let adapters = GpuAdapter::all();
    if adapters.is_empty() {
        let may_skip = std::env::var("QUORATE_GPU_TESTS").is_ok_and(|value| value == "skip");
        assert!(
            may_skip,
            "no GPU adapter: install a Vulkan driver (mesa-vulkan-drivers has a software one), or set \
             QUORATE_GPU_TESTS=skip to let the GPU tests pass without one"
        );
    }
    note_skip(&adapters);
    for adapter in &adapters {
        println!("adapter {}: {}", adapter.index(), adapter.device_name());
    }
    adapters
}

/// Opens new engines, for a test that puts them out of service.
pub(crate) fn open_engines() -> Vec<GpuEngine> {
    let mut engines = Vec::new();
    for adapter in adapters() {
        for variant in adapter.variants() {
            engines.push(GpuEngine::untested(&adapter, *variant).expect("opens"));
        }
    }
    engines
}

#[test]
fn the_base_variant_runs_on_every_adapter() {
    for adapter in GpuAdapter::all() {
        assert!(adapter.variants().contains(&Variant::Base), "{}", adapter.name());
        assert!(!adapter.device_name().is_empty() && adapter.device_name().len() <= 64);
        assert!(adapter.limits().iter().all(|(_, value)| *value > 0), "{:?}", adapter.limits());
    }
}

#[test]
fn every_family_passes_its_known_answers_in_every_variant() {
    for engine in engines() {
        for family in KernelFamily::ALL {
            assert_eq!(engine.check_known_answers(family), Ok(()), "{family} ({})", engine.variant());
        }
    }
}

fn note_skip<T>(available: &[T]) {
    if available.is_empty() {
        println!("SKIPPED: no GPU adapter, and QUORATE_GPU_TESTS=skip");
    }
}
