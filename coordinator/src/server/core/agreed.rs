//! Handles proposals for agreed values, the cluster's small replicated key-value store, which also holds the
//! cluster's settings.

use cli::byte_size::ByteSize;
use record::{
    agreed::{Proposal, SETTINGS_PREFIX},
    ledger::Record,
    setting::{ClusterSetting, ON},
};
use wire::{agreed::AgreedChange, identity::NodeId, limits::SHARE_MAX};

use super::{Core, DeferredAction};

impl Core {
    /// Validates and records a proposal. Returns the change, or the reason for rejecting it.
    pub(super) fn propose(
        &mut self,
        proposal: Proposal,
        (by, is_owner): (NodeId, bool),
    ) -> Result<AgreedChange, String> {
        let setting = self.check_setting(&proposal, (!is_owner).then_some(by))?;
        let agreed = self.state().agreed().propose(proposal, by).map_err(|error| error.to_string())?;
        let key = agreed.key.clone();
        self.record(Record::Agreed(agreed));
        self.driver.when_durable_lazily(DeferredAction::Agreed);
        if let Some(setting) = setting {
            self.apply_setting(&setting);
        }
        self.state().agreed().last_change(&key).ok_or_else(|| "the change was not recorded".to_owned())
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
    ) -> Result<Option<ClusterSetting>, String> {
        if !key.starts_with(SETTINGS_PREFIX) {
            return Ok(None);
        }
        let setting = ClusterSetting::of(key);
        if let Some(ClusterSetting::Paused(job)) = setting {
            self.check_permission(job, client, "pause and resume it")?;
            if self.state().end_of(job).is_some() {
                return Err(format!("job {job} is over"));
            }
        } else if client.is_some() {
            return Err(format!(
                "`{key}` is a setting of the cluster, which only its operator changes: run the command \
                 on the machine with the coordinator's state directory"
            ));
        }
        // A deletion selects the default, as an empty value does.
        let value = value.as_deref().unwrap_or_default();
        let keep = ClusterSetting::Keep.key();
        let expected = match &setting {
            None => {
                return Err(format!(
                    "the cluster has no setting `{key}`; it has `{keep}`, and the settings of `share`, \
                     `pause` and `drain`"
                ));
            }
            Some(_) if value.is_empty() => None,
            Some(ClusterSetting::Keep) => {
                value.parse::<ByteSize>().err().map(|error| format!("a size limit for the results: {error}"))
            }
            Some(ClusterSetting::Share(_)) => {
                let is_share = value.parse::<u32>().is_ok_and(|share| (1..=SHARE_MAX).contains(&share));
                (!is_share).then(|| format!("an integer from 1 to {SHARE_MAX}"))
            }
            Some(ClusterSetting::Paused(_) | ClusterSetting::Drained(_)) => {
                (value != ON).then(|| format!("`{ON}` or empty"))
            }
        };
        expected.map_or(Ok(setting), |expected| Err(format!("`{key}` must be {expected}")))
    }
}
