//! Keeps this coordinator's ledger within its limit, whatever its role. Where entries cannot expire because finished jobs need
//! them, a leader removes the values of the oldest jobs.

use std::time::Duration;

use ledger::{ExpiryReport, LedgerError, LedgerLimit, LedgerReader};
use record::setting::ClusterSetting;
use tokio::{
    sync::{oneshot, watch},
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};
use transport::task;
use wire::{
    expiry::{ExpiryStatus, LimitPressure},
    health::Health,
    identity::SecretKey,
};

use super::{
    acceptor::CoordinatorRole,
    core::{CoreEvent, CoreRequest},
    ledger_limit::parse_limit,
};

/// How often the ledger's growth is looked at, with a limit and without one.
const POLL_PERIOD: Duration = Duration::from_millis(50);
const IDLE_PERIOD: Duration = Duration::from_millis(500);
/// A round that has failed or freed too little is repeated without further cause after this time, or after
/// [`RETRY_FACTOR`] times its duration if that is longer.
const RETRY_DELAY: Duration = Duration::from_secs(5);
const RETRY_FACTOR: u32 = 100;

pub(crate) struct LedgerExpiry {
    pub(crate) ledger: LedgerReader,
    pub(crate) key: SecretKey,
    /// Applies unless the cluster has agreed on a limit.
    pub(crate) own_limit: Option<LedgerLimit>,
    pub(crate) role: watch::Receiver<CoordinatorRole>,
    pub(crate) health: watch::Sender<Health>,
    pub(crate) stop: CancellationToken,
}

/// The last round under the present limit.
struct LastRound {
    limit: LedgerLimit,
    report: Result<ExpiryReport, LedgerError>,
    /// The pressure that needs the owner.
    pressure: LimitPressure,
    retry_at: Instant,
}

impl LastRound {
    fn overrun_bytes(&self) -> u64 {
        self.report.as_ref().map_or(0, |report| report.used_bytes.saturating_sub(self.limit.bytes))
    }

    fn is_outdated(&self, ledger: &LedgerReader) -> bool {
        let may_retry = Instant::now() >= self.retry_at;
        match &self.report {
            Ok(report) => report.is_outdated(ledger) || report.excess_bytes > 0 && may_retry,
            Err(_) => may_retry,
        }
    }
}

impl LedgerExpiry {
    /// Runs until `stop` is cancelled, and then returns as soon as no thread uses the ledger.
    pub(crate) async fn run(self) {
        let mut last: Option<LastRound> = None;
        while !self.stop.is_cancelled() {
            let own_limit = self.own_limit;
            let limit = self.on_disk(move |ledger| current_limit(ledger, own_limit)).await.ok().flatten();
            last.take_if(|last| Some(last.limit) != limit);
            self.publish(limit, last.as_ref()).await;
            if let Some(limit) = limit
                && last.as_ref().is_none_or(|last| last.is_outdated(&self.ledger))
            {
                last = Some(self.round(limit, last).await);
                self.publish(Some(limit), last.as_ref()).await;
            }
            self.stop
                .run_until_cancelled(sleep(if limit.is_some() { POLL_PERIOD } else { IDLE_PERIOD }))
                .await;
        }
    }

    async fn round(&self, limit: LedgerLimit, last: Option<LastRound>) -> LastRound {
        let started = Instant::now();
        let key = self.key.clone();
        let stop = self.stop.clone();
        let own_limit = self.own_limit;
        let report = self.on_disk(move |ledger| {
            // The owner may have mistyped the limit.
            let is_current = || current_limit(ledger, own_limit).is_ok_and(|now| now == Some(limit));
            ledger.expire(limit, &key, &|| !stop.is_cancelled() && is_current())
        });
        let report = report.await;
        let retry_at = Instant::now() + RETRY_DELAY.max(started.elapsed() * RETRY_FACTOR);
        let last = last.and_then(|last| last.report.ok());
        let mut pressure = report.as_ref().map_or(LimitPressure::None, ExpiryReport::pressure);
        if let Ok(report) = report
            && report.excess_bytes > 0
        {
            let has_old_jobs = self.remove_oldest_values(report).await;
            // Removing old values is routine, unless it does not keep up.
            let falls_behind = last.is_some_and(|last| {
                last.pressure() == LimitPressure::Over && report.excess_bytes >= last.excess_bytes
            });
            if has_old_jobs && !falls_behind {
                pressure = LimitPressure::None;
            }
        }
        LastRound { limit, report, pressure, retry_at }
    }

    /// Returns whether there are values to remove. Only a leader removes them.
    async fn remove_oldest_values(&self, report: ExpiryReport) -> bool {
        let oldest = match self.on_disk(move |ledger| report.oldest_jobs(ledger)).await {
            Ok(oldest) if !oldest.jobs.is_empty() => oldest,
            Ok(_) => return false,
            Err(error) => {
                warn!(%error, "no value can be removed to keep the ledger within its limit");
                return false;
            }
        };
        let events = self.role.borrow().context.as_ref().map(|context| context.events.clone());
        let request = async move {
            let (reply, removed) = oneshot::channel();
            events?.send(CoreEvent::Request(CoreRequest::EvictOldest { oldest, reply })).await.ok()?;
            removed.await.ok()
        };
        self.stop.run_until_cancelled(request).await;
        true
    }

    async fn publish(&self, limit: Option<LedgerLimit>, last: Option<&LastRound>) {
        let Ok(expired) = self.on_disk(LedgerReader::expired).await else { return };
        let status = ExpiryStatus {
            limit_bytes: limit.map(|limit| limit.bytes),
            expired,
            pressure: last.map_or(LimitPressure::None, |last| last.pressure),
            failure: last.and_then(|last| last.report.as_ref().err()).map(ToString::to_string),
            overrun_bytes: last.map_or(0, LastRound::overrun_bytes),
        };
        if let Some(expired) = expired
            && self.health.borrow().expiry.expired != Some(expired)
        {
            info!(before = expired.base, jobs = expired.jobs, "entries have expired");
        }
        self.health.send_if_modified(|health| std::mem::replace(&mut health.expiry, status) != health.expiry);
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&LedgerReader) -> Result<T, LedgerError> + Send + 'static,
    ) -> Result<T, LedgerError> {
        let ledger = self.ledger.clone();
        let done = task::spawn_blocking(move || work(&ledger)).await;
        done.unwrap_or_else(|error| Err(LedgerError::Stuck(error.to_string())))
    }
}

fn current_limit(
    ledger: &LedgerReader,
    own: Option<LedgerLimit>,
) -> Result<Option<LedgerLimit>, LedgerError> {
    Ok(parse_limit(&ledger.setting(&ClusterSetting::KeepLedger)?).ok().or(own))
}
