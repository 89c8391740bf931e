//! Tests that frames decode correctly however their bytes are split, and that declared lengths are bounded.

use proptest::prelude::*;
use transport::{Opening, frame::FrameBuffer};
use wire::{codec, limits::FRAME_BYTES_MAX};

use crate::frame_samples::{frame_of, text_of_body};

#[test]
fn a_declared_length_allocates_no_memory() {
    let mut buffer = FrameBuffer::new();
    let claim = u32::try_from(FRAME_BYTES_MAX).expect("it fits").to_be_bytes();
    assert_eq!(buffer.push(&claim), 4);
    assert!(buffer.next_frame::<String>().expect("it may still come").is_none());
    assert!(buffer.capacity_bytes() <= 4096, "{} bytes for 4", buffer.capacity_bytes());
    let mut buffer = FrameBuffer::new();
    buffer.push(&[0xff; 4]);
    assert!(buffer.next_frame::<String>().is_err());
    assert!(buffer.next_frame::<String>().is_err(), "the error repeats");
    assert!(buffer.capacity_bytes() <= 4096);
}

#[test]
fn an_empty_buffer_frees_its_memory_unless_it_was_just_filled() {
    let long = text_of_body(9_000);
    let short = "a heartbeat".to_owned();
    let mut buffer = FrameBuffer::new();
    let receive = |text: &String, buffer: &mut FrameBuffer| {
        let frame = frame_of(&codec::encode(text));
        let (first, mut rest) = frame.split_at(7);
        assert_eq!(buffer.push(first), 7);
        buffer.shrink_if_idle();
        assert_eq!(buffer.buffered_bytes(), 7, "unconsumed bytes are retained");
        while !rest.is_empty() {
            rest = &rest[buffer.push(rest)..];
        }
        assert_eq!(buffer.next_frame::<String>().expect("a frame").as_ref(), Some(text));
        buffer.shrink_if_idle();
    };
    receive(&long, &mut buffer);
    assert!(buffer.capacity_bytes() >= 9_000, "a busy buffer retains its capacity");
    receive(&short, &mut buffer);
    assert_eq!(buffer.capacity_bytes(), 0);
    receive(&long, &mut buffer);
}

/// Feeds `bytes` in chunks of the given sizes, letting the buffer shrink after some. Returns the decoded
/// values, the first error and the peak capacity.
fn decode_in_pieces(bytes: &[u8], sizes: &[usize]) -> (Vec<String>, Option<String>, usize) {
    let mut buffer = FrameBuffer::new();
    let mut values = Vec::new();
    let mut rest = bytes;
    let mut capacity_max = 0;
    for size in sizes.iter().cycle() {
        let count = buffer.push(&rest[..(*size).min(rest.len())]);
        rest = &rest[count..];
        capacity_max = capacity_max.max(buffer.capacity_bytes());
        loop {
            match buffer.next_frame::<String>() {
                Ok(Some(value)) => values.push(value),
                Ok(None) => break,
                Err(error) => return (values, Some(error.to_string()), capacity_max),
            }
        }
        if size.is_multiple_of(2) {
            buffer.shrink_if_idle();
        }
        if rest.is_empty() {
            break;
        }
    }
    (values, buffer.truncation().map(|error| error.to_string()), capacity_max)
}

proptest! {
    #![proptest_config(test_scale::property(200))]

    #[test]
    fn however_the_bytes_are_cut_the_same_values_come_out(
        values in prop::collection::vec("[a-z]{0,40}|[a-z]{1000,1100}", 0..40),
        sizes in prop::collection::vec(1_usize..5000, 1..20),
        missing in 0_usize..3,
    ) {
        let mut bytes: Vec<u8> = values.iter().flat_map(|value| frame_of(&codec::encode(value))).collect();
        bytes.truncate(bytes.len().saturating_sub(missing));
        let (decoded, error, _) = decode_in_pieces(&bytes, &sizes);
        let whole = values.len().saturating_sub(usize::from(missing > 0));
        prop_assert_eq!(&decoded[..], &values[..whole]);
        prop_assert_eq!(error.is_some(), missing > 0 && !bytes.is_empty());
    }

    #[test]
    fn no_bytes_make_the_reader_panic_or_take_more_than_two_frames(
        bytes in prop::collection::vec(any::<u8>(), 0..3000),
        claim in prop::option::of(0_u32..70_000),
        sizes in prop::collection::vec(1_usize..700, 1..10),
    ) {
        let mut all = claim.map_or_else(Vec::new, |claim| claim.to_be_bytes().to_vec());
        all.extend_from_slice(&bytes);
        let (_, in_pieces, capacity) = decode_in_pieces(&all, &sizes);
        let (_, at_once, _) = decode_in_pieces(&all, &[usize::MAX]);
        prop_assert_eq!(in_pieces, at_once);
        prop_assert!(capacity <= 2 * all.len().max(4096), "{} bytes for {}", capacity, all.len());
    }

    #[test]
    fn an_opening_from_random_bytes_is_a_value_or_an_error(bytes in prop::collection::vec(any::<u8>(), 0..400)) {
        let mut buffer = FrameBuffer::new();
        let frame = frame_of(&bytes);
        prop_assert_eq!(buffer.push(&frame), frame.len());
        // The frame is consumed whether or not it decodes.
        let _ = buffer.next_frame::<Opening>();
        prop_assert_eq!(buffer.buffered_bytes(), 0);
    }
}
