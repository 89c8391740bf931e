//! Reads y-cruncher's compressed digit files.
//!
//! A header of `Name: value` lines ends with `EndHeader` and a zero byte. Little-endian 64-bit words follow,
//! each with 19 decimals or 16 hexadecimal digits. A block's last word is padded on the right. Each file of a set holds `Blocksize`
//! decimals, unless `TotalDigits` ends the set earlier; a `TotalDigits` of 0 says nothing.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    path::{Path, PathBuf},
};

use job::{
    claims::{BlocksRead, DigitsEnd, Radix, SetEnd},
    digits::Constant,
};
use wire::limits::DECIMALS_MAX;

use super::{
    DigitFileError,
    closing::NumberSuffix,
    label::NumberLabel,
    likeness::{Likeness, NumberLead},
    numbers::NumberSink,
    selection::{self, DigitFile},
    source::DigitSource,
};

pub(super) const MAGIC: &[u8] = b"#Compressed Digit File";
/// The most decimals that a word can have.
const WORD_DIGITS: usize = 20;
const HEADER_BYTES_MAX: usize = 1 << 16;

struct YcdHeader {
    radix: Radix,
    /// The integer part, which may be empty, and the first digits after the point.
    first_digits: (String, String),
    total_decimals: Option<u64>,
    block_decimals: u64,
    block: u64,
}

impl YcdHeader {
    fn take(source: &mut DigitSource<'_>) -> Result<Self, DigitFileError> {
        let invalid = |field| DigitFileError::YcdHeader { field };
        let end = source.unread().iter().take(HEADER_BYTES_MAX).position(|byte| *byte == 0);
        let text = String::from_utf8_lossy(source.take(end.ok_or(invalid("EndHeader"))? + 1));
        let value = |name| text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        let number = |name| value(name).and_then(|value| value.trim().parse().ok()).ok_or(invalid(name));
        let radix = match number("Base")? {
            10 => Radix::Decimal,
            16 => Radix::Hexadecimal,
            _ => return Err(invalid("Base")),
        };
        let first_digits = value("FirstDigits").unwrap_or_default().trim().to_ascii_lowercase();
        let (integer, fraction) = first_digits.split_once('.').unwrap_or_default();
        if !integer.is_empty() && !radix.are_digits(integer.as_bytes()) {
            return Err(invalid("FirstDigits"));
        }
        let fraction = fraction.split(|digit: char| !digit.is_digit(radix.base())).next().unwrap_or_default();
        let total = if value("TotalDigits").is_some() { number("TotalDigits")? } else { 0 };
        Ok(Self {
            radix,
            first_digits: (integer.to_owned(), fraction.to_owned()),
            total_decimals: (total > 0).then_some(total),
            block_decimals: Some(number("Blocksize")?)
                .filter(|size| *size > 0)
                .ok_or(invalid("Blocksize"))?,
            block: number("BlockID")?,
        })
    }

    /// Whether the words of block 0 begin with the digits of the header, as far as both go.
    fn is_repeated_by(&self, words: &[u8]) -> bool {
        let zeros = WORD_DIGITS - self.radix.digits_per_word();
        let digits_of =
            |word: &[u8; 8]| digits(u64::from_le_bytes(*word), self.radix).into_iter().skip(zeros);
        let count = self.total_decimals.unwrap_or(u64::MAX).min(self.block_decimals);
        let pairs = words.as_chunks().0.iter().flat_map(digits_of).zip(self.first_digits.1.bytes());
        pairs.zip(0..count).all(|((digit, in_header), _)| digit == in_header)
    }
}

/// Names the constant that the header shows.
pub(super) fn constant_in(source: &mut DigitSource<'_>) -> Option<Constant> {
    let YcdHeader { radix, first_digits: (integer, fraction), .. } = YcdHeader::take(source).ok()?;
    Likeness::unclaimed().recognise(Some(integer.as_bytes()), fraction.as_bytes(), radix)?.constant
}

