//! Keeps a worker's latest pages, and the counts at the ends of earlier ones. It sieves from the nearest count to a new page,
//! upwards or downwards, unless counting anew is quicker.

use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    ops::Range,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use arithmetic::control::{Cancelled, Control};

use super::{
    account::PAID_MAX,
    count::{count_primes, count_units},
    page::{PAGE_BYTES, PAGE_NUMBERS, PAGE_WORDS, PrimePage},
    question::RankQuestion,
};
use crate::sieve::{BasePrimes, PrimeWindow, Terms};

/// The number of new pages that are sieved at once.
const WINDOW_PAGES: u64 = 16;
const MILESTONES_MAX: usize = 1 << 16;
const THREAD_PAGES: usize = 61;

static STORES: AtomicU64 = AtomicU64::new(0);

/// The number of a store, and one of its pages.
type ThreadPage = Option<(u64, Arc<PrimePage>)>;

thread_local! {
    /// The pages that this thread has read last. It finds them without a lock.
    static AT_HAND: RefCell<[ThreadPage; THREAD_PAGES]> = const { RefCell::new([const { None }; THREAD_PAGES]) };
}

#[derive(Debug)]
pub(crate) struct PrimeRanks {
    /// Identifies this store in the threads' caches.
    number: u64,
    pages_max: usize,
    base: BasePrimes,
    known: Mutex<KnownRanks>,
}

#[derive(Debug, Default)]
struct KnownRanks {
    /// Maps the index of a page to the number of primes before it.
    milestones: BTreeMap<u64, u64>,
    /// The key of a page is the number of primes before it.
    pages: BTreeMap<u64, Arc<PrimePage>>,
    /// The keys of the pages, the oldest first.
    ages: VecDeque<u64>,
}

#[derive(Clone, Copy)]
struct Milestone {
    page: u64,
    before: u64,
}

impl PrimeRanks {
    /// Even the smallest store keeps all pages that one evaluation has paid for. Otherwise it would sieve them again for hours.
    pub(crate) fn within(bytes: usize) -> Self {
        Self {
            number: STORES.fetch_add(1, Ordering::Relaxed),
            pages_max: (bytes / PAGE_BYTES).max(PAID_MAX),
            base: BasePrimes::default(),
            known: Mutex::default(),
        }
    }

    fn lock(&self) -> MutexGuard<'_, KnownRanks> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    #[inline]
    #[expect(clippy::cast_possible_truncation, reason = "any slot serves")]
    pub(crate) fn answer(&self, question: RankQuestion, control: &Control) -> Result<u64, Cancelled> {
        let place = match question {
            RankQuestion::CountUpTo(x) => x / PAGE_NUMBERS,
            RankQuestion::Nth(n) => n >> 10,
        };
        let slot = place as usize % THREAD_PAGES;
        let at_hand = AT_HAND.with_borrow(|pages| {
            let (_, page) = pages[slot].as_ref().filter(|(store, _)| *store == self.number)?;
            page.answer(question)
        });
        at_hand.map_or_else(|| self.fetch(question, slot, control), Ok)
    }

    /// Answers only from the pages that it holds.
    pub(crate) fn recall(&self, question: RankQuestion) -> Option<u64> {
        self.lock().page_for(question)?.answer(question)
    }

    #[cold]
    fn fetch(&self, question: RankQuestion, slot: usize, control: &Control) -> Result<u64, Cancelled> {
        let held = self.lock().page_for(question);
        let page = match (held, question) {
            (Some(page), _) => page,
            (None, RankQuestion::CountUpTo(x)) => self.page(x / PAGE_NUMBERS, control)?,
            (None, RankQuestion::Nth(n)) => {
                let mut page = self.page(estimate(n) / PAGE_NUMBERS, control)?;
                while page.answer(question).is_none() {
                    control.check()?;
                    let pages = (n.abs_diff(page.before) / page.primes()).saturating_sub(1).max(1);
                    page = self.page(
                        if n > page.before { page.index + pages } else { page.index - pages },
                        control,
                    )?;
                }
                page
            }
        };
        let answer = page.answer(question).expect("it is the question's page");
        AT_HAND.with_borrow_mut(|pages| pages[slot] = Some((self.number, page)));
        Ok(answer)
    }

