//! Opens the adapters that the tests run on.

use std::sync::{Arc, LazyLock, mpsc};

use gpu::{EngineLoan, GpuAdapter, GpuCard, GpuEngine, GpuError, Variant};

/// Returns an engine for every adapter and variant. The tests share them, because a software adapter takes
/// seconds to compile its kernels.
pub(crate) fn engines() -> &'static [GpuEngine] {
    static ENGINES: LazyLock<Vec<GpuEngine>> = LazyLock::new(open_engines);
    note_skip(&ENGINES);
    &ENGINES
}

/// Like [`engines`], for long integers and searches. These need none of the kernels that the known-answer tests compile.
pub(crate) fn long_engines() -> &'static [Arc<GpuEngine>] {
    static ENGINES: LazyLock<Vec<Arc<GpuEngine>>> = LazyLock::new(|| {
        let open = |adapter: GpuAdapter| {
            adapter
                .variants()
                .iter()
                .map(move |variant| Arc::new(GpuEngine::untested(&adapter, *variant).expect("opens")))
        };
        adapters().into_iter().flat_map(open).collect()
    });
    note_skip(&ENGINES);
    &ENGINES
}

#[derive(Debug)]
struct TestLoan {
    engine: Arc<GpuEngine>,
    spare_bytes: u64,
    errors: mpsc::SyncSender<GpuError>,
}

impl EngineLoan for TestLoan {
    fn engine(&self) -> &GpuEngine {
        &self.engine
    }

    fn spare_bytes(&self) -> u64 {
        self.spare_bytes
    }

    fn report(&self, error: &GpuError) {
        assert!(self.errors.try_send(error.clone()).is_ok(), "no test expects this: {error}");
    }
}

/// Returns a card for one computation, and the errors that it reports.
pub(crate) fn long_card(
    engine: &Arc<GpuEngine>,
    spare_bytes: u64,
) -> (Box<GpuCard>, mpsc::Receiver<GpuError>) {
    let (errors, reported) = mpsc::sync_channel(8);
    (Box::new(GpuCard::new(TestLoan { engine: Arc::clone(engine), spare_bytes, errors })), reported)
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
            engines.push(GpuEngine::open_variant(&adapter, *variant).expect("the known-answer tests pass"));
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

fn note_skip<T>(available: &[T]) {
    if available.is_empty() {
        println!("SKIPPED: no GPU adapter, and QUORATE_GPU_TESTS=skip");
    }
}
