//! Encodes and decodes the longest and the most frequent outcomes without serde. The bytes are the same, so a kind
//! needs no shortcut. Only digits can be too long for serde (`value_header.rs`).

use super::{
    Outcome,
    expressions::{decode_all_true, encode_all_true},
    value_header::ValueHeader,
};

pub(crate) fn encode(outcome: &Outcome) -> Option<Vec<u8>> {
    match outcome {
        Outcome::Answers(answers) => encode_all_true(answers),
        Outcome::Digits(text) => Some([&header_of(text), text.as_bytes()].concat()),
        _ => None,
    }
}

pub(crate) fn decode(bytes: &[u8]) -> Option<Outcome> {
    decode_all_true(bytes).map(Outcome::Answers).or_else(|| decode_digits(bytes))
}

/// Accepts only the canonical encoding.
pub(crate) fn decode_digits(bytes: &[u8]) -> Option<Outcome> {
    Outcome::digits_in(bytes).map(|text| Outcome::Digits(text.to_owned()))
}

/// Returns the header of digits, and the digits in their own allocation. Hands any other outcome back.
pub(crate) fn encode_in_place(outcome: Outcome) -> Result<(Vec<u8>, Vec<u8>), Outcome> {
    let Outcome::Digits(text) = outcome else { return Err(outcome) };
    Ok((header_of(&text), text.into_bytes()))
}

/// Like [`encode_in_place`], but borrows the digits.
pub(crate) fn encode_by_reference(outcome: &Outcome) -> Option<(Vec<u8>, &[u8])> {
    let Outcome::Digits(text) = outcome else { return None };
    Some((header_of(text), text.as_bytes()))
}

fn header_of(text: &str) -> Vec<u8> {
    ValueHeader { value_bytes: text.len() as u64 }.to_bytes()
}

impl Outcome {
    /// Borrows the digits from a canonically encoded `Digits` outcome. Returns `None` for any other bytes.
    #[must_use]
    pub fn digits_in(bytes: &[u8]) -> Option<&str> {
        let (header, text) = ValueHeader::split(bytes)?;
        if header.value_bytes == text.len() as u64 { std::str::from_utf8(text).ok() } else { None }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use wire::codec;

    use super::*;
    use crate::kinds::{
        expressions::{Answer, Checksum, RangeAnswer},
        hex_digits::Fraction,
    };

    fn answer(kind: u8, byte: u8) -> Answer {
        let checksum = Checksum([byte; 16]);
        match kind {
            0 => Answer::False { equal_digits: None, checksum },
            1 => Answer::Agrees { digits: 1, checksum },
            2 => Answer::Value { text: "True".to_owned(), exact: true },
            _ => Answer::True { checksum },
        }
    }

    proptest! {
        #![proptest_config(test_scale::property(2000))]

        #[test]
        fn borrowed_digits_match_the_decoded_ones(
            length in prop_oneof![0..40_usize, 250..260_usize, 65_530..65_540_usize],
            letter in prop_oneof![6 => Just('7'), 1 => Just('\u{664}')],
            damages in prop::collection::vec((0..16_usize, any::<u8>()), 0..3),
            (cut, more) in (prop_oneof![4 => Just(0_usize), 1 => 0..9_usize], 0..2_usize),
        ) {
            let mut bytes = Outcome::Digits(letter.to_string().repeat(length)).to_bytes();
            for (place, byte) in damages {
                let last = bytes.len() - 1;
                bytes[place.min(last)] = byte;
            }
            bytes.truncate(bytes.len() - cut.min(bytes.len()));
            bytes.extend(vec![b'1'; more]);
            let plain = match codec::decode_canonical("outcome", &bytes, bytes.len()) {
                Ok(Outcome::Digits(text)) => Some(text),
                _ => None,
            };
            prop_assert_eq!(Outcome::digits_in(&bytes).map(str::to_owned), plain);
        }

        #[test]
        fn into_bytes_matches_to_bytes(
            length in prop_oneof![0..40_usize, 250..260_usize, 65_530..65_540_usize],
            room in 0..20_usize,
            kinds in prop::collection::vec(0..4_u8, 0..9),
        ) {
            let mut text = String::with_capacity(length + room);
            text.push_str(&"7".repeat(length));
            let answers = kinds.into_iter().map(|kind| answer(kind, 3)).collect();
            for outcome in [Outcome::Digits(text), Outcome::Answers(answers)] {
                let by_serde = codec::encode(&outcome);
                prop_assert_eq!(outcome.digest(), Outcome::digest_of_bytes(&by_serde));
                prop_assert_eq!(&outcome.to_bytes(), &by_serde);
                prop_assert_eq!(outcome.into_bytes(), by_serde);
            }
        }

        #[test]
        fn all_true_outcomes_are_encoded_and_decoded_as_serde_does(
            others in prop::collection::vec((0..4_u8, any::<u8>()), 0..2),
            (count, byte) in (prop_oneof![40 => 0..40_usize, 1 => 65_530..65_540_usize], any::<u8>()),
            damage in prop::option::of((0..3000_usize, any::<u8>())),
            cut in prop_oneof![4 => Just(0_usize), 1 => 0..60_usize],
        ) {
            let others = others.into_iter().map(|(kind, byte)| answer(kind, byte));
            let answers = std::iter::repeat_n(answer(9, byte), count).chain(others).collect();
            let outcome = Outcome::Answers(answers);
            let mut bytes = outcome.to_bytes();
            prop_assert_eq!(&bytes, &codec::encode(&outcome));
            if let Some((place, byte)) = damage {
                let place = place % bytes.len();
                bytes[place] = byte;
            }
            bytes.truncate(bytes.len().saturating_sub(cut));
            let plain = codec::decode::<Outcome>("outcome", &bytes, bytes.len());
            prop_assert_eq!(Outcome::decode_for_display(&bytes, bytes.len()), plain);
            prop_assert!(bytes.is_empty() || Outcome::decode_for_display(&bytes, bytes.len() - 1).is_err());
        }
    }

    #[test]
    fn a_falsified_outcome_is_well_formed_and_different() {
        let checksum = Checksum([1; 16]);
        for outcome in [
            Outcome::Digits("3.14159".to_owned()),
            Outcome::HexSum(Fraction::from_limbs(&[1, 2])),
            Outcome::Answers(vec![Answer::True { checksum }, Answer::False { equal_digits: None, checksum }]),
            Outcome::Range(RangeAnswer::AllTrue { checksum }),
        ] {
            let wrong = outcome.falsified();
            assert_ne!(wrong, outcome);
            assert_eq!(Outcome::from_bytes(&wrong.to_bytes(), 1 << 20), Ok(wrong));
        }
    }

    #[test]
    fn a_long_all_true_outcome_takes_the_fast_path() {
        let bytes = |kind| Outcome::Answers(vec![answer(kind, 7); 16]).to_bytes();
        assert!(decode_all_true(&bytes(9)).is_some() && decode_all_true(&bytes(0)).is_none());
    }
}