    fn page(&self, index: u64, control: &Control) -> Result<Arc<PrimePage>, Cancelled> {
        let start = index * PAGE_NUMBERS;
        loop {
            control.check()?;
            let known = self.lock();
            if let Some(page) = known.page_for(RankQuestion::CountUpTo(start)) {
                return Ok(page);
            }
            let nearest = known.next_window(index);
            drop(known);
            let is_near =
                |(from, _): &(Milestone, _)| from.page.abs_diff(index) * PAGE_NUMBERS <= count_units(start);
            let (from, pages) = match nearest.filter(is_near) {
                Some(window) => window,
                None => (Milestone { page: index, before: count_primes(start, control)? }, index..index + 1),
            };
            let sieved = self.sieve(from, pages);
            let wanted = sieved.iter().find(|page| page.index == index).cloned();
            let mut known = self.lock();
            known.add_milestones(&sieved);
            if let Some(page) = wanted {
                known.add_pages(sieved, self.pages_max);
                return Ok(page);
            }
        }
    }

    /// `from` stands at one end of the pages.
    fn sieve(&self, from: Milestone, pages: Range<u64>) -> Vec<Arc<PrimePage>> {
        let terms = Terms {
            first: pages.start * PAGE_NUMBERS + 1,
            step: 2,
            length: pages.clone().count() * PAGE_WORDS * 64,
        };
        let window = self.base.with(terms.last().isqrt(), |primes| PrimeWindow::new(terms, primes, true));
        let mut before = from.before;
        if from.page == pages.end {
            before -= window.words().iter().map(|word| u64::from(word.count_ones())).sum::<u64>();
        }
        let page = |(index, words)| {
            let page = PrimePage::new(index, before, words);
            before += page.primes();
            Arc::new(page)
        };
        pages.zip(window.words().chunks(PAGE_WORDS)).map(page).collect()
    }
}

impl KnownRanks {
    fn page_for(&self, question: RankQuestion) -> Option<Arc<PrimePage>> {
        let page = match question {
            RankQuestion::CountUpTo(x) => self.pages.get(self.milestones.get(&(x / PAGE_NUMBERS))?)?,
            RankQuestion::Nth(n) => self.pages.range(..n).next_back()?.1,
        };
        page.answer(question).map(|_| Arc::clone(page))
    }

    /// Returns the milestone nearest to a page, and the next pages from there towards it.
    fn next_window(&self, index: u64) -> Option<(Milestone, Range<u64>)> {
        let milestone = |(page, before): (&u64, &u64)| Milestone { page: *page, before: *before };
        let below = self.milestones.range(..=index).next_back().map(milestone);
        let above = self.milestones.range(index + 1..).next().map(milestone);
        let gap = below.map_or(1, |below| below.page)..above.map_or(u64::MAX, |above| above.page);
        let from = below.into_iter().chain(above).min_by_key(|from| from.page.abs_diff(index))?;
        let pages =
            gap.start.max(from.page.saturating_sub(WINDOW_PAGES))..gap.end.min(from.page + WINDOW_PAGES);
        Some((from, pages))
    }

    fn add_milestones(&mut self, pages: &[Arc<PrimePage>]) {
        if self.milestones.len() >= MILESTONES_MAX {
            self.milestones = self.pages.values().map(|page| (page.index, page.before)).collect();
        }
        self.milestones.extend(pages.iter().map(|page| (page.index, page.before)));
        self.milestones.extend(pages.last().map(|page| (page.index + 1, page.before + page.primes())));
    }

    fn add_pages(&mut self, pages: Vec<Arc<PrimePage>>, pages_max: usize) {
        for page in pages {
            let key = page.before;
            if self.pages.insert(key, page).is_none() {
                self.ages.push_back(key);
            }
        }
        for oldest in self.ages.drain(..self.ages.len().saturating_sub(pages_max.min(MILESTONES_MAX / 2))) {
            self.pages.remove(&oldest);
        }
    }
}

/// Estimates the n-th prime: solves li(x) - li(sqrt(x)) / 2 = n by Newton's method.
#[expect(
    clippy::cast_precision_loss,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "an estimate"
)]
fn estimate(n: u64) -> u64 {
    // The series of li, without its small first terms.
    let li =
        |logarithm: f64| (1..128).rev().map(f64::from).fold(0.0, |sum, k| (sum + 1.0 / k) * logarithm / k);
    let n = n as f64;
    (0..4).fold(n * n.ln(), |x, _| x - (li(x.ln()) - li(x.ln() / 2.0) / 2.0 - n) * x.ln()) as u64
}
