//! Lists the other members of the group, and sends them requests.

use group::{Group, Member};
use transport::{Connection, FrameError, Opening};
use wire::group::{GroupRequest, GroupResponse};

pub(super) fn other_members(group: &Group) -> Vec<Member> {
    let members = group.views().now().members;
    members.into_iter().filter(|member| member.number != group.member()).collect()
}

/// Sends a request whose response is a single frame.
///
/// # Errors
/// Fails if the connection breaks.
pub(super) async fn call(
    connection: &Connection,
    request: GroupRequest,
) -> Result<GroupResponse, FrameError> {
    let mut stream = connection.send_request(&Opening::Group(request), Vec::new()).await?;
    stream.reader.require().await
}
