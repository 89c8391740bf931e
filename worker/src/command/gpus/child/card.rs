//! Answers the worker's requests with the card.

use std::{
    collections::BTreeMap,
    num::NonZeroUsize,
    ops::Range,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::{Duration, Instant},
};

use arithmetic::{
    card::{CardOperation, LongCard as _},
    control::Control,
    residues::Modulus,
};
use evaluator::scan::ScanProgress;
use gpu::{GpuAdapter, GpuCard, GpuEngine, GpuError, Variant, screening::CardTester, watch::DriverCall};
use job::task::Task;
use screening::{RoundSeed, UnitTester as _, UnitTrouble};

use super::link;
use crate::{
    gpus::{
        failure::{CardFailure, FailureCause},
        listing::AdapterListing,
        protocol::{CardNotice, CardReply, CardRequest, CardSelection},
    },
    rates::{
        kernels::KERNELS,
        measure::{MeasureError, MeasuredCard, MeasuredEngine},
    },
};

/// How often the worker hears where a scan could resume.
const RESUMABLE_INTERVAL: Duration = Duration::from_millis(250);

static CARD: OnceLock<SelectedCard> = OnceLock::new();

#[derive(Debug)]
struct SelectedCard {
    adapter: GpuAdapter,
    flips_bits: bool,
    /// By variant, and by whether a drill flips their bits.
    engines: Mutex<BTreeMap<(Variant, bool), Arc<GpuEngine>>>,
}

/// Returns the card's name for messages.
pub(super) fn device_name() -> String {
    CARD.get().map_or_else(|| "a GPU".to_owned(), |card| card.adapter.device_name())
}

fn card() -> &'static SelectedCard {
    CARD.get().expect("the worker has selected a card")
}

fn select(selection: &CardSelection) -> Result<(), GpuError> {
    let unusable =
        |reason: String| GpuError::Unusable { device: selection.adapter.device_name.clone(), reason };
    let pool = rayon::ThreadPoolBuilder::new().num_threads(selection.threads.map_or(0, NonZeroUsize::get));
    pool.thread_name(|number| format!("points-{number}"))
        .build_global()
        .map_err(|error| unusable(error.to_string()))?;
    let _call = DriverCall::begin();
    let adapter = GpuAdapter::all().into_iter().find(|adapter| selection.adapter.is(adapter));
    let adapter = adapter.ok_or_else(|| unusable("its driver does not list it any more".to_owned()))?;
    CARD.get_or_init(|| SelectedCard {
        adapter,
        flips_bits: selection.flips_bits,
        engines: Mutex::default(),
    });
    Ok(())
}

impl SelectedCard {
    fn engines(&self) -> MutexGuard<'_, BTreeMap<(Variant, bool), Arc<GpuEngine>>> {
        self.engines.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens the engine at its first use.
    fn engine(&self, variant: Variant, flips_bits: bool) -> Result<Arc<GpuEngine>, GpuError> {
        let mut engines = self.engines();
        if let Some(engine) = engines.get(&(variant, flips_bits)) {
            return Ok(Arc::clone(engine));
        }
        let engine = GpuEngine::untested(&self.adapter, variant)?;
        let engine = Arc::new(if flips_bits { engine.with_bit_flip() } else { engine });
        engines.insert((variant, flips_bits), Arc::clone(&engine));
        Ok(engine)
    }

    /// The drill stands for a fault that the known-answer tests miss.
    fn engine_for_work(&self, variant: Variant) -> Result<Arc<GpuEngine>, GpuError> {
        self.engine(variant, self.flips_bits)
    }

    /// Keeps only the engine of the fastest variant open.
    fn rank_variants(&self) -> Result<Vec<Variant>, GpuError> {
        let mut engines = GpuEngine::fastest_first(&self.adapter)?;
        let variants: Vec<Variant> = engines.iter().map(GpuEngine::variant).collect();
        self.engines().insert((variants[0], false), Arc::new(engines.remove(0)));
        let _call = DriverCall::begin();
        drop(engines);
        Ok(variants)
    }

    /// A driver may report a failure while no call waits for it.
    fn check(&self) -> Result<(), GpuError> {
        self.engines().values().find_map(|engine| engine.first_fault()).map_or(Ok(()), Err)
    }
}

/// What a channel keeps from one request to the next.
#[derive(Debug, Default)]
pub(super) struct ChannelWork {
    long_integers: Option<GpuCard>,
    tester: Option<CardTester>,
}

