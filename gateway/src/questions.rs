//! Bounds the questions that wait for their answers, so that one user cannot lock the others out.

use std::sync::{Mutex, PoisonError};

use axum::http::StatusCode;

use crate::{fault::Fault, gate::User};

/// Places that any user may take.
const SHARED: usize = 32;
/// Further places, for users that have no question waiting. Both together fit the streams of one connection.
const RESERVED: usize = 12;

/// The user of each question that waits.
#[derive(Default)]
pub(crate) struct Questions(Mutex<Vec<User>>);

/// A question's place, which is freed when it is dropped.
pub(crate) struct Place<'q>(&'q Questions, User);

impl Questions {
    pub(crate) fn admit(&self, user: User) -> Result<Place<'_>, Fault> {
        let mut waiting = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if waiting.len() >= if waiting.contains(&user) { SHARED } else { SHARED + RESERVED } {
            let error =
                format!("{} questions wait for their answers already; try again later", waiting.len());
            return Err(Fault::new(StatusCode::SERVICE_UNAVAILABLE, error));
        }
        waiting.push(user);
        Ok(Place(self, user))
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        let mut waiting = self.0.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(at) = waiting.iter().position(|user| *user == self.1) {
            waiting.swap_remove(at);
        }
    }
}
