//! Lists the machine's adapters in processes of their own, finds out which driver fails at that, and tells whether a card
//! may still come.

use std::{path::PathBuf, thread, time::Duration};

use cli::worker_args::GpuDrivingArgs;
use gpu::{GpuChoice, diagnosis::DiagnosedHost};

use super::{
    drivers::{self, DriverSet},
    failure::{CardFailure, FailureCause},
    listing::AdapterListing,
    process::CardProcess,
    protocol::{CardReply, CardRequest},
};

/// If several drivers take longer together, each gets the whole timeout by itself. A hung driver then costs that timeout
/// only once.
const JOINT_TIMEOUT: Duration = Duration::from_secs(15);

/// Lists the adapters of all drivers that can do so. The others become problems, and no card's process loads them.
pub(crate) fn list(choices: &[GpuChoice], settings: GpuDrivingArgs) -> AdapterListing {
    let fingerprint = fingerprint();
    let manifests = drivers::installed();
    let mut joint = settings;
    if manifests.len() > 1 {
        joint.gpu_timeout = JOINT_TIMEOUT.min(settings.gpu_timeout);
    }
    let (listing, failed) = match list_with(&DriverSet::All, choices, joint) {
        Ok(listing) => (Some(listing), Vec::new()),
        Err(failure) if manifests.is_empty() || failure.cause == FailureCause::Unavailable => {
            let mut listing = AdapterListing { fingerprint, ..AdapterListing::empty() };
            listing.add_failure(None, &failure);
            return listing;
        }
        Err(failure) if manifests.len() == 1 => (None, vec![(manifests[0].clone(), failure)]),
        Err(_) => list_sound_drivers(manifests, choices, settings),
    };
    let mut listing = listing.unwrap_or_else(AdapterListing::empty);
    for (manifest, failure) in &failed {
        listing.add_failure(Some(manifest), failure);
    }
    drivers::exclude_only(failed.into_iter().map(|(manifest, _)| manifest).collect());
    AdapterListing { fingerprint, ..listing }
}

/// Returns the adapters of the sound drivers, if there are any, and the manifests of the others.
fn list_sound_drivers(
    manifests: Vec<PathBuf>,
    choices: &[GpuChoice],
    settings: GpuDrivingArgs,
) -> (Option<AdapterListing>, Vec<(PathBuf, CardFailure)>) {
    let mut sound = Vec::new();
    let mut failed = Vec::new();
    for (listed, manifest) in list_each(&manifests, settings).into_iter().zip(manifests) {
        match listed {
            Ok(_) => sound.push(manifest),
            Err(failure) => failed.push((manifest, failure)),
        }
    }
    let together = |manifests: &[PathBuf]| list_with(&DriverSet::Only(manifests.to_vec()), choices, settings);
    if sound.is_empty() {
        return (None, failed);
    }
    if let Ok(listing) = together(&sound) {
        return (Some(listing), failed);
    }
    // A driver fails only beside another one.
    let mut kept = Vec::new();
    let mut listing = None;
    for manifest in sound {
        kept.push(manifest);
        match together(&kept) {
            Ok(longer) => listing = Some(longer),
            Err(failure) => failed.extend(kept.pop().map(|manifest| (manifest, failure))),
        }
    }
    (listing, failed)
}

/// Lists the adapters of each driver by itself.
fn list_each(manifests: &[PathBuf], settings: GpuDrivingArgs) -> Vec<Result<AdapterListing, CardFailure>> {
    thread::scope(|scope| {
        let alone = |manifest: &PathBuf| {
            let driver = DriverSet::Only(vec![manifest.clone()]);
            scope.spawn(move || list_with(&driver, &[], settings))
        };
        let threads: Vec<_> = manifests.iter().map(alone).collect();
        threads.into_iter().map(|thread| thread.join().expect("a failure is returned")).collect()
    })
}

fn list_with(
    drivers: &DriverSet,
    choices: &[GpuChoice],
    settings: GpuDrivingArgs,
) -> Result<AdapterListing, CardFailure> {
    let channel =
        CardProcess::start_with(drivers, "a GPU", settings, Box::new(|_, _, _| {}))?.main_channel(None);
    match channel.ask(&CardRequest::List(choices.to_vec()))? {
        CardReply::Listing(listing) => Ok(listing),
        _ => Err(channel.unexpected()),
    }
}

/// Returns whether a later listing may well have more cards: a driver has failed, the kernel is not done with a card, or
/// a driver that was installed for a particular card offers none.
pub(crate) fn expects_card(listing: &AdapterListing, settings: GpuDrivingArgs) -> bool {
    if listing.failure.is_some() || listing.fingerprint != fingerprint() {
        return true;
    }
    if cfg!(not(target_os = "linux")) {
        return false;
    }
    let host = DiagnosedHost::own();
    let offered: Vec<_> = listing.all.iter().map(|adapter| adapter.offered).collect();
    let lacks_card = |listing: &AdapterListing| listing.is_empty_with_sound_driver;
    let special = host.special_manifests();
    if host.expects_card(&offered) {
        return true;
    }
    if special.len() == 1 && special == host.manifests() {
        return lacks_card(listing);
    }
    // The card may have come since `listing`.
    let has_grown = |alone: &AdapterListing| {
        alone.all.iter().any(|adapter| listing.all.iter().all(|known| !known.is_same_card(adapter)))
    };
    list_each(&special, settings).iter().flatten().any(|alone| lacks_card(alone) || has_grown(alone))
}

/// Returns a number that changes with the cards' device nodes and with the installed drivers.
pub(super) fn fingerprint() -> u64 {
    if cfg!(target_os = "linux") { DiagnosedHost::own().fingerprint() } else { 0 }
}
