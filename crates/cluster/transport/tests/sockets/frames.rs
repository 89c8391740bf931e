//! Tests frames on streams: their order, their bounds, and each way in which a stream ends.

use std::time::Duration;

use bytes::Bytes;
use transport::{
    CloseCode, ConnectionConfig, ConnectionLost, FrameError, Opening, StreamError, frame::FrameBuffer,
};
use wire::{
    codec::{self, DecodeError},
    limits::FRAME_BYTES_MAX,
    message::{Request, Welcome},
};

use crate::{
    frame_samples::{frame_of, text_of_body},
    support::{TIMEOUT, noise, pair, pair_with, with_timeout},
};

const ANY: Opening = Opening::Request(Request::Status);

#[tokio::test]
async fn values_arrive_whole_in_order_and_the_end_is_clean() {
    let pair = pair().await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    let values: Vec<(usize, String)> = (0..20_000).map(|n| (n, "ballot".repeat(n % 7))).collect();
    let sent = values.clone();
    let sending = tokio::spawn(async move {
        ours.writer.send(&sent[0]).await.expect("one is sent");
        ours.writer.send_many(&sent[1..10_000]).await.expect("many are sent");
        for value in &sent[10_000..] {
            ours.writer.feed(value).await.expect("each is fed");
        }
        ours.writer.finish().await.expect("finishing flushes");
        ours.writer.delivered().await.expect("the peer has them");
    });
    let mut received = Vec::new();
    while let Some(value) = with_timeout(theirs.reader.next::<(usize, String)>()).await.expect("a value") {
        received.push(value);
        // Drain the values that are already buffered.
        while let Some(value) = theirs.reader.next_ready().expect("a value") {
            received.push(value);
        }
    }
    assert!(received == values, "{} of {} values", received.len(), values.len());
    with_timeout(sending).await.expect("the sender is done");
    let after = with_timeout(theirs.reader.require::<Welcome>()).await.expect_err("it is over");
    assert!(matches!(after, FrameError::Ended { what: "Welcome" }) && !after.is_bad_input(), "{after:?}");
}

#[tokio::test]
async fn the_longest_frame_passes_and_a_longer_one_is_not_even_sent() {
    let pair = pair().await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    let longest = text_of_body(FRAME_BYTES_MAX);
    let too_long = text_of_body(FRAME_BYTES_MAX + 1);
    let error = with_timeout(ours.writer.send(&too_long)).await.expect_err("it is too long");
    assert_eq!(error, StreamError::OwnFrameTooLong { length_bytes: FRAME_BYTES_MAX + 1 });
    assert!(
        error.to_string().contains("98305 bytes") && error.to_string().contains("98304 bytes"),
        "{error}"
    );
    // No part of that frame was sent, so the stream is still usable.
    let (sent, received) =
        with_timeout(async { tokio::join!(ours.writer.send(&longest), theirs.reader.next::<String>()) })
            .await;
    sent.expect("the longest is sent");
    assert!(received.expect("and read") == Some(longest));
}

#[tokio::test]
async fn a_declared_length_of_four_gigabytes_closes_the_connection() {
    let pair = pair().await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    with_timeout(ours.writer.send_bytes(Bytes::from_static(&[0xff; 4]))).await.expect("it is sent");
    let error = with_timeout(theirs.reader.next::<Welcome>()).await.expect_err("it is too long");
    assert!(
        matches!(error, FrameError::TooLong { claimed_bytes: 0xffff_ffff }) && error.is_bad_input(),
        "{error:?}"
    );
    pair.server.close(CloseCode::BadInput, &error.to_string());
    let ConnectionLost::ClosedByPeer { code, reason } = with_timeout(pair.client.closed()).await else {
        panic!("not closed by the peer")
    };
    assert_eq!(code, CloseCode::BadInput);
    assert!(reason.contains("4294967295 bytes") && reason.contains("98304 bytes"), "{reason}");
}

#[tokio::test]
async fn a_stream_that_ends_inside_a_frame_is_reported_as_truncated() {
    let body = codec::encode(&"0123456789".to_owned());
    let frame = frame_of(&body);
    for cut in 1..frame.len() {
        let mut buffer = FrameBuffer::new();
        buffer.push(&frame[..cut]);
        assert!(buffer.next_frame::<String>().expect("not yet").is_none());
        let expected = if cut < 4 { 4 } else { frame.len() };
        let Some(FrameError::Truncated { received_bytes, expected_bytes }) = buffer.truncation() else {
            panic!("cut at {cut} is not seen")
        };
        assert_eq!((received_bytes, expected_bytes), (cut as u64, expected as u64));
    }
    let pair = pair().await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    with_timeout(ours.writer.send_bytes(Bytes::copy_from_slice(&frame[..9]))).await.expect("it is sent");
    with_timeout(ours.writer.finish()).await.expect("it is finished");
    let error = with_timeout(theirs.reader.next::<String>()).await.expect_err("it is cut off");
    assert!(error.is_bad_input());
    assert!(error.to_string().contains("9 of 15 bytes arrived"), "{error}");
}

