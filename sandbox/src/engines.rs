//! Configures wasmtime for each version of the rules.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::{Arc, Mutex, PoisonError},
};

use job::programs::RULES_WITH_STATES;
use wasmtime::{Config, Engine, Module, PoolingAllocationConfig, Result, ensure};

use crate::address_layout::AddressLayout;
use crate::history;
use crate::nan_canonicalization::COSTS;
use crate::wasi::TABLE_MAX;

/// The native stack of a program. It takes memory only as far as a run uses it.
pub(crate) const STACK_BYTES: usize = 256 * 1024 * 1024;
/// The first size of the heap for exceptions. Each collection walks the whole stack, so they must be rare.
const EXCEPTION_HEAP_BYTES: u64 = 4 * 1024 * 1024;
/// The maximum number of tables in a program. Compilers emit one.
const TABLES_MAX: u32 = 8;
/// What the pools of all engines reserve for tables: with and without fuel, under today's and under earlier rules.
#[cfg(target_os = "linux")]
pub(crate) const POOLED_TABLE_BYTES: u64 = 4 * TABLES_MAX as u64 * TABLE_MAX as u64 * 8;

/// The CPU features that the generated code may use.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CodegenTarget {
    /// All features of this CPU.
    Native,
    /// Only the architecture's baseline, for checking that other features change no result.
    Baseline,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct EngineKind {
    has_earlier_rules: bool,
    has_fuel: bool,
    is_pooled: bool,
}

impl EngineKind {
    /// An engine that reuses one memory for all runs, if the [`AddressLayout`] has room for that.
    pub(crate) fn pooled(rules: u32, has_fuel: bool) -> Self {
        Self { has_earlier_rules: rules < RULES_WITH_STATES, has_fuel, is_pooled: true }
    }

    /// An engine for the same machine code that maps a new memory for each run, and unmaps it afterwards.
    pub(crate) fn unpooled(self) -> Self {
        Self { is_pooled: false, ..self }
    }
}

/// Starts each kind of engine when it is first needed, because a pool reserves gigabytes of address space.
#[derive(Clone)]
pub(crate) struct LazyEngines {
    target: CodegenTarget,
    layout: AddressLayout,
    started: Arc<Mutex<BTreeMap<EngineKind, Engine>>>,
}

impl LazyEngines {
    pub(crate) fn new(target: CodegenTarget) -> Self {
        Self { target, layout: AddressLayout::of_this_process(), started: Arc::default() }
    }

    pub(crate) fn get(&self, kind: EngineKind) -> Result<Engine> {
        Ok(match self.started.lock().unwrap_or_else(PoisonError::into_inner).entry(kind) {
            Entry::Occupied(entry) => entry.get().clone(),
            Entry::Vacant(entry) => entry.insert(Engine::new(&self.config(kind)?)?).clone(),
        })
    }

    fn config(&self, kind: EngineKind) -> Result<Config> {
        let mut config = Config::new();
        config
            .operator_cost(COSTS.clone())
            .consume_fuel(kind.has_fuel)
            .relaxed_simd_deterministic(true)
            .wasm_multi_memory(false)
            .wasm_memory64(false)
            .wasm_exceptions(true)
            .gc_heap_initial_size(EXCEPTION_HEAP_BYTES)
            .wasm_backtrace_max_frames(None)
            .generate_address_map(false)
            .native_unwind_info(false)
            .async_stack_size(STACK_BYTES)
            .max_wasm_stack(STACK_BYTES);
        if kind.has_earlier_rules {
            history::restrict(&mut config);
        }
        self.layout.configure(&mut config);
        if kind.is_pooled && self.layout == AddressLayout::Pooled {
            // The heap for exceptions takes the place of a second memory.
            config.allocation_strategy(instance_pool(if kind.has_earlier_rules { 1 } else { 2 }));
        }
        if self.target == CodegenTarget::Baseline {
            // An explicit target disables CPU feature detection.
            config.target(&target_lexicon::HOST.to_string())?;
        }
        Ok(config)
    }
}

/// Refuses the tables that a pool refuses, so that a program is usable under all layouts or under none.
pub(crate) fn check_tables(module: &Module) -> Result<()> {
    let needed = module.resources_required();
    ensure!(
        needed.num_tables <= TABLES_MAX,
        "its count of {} tables exceeds the limit of {TABLES_MAX}",
        needed.num_tables
    );
    let elements = needed.max_initial_table_size.unwrap_or(0);
    ensure!(
        elements <= TABLE_MAX as u64 + 1,
        "a table of {elements} elements exceeds the limit of {TABLE_MAX}"
    );
    Ok(())
}

/// Configures a pool with one instance slot, which is reset between runs. Mapping fresh memory for each run
/// would take longer than a short run.
fn instance_pool(memories: u32) -> PoolingAllocationConfig {
    let mut pool = PoolingAllocationConfig::new();
    pool.total_core_instances(1)
        .max_core_instance_size(16 * 1024 * 1024)
        .total_memories(memories)
        .total_gc_heaps(1)
        .max_memory_size(4 * 1024 * 1024 * 1024)
        .linear_memory_keep_resident(1024 * 1024)
        .total_tables(TABLES_MAX)
        .max_tables_per_module(TABLES_MAX)
        // One above the limit, so that the run's own limiter triggers first.
        .table_elements(TABLE_MAX + 1)
        .table_keep_resident(64 * 1024);
    pool
}
