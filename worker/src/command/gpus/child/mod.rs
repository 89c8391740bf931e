//! Is the process of a card: the only place where a driver is loaded.
//!
//! Its standard input is a link to the worker. One thread reads that link and never calls the driver, so the process
//! ends with its worker whatever the driver does. Another watches the calls into the driver.

mod card;
mod link;

use std::{
    collections::{BTreeMap, VecDeque},
    io::{self, BufReader},
    panic,
    sync::{
        Mutex, MutexGuard, PoisonError,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread,
    time::Duration,
};

use arithmetic::control::Control;
use cli::worker_args::GpuDrivingArgs;
use gpu::{
    GpuError, exit_without_drivers,
    watch::{self, DriverRules},
};
use system::{child::ChildLink, priority};

use self::card::ChannelWork;
use super::{
    failure::{CardFailure, FailureCause},
    protocol::{
        CardMessage, CardNotice, CardRequest, MAIN_CHANNEL, PULSE_INTERVAL, UNANSWERED_MAX, read_message,
    },
};

/// On a busy machine, a driver that spins is found to hang at most so many times later.
const STARVED_SLOWDOWN_MAX: u32 = 20;

type QueuedRequest = (CardMessage<CardRequest>, Control);

/// For each channel, the controls of its unanswered requests.
static CONTROLS: Mutex<BTreeMap<usize, VecDeque<Control>>> = Mutex::new(BTreeMap::new());

fn controls() -> MutexGuard<'static, BTreeMap<usize, VecDeque<Control>>> {
    CONTROLS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Serves the worker, and returns only if it cannot begin to.
pub(crate) fn run(settings: GpuDrivingArgs) -> io::Result<()> {
    // `top` would show the name of the link from which the process was started.
    #[cfg(target_os = "linux")]
    rustix::thread::set_name(c"worker-card")?;
    let socket = ChildLink::to_parent()?;
    link::connect(socket.clone());
    watch::set_rules(DriverRules {
        timeout: settings.gpu_timeout,
        is_gentle: settings.gentle_gpu,
        on_compiling: |is_compiling| link::send(&CardNotice::Compiling(is_compiling), &[]),
    });
    fail_at_panics();
    let (main_queue, requests) = sync_channel(UNANSWERED_MAX);
    thread::Builder::new().name("requests".to_owned()).spawn(move || read_requests(&socket, main_queue))?;
    thread::Builder::new().name("watchdog".to_owned()).spawn(keep_watch)?;
    serve(MAIN_CHANNEL, &requests);
    Ok(())
}

/// In wgpu 30, `Device::poll` and the dropping of a queue report a driver's error by a panic. Only other panics are
/// printed, because they are bugs.
fn fail_at_panics() {
    let print = panic::take_hook();
    panic::set_hook(Box::new(move |info| {
        let device = card::device_name();
        let reason =
            info.payload_as_str().unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ");
        if info.location().is_some_and(|location| location.file().contains("wgpu")) {
            link::fail(GpuError::Lost { device, reason }.into());
        }
        print(info);
        let message = format!("the process of {device} panicked: {reason}; please report this");
        link::fail(CardFailure { cause: FailureCause::Broken, message });
    }));
}

fn read_requests(socket: &ChildLink, main_queue: SyncSender<QueuedRequest>) {
    let mut socket = BufReader::new(socket);
    let mut queues = BTreeMap::from([(MAIN_CHANNEL, main_queue)]);
    while let Ok(request) = read_message::<CardRequest>(&mut socket) {
        let channel = request.channel;
        if matches!(request.body, CardRequest::Cancel) {
            controls().entry(channel).or_default().iter().for_each(Control::cancel);
            continue;
        }
        let control = Control::default();
        controls().entry(channel).or_default().push_back(control.clone());
        let queue = queues.entry(channel).or_insert_with(|| start_channel(channel));
        queue.try_send((request, control)).expect("the worker bounds its unanswered requests");
    }
    exit_without_drivers(0);
}

fn start_channel(channel: usize) -> SyncSender<QueuedRequest> {
    let (queue, requests) = sync_channel(UNANSWERED_MAX);
    let thread = thread::Builder::new().name(format!("channel-{channel}")).stack_size(watch::STACK_BYTES);
    if let Err(error) = thread.spawn(move || serve(channel, &requests)) {
        link::fail(GpuError::Unusable { device: card::device_name(), reason: error.to_string() }.into());
    }
    queue
}

fn serve(channel: usize, requests: &Receiver<QueuedRequest>) {
    link::CHANNEL.set(channel);
    let mut work = ChannelWork::default();
    for (CardMessage { body, mut attached, .. }, control) in requests {
        let reply = work.answer(body, &mut attached, &control).unwrap_or_else(|failure| link::fail(failure));
        controls().entry(channel).or_default().pop_front();
        link::send(&CardNotice::Reply(reply), &attached.iter().map(Vec::as_slice).collect::<Vec<_>>());
    }
}

/// Counts pulses and reads no clock, so the time in which the process is stopped or the machine sleeps is not the driver's.
/// Nor is the time in which the programs of the machine's owner take the cores.
fn keep_watch() {
    let mut without_a_core = Duration::ZERO;
    loop {
        thread::sleep(PULSE_INTERVAL);
        let earlier = std::mem::replace(&mut without_a_core, priority::own_time_without_a_core());
        let drivers_time = PULSE_INTERVAL.saturating_sub(without_a_core.saturating_sub(earlier));
        if let Err(error) =
            watch::age_calls(drivers_time.max(PULSE_INTERVAL / STARVED_SLOWDOWN_MAX), &card::device_name())
        {
            link::fail(error.into());
        }
        // The lock keeps a request's progress ahead of its reply.
        let controls = controls();
        let progress = controls
            .iter()
            .filter_map(|(channel, unanswered)| Some((*channel, unanswered.front()?.permille())));
        link::send(&CardNotice::Pulse(progress.collect()), &[]);
    }
}
