//! Runs the workers of an embedded cluster with this machine's cards, for a `coordinator`, which links no GPU driver.

use std::{sync::Arc, time::Duration};

use cli::exit::{BROKEN, DONE};
use gpu::GpuChoice;
use tokio_util::sync::CancellationToken;
use transport::task;
use wire::idle_card::IdleCardCause;
use worker::{
    embedded::EmbeddedWorkers,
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

/// A job that the cores end within this time loads no driver.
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
    let opening = task::spawn(open_cards(Arc::clone(&pool), kind, choices, options));
    if !opens_late && stop.run_until_cancelled(opening).await.is_none() {
        return DONE;
    }
    let placer = Placer::new(PlacerOptions { prefers_cards, is_embedded: true, opens_late });
    let closed_cards = (opens_late && seems_to_have_card()).then_some(IdleCardCause::NotOpen);
    let ended = workers.spawn(pool, placer.with_closed_cards(closed_cards), &stop).join_all().await;
    if ended.iter().all(Result::is_ok) { DONE } else { BROKEN }
}

async fn open_cards(pool: Arc<GpuPool>, kind: EmbeddedGpuKind, choices: Vec<GpuChoice>, options: GpuOptions) {
    if kind == EmbeddedGpuKind::Hardware {
        tokio::time::sleep(OPEN_AFTER).await;
    }
    let admission = if kind == EmbeddedGpuKind::Any { Admission::AtOnce } else { Admission::AtFirstUse };
    let takes_software =
        kind == EmbeddedGpuKind::Any || choices.iter().any(|choice| *choice != GpuChoice::Best);
    let choices = if choices.is_empty() { vec![GpuChoice::Best] } else { choices };
    let open = move || {
        let listing = census::list(&choices, options.driving);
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
