//! Makes frames by hand.

use wire::codec;

/// Returns a string whose encoding has `body_bytes` bytes.
pub(crate) fn text_of_body(body_bytes: usize) -> String {
    // MessagePack's header has three bytes for a string of 256 to 65,535 bytes, and five for a longer one.
    let text = "x".repeat(body_bytes - if body_bytes > 0xffff { 5 } else { 3 });
    assert_eq!(codec::encode(&text).len(), body_bytes);
    text
}

pub(crate) fn frame_of(body: &[u8]) -> Vec<u8> {
    let mut frame = u32::try_from(body.len()).expect("a short body").to_be_bytes().to_vec();
    frame.extend_from_slice(body);
    frame
}
