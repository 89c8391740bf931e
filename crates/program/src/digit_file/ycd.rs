//! Reads y-cruncher's compressed digit files.
//!
//! A header of `Name: value` lines ends with `EndHeader` and a zero byte. Little-endian 64-bit words follow,
//! each with 19 decimals. A block's last word is padded on the right. Each file of a set holds `Blocksize`
//! decimals, unless `TotalDigits` ends the set earlier; a `TotalDigits` of 0 says nothing.

use std::{
    fs::File,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use wire::limits::DECIMALS_MAX;

use super::{DigitFile, DigitFileError, decimals::DecimalSink, source::DigitSource};

pub(super) const MAGIC: &[u8] = b"#Compressed Digit File";
const WORD_DECIMALS: u64 = 19;
const HEADER_BYTES_MAX: usize = 1 << 16;

struct YcdHeader {
    first_digits: String,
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
        match number("Base")? {
            10 => {}
            16 => return Err(DigitFileError::Hexadecimal),
            _ => return Err(invalid("Base")),
        }
        let total = if value("TotalDigits").is_some() { number("TotalDigits")? } else { 0 };
        Ok(Self {
            first_digits: value("FirstDigits").unwrap_or_default().trim().to_owned(),
            total_decimals: (total > 0).then_some(total),
            block_decimals: Some(number("Blocksize")?)
                .filter(|size| *size > 0)
                .ok_or(invalid("Blocksize"))?,
            block: number("BlockID")?,
        })
    }
}

/// Reads block 0 from `source`, and later blocks from the files beside `path`.
pub(super) fn read(
    mut source: DigitSource<'_>,
    path: Option<&Path>,
    mut sink: DecimalSink<'_>,
) -> Result<DigitFile, DigitFileError> {
    let first = YcdHeader::take(&mut source)?;
    if first.block > 0 {
        return Err(DigitFileError::YcdLaterBlock { block: first.block });
    }
    let sibling = |block| path.and_then(|path| block_path(path, block));
    let first_beyond_limit = sibling(DECIMALS_MAX / first.block_decimals);
    if first.total_decimals.unwrap_or(first.block_decimals) > DECIMALS_MAX
        || first.total_decimals.is_none() && first_beyond_limit.is_some_and(|path| path.exists())
    {
        return Err(DigitFileError::TooManyDecimals);
    }
    let mut total = first.total_decimals;
    let mut is_whole = read_block(source, &first, &mut sink)?;
    for block in 1.. {
        if !is_whole || total.is_some_and(|total| sink.count() >= total) {
            break;
        }
        let Some(path) = sibling(block) else { break };
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        let in_block = |cause| DigitFileError::YcdBlock { name: name.clone(), cause: Box::new(cause) };
        let mut source = match File::open(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => break,
            file => file.map_err(Into::into).and_then(DigitSource::open).map_err(in_block)?,
        };
        let header = YcdHeader::take(&mut source).map_err(in_block)?;
        if (header.block, header.block_decimals, &header.first_digits)
            != (block, first.block_decimals, &first.first_digits)
        {
            return Err(DigitFileError::YcdOtherBlock { name, block });
        }
        total = header.total_decimals.or(total);
        is_whole = read_block(source, &header, &mut sink).map_err(in_block)?;
    }
    let is_cut_short = !is_whole || total.is_some_and(|total| sink.count() < total);
    sink.finish()?;
    let integer_part = first.first_digits.split_once('.').map(|(integer, _)| integer.to_owned());
    match integer_part.filter(|integer| !integer.is_empty()) {
        Some(integer) if !integer.bytes().all(|byte| byte.is_ascii_digit()) => {
            Err(DigitFileError::YcdHeader { field: "FirstDigits" })
        }
        integer_part => Ok(DigitFile::Decimals { integer_part, is_cut_short }),
    }
}

/// Returns the path of another block, if `first` is named as block 0 of a set.
fn block_path(first: &Path, block: u64) -> Option<PathBuf> {
    let (set, extension) = first.file_name()?.to_str()?.rsplit_once("0.ycd")?;
    let is_numbered = !set.ends_with(|last: char| last.is_ascii_digit());
    is_numbered.then(|| first.with_file_name(format!("{set}{block}.ycd{extension}")))
}

/// Returns whether the block has all the words that its header announces.
fn read_block(
    mut source: DigitSource<'_>,
    header: &YcdHeader,
    sink: &mut DecimalSink<'_>,
) -> Result<bool, DigitFileError> {
    let left_in_set = header.total_decimals.map_or(u64::MAX, |total| total.saturating_sub(sink.count()));
    let mut left = header.block_decimals.min(left_in_set);
    loop {
        let words = source.take(source.unread().len() / 8 * 8).as_chunks().0;
        for word in words.iter().map(|bytes| u64::from_le_bytes(*bytes)) {
            if left == 0 {
                break;
            }
            if word >= 10_u64.pow(19) {
                return Err(DigitFileError::YcdWord { decimals: sink.count() });
            }
            let wanted = left.min(WORD_DECIMALS);
            sink.chunk.extend_from_slice(&digits(word)[1..][..wanted as usize]);
            left -= wanted;
            sink.pass_if_full()?;
        }
        // After the last word, one more window reaches the checksum of a gzip stream.
        let is_last = source.has_ended || left == 0;
        source.refill()?;
        if is_last {
            return Ok(left == 0 && !source.is_cut_short);
        }
    }
}

/// Writes a word with 20 digits. The four groups do not wait for each other's divisions.
fn digits(word: u64) -> [u8; 20] {
    let mut groups = [10_u64.pow(15), 10_u64.pow(10), 100_000, 1].map(|unit| word / unit % 100_000);
    let mut digits = [0; 20];
    for place in (0..5).rev() {
        for (index, group) in groups.iter_mut().enumerate() {
            digits[5 * index + place] = b'0' + (*group % 10) as u8;
            *group /= 10;
        }
    }
    digits
}
