//! Keeps the target of a long-running client current while its machine changes its role as a peer.

use std::path::PathBuf;

use transport::CertificateFiles;

use crate::{
    Target,
    exit::CommandError,
    peer_machine,
    reach::{self, Reach},
};

/// The cluster that a long-running client connects to.
#[derive(Debug, Clone)]
pub struct LiveTarget(TargetSource);

#[derive(Debug, Clone)]
enum TargetSource {
    Fixed(Box<Target>),
    /// A peer's state directory. It is read for each connection, so no key is held here.
    Peer {
        state_dir: PathBuf,
        /// The address that the user named.
        address: Option<String>,
        certificates: Option<CertificateFiles>,
    },
}

impl LiveTarget {
    /// Chooses the cluster as [`reach::target`] does. A peer need not have been admitted yet.
    ///
    /// # Errors
    /// As [`reach::target`].
    pub fn of(reach: &Reach) -> Result<Self, CommandError> {
        let state_dir = reach::coordinator_dir(reach.state.state_dir.as_deref());
        let address = match reach::named_target(reach)? {
            Some(target) if target.known.is_some() || peer_machine::peer_state(&state_dir)?.is_none() => {
                return Ok(Self::from(target));
            }
            None if peer_machine::peer_state(&state_dir)?.is_none() => {
                return reach::target(reach).map(Self::from);
            }
            named => named.map(|target| target.address),
        };
        let certificates = reach.state.certificates.files()?.map(CertificateFiles::from);
        Ok(Self(TargetSource::Peer { state_dir, address, certificates }))
    }

    /// Returns whether the peer holds the cluster's key now, or `None` if the target is not a peer's. A client must close its
    /// connections as the owner once the key is gone.
    #[must_use]
    pub fn holds_cluster_key(&self) -> Option<bool> {
        let TargetSource::Peer { state_dir, .. } = &self.0 else { return None };
        let state = peer_machine::peer_state(state_dir).ok().flatten();
        Some(state.is_some_and(|state| !peer_machine::is_spare(&state, state_dir)))
    }

    /// Returns the target for a new connection.
    ///
    /// # Errors
    /// If the peer's state cannot be read, or the peer has not been admitted yet.
    pub fn current(&self) -> Result<Target, CommandError> {
        match &self.0 {
            TargetSource::Fixed(target) => Ok(Target::clone(target)),
            TargetSource::Peer { state_dir, address, certificates } => {
                let state = peer_machine::peer_state(state_dir)?.ok_or_else(|| {
                    CommandError::Input(format!(
                        "{} is no longer a peer's state directory",
                        state_dir.display()
                    ))
                })?;
                let address = address.clone().or_else(|| reach::read_address(state_dir));
                let target = peer_machine::target(state, state_dir, address)?;
                Ok(Target { certificates: certificates.clone(), ..target })
            }
        }
    }
}

impl From<Target> for LiveTarget {
    fn from(target: Target) -> Self {
        Self(TargetSource::Fixed(Box::new(target)))
    }
}
