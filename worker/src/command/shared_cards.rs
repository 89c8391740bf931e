//! Runs the workers of an embedded cluster with this machine's cards, for a `coordinator`, which links no GPU driver.

use std::{sync::Arc, time::Duration};

use cli::exit::{BROKEN, DONE};
use gpu::{GpuChoice, KernelFamily};
use tokio_util::sync::CancellationToken;
use transport::task;
use wire::idle_card::IdleCardCause;
use worker::{
    embedded::{CoreSharing, EmbeddedWorkers},
    machine::card_signs::seems_to_have_card,
    placement::{Placer, PlacerOptions},
};

use crate::{
    arguments::EmbeddedGpuKind,
    gpus::{
        census,
        finder::CardFinder,
        numbers::CardNumbers,
        pool::{Admission, GpuPool},
        slot::GpuOptions,
    },
};

/// A job that the cores end within this time loads no driver, unless it is forecast to be long.
const OPEN_AFTER: Duration = Duration::from_secs(1);

/// Runs the workers until standard input closes or a signal arrives. Returns the exit code.
pub(crate) async fn run(
    workers: &EmbeddedWorkers,
    kind: EmbeddedGpuKind,
    choices: Vec<GpuChoice>,
    prefers_cards: bool,
    options: GpuOptions,
) -> u8 {
    let stop = CancellationToken::new();
    let on_end = stop.clone();
    task::spawn(async move {
        tokio::select! {
            () = cli::detached_after_drain(true, || {}) => {}
            () = cli::interrupted() => {}
        }
        on_end.cancel();
    });
    let pool = Arc::new(GpuPool::new(options));
    let opens_late = kind == EmbeddedGpuKind::Hardware;
    let placer =
        Placer::new(PlacerOptions { prefers_cards, is_embedded: true, opens_late, records: options.records });
    let closed_cards = (opens_late && seems_to_have_card()).then_some(IdleCardCause::NotOpen);
    let placer = Arc::new(placer.with_closed_cards(closed_cards));
    // Workers take turns only at long arithmetic.
    let family = (workers.cores == CoreSharing::InTurns).then_some(KernelFamily::LongIntegers);
    if opens_late {
        task::spawn(open_cards_late(Arc::clone(&pool), Arc::clone(&placer), choices, family));
    } else {
        let admission = family.map_or(Admission::AtOnce, Admission::Only);
        let opening = open_cards(Arc::clone(&pool), kind, choices, admission);
        if stop.run_until_cancelled(opening).await.is_none() {
            return DONE;
        }
    }
    let ended = workers.spawn(pool, placer, &stop).join_all().await;
    if ended.iter().all(Result::is_ok) { DONE } else { BROKEN }
}

/// Opens the cards once the job has proved long, or is forecast to be. They test `family` first, if that is known.
async fn open_cards_late(
    pool: Arc<GpuPool>,
    placer: Arc<Placer>,
    choices: Vec<GpuChoice>,
    family: Option<KernelFamily>,
) {
    let long_task = tokio::time::timeout(OPEN_AFTER, placer.long_task()).await.ok().flatten();
    let family = long_task.and_then(|task| KernelFamily::of(&task)).or(family);
    let admission = family.map_or(Admission::AtFirstUse, Admission::Only);
    open_cards(Arc::clone(&pool), EmbeddedGpuKind::Hardware, choices, admission).await;
    placer.stop_expecting_cards(&*pool);
}

async fn open_cards(
    pool: Arc<GpuPool>,
    kind: EmbeddedGpuKind,
    choices: Vec<GpuChoice>,
    admission: Admission,
) {
    let takes_software =
        kind == EmbeddedGpuKind::Any || choices.iter().any(|choice| *choice != GpuChoice::Best);
    let choices = if choices.is_empty() { vec![GpuChoice::Best] } else { choices };
    let open = move || {
        let listing = census::list(&choices, pool.options().driving);
        listing.warn_of_failed_drivers();
        if kind == EmbeddedGpuKind::Any {
            listing.warn_of_withheld();
        }
        let finder = CardFinder::new(pool, choices, CardNumbers::default());
        if takes_software { finder } else { finder.without_software() }.start(listing, admission);
    };
    // After a panic, the workers go on without cards.
    let _ = task::spawn_blocking(open).await;
}
