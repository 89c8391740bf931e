//! Judges from its words alone whether a statement may test very long numbers for primality, or raise to powers modulo
//! them. One such value may take a minute. Plans depend on this rule, so it must never change.

use super::tokens::{GROWING_WORDS, tested, tokens};

const TESTING_WORDS: [&str; 4] = ["is_prime", "next_prime", "previous_prime", "powmod"];
/// A power that may have more bits is very long.
const BITS_MAX: usize = 1024;
/// So is a number that is written with more bytes.
const NUMBER_BYTES_MAX: usize = 300;
/// The bits that a base is taken to have if it is no number, and otherwise for each of its bytes.
const NAME_BITS: usize = 16;
const DIGIT_BITS: usize = 4;

pub(super) fn has_long_tests(text: &str) -> bool {
    if !text.contains("_prime") && !text.contains("powmod") {
        return false;
    }
    let tokens = tokens(text);
    tested(&tokens, |token| TESTING_WORDS.contains(&token)).any(|at| is_very_long(&tokens, at))
}

/// Returns whether the token at `at` may give a very long number.
fn is_very_long(tokens: &[&str], at: usize) -> bool {
    let number = |token: &str, digits_max| token.parse::<usize>().ok().filter(|_| token.len() <= digits_max);
    let begins_with_digit = |token: &str| token.starts_with(|sign: char| sign.is_ascii_digit());
    match tokens.split_at(at) {
        ([.., "(", "-", "1", ")"], ["^", ..]) => false,
        (_, ["^", _, "^", ..]) => true,
        ([.., base], ["^", exponent, ..]) => {
            let base_bits = match *base {
                "2" => 1,
                _ if begins_with_digit(base) => DIGIT_BITS * base.len(),
                _ => NAME_BITS,
            };
            number(exponent, 4).is_none_or(|exponent| exponent * base_bits > BITS_MAX)
        }
        ([.., argument], ["!", ..]) | (_, [_, "(", argument, ")", ..]) if number(argument, 2).is_some() => {
            false
        }
        _ => {
            GROWING_WORDS.contains(&tokens[at])
                || (tokens[at].len() > NUMBER_BYTES_MAX && begins_with_digit(tokens[at]))
        }
    }
}
