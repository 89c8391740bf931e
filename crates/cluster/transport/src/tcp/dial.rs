//! Opens a TCP stream to a node, directly or through the proxy that the environment names.

use std::{io, sync::OnceLock};

use tokio::{net::TcpStream, task::JoinSet, time::sleep};

use super::{
    proxy::{HttpProxy, ProxyUrlError},
    tunnel::{TunnelError, open_tunnel},
};
use crate::{
    proxy_variables::ProxyVariables,
    resolve::{ResolveError, STAGGER, host_and_port, is_plain_address, resolve},
};

#[derive(Debug, thiserror::Error)]
pub(crate) enum DialError {
    #[error(transparent)]
    Direct(io::Error),
    #[error("{variable} {source}")]
    ProxyUrl { variable: &'static str, source: ProxyUrlError },
    #[error("the proxy at {proxy} {source}")]
    Tunnel { proxy: String, source: TunnelError },
}

impl DialError {
    /// Returns whether the fault lies with the proxy or its settings, so that no node can be reached over TCP.
    pub(crate) fn is_of_proxy(&self) -> bool {
        !matches!(self, Self::Direct(_) | Self::Tunnel { source: TunnelError::Unreachable(_), .. })
    }
}

/// Opens a stream to `target`, which is `HOST:PORT`. Sets `proxy_used` before it connects to a proxy, so that the caller can
/// name the proxy after a timeout too.
pub(crate) async fn dial(
    target: &str,
    variables: &ProxyVariables,
    proxy_used: &OnceLock<String>,
) -> Result<TcpStream, DialError> {
    // The target comes from a token or a peer, and is written into the request to the proxy.
    let Some((host, _)) = host_and_port(target).filter(|_| is_plain_address(target)) else {
        return Err(DialError::Direct(io::Error::other(ResolveError::Malformed)));
    };
    let Some((variable, url)) = variables.proxy_for(host) else {
        return connect_directly(target).await.map_err(DialError::Direct);
    };
    let proxy = HttpProxy::parse(url).map_err(|source| DialError::ProxyUrl { variable, source })?;
    proxy_used.get_or_init(|| proxy.address.clone());
    let tunnel = async {
        let mut stream = connect_directly(&proxy.address).await?;
        open_tunnel(&mut stream, target, proxy.credentials.as_deref()).await?;
        Ok(stream)
    };
    tunnel.await.map_err(|source| DialError::Tunnel { proxy: proxy.address, source })
}

/// Tries the addresses of a name with staggered starts, and returns the first stream.
async fn connect_directly(address: &str) -> io::Result<TcpStream> {
    let mut attempts = JoinSet::new();
    for (position, target) in (0_u32..).zip(resolve(address).await.map_err(io::Error::other)?) {
        attempts.spawn(async move {
            sleep(STAGGER * position).await;
            TcpStream::connect(target).await
        });
    }
    let mut first_error = None;
    while let Some(attempt) = attempts.join_next().await {
        match attempt? {
            Ok(stream) => return Ok(stream),
            Err(error) => first_error = first_error.or(Some(error)),
        }
    }
    Err(first_error.unwrap_or_else(|| io::Error::other(ResolveError::NoAddress)))
}
