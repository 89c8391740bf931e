//! Estimates from a worker's heartbeats how long its replica takes.

/// A rate is measured over at least this many thousandths.
const MEASURED_PERMILLE_MIN: u16 = 2;
/// A replica that reports no progress is expected to need the time since its last advance, divided by this.
const STALL_DIVISOR: u64 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Report {
    at_ms: u64,
    permille: u16,
}

/// The progress of one computation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Progress {
    began_ms: u64,
    /// Whether the worker may have done part of the work before `began_ms`.
    is_continued: bool,
    /// The first report above zero. The rate is measured from there, because a checkpoint makes the progress jump.
    first: Option<Report>,
    /// The last advance.
    last: Report,
}

impl Progress {
    pub(super) fn begin(now_ms: u64, is_continued: bool) -> Self {
        Self { began_ms: now_ms, is_continued, first: None, last: Report { at_ms: now_ms, permille: 0 } }
    }

    /// Goes on after a pause of this length, which counts towards no time. The furthest progress stays, so a worker cannot
    /// hide a stall by leaving and returning.
    pub(super) fn continue_after(&mut self, pause_ms: u64) {
        self.is_continued = true;
        self.began_ms += pause_ms;
        self.last.at_ms += pause_ms;
        if let Some(first) = &mut self.first {
            first.at_ms += pause_ms;
        }
    }

    /// Returns whether the report is an advance.
    pub(super) fn report(&mut self, permille: u16, now_ms: u64) -> bool {
        let report = Report { at_ms: now_ms, permille: permille.min(1000) };
        if report.permille <= self.last.permille {
            return false;
        }
        self.first.get_or_insert(report);
        self.last = report;
        true
    }

    pub(crate) fn permille(&self) -> u16 {
        self.last.permille
    }

    pub(crate) fn elapsed_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.began_ms)
    }

    /// The time since the last advance.
    pub(crate) fn stalled_ms(&self, now_ms: u64) -> u64 {
        now_ms.saturating_sub(self.last.at_ms)
    }

    /// The time that the whole task takes at the reported rate. `None` until there is a rate.
    pub(crate) fn whole_ms(&self) -> Option<u64> {
        let first = self.first?;
        let gained = self.last.permille - first.permille;
        let took_ms = self.last.at_ms.saturating_sub(first.at_ms);
        (gained >= MEASURED_PERMILLE_MIN).then(|| took_ms.saturating_mul(1000) / u64::from(gained))
    }

    /// The expected time until the ballot. It grows while the replica stalls, whatever its worker has reported.
    pub(crate) fn left_ms(&self, now_ms: u64) -> u64 {
        let left_permille = u64::from(1000 - self.last.permille);
        let by_rate_ms = self.whole_ms().unwrap_or(0).saturating_mul(left_permille) / 1000;
        by_rate_ms.max(self.stalled_ms(now_ms) / STALL_DIVISOR)
    }

    /// The time that the whole task has taken, if it ends now. `None` if only a part of it was seen.
    pub(crate) fn took_ms(&self, now_ms: u64) -> Option<u64> {
        if self.is_continued { self.whole_ms() } else { Some(self.elapsed_ms(now_ms)) }
    }
}
