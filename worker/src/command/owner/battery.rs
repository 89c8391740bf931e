//! Finds out whether the machine runs on battery, on a thread of its own, because firmware may be slow to answer.

use std::{
    fs,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, Once, PoisonError, mpsc},
    thread,
    time::{Duration, Instant},
};

use starship_battery::{Manager, State};
use tracing::{info, warn};

const READING_INTERVAL: Duration = Duration::from_secs(2);
/// How long a worker's start waits for the first reading, so that it takes no task on battery.
const FIRST_READING_TIMEOUT: Duration = Duration::from_secs(1);
/// While a reading takes longer than this, the one before it does not count.
const READING_TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default)]
pub(super) struct BatteryWatch(Arc<Mutex<BatteryReading>>);

#[derive(Debug, Default)]
struct BatteryReading {
    is_on_battery: bool,
    /// When the next reading began, while it is under way.
    next_began: Option<Instant>,
}

impl BatteryWatch {
    pub(super) fn start() -> Self {
        let watch = Self::default();
        let shared = watch.clone();
        let (has_read, first_reading) = mpsc::sync_channel(1);
        let read_forever = move || {
            loop {
                shared.reading().next_began = Some(Instant::now());
                let is_on_battery = read().unwrap_or_else(|reason| cannot_tell(&reason));
                *shared.reading() = BatteryReading { is_on_battery, next_began: None };
                // The receiver is gone after the first reading.
                let _ = has_read.try_send(());
                thread::sleep(READING_INTERVAL);
            }
        };
        match thread::Builder::new().name("battery".to_owned()).spawn(read_forever) {
            Ok(_) => drop(first_reading.recv_timeout(FIRST_READING_TIMEOUT)),
            Err(error) => drop(cannot_tell(&error.to_string())),
        }
        watch
    }

    fn reading(&self) -> MutexGuard<'_, BatteryReading> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_on_battery(&self) -> bool {
        let BatteryReading { is_on_battery, next_began } = *self.reading();
        if next_began.is_some_and(|began| began.elapsed() > READING_TIMEOUT) {
            return cannot_tell("the battery does not answer");
        }
        is_on_battery
    }
}

/// Warns once, and returns that the machine is not known to run on battery.
fn cannot_tell(reason: &str) -> bool {
    static WARNING: Once = Once::new();
    WARNING.call_once(
        || warn!(%reason, "cannot tell whether this machine runs on battery, so the worker computes"),
    );
    false
}

/// On Linux, the library leaves out the batteries of mice and other devices. Windows and macOS do not list them.
fn read() -> Result<bool, String> {
    static NO_BATTERY: Once = Once::new();
    if cfg!(target_os = "linux") && has_online_charger() {
        return Ok(false);
    }
    let manager = Manager::new().map_err(|error| error.to_string())?;
    let batteries: Vec<_> = manager.batteries().map_err(|error| error.to_string())?.collect();
    let states: Vec<State> = batteries.iter().flatten().map(starship_battery::Battery::state).collect();
    if batteries.is_empty() {
        NO_BATTERY.call_once(|| info!("found no battery, so the worker computes"));
        return Ok(false);
    }
    if states.iter().all(|state| *state == State::Unknown) {
        let error = batteries.into_iter().find_map(Result::err);
        return Err(
            error.map_or_else(|| "the battery's state is unknown".to_owned(), |error| error.to_string())
        );
    }
    // On Windows, the library calls a nearly drained battery empty. On macOS, it does so only on mains.
    let is_draining =
        |state: &State| *state == State::Discharging || (cfg!(windows) && *state == State::Empty);
    // Of two batteries, one may rest, or discharge for a calibration while the other charges.
    Ok(states.iter().any(is_draining) && !states.contains(&State::Charging))
}

/// A battery may discharge on mains, down to its charge limit. The library does not look at the chargers of Linux.
fn has_online_charger() -> bool {
    let is_online_charger = |supply: &Path| {
        let value = |name| fs::read_to_string(supply.join(name)).unwrap_or_default().trim().to_owned();
        let kind = value("type");
        let is_charger = kind == "Mains" || kind.starts_with("USB");
        is_charger && value("scope") != "Device" && value("online").parse().is_ok_and(|online: u8| online > 0)
    };
    let supplies = fs::read_dir("/sys/class/power_supply").into_iter().flatten().flatten();
    supplies.into_iter().any(|supply| is_online_charger(&supply.path()))
}
