//! Answers a coordinator whose cluster key is retired.
//!
//! A recovery is often followed by a change of the key. The members of the old generation must still hear of the new one, and
//! say which entries they keep. The caller may also be a thief, so it gets no entry, and can cause only a warning.

use transport::{Connection, FrameError, Opening};
use wire::{
    generation::GenerationRequest,
    group::{GroupRequest, GroupResponse},
};

use super::keeper::GenerationKeeper;

impl GenerationKeeper {
    /// Serves the connection until it ends, or carries another kind of request.
    pub(in crate::group) async fn serve_retired(&self, connection: &Connection) -> Result<(), FrameError> {
        while let Ok(mut stream) = connection.accept_stream().await {
            let Opening::Group(GroupRequest::Generation(request)) = stream.opening().await? else { break };
            let response = match request {
                GenerationRequest::Report(theirs) => {
                    if let Some(theirs) = theirs {
                        self.hear_retired(&theirs).await;
                    }
                    self.answer(GenerationRequest::Report(None), connection).await
                }
                GenerationRequest::Judge(_)
                | GenerationRequest::Continues(_)
                | GenerationRequest::IsRevoked(_) => self.answer(request, connection).await,
                GenerationRequest::Acknowledge(_) => GroupResponse::Refused("this key is retired".to_owned()),
            };
            stream.writer.feed(&response).await?;
            stream.writer.finish().await?;
        }
        Ok(())
    }
}
