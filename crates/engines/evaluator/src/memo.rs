//! Keeps the pages of a worker's tables within a bound on their memory. Whatever it forgets is computed again, with the
//! same result.
//!
//! When it is full, the pages that were used least recently shrink to their checkpoints. When those fill half of it, every
//! other one is dropped, so a table still has some all along its length.

use std::{
    any::Any,
    collections::BTreeMap,
    fmt::Debug,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use wire::digest::Digest;

/// The memory of a page besides its values and its key.
const PAGE_OVERHEAD_BYTES: usize = 512;

pub(crate) trait MemoPage: Any + Debug + Send + Sync {
    fn bytes(&self) -> usize;

    /// Returns a small page from which this one can be computed again, if it depends on earlier pages.
    fn checkpoint(&self) -> Option<Arc<dyn MemoPage>> {
        None
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PagePlace {
    /// A digest of everything that the pages depend on, apart from the key.
    pub(crate) table: Digest,
    pub(crate) key: Vec<i128>,
    pub(crate) index: u64,
}

#[derive(Debug)]
pub(crate) struct Memo {
    bytes_max: usize,
    state: Mutex<MemoState>,
}

#[derive(Debug, Default)]
struct MemoState {
    pages: BTreeMap<PagePlace, KeptPage>,
    bytes: usize,
    uses: u64,
}

#[derive(Debug)]
struct KeptPage {
    page: Arc<dyn MemoPage>,
    bytes: usize,
    /// The number of its last use. `None` for a checkpoint.
    last_use: Option<u64>,
}

impl Memo {
    pub(crate) fn within(bytes_max: u64) -> Self {
        Self { bytes_max: usize::try_from(bytes_max).unwrap_or(usize::MAX), state: Mutex::default() }
    }

    fn state(&self) -> MutexGuard<'_, MemoState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the last page of a table that begins at `place` or before it.
    pub(crate) fn page_before<P: MemoPage>(&self, place: &PagePlace) -> Option<Arc<P>> {
        let state = &mut *self.state();
        let (found, kept) = state.pages.range_mut(..=place).next_back()?;
        (found.table == place.table && found.key == place.key).then_some(())?;
        state.uses += 1;
        kept.last_use = kept.last_use.and(Some(state.uses));
        let page: Arc<dyn Any + Send + Sync> = Arc::<dyn MemoPage>::clone(&kept.page);
        page.downcast().ok()
    }

    pub(crate) fn keep<P: MemoPage>(&self, place: PagePlace, page: P) -> Arc<P> {
        let page = Arc::new(page);
        let state = &mut *self.state();
        if state.bytes + page.bytes() > self.bytes_max {
            state.shrink_to((self.bytes_max / 4 * 3).saturating_sub(page.bytes()));
        }
        state.uses += 1;
        state.insert(place, Arc::<P>::clone(&page), Some(state.uses));
        page
    }
}

impl MemoState {
    fn insert(&mut self, place: PagePlace, page: Arc<dyn MemoPage>, last_use: Option<u64>) {
        self.remove(&place);
        let bytes = page.bytes() + size_of_val(place.key.as_slice()) + PAGE_OVERHEAD_BYTES;
        self.bytes += bytes;
        self.pages.insert(place, KeptPage { page, bytes, last_use });
    }

    fn remove(&mut self, place: &PagePlace) -> Option<KeptPage> {
        self.pages.remove(place).inspect(|kept| self.bytes -= kept.bytes)
    }

    fn shrink_to(&mut self, bytes: usize) {
        let used = self.pages.iter().filter_map(|(place, kept)| Some((kept.last_use?, place.clone())));
        let mut used: Vec<_> = used.collect();
        used.sort_unstable();
        let mut checkpoint_bytes = self.checkpoint_bytes();
        for (_, place) in used {
            if self.bytes <= bytes {
                return;
            }
            if let Some(checkpoint) = self.remove(&place).and_then(|kept| kept.page.checkpoint()) {
                let before = self.bytes;
                self.insert(place, checkpoint, None);
                checkpoint_bytes += self.bytes - before;
            }
            while checkpoint_bytes > bytes / 2 {
                self.thin_checkpoints();
                checkpoint_bytes = self.checkpoint_bytes();
            }
        }
    }

    fn checkpoint_bytes(&self) -> usize {
        self.pages.values().filter(|kept| kept.last_use.is_none()).map(|kept| kept.bytes).sum()
    }

    fn thin_checkpoints(&mut self) {
        let checkpoints = self.pages.iter().filter(|(_, kept)| kept.last_use.is_none());
        for place in checkpoints.step_by(2).map(|(place, _)| place.clone()).collect::<Vec<_>>() {
            self.remove(&place);
        }
    }
}
