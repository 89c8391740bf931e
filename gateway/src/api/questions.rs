//! Limits the number of pending questions, so that one user cannot lock the others out.

use std::sync::{Mutex, PoisonError};

use axum::http::StatusCode;

use crate::http::{auth::User, error::ApiError};

/// The number of slots that any user may take.
const SHARED: usize = 32;
/// Additional slots for users without a pending question. The total fits within one connection's stream
/// limit.
const RESERVED: usize = 12;

/// The user of each pending question.
#[derive(Default)]
pub(crate) struct QuestionLimiter(Mutex<Vec<User>>);

/// A question's slot, which is freed on drop.
pub(crate) struct QuestionPermit<'q>(&'q QuestionLimiter, User);

impl QuestionLimiter {
    pub(crate) fn admit(&self, user: User) -> Result<QuestionPermit<'_>, ApiError> {
        let mut waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if waiting.len() >= if waiting.contains(&user) { SHARED } else { SHARED + RESERVED } {
            let error = format!("{} questions are already pending; try again later", waiting.len());
            return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error));
        }
        waiting.push(user);
        Ok(QuestionPermit(self, user))
    }
}

impl Drop for QuestionPermit<'_> {
    fn drop(&mut self) {
        let mut waiting = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(at) = waiting.iter().position(|user| *user == self.1) {
            waiting.swap_remove(at);
        }
    }
}
