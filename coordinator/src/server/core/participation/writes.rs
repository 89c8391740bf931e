//! Records the batches of writes that owners send.

use record::{
    agreed::{Agreed, Proposal, ProposalError},
    ledger::Record,
    participation::Participation,
    state::participants::LastBatch,
};
use wire::{
    identity::NodeId,
    participant::{OwnedWrite, RefusedWrite, SignedWrites, Subject, WriteFault, WriteReceipt},
    shards::{PrefixUpdate, UpdateKind},
};

use crate::server::{
    core::{Core, DeferredAction, event::FeedStep},
    refusal::RequestRefusal,
};

impl Core {
    /// Records the signature and every write that is valid. The caller has verified the signature and the text.
    pub(super) fn write(
        &mut self,
        signed: SignedWrites,
        writes: Vec<OwnedWrite>,
    ) -> Result<WriteReceipt, RequestRefusal> {
        let owner = signed.participant();
        let participant = self.state().participants().get(owner)?;
        let Subject::Prefix(prefix) = participant.application.subject.clone() else {
            return Err(RequestRefusal::NoShard);
        };
        if let Some(last) =
            participant.last_batch.as_ref().filter(|last| last.signature == signed.signature())
        {
            return Ok(self.repeated_receipt(owner, last, writes));
        }
        self.state().participants().check_sequence(owner, signed.sequence())?;
        let room = self.room.gate.check();
        let has_room = room.is_ok();
        if !has_room
            && !writes
                .iter()
                .any(|write| write.value.is_none() && self.check_write(owner, write.clone()).is_ok())
        {
            // Not even the signature is recorded, or a persistent writer would use up the reserve.
            room?;
        }

        // Even a batch without a valid write uses its number, so that a late copy of it cannot succeed.
        self.record(Participation::Signed(signed).into());
        let mut changes = Vec::with_capacity(writes.len());
        let mut refused = Vec::new();
        for (index, write) in (0..).zip(writes) {
            match self.check_write(owner, write) {
                Ok(agreed) if !has_room && agreed.value.is_some() => {
                    refused.push(RefusedWrite { index, code: WriteFault::OverLimit });
                }
                Ok(agreed) => {
                    changes.push((agreed.key.as_str().into(), agreed.value.as_deref().map(Into::into)));
                    self.record(Record::Agreed(agreed));
                }
                Err(code) => refused.push(RefusedWrite { index, code }),
            }
        }
        let ledger_size = self.state().size();
        self.participants.rates.entry(owner).or_default().add(changes.len() as u64, self.clock.now_ms());
        let mut update = PrefixUpdate::new(UpdateKind::Next, ledger_size);
        update.values.extend(changes);
        self.feed(prefix, FeedStep::Update(update));
        self.driver.when_durable(DeferredAction::Agreed);
        Ok(WriteReceipt { ledger_size, refused })
    }

    fn check_write(&self, owner: NodeId, write: OwnedWrite) -> Result<Agreed, WriteFault> {
        let OwnedWrite { key, value, epoch } = write;
        if !self.state().participants().may_write(owner, &key, epoch) {
            return Err(WriteFault::NotOwner);
        }
        self.state().agreed().propose(Proposal { key, value, if_version: None }, owner).map_err(|error| {
            match error {
                ProposalError::NoValue { .. } => WriteFault::NoValue,
                ProposalError::Full => WriteFault::OverLimit,
                _ => WriteFault::Other,
            }
        })
    }

    /// Answers a batch whose first receipt was lost. The ledger says which writes were refused, but not why, so each
    /// gets the fault that it would have now.
    fn repeated_receipt(&self, owner: NodeId, last: &LastBatch, writes: Vec<OwnedWrite>) -> WriteReceipt {
        let refused = (0..).zip(writes).filter(|(index, _)| !last.is_agreed(*index as usize));
        let explain = |(index, write)| RefusedWrite {
            index,
            code: self.check_write(owner, write).err().unwrap_or(WriteFault::Other),
        };
        WriteReceipt { ledger_size: last.ledger_size, refused: refused.map(explain).collect() }
    }
}
