//! Describes a file of digits in a short text, which the job and its certificate hold: each number, the spot
//! checks, and the lines that were passed over.
//!
//! docs/internals/certificate.md specifies the text.

use std::{fmt, iter::Peekable, str::FromStr};

use wire::{
    digest::Digest,
    limits::{CLAIM_NUMBERS_MAX, CLAIM_SKIPS_MAX, CLAIM_SPOT_DIGITS_MAX, CLAIM_SPOTS_MAX, DECIMALS_MAX},
};

use super::{
    BlocksRead, ClaimedConstant, FileAccount, FractionDigits, LayoutDoubts, LayoutSeam, LineSpan,
    PackedDecimals, PassedGroup, Radius, Radix, SetEnd, SkipReason, SkippedLines, packing::HEAD_LENGTH,
};

/// The content of a file of digits. It has a number or a spot check.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClaimManifest {
    pub numbers: Vec<ClaimedNumber>,
    /// In ascending order.
    pub spots: Vec<SpotCheck>,
    /// `None` only in the manifests of `history.rs`.
    pub account: Option<FileAccount>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClaimedNumber {
    pub form: NumberForm,
    pub digits: FractionDigits,
}

/// All that a file says about a number, except its digits after the point.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NumberForm {
    /// `None` in a file without lines.
    pub lines: Option<LineSpan>,
    /// The constant that the number is compared with, unless that is the job's.
    pub constant: Option<ClaimedConstant>,
    pub basis: NumberBasis,
    /// The number and the constant are both divided by this power of ten, because the file has no digits after the
    /// constant's point.
    pub scale: u64,
    pub radix: Radix,
    /// Whether the number is compared with twice the constant.
    pub is_doubled: bool,
    /// The number is its digits times the base to this power, so anything but 0 makes it wrong.
    pub exponent: i64,
    pub radius: Option<Radius>,
    pub is_negative: bool,
    /// `None` if the number starts with the first digit after the point.
    pub integer_part: Option<String>,
    pub end: DigitsEnd,
    pub doubts: LayoutDoubts,
}

/// Why a number is compared with its constant, and so what a difference means.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum NumberBasis {
    /// The job, the file or the number's own first digits claim the constant. A difference is an error.
    #[default]
    Claim,
    /// The number only resembles the constant. If it differs, it may be another number.
    Resemblance,
    /// The number is a double that was written out. Its radius is that of a double, and is not stated in the file.
    Double,
}

impl NumberBasis {
    const ALL: [Self; 3] = [Self::Claim, Self::Resemblance, Self::Double];

    /// The value of the line `basis` in a manifest, if it has one.
    const fn name(self) -> Option<&'static str> {
        match self {
            Self::Claim => None,
            Self::Resemblance => Some("resemblance"),
            Self::Double => Some("double"),
        }
    }
}

/// What follows the last digit that was read of a number.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum DigitsEnd {
    /// The number ends there.
    #[default]
    Reached,
    /// The file's format shows that the end of the number is missing.
    Missing,
    /// The number has more digits. They and the rest of the file were not read.
    Unread,
}

impl DigitsEnd {
    /// The value of the line `end` in a manifest, if it has one.
    const fn name(self) -> Option<&'static str> {
        match self {
            Self::Reached => None,
            Self::Missing => Some("missing"),
            Self::Unread => Some("unread"),
        }
    }
}

/// Some decimals, and the place of the last one. The first decimal has place 1.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SpotCheck {
    pub place: u64,
    pub digits: String,
    /// `None` only in the manifests of `history.rs`.
    pub line: Option<u64>,
}

impl NumberForm {
    /// Whether the digits are decimals of the constant itself.
    pub(super) fn is_plain(&self) -> bool {
        self.radix == Radix::Decimal && !self.is_doubled
    }
}

impl ClaimedNumber {
    /// The number of digits after the point that the file has, or `None` if not all were read.
    pub(super) fn digits_in_file(&self) -> Option<u64> {
        (self.form.end != DigitsEnd::Unread).then_some(self.digits.packed.count)
    }

    /// Whether both have the same digits. Either may lack the integer part of a named constant, if the other has
    /// the right one.
    fn has_digits_of(&self, other: &Self, constant: &ClaimedConstant) -> bool {
        let essence = |number: &Self| {
            let form = &number.form;
            let named = form.constant.as_ref().unwrap_or(constant).named();
            let value = named.map(|named| named.approximation() * if form.is_doubled { 2.0 } else { 1.0 });
            let is_wrong = |text: &String| {
                let integer = u32::from_str_radix(text, form.radix.base()).ok();
                !value
                    .zip(integer)
                    .is_some_and(|(value, integer)| (0.0..1.0).contains(&(value - f64::from(integer))))
            };
            let integer_part = form.integer_part.clone().filter(is_wrong);
            let doubts = LayoutDoubts::default();
            NumberForm { integer_part, lines: None, end: DigitsEnd::Reached, doubts, ..form.clone() }
        };
        self.digits == other.digits && essence(self) == essence(other)
    }
}

