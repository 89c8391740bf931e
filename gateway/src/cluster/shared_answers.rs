//! Keeps the coordinator's answers for a moment, so that any number of viewers cause one request.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use tokio::sync::OnceCell;

use crate::http::error::ApiError;

/// The answers to further questions are not kept.
const ANSWERS_MAX: usize = 64;
/// A little less than the interval at which the page polls.
const FRESH_FOR: Duration = Duration::from_millis(900);

/// An answer that has arrived or is on its way. Errors are shared too.
type SharedAnswer<Answer> = Arc<OnceCell<Result<Arc<Answer>, ApiError>>>;

/// The answers by question, each with the time at which it was asked.
pub(crate) struct SharedAnswers<Question, Answer>(Mutex<BTreeMap<Question, (Instant, SharedAnswer<Answer>)>>);

impl<Question, Answer> Default for SharedAnswers<Question, Answer> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<Question: Ord, Answer> SharedAnswers<Question, Answer> {
    /// Returns a fresh answer to `question`, for which it awaits `ask` if there is none.
    pub(crate) async fn get(
        &self,
        question: Question,
        ask: impl Future<Output = Result<Answer, ApiError>>,
    ) -> Result<Arc<Answer>, ApiError> {
        self.slot(question).get_or_init(|| async { ask.await.map(Arc::new) }).await.clone()
    }

    fn slot(&self, question: Question) -> SharedAnswer<Answer> {
        let mut answers = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        answers.retain(|_, (asked, _)| asked.elapsed() < FRESH_FOR);
        if answers.len() >= ANSWERS_MAX && !answers.contains_key(&question) {
            return Arc::default();
        }
        Arc::clone(&answers.entry(question).or_insert_with(|| (Instant::now(), Arc::default())).1)
    }
}
