//! Handles proposals for agreed values, the cluster's small replicated key-value store, which also holds the
//! cluster's settings.

use cli::byte_size::ByteSize;
use record::{
    agreed::{Proposal, ProposalError, SETTINGS_PREFIX},
    ledger::Record,
    setting::{ClusterSetting, ON},
};
use wire::{agreed::AgreedChange, identity::NodeId, limits::SHARE_MAX};

use super::{Core, DeferredAction, event::Requester};
use crate::server::{ledger_limit::parse_limit, refusal::RequestRefusal};

impl Core {
    /// Validates and records a proposal. Returns the change, or the reason for rejecting it.
    pub(super) fn propose(
        &mut self,
        proposal: Proposal,
        by: Requester,
    ) -> Result<AgreedChange, RequestRefusal> {
        let setting = self.check_setting(&proposal, by.unless_owner())?;
        if let Some(prefix) = self.state().participants().prefix_of(&proposal.key) {
            return Err(ProposalError::Sharded { prefix: prefix.to_owned(), key: proposal.key }.into());
        }
        let agreed = self.state().agreed().propose(proposal, by.key)?;
        if setting.is_none() && agreed.value.is_some() {
            self.room.gate.check()?;
        }
        let key = agreed.key.clone();
        self.record(Record::Agreed(agreed));
        self.driver.when_durable_lazily(DeferredAction::Agreed);
        if let Some(setting) = setting {
            self.apply_setting(&setting);
        }
        self.state().agreed().last_change(&key).ok_or(RequestRefusal::NotRecorded)
    }

    /// Notifies subscribers after an agreed value is committed.
    pub(super) fn on_agreed_committed(&mut self) {
        self.agreed_changes.send_replace(());
    }

    /// Validates a proposal that changes a cluster setting, and returns that setting. Returns `None` for
    /// other keys. `client` is `None` for the operator.
    fn check_setting(
        &self,
        Proposal { key, value, .. }: &Proposal,
        client: Option<NodeId>,
    ) -> Result<Option<ClusterSetting>, RequestRefusal> {
        if !key.starts_with(SETTINGS_PREFIX) {
            return Ok(None);
        }
        let setting = ClusterSetting::of(key);
        if let Some(ClusterSetting::Paused(job)) = setting {
            self.check_permission(job, client, "pause and resume it")?;
            if self.state().end_of(job).is_some() {
                return Err(RequestRefusal::JobOver(job));
            }
        } else if client.is_some() {
            return Err(RequestRefusal::OperatorSetting { key: key.clone() });
        }
        // A deletion selects the default, as an empty value does.
        let value = value.as_deref().unwrap_or_default();
        let key = key.clone();
        match &setting {
            None => Err(RequestRefusal::UnknownSetting { key }),
            Some(ClusterSetting::Keep) if !value.is_empty() => match value.parse::<ByteSize>() {
                Ok(_) => Ok(setting),
                Err(source) => Err(RequestRefusal::NoSize { key, source }),
            },
            Some(ClusterSetting::KeepLedger) if !value.is_empty() => parse_limit(value)
                .map(|_| setting)
                .map_err(|source| RequestRefusal::NoLedgerLimit { key, source }),
            Some(ClusterSetting::Share(_)) if !value.is_empty() && !is_share(value) => {
                Err(RequestRefusal::NoShare { key })
            }
            Some(ClusterSetting::Paused(_) | ClusterSetting::Drained(_))
                if !value.is_empty() && value != ON =>
            {
                Err(RequestRefusal::NoSwitch { key })
            }
            Some(_) => Ok(setting),
        }
    }
}

fn is_share(value: &str) -> bool {
    value.parse::<u32>().is_ok_and(|share| (1..=SHARE_MAX).contains(&share))
}