impl ClaimManifest {
    /// Returns whether both files have the same numbers and spot checks, in whatever layout.
    #[must_use]
    pub fn has_digits_of(&self, other: &Self, constant: &ClaimedConstant) -> bool {
        let contains = |one: &Self, other: &Self| {
            let has_number = |number| one.numbers.iter().any(|own| own.has_digits_of(number, constant));
            let has_spot = |spot: &SpotCheck| {
                one.spots.iter().any(|own| own.place == spot.place && own.digits == spot.digits)
            };
            other.numbers.iter().all(has_number) && other.spots.iter().all(has_spot)
        };
        contains(self, other) && contains(other, self)
    }

    /// Parses the text that `Display` writes. Returns `None` for any other text, or if a limit is exceeded.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut lines = ManifestLines(text.lines().peekable());
        let version = lines.take("version");
        let mut manifest = Self::default();
        while manifest.numbers.len() < CLAIM_NUMBERS_MAX
            && lines.0.peek().is_some_and(|line| !is_after_numbers(line))
        {
            manifest.numbers.push(lines.number()?);
        }
        manifest.spots = lines.all("spot", CLAIM_SPOTS_MAX, spot)?;
        let skipped = lines.all("skipped", CLAIM_SKIPS_MAX, skipped)?;
        let unknown_numbers = lines.parsed("unknown").unwrap_or(0);
        let blocks = lines.take("blocks").and_then(blocks);
        manifest.account = version.map(|version| FileAccount {
            skipped,
            unknown_numbers,
            blocks,
            is_version_2: version == "2",
        });
        (manifest.is_valid() && manifest.to_string() == text).then_some(manifest)
    }

    fn is_valid(&self) -> bool {
        let is_empty = self.numbers.is_empty() && self.spots.is_empty();
        !is_empty
            && self.fits_its_version()
            && self.spots.is_sorted_by_key(|spot| spot.place)
            && self.spots.iter().all(|spot| spot.line.is_some() == self.account.is_some())
    }
}

fn is_after_numbers(line: &str) -> bool {
    matches!(line.split_once(' '), Some(("spot" | "skipped" | "unknown" | "blocks", _)))
}

/// Takes the lines of a manifest in order. A line that is read as absent fails the comparison with the text.
struct ManifestLines<'t>(Peekable<std::str::Lines<'t>>);

impl<'t> ManifestLines<'t> {
    /// Takes the next line if it has this key, and returns its value.
    fn take(&mut self, key: &str) -> Option<&'t str> {
        let value = self.0.peek()?.strip_prefix(key)?.strip_prefix(' ')?;
        self.0.next();
        Some(value)
    }

    fn parsed<T: FromStr>(&mut self, key: &str) -> Option<T> {
        self.take(key)?.parse().ok()
    }

    fn all<T>(&mut self, key: &str, count_max: usize, parse: fn(&str) -> Option<T>) -> Option<Vec<T>> {
        std::iter::from_fn(|| self.take(key)).take(count_max).map(parse).collect()
    }

    fn number(&mut self) -> Option<ClaimedNumber> {
        let count = self.parsed("decimals")?;
        let lines = self.take("lines").and_then(span);
        let constant = self.parsed("constant");
        let basis_name = self.take("basis");
        let basis = NumberBasis::ALL.into_iter().find(|basis| basis.name() == basis_name)?;
        let scale = self.parsed("scale").unwrap_or(0);
        let base = self.parsed("base").unwrap_or(10);
        let radix = Radix::ALL.into_iter().find(|radix| radix.base() == base)?;
        let is_doubled = self.take("factor").is_some();
        let exponent = self.parsed("exponent").unwrap_or(0);
        let radius = self.parsed("radius").filter(|_| radix == Radix::Decimal);
        let digits = |text: &str| radix.are_digits(text.as_bytes()).then(|| text.to_owned());
        let is_negative = self.take("sign").is_some();
        let integer_part = self.take("integer").and_then(digits);
        let head = digits(self.take("head")?).filter(|head| head.len() as u64 == HEAD_LENGTH.min(count))?;
        let end_name = self.take("end");
        let ends = [DigitsEnd::Reached, DigitsEnd::Missing, DigitsEnd::Unread];
        let end = ends.into_iter().find(|end| end.name() == end_name)?;
        let seams = self.all("seam", LayoutDoubts::SEAMS_MAX, seam)?;
        let passed = self.all("passed", LayoutDoubts::PASSED_MAX, passed)?;
        let is_group = |PassedGroup { digits, .. }: &PassedGroup| {
            digits.len() <= PassedGroup::digits_max(radix) && radix.are_digits(digits.as_bytes())
        };
        let are_valid = seams.is_sorted_by_key(|seam| seam.place)
            && seams.iter().all(|seam| (1..count).contains(&seam.place))
            && passed.iter().all(is_group);
        let doubts = are_valid.then_some(LayoutDoubts { seams, passed })?;
        let packed = PackedDecimals { count, pieces: self.all("piece", usize::MAX, Digest::from_hex)? };
        let form = NumberForm {
            lines,
            constant,
            basis,
            scale,
            radix,
            is_doubled,
            exponent,
            radius,
            is_negative,
            integer_part,
            end,
            doubts,
        };
        packed.is_valid(radix).then_some(ClaimedNumber { form, digits: FractionDigits { head, packed } })
    }
}