/// Reads block 0 from `source`, and later blocks from the files beside `path`.
pub(super) fn read(
    mut source: DigitSource<'_>,
    path: Option<&Path>,
    mut sink: NumberSink<'_, '_>,
) -> Result<DigitFile, DigitFileError> {
    let first = YcdHeader::take(&mut source)?;
    if first.block > 0 {
        return Err(DigitFileError::YcdLaterBlock { block: first.block });
    }
    let later = path.map_or_default(later_blocks);
    let is_beyond_limit = first.total_decimals.unwrap_or(first.block_decimals) > DECIMALS_MAX
        || first.total_decimals.is_none() && later.contains_key(&(DECIMALS_MAX / first.block_decimals));
    if is_beyond_limit && sink.beginning_digits.is_none() {
        return Err(DigitFileError::TooManyDecimals);
    }
    let (integer, first_digits) = &first.first_digits;
    let is_header_repeated = first.is_repeated_by(source.unread());
    sink.begin(NumberLabel::default(), NumberLead::Point(integer.clone()), first.radix);
    let mut total = first.total_decimals;
    let mut is_whole = read_block(source, &first, &mut sink)?;
    let mut last = 0;
    while let Some(path) =
        later.get(&(last + 1)).filter(|_| is_whole && total.is_none_or(|total| sink.count() < total))
    {
        last += 1;
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let in_block = |cause| DigitFileError::YcdBlock { name: name.clone(), cause: Box::new(cause) };
        let mut source =
            File::open(path).map_err(Into::into).and_then(DigitSource::open).map_err(in_block)?;
        let header = YcdHeader::take(&mut source).map_err(in_block)?;
        if (header.block, header.radix, header.block_decimals, &header.first_digits)
            != (last, first.radix, first.block_decimals, &first.first_digits)
        {
            return Err(DigitFileError::YcdOtherBlock { name, block: last });
        }
        total = header.total_decimals.or(total);
        is_whole = read_block(source, &header, &mut sink).map_err(in_block)?;
    }
    let end = match total {
        _ if !is_whole || later.keys().any(|block| *block > last) && total.is_none() => SetEnd::Missing,
        Some(total) if sink.count() < total => SetEnd::Missing,
        Some(_) if later.keys().all(|block| *block <= last) => SetEnd::Complete,
        _ => SetEnd::Unknown,
    };
    let is_header_longer = first_digits.len() as u64 > sink.count();
    let form = &mut sink.end(NumberSuffix::default())?.ok_or(DigitFileError::NoDecimals)?.form;
    let is_read_to_end = form.end != DigitsEnd::Unread;
    if is_read_to_end && end == SetEnd::Missing {
        form.end = DigitsEnd::Missing;
    }
    // Unless the words repeat the digits of the header, these are a number of their own.
    if (!is_header_repeated || is_header_longer) && !sink.likeness.is_blind() {
        sink.begin(NumberLabel::default(), NumberLead::Point(integer.clone()), first.radix);
        sink.chunk.extend(first_digits.bytes());
        sink.end(NumberSuffix::default())?;
    }
    let mut file = selection::select_all(sink);
    file.account.blocks = is_read_to_end.then_some(BlocksRead { last, end });
    Ok(file)
}

/// The name of a block's file, such as `Pi - Dec - 12.ycd`.
struct BlockFileName<'a> {
    set: &'a str,
    block: u64,
    extension: &'a str,
}

impl<'a> BlockFileName<'a> {
    fn parse(name: &'a str) -> Option<Self> {
        let end = name.to_ascii_lowercase().rfind(".ycd")?;
        let set = name[..end].trim_end_matches(|digit: char| digit.is_ascii_digit());
        Some(Self { set, block: name[set.len()..end].parse().ok()?, extension: &name[end..] })
    }
}

/// Lists the files beside `first` whose names differ from it only in the number of the block, which may have
/// leading zeros. Of two with the same number, the one whose name is as long as that of `first` counts.
fn later_blocks(first: &Path) -> BTreeMap<u64, PathBuf> {
    let mut blocks = BTreeMap::new();
    let own = first.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let Some(BlockFileName { set, block: 0, extension }) = BlockFileName::parse(own) else { return blocks };
    let folder = first.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
        if let Some(name) = entry.file_name().to_str()
            && let Some(other @ BlockFileName { block: block @ 1.., .. }) = BlockFileName::parse(name)
            && (other.set, other.extension) == (set, extension)
            && (name.len() == own.len() || !blocks.contains_key(&block))
        {
            blocks.insert(block, entry.path());
        }
    }
    blocks
}

/// Returns whether all the words that the header announces were read.
fn read_block(
    mut source: DigitSource<'_>,
    header: &YcdHeader,
    sink: &mut NumberSink<'_, '_>,
) -> Result<bool, DigitFileError> {
    let left_in_set = header.total_decimals.map_or(u64::MAX, |total| total.saturating_sub(sink.count()));
    let width = header.radix.digits_per_word();
    let mut left = header.block_decimals.min(left_in_set);
    loop {
        let words = source.take(source.unread().len() / 8 * 8).as_chunks().0;
        for word in words.iter().map(|bytes| u64::from_le_bytes(*bytes)) {
            if left == 0 {
                break;
            }
            if header.radix == Radix::Decimal && word >= 10_u64.pow(19) {
                return Err(DigitFileError::YcdWord { decimals: sink.count() });
            }
            let wanted = left.min(width as u64);
            sink.chunk.extend_from_slice(
                &digits(word, header.radix)[WORD_DIGITS - width..]
                    [..usize::try_from(wanted).unwrap_or(width)],
            );
            left -= wanted;
            sink.pass_if_full()?;
            if sink.has_enough() {
                return Ok(false);
            }
        }
        // After the last word, one more window reaches the checksum of a gzip stream.
        let is_last = source.has_ended() || left == 0;
        source.refill()?;
        if is_last {
            return Ok(left == 0 && !source.is_cut_short());
        }
    }
}

/// Writes a word with leading zeros.
fn digits(word: u64, radix: Radix) -> [u8; WORD_DIGITS] {
    if radix == Radix::Hexadecimal {
        let digit = |place: usize| u128::from(word) >> (4 * (WORD_DIGITS - 1 - place)) & 15;
        return std::array::from_fn(|place| b"0123456789abcdef"[(digit(place) % 16) as usize]);
    }
    // The four groups do not wait for each other's divisions.
    let mut groups = [10_u64.pow(15), 10_u64.pow(10), 100_000, 1].map(|unit| word / unit % 100_000);
    let mut digits = [0; WORD_DIGITS];
    for place in (0..5).rev() {
        for (index, group) in groups.iter_mut().enumerate() {
            digits[5 * index + place] = b'0' + (*group % 10) as u8;
            *group /= 10;
        }
    }
    digits
}