#[tokio::test]
async fn a_decoding_error_names_the_expected_type() {
    let pair = pair().await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    let garbage = frame_of(&[0xc1; 40]);
    with_timeout(ours.writer.send_bytes(Bytes::from(garbage))).await.expect("it is sent");
    let error = with_timeout(theirs.reader.next::<Welcome>()).await.expect_err("it is garbage");
    assert!(
        matches!(error, FrameError::Undecodable(DecodeError::Malformed { what: "Welcome", .. })),
        "{error:?}"
    );
    assert!(error.is_bad_input() && error.to_string().contains("not a Welcome"), "{error}");

    let mut trailing = codec::encode(&7_u8);
    trailing.push(0);
    let mut buffer = FrameBuffer::new();
    buffer.push(&frame_of(&trailing));
    let error = buffer.next_frame::<u8>().expect_err("a byte trails");
    assert!(
        matches!(error, FrameError::Undecodable(DecodeError::Trailing { extra_bytes: 1, .. })),
        "{error:?}"
    );
}

#[tokio::test]
async fn a_reset_stream_is_not_mistaken_for_a_finished_one() {
    let pair = pair().await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    ours.writer.reset();
    let error = with_timeout(theirs.reader.next::<Welcome>()).await.expect_err("it is broken");
    assert!(matches!(error, FrameError::Stream(StreamError::ResetByPeer(_))), "{error:?}");
    assert_eq!(with_timeout(ours.writer.send(&1)).await, Err(StreamError::Finished));
    // In the other direction, dropping the reader stops the writer.
    let (ours, mut theirs) = pair.stream(&ANY).await;
    drop(ours);
    // The peer may acknowledge a finish before its stop arrives. On an open stream, only the stop ends this wait.
    with_timeout(theirs.writer.delivered()).await.expect_err("the stream is stopped");
    with_timeout(theirs.writer.finish()).await.ok();
    let delivered = with_timeout(theirs.writer.delivered()).await;
    assert!(matches!(delivered, Err(StreamError::StoppedByPeer(_))), "{delivered:?}");
}

#[tokio::test]
async fn a_stream_without_an_opening_times_out() {
    let config =
        ConnectionConfig { opening_timeout: Duration::from_millis(50), ..ConnectionConfig::default() };
    let pair = pair_with(config).await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    // Send only half of a length prefix where an opening is expected.
    with_timeout(ours.writer.send_bytes(Bytes::from_static(&[0, 0]))).await.expect("it is sent");
    let error = with_timeout(theirs.opening()).await.expect_err("there is none");
    assert!(matches!(error, FrameError::TimedOut { what: "Opening", waited_ms: 50 }), "{error:?}");
    assert!(error.to_string().contains("sent nothing for 50 ms"), "{error}");
}

#[tokio::test]
async fn announced_bytes_are_read_exactly_and_frames_go_on_after_them() {
    let pair = pair().await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    let bytes = noise(1_000_000);
    let sent = Bytes::from(bytes.clone());
    let sending = tokio::spawn(async move {
        ours.writer.feed(&"before".to_owned()).await?;
        ours.writer.send_bytes(sent).await?;
        ours.writer.send(&"after".to_owned()).await?;
        ours.writer.send_bytes(Bytes::from_static(b"short")).await?;
        ours.writer.finish().await?;
        ours.writer.delivered().await
    });
    let reader = &mut theirs.reader;
    assert_eq!(with_timeout(reader.require::<String>()).await.expect("a frame"), "before");
    let over =
        with_timeout(reader.exact_bytes(1_000_000, 999_999, TIMEOUT)).await.expect_err("over the limit");
    assert!(
        matches!(over, FrameError::OverLimit { claimed_bytes: 1_000_000, limit_bytes: 999_999 }),
        "{over:?}"
    );
    let received = with_timeout(reader.exact_bytes(1_000_000, 1_000_000, TIMEOUT)).await.expect("the bytes");
    assert!(received == bytes);
    assert_eq!(with_timeout(reader.require::<String>()).await.expect("a frame"), "after");
    let cut = with_timeout(reader.exact_bytes(6, 6, TIMEOUT)).await.expect_err("only five came");
    assert!(matches!(cut, FrameError::Truncated { received_bytes: 5, expected_bytes: 6 }), "{cut:?}");
    with_timeout(sending).await.expect("no panic").expect("everything is sent");
}

#[tokio::test]
async fn a_cancelled_read_loses_no_bytes() {
    let pair = pair().await;
    let (mut ours, mut theirs) = pair.stream(&ANY).await;
    let frame = frame_of(&codec::encode(&"a value in pieces".to_owned()));
    for (position, byte) in frame.iter().enumerate() {
        with_timeout(ours.writer.send_bytes(Bytes::copy_from_slice(&[*byte]))).await.expect("it is sent");
        if position + 1 < frame.len() {
            // Poll the read, and drop it while it is pending.
            let waited = tokio::time::timeout(Duration::from_millis(1), theirs.reader.next::<String>()).await;
            assert!(waited.is_err(), "it cannot be whole yet");
        }
    }
    assert_eq!(
        with_timeout(theirs.reader.require::<String>()).await.expect("it is whole"),
        "a value in pieces"
    );
}