fn span(value: &str) -> Option<LineSpan> {
    let (first, last) = value.split_once(' ')?;
    Some(LineSpan { first: first.parse().ok()?, last: last.parse().ok()? })
}

fn seam(value: &str) -> Option<LayoutSeam> {
    let mut words = value.split(' ');
    Some(LayoutSeam {
        place: words.next()?.parse().ok()?,
        skipped_digits: words.next()?.parse().ok()?,
        line: words.next()?.parse().ok()?,
    })
}

fn passed(value: &str) -> Option<PassedGroup> {
    let (digits, line) = value.split_once(' ')?;
    Some(PassedGroup { digits: digits.to_owned(), line: line.parse().ok()? })
}

fn spot(value: &str) -> Option<SpotCheck> {
    let mut words = value.split(' ');
    let place: u64 = words.next()?.parse().ok()?;
    let digits = words.next()?;
    let line = words.next().and_then(|line| line.parse().ok());
    let fits = digits.len() <= CLAIM_SPOT_DIGITS_MAX && (digits.len() as u64..=DECIMALS_MAX).contains(&place);
    (fits && Radix::Decimal.are_digits(digits.as_bytes())).then(|| SpotCheck {
        place,
        digits: digits.to_owned(),
        line,
    })
}

fn skipped(value: &str) -> Option<SkippedLines> {
    let (name, lines) = value.split_once(' ')?;
    Some(SkippedLines {
        reason: SkipReason::ALL.into_iter().find(|it| it.name() == name)?,
        lines: span(lines)?,
    })
}

fn blocks(value: &str) -> Option<BlocksRead> {
    let (last, name) = value.split_once(' ')?;
    Some(BlocksRead { last: last.parse().ok()?, end: SetEnd::ALL.into_iter().find(|it| it.name() == name)? })
}

impl fmt::Display for ClaimedNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { form, digits } = self;
        let lines = [
            ("decimals", Some(digits.packed.count.to_string())),
            ("lines", form.lines.map(|lines| format!("{} {}", lines.first, lines.last))),
            ("constant", form.constant.as_ref().map(ToString::to_string)),
            ("basis", form.basis.name().map(str::to_owned)),
            ("scale", (form.scale > 0).then(|| form.scale.to_string())),
            ("base", (form.radix != Radix::Decimal).then(|| form.radix.base().to_string())),
            ("factor", form.is_doubled.then(|| "2".to_owned())),
            ("exponent", (form.exponent != 0).then(|| form.exponent.to_string())),
            ("radius", form.radius.map(|radius| radius.to_string())),
            ("sign", form.is_negative.then(|| "-".to_owned())),
            ("integer", form.integer_part.clone()),
            ("head", Some(digits.head.clone())),
            ("end", form.end.name().map(str::to_owned)),
        ];
        for (key, value) in lines {
            value.map_or(Ok(()), |value| writeln!(f, "{key} {value}"))?;
        }
        for LayoutSeam { place, skipped_digits, line } in &form.doubts.seams {
            writeln!(f, "seam {place} {skipped_digits} {line}")?;
        }
        for PassedGroup { digits, line } in &form.doubts.passed {
            writeln!(f, "passed {digits} {line}")?;
        }
        digits.packed.pieces.iter().try_for_each(|piece| writeln!(f, "piece {piece}"))
    }
}

impl fmt::Display for ClaimManifest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.account.is_some() {
            let version = if self.is_version_2() { 2 } else { 3 + u8::from(self.is_version_4()) };
            writeln!(f, "version {version}")?;
        }
        self.numbers.iter().try_for_each(|number| write!(f, "{number}"))?;
        for SpotCheck { place, digits, line } in &self.spots {
            writeln!(f, "spot {place} {digits}{}", line.map_or_default(|line| format!(" {line}")))?;
        }
        let Some(account) = &self.account else { return Ok(()) };
        for SkippedLines { reason, lines } in &account.skipped {
            writeln!(f, "skipped {} {} {}", reason.name(), lines.first, lines.last)?;
        }
        if account.unknown_numbers > 0 {
            writeln!(f, "unknown {}", account.unknown_numbers)?;
        }
        account.blocks.map_or(Ok(()), |blocks| writeln!(f, "blocks {} {}", blocks.last, blocks.end.name()))
    }
}