impl ChannelWork {
    /// Replaces the words that are `attached` to the request by those of the reply.
    pub(super) fn answer(
        &mut self,
        request: CardRequest,
        attached: &mut Vec<Vec<u32>>,
        control: &Control,
    ) -> Result<CardReply, CardFailure> {
        let trouble = |UnitTrouble(message)| CardFailure { cause: FailureCause::Lost, message };
        Ok(match request {
            CardRequest::List(choices) => {
                let _call = DriverCall::begin();
                CardReply::Listing(AdapterListing::of(&choices))
            }
            CardRequest::Select(selection) => select(&selection).map(|()| CardReply::Done)?,
            CardRequest::RankVariants => CardReply::Variants(card().rank_variants()?),
            CardRequest::Admit(family, variant) => {
                card().engine(variant, false)?.check_known_answers(family)?;
                CardReply::Done
            }
            CardRequest::Destroy(variant) => {
                card().engine_for_work(variant)?.destroy();
                CardReply::Done
            }
            CardRequest::Compute { variant, task, resumed } => {
                checked(compute(variant, &task, resumed, control))?
            }
            CardRequest::SumSeries { variant, series, terms, moduli } => {
                let moduli: Vec<_> =
                    moduli.into_iter().map(|value| Modulus::new(value).expect("a modulus")).collect();
                let residues =
                    card().engine_for_work(variant)?.series_residues(&series, terms, &moduli, control);
                checked(residues.map(CardReply::Residues))?
            }
            CardRequest::Reserve { variant, product_words, bytes_max } => {
                let _call = DriverCall::begin();
                self.long_integers = None;
                let spare_bytes = card().adapter.spare_bytes().min(bytes_max.unwrap_or(u64::MAX));
                let long_integers =
                    self.long_integers.insert(GpuCard::new(card().engine_for_work(variant)?, spare_bytes));
                let room = long_integers.reserve(product_words);
                checked(Ok(CardReply::Room { room, allocated_bytes: long_integers.allocated_bytes() }))?
            }
            CardRequest::Operate { operations, reads } => {
                checked(Ok(self.operate(operations, &reads, attached, control)))?
            }
            CardRequest::OpenTester(options) => {
                let _call = DriverCall::begin();
                let tester = CardTester::open(&card().adapter, options).map_err(trouble)?;
                CardReply::Tests(self.tester.insert(tester).plan().clone())
            }
            CardRequest::TestRound { test, seed, number } => {
                let tester = self.tester.as_mut().expect("the worker has opened a tester");
                let mut words = Vec::new();
                tester.run(test, RoundSeed { seed, number }, &mut words).map_err(trouble)?;
                CardReply::Words(words)
            }
            CardRequest::MeasurePeak(variant) => {
                CardReply::Peak(card().engine_for_work(variant)?.measure_integer_peak()?.operations_per_s)
            }
            CardRequest::MeasureKernel { variant, kernel, after } => measure(variant, kernel, after)?,
            CardRequest::Cancel => unreachable!("it is not queued"),
        })
    }

    fn operate(
        &mut self,
        mut operations: Vec<CardOperation>,
        reads: &[Range<u32>],
        attached: &mut Vec<Vec<u32>>,
        control: &Control,
    ) -> CardReply {
        let started = Instant::now();
        let mut written = std::mem::take(attached).into_iter();
        for operation in &mut operations {
            if let CardOperation::Write { words, .. } = operation {
                *words = written.next().expect("each write has its words");
            }
        }
        let progress = |permille: u64| {
            control.set_permille(permille.try_into().unwrap_or(u16::MAX));
            control.check().is_ok()
        };
        let ran = self.long_integers.as_mut().map(|card| card.run(&operations, reads, &progress));
        let Some(Ok(read)) = ran else { return CardReply::Declined };
        *attached = read;
        CardReply::Operated(started.elapsed())
    }
}

/// Returns the card's first failure if it has one, because a later error may not name the cause.
fn checked(result: Result<CardReply, GpuError>) -> Result<CardReply, GpuError> {
    card().check()?;
    result.or_else(|error| match error {
        GpuError::Differs { place: Some(place), .. } => Ok(CardReply::Differs(place)),
        error if error.ends_service() => Err(error),
        _ => Ok(CardReply::Declined),
    })
}

fn compute(
    variant: Variant,
    task: &[u8],
    resumed: ScanProgress,
    control: &Control,
) -> Result<CardReply, GpuError> {
    let task = Task::from_hashed_bytes(task).map_err(|_| GpuError::NoKernel)?;
    let mut sent_at = Instant::now();
    let mut save = |progress: &ScanProgress| {
        if sent_at.elapsed() >= RESUMABLE_INTERVAL {
            link::send(&CardNotice::Resumable(progress.clone()), &[]);
            sent_at = Instant::now();
        }
    };
    let outcome = card().engine_for_work(variant)?.resume(&task, resumed, &mut save, control)?;
    Ok(CardReply::Computed {
        outcome: outcome.into_bytes().into(),
        card_work: control.card_work(),
        host_work: control.host_work(),
    })
}

fn measure(variant: Variant, kernel: usize, after: u64) -> Result<CardReply, CardFailure> {
    let measured =
        MeasuredCard { engine: card().engine_for_work(variant)?, spare_bytes: card().adapter.spare_bytes() };
    match (KERNELS[kernel].measure)(MeasuredEngine::Gpu(&measured), after) {
        Ok(rates) => Ok(CardReply::Rates(rates)),
        Err(MeasureError::Gpu(error)) => Err(error.into()),
        Err(error) => Err(CardFailure { cause: FailureCause::Unavailable, message: error.to_string() }),
    }
}
