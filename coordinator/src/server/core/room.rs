//! Holds running jobs back while the cluster has no room: the vote grants no leases, and long values stay with their
//! workers. Nothing of this is recorded, so the jobs go on by themselves.

use vote::Input;
use wire::ids::JobId;

use super::{
    Core,
    event::{FetchSubject, PostponedFetch},
};
use crate::server::room::{NoRoom, RoomGate};

pub(super) struct HeldWork {
    pub(super) gate: RoomGate,
    is_leasing: bool,
    fetches: Vec<PostponedFetch>,
}

impl HeldWork {
    pub(super) fn new(gate: RoomGate) -> Self {
        Self { gate, is_leasing: true, fetches: Vec::new() }
    }

    /// Returns why an open job cannot finish.
    pub(super) fn obstacle(&self, job: JobId) -> Option<NoRoom> {
        self.gate.check().err().or_else(|| {
            let fetch = self.fetches.iter().find(|fetch| fetch.job == job)?;
            self.gate.check_file(fetch.length_bytes).err()
        })
    }
}

impl Core {
    pub(super) fn sync_leasing(&mut self) {
        let is_on = self.room.gate.takes_entries_now();
        if std::mem::replace(&mut self.room.is_leasing, is_on) != is_on {
            self.apply_or_log(Input::Leasing { is_on });
        }
    }

    /// Repeats the postponed fetches that fit now.
    pub(super) fn on_room_measured(&mut self) {
        let mut resumed_bytes = 0;
        for fetch in std::mem::take(&mut self.room.fetches) {
            let PostponedFetch { job, index, subject, length_bytes } = fetch;
            if self.jobs.definition(job).is_none() {
                continue;
            }
            if !self.room.gate.takes_file_now(resumed_bytes + length_bytes) {
                self.room.fetches.push(fetch);
                continue;
            }
            resumed_bytes += length_bytes;
            match subject {
                FetchSubject::Outcome { worker, digest } => self.fetch(worker, job, index, digest),
                FetchSubject::Evidence { order, witness } => self.fetch_evidence(job, index, order, witness),
            }
        }
        if self.room.gate.check().is_err() {
            self.stores.drop_cached_pieces();
        }
    }

    pub(super) fn postpone(&mut self, fetch: PostponedFetch) {
        if self.room.gate.check_file(fetch.length_bytes).is_err() {
            self.stores.drop_cached_pieces();
        }
        self.room.fetches.push(fetch);
    }
}
