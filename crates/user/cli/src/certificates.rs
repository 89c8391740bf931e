//! Declares the three TLS settings for clusters that use their organisation's certificate authority. All
//! executables share them.

use std::path::PathBuf;

use clap::Args;

/// The TLS files. Either all three are set or none.
#[derive(Debug, Clone, Default, Args)]
#[command(next_help_heading = "Certificates of your organisation")]
pub struct TlsArgs {
    /// This node's certificate from your organisation's authority, followed by any intermediate certificates
    /// (PEM). Either all nodes of a cluster have a certificate, or none has
    #[arg(long, env = "QUORATE_TLS_CERT", value_name = "FILE")]
    pub tls_cert: Option<PathBuf>,
    /// The private key of --tls-cert (PEM)
    #[arg(long, env = "QUORATE_TLS_KEY", value_name = "FILE")]
    pub tls_key: Option<PathBuf>,
    /// The certificates of your organisation's authority, followed by its revocation lists (PEM)
    #[arg(long, env = "QUORATE_TLS_CA", value_name = "FILE")]
    pub tls_ca: Option<PathBuf>,
}

/// Only some of the three TLS files are set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("--tls-cert, --tls-key and --tls-ca must be set together, but {0} is missing")]
pub struct IncompleteTlsArgs(&'static str);

impl TlsArgs {
    /// Returns the paths of the certificate, the key and the CA file, or `None` if none is set.
    ///
    /// # Errors
    /// [`IncompleteTlsArgs`] if only some are set.
    pub fn files(&self) -> Result<Option<[PathBuf; 3]>, IncompleteTlsArgs> {
        let Self { tls_cert, tls_key, tls_ca } = self;
        if tls_cert.is_none() && tls_key.is_none() && tls_ca.is_none() {
            return Ok(None);
        }
        let required = |file: &Option<PathBuf>, flag| file.clone().ok_or(IncompleteTlsArgs(flag));
        Ok(Some([
            required(tls_cert, "--tls-cert")?,
            required(tls_key, "--tls-key")?,
            required(tls_ca, "--tls-ca")?,
        ]))
    }
}
