//! Formats numbers with thousands separators for messages.

/// Formats `1048576` as `1,048,576`.
#[must_use]
pub fn with_commas(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Formats a count with a noun whose plural ends in `s`, as in `1 task` and `2,000 tasks`.
#[must_use]
pub fn counted(count: u64, noun: &str) -> String {
    format!("{} {noun}{}", with_commas(count), if count == 1 { "" } else { "s" })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_third_digit_from_the_right_has_a_comma_before_it() {
        let formatted = [0, 7, 999, 1_000, 12_345, 1_048_576, u64::MAX].map(with_commas);
        let expected = ["0", "7", "999", "1,000", "12,345", "1,048,576", "18,446,744,073,709,551,615"];
        assert_eq!(formatted, expected);
    }
}
