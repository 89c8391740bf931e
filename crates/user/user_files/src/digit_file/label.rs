//! Reads what the text before a number says about it: its sign, and the name of its constant.

use job::digits::Constant;

/// A longer text is more than a name.
const NAME_BYTES_MAX: usize = 64;

#[derive(Clone, Copy, Default)]
pub(super) struct NumberLabel {
    pub(super) is_negative: bool,
    /// The constant whose name is all that precedes an equals sign or a colon.
    pub(super) named: Option<Constant>,
    /// Whether an equals sign follows a name that can mean nothing else. `e` is also a variable, and the golden
    /// ratio and the lemniscate constant have several definitions.
    pub(super) is_definition: bool,
}

impl NumberLabel {
    pub(super) fn of(text: &[u8]) -> Self {
        let unsigned = without_minus(text);
        let label = Self { is_negative: unsigned.len() < text.len(), ..Self::default() };
        let [name @ .., mark @ (b'=' | b':')] = unsigned.trim_ascii() else { return label };
        if name.len() > NAME_BYTES_MAX {
            return label;
        }
        let name = String::from_utf8_lossy(name.trim_ascii()).to_lowercase().replace('π', "pi");
        let named = name.parse().ok();
        let is_ambiguous = matches!(named, Some(Constant::E | Constant::GoldenRatio | Constant::Lemniscate));
        Self { named, is_definition: *mark == b'=' && !is_ambiguous, ..label }
    }
}

/// Removes a minus sign from the end. A hyphen, a subtraction and the mark of a comment stay.
pub(super) fn without_minus(text: &[u8]) -> &[u8] {
    let before = text.strip_suffix(b"-").or_else(|| text.strip_suffix("−".as_bytes()));
    before.filter(|before| !is_joined(before)).unwrap_or(text)
}

/// Whether a dash behind this text belongs to it, and so is no sign.
pub(super) fn is_joined(text: &[u8]) -> bool {
    text.last().is_some_and(|byte| byte.is_ascii_alphanumeric() || b"-)_.".contains(byte))
}
